#include "httpd/etcd/version.h"

#include "httpd/backend/auth/access.h"
#include "httpd/backend/daemons/upstreams.h"
#include "httpd/backend/status/availability_watch.h"
#include "httpd/backend/status/collector.h"
#include "proto/message.h"

#define TYPE_JSON "application/json"

void version_serve(struct request *request)
{
    static const char text[] =
        "{\"etcdserver\":\"" VERSION_OF_ETCD "\",\"etcdcluster\":\"" VERSION_OF_ETCD "\"}";
    request_answer(request, HTTP_OK, reply_static(text, TYPE_JSON));
}

/* ---- /health ---- */

/* The text is that of etcd 3.4, which some programs compare. Later versions also give a reason. */
static void answer_health(struct request *request, bool is_healthy)
{
    static const char good[] = "{\"health\":\"true\"}", bad[] = "{\"health\":\"false\"}";
    request_answer(request, is_healthy ? HTTP_OK : HTTP_SERVICE_UNAVAILABLE,
                   reply_static(is_healthy ? good : bad, TYPE_JSON));
}

static void check_store(struct request *request, const struct node_status *node)
{
    bool is_full = node->store.health == PROTO_STATUS_NO_SPACE;
    answer_health(request, is_full ? uri_has(&request->uri, "exclude", "NOSPACE")
                                   : node->storaged_up && node->store.health == PROTO_STATUS_OK);
}

static void check_both(struct request *request, const struct node_status *node)
{
    if (!node->raftd_up || node->raft.availability.is_behind)
        answer_health(request, false);
    else
        check_store(request, node);
}

static bool has_leader(const struct front *front)
{
    return upstream_is_up(front, UPSTREAM_RAFTD) && availability_allows_local_reads(front) &&
           !front->availability.state.reason.text[0];
}

void version_serve_health(struct request *request)
{
    if (uri_has(&request->uri, "serializable", "true"))
        collector_ask_for(request, COLLECT_STORE, check_store);
    else if (has_leader(request->front) && !access_awaits_token(request->front) &&
             !request->server->is_diverting)
        collector_ask_for(request, COLLECT_BOTH, check_both);
    else
        answer_health(request, false);
}
