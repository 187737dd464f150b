#include "tests/search/cluster/grpc/methods.h"

#include "httpd/etcd/codec/messages.h"
#include "tests/search/cluster/machine/scheduler.h"

#define ROW(json_path, path, request, response, has_responses)                                     \
    {                                                                                              \
        json_path, path, &etcd_##request##_schema, &etcd_##response##_response_schema,             \
            has_responses                                                                          \
    }
#define UNARY(json_path, name, request, response)                                                  \
    ROW(json_path, "/etcdserverpb." name, request, response, false)
#define STREAM(json_path, name, request, response)                                                 \
    ROW(json_path, "/etcdserverpb." name, request, response, true)
#define AUTH(json_path, name, request, response)                                                   \
    UNARY("auth/" json_path, "Auth/" name, request, response)
#define ELECTION(json_path, name, request, response, has_responses)                                \
    ROW("election/" json_path, "/v3electionpb.Election/" name, request, response, has_responses)

static const struct method methods[] = {
    UNARY("kv/range", "KV/Range", range_request, range),
    UNARY("kv/put", "KV/Put", put_request, put),
    UNARY("kv/txn", "KV/Txn", txn_request, txn),
    UNARY("kv/deleterange", "KV/DeleteRange", delete_range_request, delete_range),
    UNARY("kv/compaction", "KV/Compact", compaction_request, header),
    STREAM("watch", "Watch/Watch", watch_request, watch),
    UNARY("lease/grant", "Lease/LeaseGrant", lease_grant_request, lease),
    STREAM("lease/keepalive", "Lease/LeaseKeepAlive", lease, lease),
    UNARY("lease/revoke", "Lease/LeaseRevoke", lease, header),
    UNARY("lease/timetolive", "Lease/LeaseTimeToLive", lease_time_to_live_request,
          lease_time_to_live),
    UNARY("lease/leases", "Lease/LeaseLeases", empty, lease_leases),
    UNARY("cluster/member/list", "Cluster/MemberList", member_list_request, members),
    UNARY("maintenance/status", "Maintenance/Status", empty, status),
    UNARY("maintenance/alarm", "Maintenance/Alarm", alarm_request, alarm),
    UNARY("maintenance/hash", "Maintenance/HashKV", hash_kv_request, hash),
    STREAM("maintenance/snapshot", "Maintenance/Snapshot", empty, snapshot),
    AUTH("authenticate", "Authenticate", authenticate_request, authenticate),
    AUTH("status", "AuthStatus", empty, auth_status),
    AUTH("enable", "AuthEnable", empty, header),
    AUTH("disable", "AuthDisable", empty, header),
    AUTH("user/add", "UserAdd", user_add_request, header),
    AUTH("user/get", "UserGet", user_request, roles),
    AUTH("user/list", "UserList", empty, users),
    AUTH("user/delete", "UserDelete", user_request, header),
    AUTH("user/changepw", "UserChangePassword", password_request, header),
    AUTH("user/grant", "UserGrantRole", user_grant_request, header),
    AUTH("user/revoke", "UserRevokeRole", user_revoke_request, header),
    AUTH("role/add", "RoleAdd", role_add_request, header),
    AUTH("role/get", "RoleGet", role_request, role),
    AUTH("role/list", "RoleList", empty, roles),
    AUTH("role/delete", "RoleDelete", role_request, header),
    AUTH("role/grant", "RoleGrantPermission", role_grant_request, header),
    AUTH("role/revoke", "RoleRevokePermission", role_revoke_request, header),
    ROW("lock/lock", "/v3lockpb.Lock/Lock", lock_request, lock, false),
    ROW("lock/unlock", "/v3lockpb.Lock/Unlock", unlock_request, header, false),
    ELECTION("campaign", "Campaign", campaign_request, campaign, false),
    ELECTION("proclaim", "Proclaim", proclaim_request, header, false),
    ELECTION("leader", "Leader", leader_request, leader, false),
    ELECTION("resign", "Resign", resign_request, header, false),
    ELECTION("observe", "Observe", leader_request, leader, true),
    /* The JSON gateway lacks these paths. */
    ROW("health/check", "/grpc.health.v1.Health/Check", health_request, health, false),
    ROW("health/watch", "/grpc.health.v1.Health/Watch", health_request, health, true),
};

const struct method range_stream = UNARY("kv/range", "KV/RangeStream", range_request, range);

const struct method *method_find(const char *target)
{
    size_t length = strcspn(target, "\n");
    for (const struct method *method = methods; method < methods + COUNT(methods); method++)
        if (strlen(method->json_path) == length && !memcmp(method->json_path, target, length))
            return method;
    return NULL;
}
