#include "httpd/etcd/rpc/learner.h"

#include "httpd/etcd/codec/messages.h"
#include "httpd/http/route.h"

#include <string.h>

const struct etcd_error *learner_check(const struct request *request, const void *message)
{
    /* With this code, clients try another endpoint. */
    static const struct etcd_error refusal = {ETCD_UNAVAILABLE,
                                              "etcdserver: rpc not supported for learner"};
    static const char *const served[] = {"/etcdserverpb.Maintenance/Status",
                                         "/etcdserverpb.Maintenance/Snapshot",
                                         "/etcdserverpb.Auth/Authenticate"};
    if (!request->front->node_state.stays_learner)
        return NULL;
    const char *path = request->route->path;
    if (!strcmp(path, "/etcdserverpb.KV/Range"))
        return ((const struct etcd_range_request *)message)->serializable ? NULL : &refusal;
    for (unsigned i = 0; i < sizeof(served) / sizeof(*served); i++)
        if (!strcmp(path, served[i]))
            return NULL;
    return &refusal;
}
