/* The messages of etcd's API, versions 3.4 to 3.7. Members have the names of etcd's fields, so its
 * documentation also describes them. Fields that etcdd neither reads nor sets are left out. Messages with
 * the same fields share a struct; the comment then names them. NAME_schema describes struct NAME to the
 * codec. */
#pragma once

#include "httpd/etcd/codec/schema.h"

#include <string.h>

/* ---- for several services ---- */

/* Messages without fields, and those of which no field is used. The struct does not exist: pass NULL to
 * the codec. */
extern const struct schema etcd_empty_schema;

struct etcd_response_header {
    uint64_t cluster_id, member_id;
    int64_t revision;
    uint64_t raft_term;
};
extern const struct schema etcd_response_header_schema;

/* CompactionResponse, LeaseRevokeResponse, DefragmentResponse, MoveLeaderResponse, UnlockResponse,
 * ResignResponse, ProclaimResponse, and many of Auth. */
struct etcd_header_response {
    const struct etcd_response_header *header;
};
extern const struct schema etcd_header_response_schema;

struct etcd_key_value {
    struct bytes key;
    int64_t create_revision, mod_revision, version;
    struct bytes value;
    int64_t lease;
};
extern const struct schema etcd_key_value_schema;

/* ---- KV ---- */

enum etcd_sort_order { ETCD_SORT_NONE, ETCD_SORT_ASCEND, ETCD_SORT_DESCEND };
enum etcd_sort_target {
    ETCD_SORT_KEY,
    ETCD_SORT_VERSION,
    ETCD_SORT_CREATE,
    ETCD_SORT_MOD,
    ETCD_SORT_VALUE,
};

struct etcd_range_request {
    struct bytes key, range_end;
    int64_t limit, revision;
    enum etcd_sort_order sort_order;
    enum etcd_sort_target sort_target;
    bool serializable, keys_only, count_only;
    int64_t min_mod_revision, max_mod_revision, min_create_revision, max_create_revision;
};
extern const struct schema etcd_range_request_schema;

struct etcd_range_response {
    const struct etcd_response_header *header;
    const struct etcd_key_value *kvs;
    size_t kvs_count;
    bool more;
    int64_t count;
};
extern const struct schema etcd_range_response_schema;

struct etcd_range_stream_response {
    const struct etcd_range_response *range_response;
};
extern const struct schema etcd_range_stream_response_schema;

struct etcd_put_request {
    struct bytes key, value;
    int64_t lease;
    bool prev_kv, ignore_value, ignore_lease;
};
extern const struct schema etcd_put_request_schema;

struct etcd_put_response {
    const struct etcd_response_header *header;
    const struct etcd_key_value *prev_kv;
};
extern const struct schema etcd_put_response_schema;

struct etcd_delete_range_request {
    struct bytes key, range_end;
    bool prev_kv;
};
extern const struct schema etcd_delete_range_request_schema;

struct etcd_delete_range_response {
    const struct etcd_response_header *header;
    int64_t deleted;
    const struct etcd_key_value *prev_kvs;
    size_t prev_kvs_count;
};
extern const struct schema etcd_delete_range_response_schema;

/* A oneof: at most one member is not NULL. */
struct etcd_request_op {
    const struct etcd_range_request *request_range;
    const struct etcd_put_request *request_put;
    const struct etcd_delete_range_request *request_delete_range;
    const struct etcd_txn_request *request_txn;
};
extern const struct schema etcd_request_op_schema;

/* A oneof. */
struct etcd_response_op {
    const struct etcd_range_response *response_range;
    const struct etcd_put_response *response_put;
    const struct etcd_delete_range_response *response_delete_range;
    const struct etcd_txn_response *response_txn;
};
extern const struct schema etcd_response_op_schema;

enum etcd_compare_result {
    ETCD_COMPARE_EQUAL,
    ETCD_COMPARE_GREATER,
    ETCD_COMPARE_LESS,
    ETCD_COMPARE_NOT_EQUAL,
};
enum etcd_compare_target {
    ETCD_COMPARE_VERSION,
    ETCD_COMPARE_CREATE,
    ETCD_COMPARE_MOD,
    ETCD_COMPARE_VALUE,
    ETCD_COMPARE_LEASE,
};

struct etcd_compare {
    enum etcd_compare_result result;
    enum etcd_compare_target target;
    struct bytes key;
    /* A oneof: a missing number is 0, as for etcd. */
    int64_t version, create_revision, mod_revision;
    struct bytes value;
    int64_t lease;
    struct bytes range_end;
};
extern const struct schema etcd_compare_schema;

struct etcd_txn_request {
    const struct etcd_compare *compare;
    size_t compare_count;
    const struct etcd_request_op *success;
    size_t success_count;
    const struct etcd_request_op *failure;
    size_t failure_count;
};
extern const struct schema etcd_txn_request_schema;

struct etcd_txn_response {
    const struct etcd_response_header *header;
    bool succeeded;
    const struct etcd_response_op *responses;
    size_t responses_count;
};
extern const struct schema etcd_txn_response_schema;

struct etcd_compaction_request {
    int64_t revision;
    bool physical;
};
extern const struct schema etcd_compaction_request_schema;

/* ---- Watch ---- */

enum etcd_event_type { ETCD_EVENT_PUT, ETCD_EVENT_DELETE };

struct etcd_event {
    enum etcd_event_type type;
    const struct etcd_key_value *kv, *prev_kv;
};
extern const struct schema etcd_event_schema;

enum etcd_filter { ETCD_FILTER_NOPUT, ETCD_FILTER_NODELETE };

struct etcd_watch_create_request {
    struct bytes key, range_end;
    int64_t start_revision;
    bool progress_notify;
    const enum etcd_filter *filters;
    size_t filters_count;
    bool prev_kv;
    int64_t watch_id;
    bool fragment;
};
extern const struct schema etcd_watch_create_request_schema;

struct etcd_watch_cancel_request {
    int64_t watch_id;
};
extern const struct schema etcd_watch_cancel_request_schema;

/* A oneof. A progress request has no members. */
struct etcd_watch_request {
    const struct etcd_watch_create_request *create_request;
    const struct etcd_watch_cancel_request *cancel_request;
    const void *progress_request;
};
extern const struct schema etcd_watch_request_schema;

struct etcd_watch_response {
    const struct etcd_response_header *header;
    int64_t watch_id;
    bool created, canceled;
    int64_t compact_revision;
    struct bytes cancel_reason;
    bool fragment;
    const struct etcd_event *events;
    size_t events_count;
};
extern const struct schema etcd_watch_response_schema;

/* ---- Lease ---- */

/* LeaseRevokeRequest, LeaseKeepAliveRequest, LeaseStatus. */
struct etcd_lease {
    int64_t ID;
};
extern const struct schema etcd_lease_schema;

struct etcd_lease_grant_request {
    int64_t TTL, ID;
};
extern const struct schema etcd_lease_grant_request_schema;

/* LeaseGrantResponse, whose field `error` etcd does not use either, and LeaseKeepAliveResponse. */
struct etcd_lease_response {
    const struct etcd_response_header *header;
    int64_t ID, TTL;
};
extern const struct schema etcd_lease_response_schema;

struct etcd_lease_time_to_live_request {
    int64_t ID;
    bool keys;
};
extern const struct schema etcd_lease_time_to_live_request_schema;

struct etcd_lease_time_to_live_response {
    const struct etcd_response_header *header;
    int64_t ID, TTL, grantedTTL;
    const struct bytes *keys;
    size_t keys_count;
};
extern const struct schema etcd_lease_time_to_live_response_schema;

struct etcd_lease_leases_response {
    const struct etcd_response_header *header;
    const struct etcd_lease *leases;
    size_t leases_count;
};
extern const struct schema etcd_lease_leases_response_schema;

/* ---- Cluster ---- */

struct etcd_member {
    uint64_t ID;
    struct bytes name;
    const struct bytes *peerURLs;
    size_t peerURLs_count;
    const struct bytes *clientURLs;
    size_t clientURLs_count;
    bool isLearner;
};
extern const struct schema etcd_member_schema;

struct etcd_member_add_request {
    const struct bytes *peerURLs;
    size_t peerURLs_count;
    bool isLearner;
};
extern const struct schema etcd_member_add_request_schema;

struct etcd_member_add_response {
    const struct etcd_response_header *header;
    const struct etcd_member *member;
    const struct etcd_member *members;
    size_t members_count;
};
extern const struct schema etcd_member_add_response_schema;

/* MemberRemoveRequest, MemberPromoteRequest. */
struct etcd_member_id {
    uint64_t ID;
};
extern const struct schema etcd_member_id_schema;

struct etcd_member_update_request {
    uint64_t ID;
    const struct bytes *peerURLs;
    size_t peerURLs_count;
};
extern const struct schema etcd_member_update_request_schema;

/* MemberRemoveResponse, MemberUpdateResponse, MemberListResponse, MemberPromoteResponse. */
struct etcd_members_response {
    const struct etcd_response_header *header;
    const struct etcd_member *members;
    size_t members_count;
};
extern const struct schema etcd_members_response_schema;

struct etcd_member_list_request {
    bool linearizable;
};
extern const struct schema etcd_member_list_request_schema;
/* The same struct, for the members as /members on a peer port of etcd names their fields. */
extern const struct schema etcd_peers_schema;

/* ---- Maintenance ---- */

enum etcd_alarm_action { ETCD_ALARM_GET, ETCD_ALARM_ACTIVATE, ETCD_ALARM_DEACTIVATE };
enum etcd_alarm_type { ETCD_ALARM_NONE, ETCD_ALARM_NOSPACE, ETCD_ALARM_CORRUPT };

struct etcd_alarm_request {
    enum etcd_alarm_action action;
    uint64_t memberID;
    enum etcd_alarm_type alarm;
};
extern const struct schema etcd_alarm_request_schema;

struct etcd_alarm_member {
    uint64_t memberID;
    enum etcd_alarm_type alarm;
};
extern const struct schema etcd_alarm_member_schema;

struct etcd_alarm_response {
    const struct etcd_response_header *header;
    const struct etcd_alarm_member *alarms;
    size_t alarms_count;
};
extern const struct schema etcd_alarm_response_schema;

struct etcd_status_response {
    const struct etcd_response_header *header;
    struct bytes version;
    int64_t dbSize;
    uint64_t leader, raftIndex, raftTerm, raftAppliedIndex;
    const struct bytes *errors;
    size_t errors_count;
    int64_t dbSizeInUse;
    bool isLearner;
    struct bytes storageVersion;
    int64_t dbSizeQuota;
};
extern const struct schema etcd_status_response_schema;

struct etcd_hash_kv_request {
    int64_t revision;
};
extern const struct schema etcd_hash_kv_request_schema;

/* HashKVResponse, and HashResponse, which has no hash_revision. */
struct etcd_hash_response {
    const struct etcd_response_header *header;
    uint32_t hash;
    int64_t hash_revision;
};
extern const struct schema etcd_hash_response_schema;

struct etcd_snapshot_response {
    uint64_t remaining_bytes;
    struct bytes blob;
};
extern const struct schema etcd_snapshot_response_schema;

struct etcd_move_leader_request {
    uint64_t targetID;
};
extern const struct schema etcd_move_leader_request_schema;

/* ---- Auth ---- */

struct etcd_authenticate_request {
    struct bytes name, password;
};
extern const struct schema etcd_authenticate_request_schema;

struct etcd_authenticate_response {
    const struct etcd_response_header *header;
    struct bytes token;
};
extern const struct schema etcd_authenticate_response_schema;

struct etcd_auth_status_response {
    const struct etcd_response_header *header;
    bool enabled;
    uint64_t authRevision;
};
extern const struct schema etcd_auth_status_response_schema;

enum etcd_permission_type { ETCD_READ, ETCD_WRITE, ETCD_READWRITE };

struct etcd_permission {
    enum etcd_permission_type permType;
    struct bytes key, range_end;
};
extern const struct schema etcd_permission_schema;

struct etcd_user_options {
    bool no_password;
};
extern const struct schema etcd_user_options_schema;

/* All requests about users and roles. etcd's field `name` is `user` or `role`. */
struct etcd_auth_request {
    struct bytes user, role, password, hashedPassword, key, range_end;
    const struct etcd_user_options *options;
    const struct etcd_permission *perm;
};
extern const struct schema etcd_auth_switch_request_schema, etcd_user_add_request_schema,
    etcd_user_request_schema, etcd_password_request_schema, etcd_user_grant_request_schema,
    etcd_user_revoke_request_schema, etcd_role_add_request_schema, etcd_role_request_schema,
    etcd_role_grant_request_schema, etcd_role_revoke_request_schema;

struct etcd_users_response {
    const struct etcd_response_header *header;
    const struct bytes *users;
    size_t users_count;
};
extern const struct schema etcd_users_response_schema;

/* AuthUserGetResponse, AuthRoleListResponse. */
struct etcd_roles_response {
    const struct etcd_response_header *header;
    const struct bytes *roles;
    size_t roles_count;
};
extern const struct schema etcd_roles_response_schema;

struct etcd_role_response {
    const struct etcd_response_header *header;
    const struct etcd_permission *perm;
    size_t perm_count;
};
extern const struct schema etcd_role_response_schema;

/* ---- v3lock ---- */

struct etcd_lock_request {
    struct bytes name;
    int64_t lease;
};
extern const struct schema etcd_lock_request_schema;

struct etcd_lock_response {
    const struct etcd_response_header *header;
    struct bytes key;
};
extern const struct schema etcd_lock_response_schema;

struct etcd_unlock_request {
    struct bytes key;
};
extern const struct schema etcd_unlock_request_schema;

/* ---- v3election ---- */

struct etcd_leader_key {
    struct bytes name, key;
    int64_t rev, lease;
};
extern const struct schema etcd_leader_key_schema;

struct etcd_campaign_request {
    struct bytes name;
    int64_t lease;
    struct bytes value;
};
extern const struct schema etcd_campaign_request_schema;

struct etcd_campaign_response {
    const struct etcd_response_header *header;
    const struct etcd_leader_key *leader;
};
extern const struct schema etcd_campaign_response_schema;

struct etcd_leader_request {
    struct bytes name;
};
extern const struct schema etcd_leader_request_schema;

struct etcd_leader_response {
    const struct etcd_response_header *header;
    const struct etcd_key_value *kv;
};
extern const struct schema etcd_leader_response_schema;

struct etcd_resign_request {
    const struct etcd_leader_key *leader;
};
extern const struct schema etcd_resign_request_schema;

struct etcd_proclaim_request {
    const struct etcd_leader_key *leader;
    struct bytes value;
};
extern const struct schema etcd_proclaim_request_schema;

/* ---- grpc.health.v1 ---- */

struct etcd_health_request {
    struct bytes service;
};
extern const struct schema etcd_health_request_schema;

enum etcd_serving_status {
    ETCD_HEALTH_UNKNOWN,
    ETCD_HEALTH_SERVING,
    ETCD_HEALTH_NOT_SERVING,
    ETCD_HEALTH_SERVICE_UNKNOWN,
};

struct etcd_health_response {
    enum etcd_serving_status status;
};
extern const struct schema etcd_health_response_schema;
