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

static bool has_only_serializable(const struct etcd_request_op *ops, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (!ops[i].request_range || !ops[i].request_range->serializable)
            return false;
    return true;
}

static bool is_serializable(const struct etcd_txn_request *txn)
{
    return txn->success_count + txn->failure_count &&
           has_only_serializable(txn->success, txn->success_count) &&
           has_only_serializable(txn->failure, txn->failure_count);
}

static bool is_for_this_node(const struct request *request, const void *message)
{
    /* Go's client repeats a failed MemberList or Authenticate at another endpoint by itself. */
    static const char *const prefixes[] = {"/etcdserverpb.Maintenance/", "/grpc.health.v1.Health/",
                                           "/etcdserverpb.Cluster/MemberList",
                                           "/etcdserverpb.Auth/Authenticate"};
    const char *path = request->route->path;
    if (!strcmp(path, "/etcdserverpb.KV/Range") || !strcmp(path, "/etcdserverpb.KV/RangeStream"))
        return ((const struct etcd_range_request *)message)->serializable &&
               has_local_reads(request->front);
    if (!strcmp(path, "/etcdserverpb.KV/Txn"))
        return is_serializable(message) && has_local_reads(request->front);
    for (unsigned i = 0; i < sizeof(prefixes) / sizeof(*prefixes); i++)
        if (!strncmp(path, prefixes[i], strlen(prefixes[i])))
            return true;
    return false;
}

/* No gRPC channel reaches a shy server, so other clients may as well learn the reason. A refusal ends the
 * connection, which would cost writes if only reads are drained. Those then fail after diversion_wait_ms. */
const struct etcd_error *send_away_check(struct request *request, const void *message)
{
    request->is_sent_away = request->server->is_diverting && !request->server->is_shy &&
                            request->front->diversion.level != CLIENTS_READS_DRAINED &&
                            call_encoding(request) == ENCODING_PROTOBUF &&
                            !is_for_this_node(request, message);
    return request->is_sent_away ? &etcd_stopped : NULL;
}
