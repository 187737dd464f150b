#include "httpd/etcd/rpc/send_away.h"

#include "httpd/backend/status/availability_watch.h"
#include "httpd/backend/status/front_health.h"
#include "httpd/etcd/rpc/call.h"
#include "httpd/http/route.h"

#include <string.h>

static bool has_local_reads(const struct front *front)
{
    return availability_allows_local_reads(front) &&
           !(front_conditions(front) & (IS(storaged_down) | IS(storaged_hangs) | IS(data_lost)));
}

static bool are_ranges(const struct etcd_request_op *ops, size_t count, bool must_be_serializable)
{
    for (size_t i = 0; i < count; i++)
        if (!ops[i].request_range || (must_be_serializable && !ops[i].request_range->serializable))
            return false;
    return true;
}

static bool only_reads(const struct etcd_txn_request *txn, bool must_be_serializable)
{
    return are_ranges(txn->success, txn->success_count, must_be_serializable) &&
           are_ranges(txn->failure, txn->failure_count, must_be_serializable);
}

static bool is_serializable(const struct etcd_txn_request *txn)
{
    return txn->success_count + txn->failure_count && only_reads(txn, true);
}

static bool has_prefix(const char *path, const char *const *prefixes)
{
    while (*prefixes && strncmp(path, *prefixes, strlen(*prefixes)) != 0)
        prefixes++;
    return *prefixes;
}

/* The leader serves these, however far this node is behind. */
static bool is_forwarded(const struct request *request, const void *message)
{
    static const char *const prefixes[] = {
        "/etcdserverpb.KV/Put",          "/etcdserverpb.KV/DeleteRange",
        "/etcdserverpb.KV/Compact",      "/etcdserverpb.Lease/",
        "/v3lockpb.Lock/Unlock",         "/v3electionpb.Election/Proclaim",
        "/v3electionpb.Election/Resign", NULL};
    const char *path = request->route->path;
    return !strcmp(path, "/etcdserverpb.KV/Txn") ? !only_reads(message, false)
                                                 : has_prefix(path, prefixes);
}

static bool is_for_this_node(const struct request *request, const void *message)
{
    /* Go's client repeats a failed MemberList or Authenticate at another endpoint by itself. */
    static const char *const prefixes[] = {"/etcdserverpb.Maintenance/", "/grpc.health.v1.Health/",
                                           "/etcdserverpb.Cluster/MemberList",
                                           "/etcdserverpb.Auth/Authenticate", NULL};
    const char *path = request->route->path;
    if (!strcmp(path, "/etcdserverpb.KV/Range") || !strcmp(path, "/etcdserverpb.KV/RangeStream"))
        return ((const struct etcd_range_request *)message)->serializable &&
               has_local_reads(request->front);
    if (!strcmp(path, "/etcdserverpb.KV/Txn"))
        return is_serializable(message) && has_local_reads(request->front);
    return has_prefix(path, prefixes);
}

/* No gRPC channel reaches a shy server, so other clients may as well learn the reason. */
const struct etcd_error *send_away_check(struct request *request, const void *message)
{
    bool forwards = request->front->diversion.level == CLIENTS_READS_DRAINED;
    request->is_sent_away = request->server->is_diverting && !request->server->is_shy &&
                            call_encoding(request) == ENCODING_PROTOBUF &&
                            !is_for_this_node(request, message) &&
                            !(forwards && is_forwarded(request, message));
    return request->is_sent_away ? &etcd_stopped : NULL;
}
