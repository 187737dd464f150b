#include "httpd/etcd/codec/messages.h"

#include "httpd/etcd/codec/protobuf_field.h"

#include <stddef.h>

/* ---- the rows: struct, number in protobuf, member ---- */

#define SCHEMA(type, ...) NAMED_SCHEMA(type, sizeof(struct etcd_##type), __VA_ARGS__, {.number = 0})
#define NAMED_SCHEMA(name, struct_bytes, ...)                                                      \
    static const struct field name##_fields[] = {__VA_ARGS__};                                     \
    static size_t name##_bytes(const void *message)                                                \
    {                                                                                              \
        size_t bytes = 0;                                                                          \
        EACH_ROW(name##_fields, i)                                                                 \
        {                                                                                          \
            bytes += protobuf_field_bytes(&name##_fields[i], message);                             \
        }                                                                                          \
        return bytes;                                                                              \
    }                                                                                              \
    static uint8_t *name##_put(uint8_t *at, const void *message)                                   \
    {                                                                                              \
        EACH_ROW(name##_fields, i)                                                                 \
        {                                                                                          \
            at = protobuf_put_field(at, &name##_fields[i], message);                               \
        }                                                                                          \
        return at;                                                                                 \
    }                                                                                              \
    const struct schema etcd_##name##_schema = {struct_bytes, name##_fields, name##_bytes,         \
                                                name##_put}
#define MEMBER(type, member) (((struct etcd_##type *)0)->member)
#define ROW(type, no, member, ...)                                                                 \
    {                                                                                              \
        .number = no, .name = #member, .offset = offsetof(struct etcd_##type, member), __VA_ARGS__ \
    }

/* One value. */
#define VALUE(type, no, member, ...)                                                               \
    ROW(type, no, member, .size = sizeof(MEMBER(type, member)), __VA_ARGS__)
#define KIND_OF(type, member)                                                                      \
    _Generic(MEMBER(type, member), bool                                                            \
             : FIELD_BOOL, int64_t                                                                 \
             : FIELD_INT64, uint64_t                                                               \
             : FIELD_UINT64, uint32_t                                                              \
             : FIELD_UINT32, struct bytes                                                          \
             : FIELD_BYTES)
#define FIELD(type, no, member) VALUE(type, no, member, .kind = KIND_OF(type, member))
#define TEXT(type, no, member) VALUE(type, no, member, .kind = FIELD_TEXT)
#define ENUM(type, no, member, values) VALUE(type, no, member, .kind = FIELD_ENUM, .names = values)
#define ONE_OF(type, no, member)                                                                   \
    VALUE(type, no, member, .kind = KIND_OF(type, member), .is_one_of = true)

/* A pointer to an embedded message. */
#define POINTER(type, no, member, ...)                                                             \
    ROW(type, no, member, .size = sizeof(*MEMBER(type, member)), __VA_ARGS__)
#define MESSAGE(type, no, member, of)                                                              \
    POINTER(type, no, member, .kind = FIELD_MESSAGE, .message = &etcd_##of##_schema)
#define HEADER(type) MESSAGE(type, 1, header, response_header)
#define ONE_OF_MESSAGES(type, no, member, of)                                                      \
    POINTER(type, no, member, .kind = FIELD_MESSAGE, .message = &etcd_##of##_schema,               \
            .is_one_of = true)

/* A pointer to an array. */
#define ARRAY(type, no, member, ...)                                                               \
    POINTER(type, no, member, .is_list = true,                                                     \
            .count_offset = offsetof(struct etcd_##type, member##_count), __VA_ARGS__)
#define LIST(type, no, member, of)                                                                 \
    ARRAY(type, no, member, .kind = FIELD_MESSAGE, .message = &etcd_##of##_schema)
#define LIST_OF_BYTES(type, no, member) ARRAY(type, no, member, .kind = FIELD_BYTES)
#define LIST_OF_TEXTS(type, no, member) ARRAY(type, no, member, .kind = FIELD_TEXT)
#define LIST_OF_ENUMS(type, no, member, values)                                                    \
    ARRAY(type, no, member, .kind = FIELD_ENUM, .names = values)

#define NAMES(...) ((const char *const[]){__VA_ARGS__, NULL})

/* ---- for several services ---- */

NAMED_SCHEMA(empty, 0, {.number = 0});

SCHEMA(response_header, FIELD(response_header, 1, cluster_id), FIELD(response_header, 2, member_id),
       FIELD(response_header, 3, revision), FIELD(response_header, 4, raft_term));

SCHEMA(header_response, HEADER(header_response));

SCHEMA(key_value, FIELD(key_value, 1, key), FIELD(key_value, 2, create_revision),
       FIELD(key_value, 3, mod_revision), FIELD(key_value, 4, version), FIELD(key_value, 5, value),
       FIELD(key_value, 6, lease));

/* ---- KV ---- */

#define SORT_ORDERS NAMES("NONE", "ASCEND", "DESCEND")
#define SORT_TARGETS NAMES("KEY", "VERSION", "CREATE", "MOD", "VALUE")

SCHEMA(range_request, FIELD(range_request, 1, key), FIELD(range_request, 2, range_end),
       FIELD(range_request, 3, limit), FIELD(range_request, 4, revision),
       ENUM(range_request, 5, sort_order, SORT_ORDERS),
       ENUM(range_request, 6, sort_target, SORT_TARGETS), FIELD(range_request, 7, serializable),
       FIELD(range_request, 8, keys_only), FIELD(range_request, 9, count_only),
       FIELD(range_request, 10, min_mod_revision), FIELD(range_request, 11, max_mod_revision),
       FIELD(range_request, 12, min_create_revision),
       FIELD(range_request, 13, max_create_revision));

SCHEMA(range_response, HEADER(range_response), LIST(range_response, 2, kvs, key_value),
       FIELD(range_response, 3, more), FIELD(range_response, 4, count));

SCHEMA(range_stream_response, MESSAGE(range_stream_response, 1, range_response, range_response));

SCHEMA(put_request, FIELD(put_request, 1, key), FIELD(put_request, 2, value),
       FIELD(put_request, 3, lease), FIELD(put_request, 4, prev_kv),
       FIELD(put_request, 5, ignore_value), FIELD(put_request, 6, ignore_lease));

SCHEMA(put_response, HEADER(put_response), MESSAGE(put_response, 2, prev_kv, key_value));

SCHEMA(delete_range_request, FIELD(delete_range_request, 1, key),
       FIELD(delete_range_request, 2, range_end), FIELD(delete_range_request, 3, prev_kv));

SCHEMA(delete_range_response, HEADER(delete_range_response),
       FIELD(delete_range_response, 2, deleted),
       LIST(delete_range_response, 3, prev_kvs, key_value));

SCHEMA(request_op, ONE_OF_MESSAGES(request_op, 1, request_range, range_request),
       ONE_OF_MESSAGES(request_op, 2, request_put, put_request),
       ONE_OF_MESSAGES(request_op, 3, request_delete_range, delete_range_request),
       ONE_OF_MESSAGES(request_op, 4, request_txn, txn_request));

SCHEMA(response_op, ONE_OF_MESSAGES(response_op, 1, response_range, range_response),
       ONE_OF_MESSAGES(response_op, 2, response_put, put_response),
       ONE_OF_MESSAGES(response_op, 3, response_delete_range, delete_range_response),
       ONE_OF_MESSAGES(response_op, 4, response_txn, txn_response));

#define COMPARE_RESULTS NAMES("EQUAL", "GREATER", "LESS", "NOT_EQUAL")
#define COMPARE_TARGETS NAMES("VERSION", "CREATE", "MOD", "VALUE", "LEASE")

SCHEMA(compare, ENUM(compare, 1, result, COMPARE_RESULTS),
       ENUM(compare, 2, target, COMPARE_TARGETS), FIELD(compare, 3, key),
       ONE_OF(compare, 4, version), ONE_OF(compare, 5, create_revision),
       ONE_OF(compare, 6, mod_revision), ONE_OF(compare, 7, value), ONE_OF(compare, 8, lease),
       FIELD(compare, 64, range_end));

SCHEMA(txn_request, LIST(txn_request, 1, compare, compare),
       LIST(txn_request, 2, success, request_op), LIST(txn_request, 3, failure, request_op));

SCHEMA(txn_response, HEADER(txn_response), FIELD(txn_response, 2, succeeded),
       LIST(txn_response, 3, responses, response_op));

SCHEMA(compaction_request, FIELD(compaction_request, 1, revision),
       FIELD(compaction_request, 2, physical));

/* ---- Watch ---- */

#define EVENT_TYPES NAMES("PUT", "DELETE")
#define FILTERS NAMES("NOPUT", "NODELETE")

SCHEMA(event, ENUM(event, 1, type, EVENT_TYPES), MESSAGE(event, 2, kv, key_value),
       MESSAGE(event, 3, prev_kv, key_value));

SCHEMA(watch_create_request, FIELD(watch_create_request, 1, key),
       FIELD(watch_create_request, 2, range_end), FIELD(watch_create_request, 3, start_revision),
       FIELD(watch_create_request, 4, progress_notify),
       LIST_OF_ENUMS(watch_create_request, 5, filters, FILTERS),
       FIELD(watch_create_request, 6, prev_kv), FIELD(watch_create_request, 7, watch_id),
       FIELD(watch_create_request, 8, fragment));

SCHEMA(watch_cancel_request, FIELD(watch_cancel_request, 1, watch_id));

SCHEMA(watch_request, ONE_OF_MESSAGES(watch_request, 1, create_request, watch_create_request),
       ONE_OF_MESSAGES(watch_request, 2, cancel_request, watch_cancel_request),
       ONE_OF_MESSAGES(watch_request, 3, progress_request, empty));

SCHEMA(watch_response, HEADER(watch_response), FIELD(watch_response, 2, watch_id),
       FIELD(watch_response, 3, created), FIELD(watch_response, 4, canceled),
       FIELD(watch_response, 5, compact_revision), TEXT(watch_response, 6, cancel_reason),
       FIELD(watch_response, 7, fragment), LIST(watch_response, 11, events, event));

/* ---- Lease ---- */

SCHEMA(lease, FIELD(lease, 1, ID));

SCHEMA(lease_grant_request, FIELD(lease_grant_request, 1, TTL), FIELD(lease_grant_request, 2, ID));

SCHEMA(lease_response, HEADER(lease_response), FIELD(lease_response, 2, ID),
       FIELD(lease_response, 3, TTL));

SCHEMA(lease_time_to_live_request, FIELD(lease_time_to_live_request, 1, ID),
       FIELD(lease_time_to_live_request, 2, keys));

SCHEMA(lease_time_to_live_response, HEADER(lease_time_to_live_response),
       FIELD(lease_time_to_live_response, 2, ID), FIELD(lease_time_to_live_response, 3, TTL),
       FIELD(lease_time_to_live_response, 4, grantedTTL),
       LIST_OF_BYTES(lease_time_to_live_response, 5, keys));

SCHEMA(lease_leases_response, HEADER(lease_leases_response),
       LIST(lease_leases_response, 2, leases, lease));

/* ---- Cluster ---- */

SCHEMA(member, FIELD(member, 1, ID), TEXT(member, 2, name), LIST_OF_TEXTS(member, 3, peerURLs),
       LIST_OF_TEXTS(member, 4, clientURLs), FIELD(member, 5, isLearner));

SCHEMA(member_add_request, LIST_OF_TEXTS(member_add_request, 1, peerURLs),
       FIELD(member_add_request, 2, isLearner));

SCHEMA(member_add_response, HEADER(member_add_response),
       MESSAGE(member_add_response, 2, member, member),
       LIST(member_add_response, 3, members, member));

SCHEMA(member_id, FIELD(member_id, 1, ID));

SCHEMA(member_update_request, FIELD(member_update_request, 1, ID),
       LIST_OF_TEXTS(member_update_request, 2, peerURLs));

SCHEMA(member_list_request, FIELD(member_list_request, 1, linearizable));

SCHEMA(members_response, HEADER(members_response), LIST(members_response, 2, members, member));

NAMED_SCHEMA(peer, sizeof(struct etcd_member),
             {"id", 1, FIELD_UINT64, .offset = offsetof(struct etcd_member, ID),
              .size = sizeof(uint64_t)},
             TEXT(member, 2, name), LIST_OF_TEXTS(member, 3, peerURLs),
             LIST_OF_TEXTS(member, 4, clientURLs), FIELD(member, 5, isLearner), {.number = 0});

NAMED_SCHEMA(peers, sizeof(struct etcd_members_response), LIST(members_response, 2, members, peer),
             {.number = 0});

/* ---- Maintenance ---- */

#define ALARM_ACTIONS NAMES("GET", "ACTIVATE", "DEACTIVATE")
#define ALARM_TYPES NAMES("NONE", "NOSPACE", "CORRUPT")

SCHEMA(alarm_request, ENUM(alarm_request, 1, action, ALARM_ACTIONS),
       FIELD(alarm_request, 2, memberID), ENUM(alarm_request, 3, alarm, ALARM_TYPES));

SCHEMA(alarm_member, FIELD(alarm_member, 1, memberID), ENUM(alarm_member, 2, alarm, ALARM_TYPES));

SCHEMA(alarm_response, HEADER(alarm_response), LIST(alarm_response, 2, alarms, alarm_member));

SCHEMA(status_response, HEADER(status_response), TEXT(status_response, 2, version),
       FIELD(status_response, 3, dbSize), FIELD(status_response, 4, leader),
       FIELD(status_response, 5, raftIndex), FIELD(status_response, 6, raftTerm),
       FIELD(status_response, 7, raftAppliedIndex), LIST_OF_TEXTS(status_response, 8, errors),
       FIELD(status_response, 9, dbSizeInUse), FIELD(status_response, 10, isLearner),
       TEXT(status_response, 11, storageVersion), FIELD(status_response, 12, dbSizeQuota));

SCHEMA(hash_kv_request, FIELD(hash_kv_request, 1, revision));

SCHEMA(hash_response, HEADER(hash_response), FIELD(hash_response, 2, hash),
       FIELD(hash_response, 4, hash_revision));

SCHEMA(snapshot_response, FIELD(snapshot_response, 2, remaining_bytes),
       FIELD(snapshot_response, 3, blob));

SCHEMA(move_leader_request, FIELD(move_leader_request, 1, targetID));

/* ---- Auth ---- */

SCHEMA(authenticate_request, TEXT(authenticate_request, 1, name),
       TEXT(authenticate_request, 2, password));

SCHEMA(authenticate_response, HEADER(authenticate_response), TEXT(authenticate_response, 2, token));

SCHEMA(auth_status_response, HEADER(auth_status_response), FIELD(auth_status_response, 2, enabled),
       FIELD(auth_status_response, 3, authRevision));

#define PERMISSION_TYPES NAMES("READ", "WRITE", "READWRITE")

SCHEMA(permission, ENUM(permission, 1, permType, PERMISSION_TYPES), FIELD(permission, 2, key),
       FIELD(permission, 3, range_end));

SCHEMA(user_options, FIELD(user_options, 1, no_password));

#define AUTH_REQUEST(type, ...)                                                                    \
    NAMED_SCHEMA(type##_request, sizeof(struct etcd_auth_request), __VA_ARGS__, {.number = 0})
#define NAME_OF(member)                                                                            \
    {                                                                                              \
        .number = 1, .name = "name", .offset = offsetof(struct etcd_auth_request, member),         \
        .size = sizeof(struct bytes), .kind = FIELD_TEXT                                           \
    }

AUTH_REQUEST(auth_switch, {.number = 0});
AUTH_REQUEST(user, NAME_OF(user));
AUTH_REQUEST(user_add, NAME_OF(user), TEXT(auth_request, 2, password),
             MESSAGE(auth_request, 3, options, user_options),
             TEXT(auth_request, 4, hashedPassword));
AUTH_REQUEST(password, NAME_OF(user), TEXT(auth_request, 2, password),
             TEXT(auth_request, 3, hashedPassword));
AUTH_REQUEST(user_grant, TEXT(auth_request, 1, user), TEXT(auth_request, 2, role));
AUTH_REQUEST(user_revoke, NAME_OF(user), TEXT(auth_request, 2, role));
AUTH_REQUEST(role, TEXT(auth_request, 1, role));
AUTH_REQUEST(role_add, NAME_OF(role));
AUTH_REQUEST(role_grant, NAME_OF(role), MESSAGE(auth_request, 2, perm, permission));
AUTH_REQUEST(role_revoke, TEXT(auth_request, 1, role), FIELD(auth_request, 2, key),
             FIELD(auth_request, 3, range_end));

SCHEMA(users_response, HEADER(users_response), LIST_OF_TEXTS(users_response, 2, users));

SCHEMA(roles_response, HEADER(roles_response), LIST_OF_TEXTS(roles_response, 2, roles));

SCHEMA(role_response, HEADER(role_response), LIST(role_response, 2, perm, permission));

/* ---- v3lock ---- */

SCHEMA(lock_request, FIELD(lock_request, 1, name), FIELD(lock_request, 2, lease));

SCHEMA(lock_response, HEADER(lock_response), FIELD(lock_response, 2, key));

SCHEMA(unlock_request, FIELD(unlock_request, 1, key));

/* ---- v3election ---- */

SCHEMA(leader_key, FIELD(leader_key, 1, name), FIELD(leader_key, 2, key), FIELD(leader_key, 3, rev),
       FIELD(leader_key, 4, lease));

SCHEMA(campaign_request, FIELD(campaign_request, 1, name), FIELD(campaign_request, 2, lease),
       FIELD(campaign_request, 3, value));

SCHEMA(campaign_response, HEADER(campaign_response),
       MESSAGE(campaign_response, 2, leader, leader_key));

SCHEMA(leader_request, FIELD(leader_request, 1, name));

SCHEMA(leader_response, HEADER(leader_response), MESSAGE(leader_response, 2, kv, key_value));

SCHEMA(resign_request, MESSAGE(resign_request, 1, leader, leader_key));

SCHEMA(proclaim_request, MESSAGE(proclaim_request, 1, leader, leader_key),
       FIELD(proclaim_request, 2, value));

/* ---- grpc.health.v1 ---- */

static const char *const serving_statuses[] = {"UNKNOWN", "SERVING", "NOT_SERVING",
                                               "SERVICE_UNKNOWN", NULL};

SCHEMA(health_request, TEXT(health_request, 1, service));

SCHEMA(health_response, ENUM(health_response, 1, status, serving_statuses));
