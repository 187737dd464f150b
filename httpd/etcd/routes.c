#include "httpd/etcd/routes.h"

#include "httpd/etcd/alarm.h"
#include "httpd/etcd/auth/auth.h"
#include "httpd/etcd/cluster.h"
#include "httpd/etcd/health.h"
#include "httpd/etcd/kv/kv.h"
#include "httpd/etcd/kv/range.h"
#include "httpd/etcd/kv/txn.h"
#include "httpd/etcd/lease.h"
#include "httpd/etcd/lock/election.h"
#include "httpd/etcd/lock/lock.h"
#include "httpd/etcd/maintenance.h"
#include "httpd/etcd/members.h"
#include "httpd/etcd/probes.h"
#include "httpd/etcd/series.h"
#include "httpd/etcd/snapshot.h"
#include "httpd/etcd/version.h"
#include "httpd/etcd/watch/watch.h"
#include "httpd/http/limits.h"
#include "httpd/http/metrics.h"

static const char *const no_parameters[] = {NULL};
static const char *const health_parameters[] = {"serializable", "exclude", NULL};

/* Each method has a path for gRPC and one for JSON. It counts as a write, unless its row or its message says otherwise. */
#define CALL(path_, json_path, access_, serve_, ...)                                               \
    {.path = path_,                                                                                \
     .path_3 = json_path,                                                                          \
     .methods = METHOD_POST,                                                                       \
     .access = access_,                                                                            \
     .parameters = no_parameters,                                                                  \
     .body_bytes_max = ETCD_BODY_BYTES_MAX,                                                        \
     .serve = serve_,                                                                              \
     __VA_ARGS__}
#define METHOD(name, ...) CALL("/etcdserverpb." name, __VA_ARGS__)
#define STATUS(...) METHOD(__VA_ARGS__, .request_kind = KIND_STATUS)
#define AUTH(name, json_path, access_, serve_)                                                     \
    {                                                                                              \
        .path = "/etcdserverpb.Auth/" name, .path_3 = "auth/" json_path, .methods = METHOD_POST,   \
        .access = access_, .parameters = no_parameters, .body_bytes_max = HTTPD_TOKEN_BYTES_MAX,   \
        .serve = serve_                                                                            \
    }
#define STREAM(kind_) .is_stream = true, .request_kind = kind_
/* Like etcd, it needs no token and ignores unknown parameters. */
#define PAGE(path_, kind_, serve_)                                                                 \
    {                                                                                              \
        path_, kind_, READ_METHODS, ACCESS_EVERYONE, NULL, HTTPD_JSON_BYTES_MAX, NULL, serve_      \
    }

/* Some clients send a body with every request, also with a GET. It is ignored. Patroni asks for the members
 * before it logs in. Go's client repeats a failed MemberList or Authenticate at another endpoint by itself.
 * clang-format off */
const struct route etcd_routes[] = {
    METHOD("KV/Range", "kv/range", ACCESS_KEYS, range_serve),
    METHOD("KV/Put", "kv/put", ACCESS_KEYS, kv_serve_put),
    METHOD("KV/Txn", "kv/txn", ACCESS_KEYS, txn_serve),
    METHOD("KV/DeleteRange", "kv/deleterange", ACCESS_KEYS, kv_serve_delete_range),
    METHOD("KV/RangeStream", NULL, ACCESS_KEYS, range_serve_stream),
    METHOD("KV/Compact", "kv/compaction", ACCESS_KEYS, kv_serve_compact),
    METHOD("Watch/Watch", "watch", ACCESS_KEYS, watch_serve, STREAM(KIND_WATCH)),
    METHOD("Lease/LeaseGrant", "lease/grant", ACCESS_KEYS, lease_serve_grant),
    METHOD("Lease/LeaseKeepAlive", "lease/keepalive", ACCESS_KEYS, lease_serve_keep_alive,
           STREAM(KIND_RENEWAL)),
    METHOD("Lease/LeaseRevoke", "lease/revoke", ACCESS_KEYS, lease_serve_revoke),
    METHOD("Lease/LeaseTimeToLive", "lease/timetolive", ACCESS_KEYS, lease_serve_time_to_live),
    METHOD("Lease/LeaseLeases", "lease/leases", ACCESS_KEYS, lease_serve_leases),
    STATUS("Cluster/MemberList", "cluster/member/list", ACCESS_EVERYONE, cluster_serve_list),
    METHOD("Cluster/MemberAdd", "cluster/member/add", ACCESS_CLUSTER, members_serve_add),
    METHOD("Cluster/MemberRemove", "cluster/member/remove", ACCESS_CLUSTER, members_serve_remove),
    METHOD("Cluster/MemberUpdate", "cluster/member/update", ACCESS_CLUSTER, members_serve_update),
    METHOD("Cluster/MemberPromote", "cluster/member/promote", ACCESS_CLUSTER,
           members_serve_promote),
    STATUS("Maintenance/Status", "maintenance/status", ACCESS_TOKEN, maintenance_serve_status),
    STATUS("Maintenance/Alarm", "maintenance/alarm", ACCESS_TOKEN, alarm_serve),
    STATUS("Maintenance/Defragment", "maintenance/defragment", ACCESS_TOKEN,
           maintenance_serve_defragment),
    STATUS("Maintenance/Hash", NULL, ACCESS_TOKEN, maintenance_serve_hash),
    STATUS("Maintenance/HashKV", "maintenance/hash", ACCESS_TOKEN, maintenance_serve_hash),
    STATUS("Maintenance/Snapshot", "maintenance/snapshot", ACCESS_CLUSTER, snapshot_serve),
    STATUS("Maintenance/MoveLeader", "maintenance/transfer-leadership", ACCESS_CLUSTER,
           members_serve_move_leader),
    STATUS("Auth/Authenticate", "auth/authenticate", ACCESS_EVERYONE, auth_serve_authenticate),
    METHOD("Auth/AuthStatus", "auth/status", ACCESS_OPTIONAL, auth_serve_status),
    AUTH("AuthEnable", "enable", ACCESS_TOKENS, auth_serve_enable),
    AUTH("AuthDisable", "disable", ACCESS_TOKENS, auth_serve_disable),
    AUTH("UserAdd", "user/add", ACCESS_TOKENS, auth_serve_user_add),
    AUTH("UserGet", "user/get", ACCESS_TOKEN, auth_serve_user_get),
    AUTH("UserList", "user/list", ACCESS_TOKENS, auth_serve_user_list),
    AUTH("UserDelete", "user/delete", ACCESS_TOKENS, auth_serve_user_delete),
    AUTH("UserChangePassword", "user/changepw", ACCESS_TOKENS, auth_serve_change_password),
    AUTH("UserGrantRole", "user/grant", ACCESS_TOKENS, auth_serve_grant_role),
    AUTH("UserRevokeRole", "user/revoke", ACCESS_TOKENS, auth_serve_revoke_role),
    AUTH("RoleAdd", "role/add", ACCESS_TOKENS, auth_serve_role_add),
    AUTH("RoleGet", "role/get", ACCESS_TOKEN, auth_serve_role_get),
    AUTH("RoleList", "role/list", ACCESS_TOKENS, auth_serve_role_list),
    AUTH("RoleDelete", "role/delete", ACCESS_TOKENS, auth_serve_role_delete),
    AUTH("RoleGrantPermission", "role/grant", ACCESS_TOKENS, auth_serve_grant_permission),
    AUTH("RoleRevokePermission", "role/revoke", ACCESS_TOKENS, auth_serve_revoke_permission),

    CALL("/v3lockpb.Lock/Lock", "lock/lock", ACCESS_KEYS, lock_serve_lock),
    CALL("/v3lockpb.Lock/Unlock", "lock/unlock", ACCESS_KEYS, lock_serve_unlock),
    CALL("/v3electionpb.Election/Campaign", "election/campaign", ACCESS_KEYS,
         election_serve_campaign),
    CALL("/v3electionpb.Election/Proclaim", "election/proclaim", ACCESS_KEYS,
         election_serve_proclaim),
    CALL("/v3electionpb.Election/Leader", "election/leader", ACCESS_KEYS, election_serve_leader),
    CALL("/v3electionpb.Election/Resign", "election/resign", ACCESS_KEYS, election_serve_resign),
    CALL("/v3electionpb.Election/Observe", "election/observe", ACCESS_KEYS, election_serve_observe,
         STREAM(KIND_WATCH)),

    CALL("/grpc.health.v1.Health/Check", NULL, ACCESS_EVERYONE, health_serve_check,
         .request_kind = KIND_STATUS),
    CALL("/grpc.health.v1.Health/Watch", NULL, ACCESS_EVERYONE, health_serve_watch,
         STREAM(KIND_STATUS)),

    /* Further paths in JSON. */
    CALL("/v3/kv/lease/revoke", "kv/lease/revoke", ACCESS_KEYS, lease_serve_revoke),
    CALL("/v3/kv/lease/timetolive", "kv/lease/timetolive", ACCESS_KEYS, lease_serve_time_to_live),
    CALL("/v3/kv/lease/leases", "kv/lease/leases", ACCESS_KEYS, lease_serve_leases),
    CALL("/v3/maintenance/hashkv", "maintenance/hashkv", ACCESS_TOKEN, maintenance_serve_hash),

    {"/version", ROUTE_EXACT, READ_METHODS, ACCESS_EVERYONE, no_parameters, HTTPD_JSON_BYTES_MAX,
     NULL, version_serve},
    {"/health", ROUTE_EXACT, READ_METHODS, ACCESS_EVERYONE, health_parameters, HTTPD_JSON_BYTES_MAX,
     NULL, version_serve_health},
    PAGE("/livez", ROUTE_EXACT, probes_serve),
    PAGE("/livez/", ROUTE_BELOW, probes_serve),
    PAGE("/readyz", ROUTE_EXACT, probes_serve),
    PAGE("/readyz/", ROUTE_BELOW, probes_serve),
    PAGE("/metrics", ROUTE_EXACT, series_serve),
    {NULL},
};
/* clang-format on */
_Static_assert(sizeof(etcd_routes) / sizeof(*etcd_routes) - 1 <= METRICS_ROUTES_MAX,
               "each row has counters");
