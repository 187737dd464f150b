#include "httpd/etcd/version.h"

#include "httpd/backend/access.h"
#include "httpd/backend/availability_watch.h"
#include "httpd/backend/question.h"
#include "httpd/backend/upstreams.h"
#include "proto/message.h"
#include "proto/status/status.h"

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

static void on_store_status(void *context, unsigned status, struct wire_reader *body)
{
    struct request *request = context;
    struct store_status store;
    bool is_known = !status && !store_status_decode(body, &store);
    bool is_full = is_known && store.health == PROTO_STATUS_NO_SPACE;
    answer_health(request, is_full ? uri_has(&request->uri, "exclude", "NOSPACE")
                                   : is_known && store.health == PROTO_STATUS_OK);
}

static bool has_leader(const struct front *front)
{
    return upstream_is_up(front, UPSTREAM_RAFTD) && availability_allows_local_reads(front) &&
           !front->availability.state.reason[0];
}

static void check_store(struct request *request)
{
    if (upstream_is_up(request->front, UPSTREAM_STORAGED))
        question_ask_for(request, (struct question_options){.type = PROTO_STORE_STATUS,
                                                            .on_end = on_store_status});
    else
        answer_health(request, false);
}

static void on_raft_status(void *context, unsigned status, struct wire_reader *body)
{
    static struct raft_status raft;
    if (status || raft_status_decode(body, &raft) || availability_is_behind(&raft.availability))
        answer_health(context, false);
    else
        check_store(context);
}

void version_serve_health(struct request *request)
{
    if (uri_has(&request->uri, "serializable", "true"))
        check_store(request);
    else if (has_leader(request->front) && !access_awaits_token(request->front))
        question_ask_for(request, (struct question_options){.type = PROTO_RAFT_STATUS,
                                                            .on_end = on_raft_status});
    else
        answer_health(request, false);
}
