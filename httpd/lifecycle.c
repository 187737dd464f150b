#include "httpd/lifecycle.h"

#include "common/entropy.h"
#include "httpd/api/answer.h"
#include "httpd/api/lock_waits.h"
#include "httpd/api/node_status.h"
#include "httpd/api/scans.h"
#include "httpd/api/watches.h"
#include "httpd/backend/changes.h"
#include "httpd/backend/front.h"
#include "httpd/backend/reads.h"
#include "httpd/report/sampling.h"
#include "httpd/routes.h"
#include "proto/message.h"

static const struct read_call read_call = {.type = PROTO_READ, .reply = &read_ok_format};
static const struct watch_call watch_call = {
    .type = PROTO_WATCH, .format = &watch_format, .reply = &watch_ok_format};

static void at_turn_end(struct httpd *httpd)
{
    lock_waits_at_turn_end(httpd->lock_waits);
}

static void check_streams(struct httpd *httpd)
{
    watches_check(httpd);
    if (httpd->server.is_draining)
        lock_waits_drain(httpd->lock_waits);
}

int lifecycle_start(struct httpd *httpd, int listen_fd, int admin_fd, struct error *error)
{
    httpd->hello = hello_of(PROTO_ROLE_HTTPD, entropy_number(), httpd->config->node_id);
    httpd->routes = routes;
    httpd->read_call = &read_call;
    httpd->watch_call = &watch_call;
    httpd->answer_status = answer_status;
    httpd->at_turn_end = at_turn_end;
    httpd->check_streams = check_streams;
    TAILQ_INIT(&httpd->watches);
    httpd->scans = scans_new(httpd);
    httpd->lock_waits = lock_waits_new(httpd);
    httpd->node_status = node_status_new(httpd);
    return front_open(httpd, listen_fd, admin_fd, error);
}

void lifecycle_end(struct httpd *httpd)
{
    front_close(httpd);
    scans_free(httpd->scans);
    lock_waits_free(httpd->lock_waits);
    node_status_free(httpd->node_status);
    sampling_free(httpd->sampling);
    front_free(httpd);
}
