#include "httpd/lifecycle.h"

#include "common/entropy.h"
#include "httpd/api/answer.h"
#include "httpd/api/httpd.h"
#include "httpd/api/lock_waits.h"
#include "httpd/api/scans.h"
#include "httpd/api/watches.h"
#include "httpd/backend/drain.h"
#include "httpd/backend/front.h"
#include "httpd/report/sampling.h"
#include "httpd/routes.h"
#include "proto/message.h"

static void at_turn_end(struct front *front)
{
    lock_waits_at_turn_end(httpd_of(front)->lock_waits);
}

static void check_streams(struct front *front)
{
    watches_check(front);
    if (drain_ends_waits(front))
        lock_waits_drain(httpd_of(front)->lock_waits);
}

int lifecycle_start(struct front *front, int listen_fd, int admin_fd, struct error *error)
{
    struct httpd *httpd = httpd_of(front);
    front->hello = hello_of(PROTO_ROLE_HTTPD, entropy_number(), front->config->node_id);
    front->routes = routes;
    front->answer_status = answer_status;
    front->at_turn_end = at_turn_end;
    front->check_streams = check_streams;
    TAILQ_INIT(&httpd->watches);
    httpd->scans = scans_new(front);
    httpd->lock_waits = lock_waits_new(front);
    return front_open(front, listen_fd, admin_fd, error);
}

void lifecycle_end(struct front *front)
{
    struct httpd *httpd = httpd_of(front);
    front_close(front);
    scans_free(httpd->scans);
    lock_waits_free(httpd->lock_waits);
    sampling_free(httpd->sampling);
    front_free(front);
}
