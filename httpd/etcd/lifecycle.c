#include "httpd/etcd/lifecycle.h"

#include "common/entropy.h"
#include "httpd/backend/changes.h"
#include "httpd/backend/front.h"
#include "httpd/backend/reads.h"
#include "httpd/etcd/health.h"
#include "httpd/etcd/routes.h"
#include "httpd/etcd/rpc/call.h"
#include "httpd/etcd/rpc/counted.h"
#include "httpd/etcd/rpc/duplex.h"
#include "httpd/etcd/rpc/etcd.h"
#include "httpd/etcd/rpc/identity.h"
#include "httpd/http/http2.h"
#include "proto/message.h"
#include "proto/read.h"

/* Asks for the ids in the header of each answer early, so that the first one has them. */
static void check_streams(struct httpd *httpd)
{
    (void)identity_header(httpd, 0);
    duplex_check_all(httpd);
    call_check_waiting(httpd);
}

/* Calls may begin to wait after the drain has begun. */
static void at_turn_end(struct httpd *httpd)
{
    health_at_turn_end(httpd);
    if (httpd->server.is_draining)
        call_check_waiting(httpd);
}

int etcd_start(struct httpd *httpd, int listen_fd, int admin_fd, struct error *error)
{
    static const struct read_call lookup = {.type = PROTO_LOOKUP, .reply = &lookup_ok_format};
    static const struct watch_call events = {PROTO_EVENTS, &events_format, &events_ok_format};
    static struct etcd etcd;
    httpd->hello = hello_of(PROTO_ROLE_HTTPD, entropy_number(), httpd->config->node_id);
    httpd->routes = etcd_routes;
    httpd->server.http2 = &http2_functions;
    httpd->read_call = &lookup;
    httpd->watch_call = &events;
    httpd->answer_status = etcd_answer_status;
    httpd->server.answer_problem = etcd_answer_problem;
    httpd->check_streams = check_streams;
    httpd->at_turn_end = at_turn_end;
    httpd->always_forwards = true;
    httpd->has_etcd_tokens = true;
    httpd->etcd = &etcd;
    etcd.identity = identity_new(httpd);
    etcd.counted = counted_new(httpd);
    TAILQ_INIT(&etcd.calls);
    TAILQ_INIT(&etcd.streams);
    return front_open(httpd, listen_fd, admin_fd, error);
}

void etcd_end(struct httpd *httpd)
{
    front_close(httpd);
    counted_free(httpd->etcd->counted);
    identity_free(httpd->etcd->identity);
    front_free(httpd);
}
