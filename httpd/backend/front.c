#include "httpd/backend/front.h"

#include "httpd/backend/access.h"
#include "httpd/backend/availability_watch.h"
#include "httpd/backend/changes.h"
#include "httpd/backend/edges.h"
#include "httpd/backend/figures.h"
#include "httpd/backend/gather.h"
#include "httpd/backend/liveness.h"
#include "httpd/backend/parts.h"
#include "httpd/backend/pulse.h"
#include "httpd/backend/question.h"
#include "httpd/backend/reads.h"
#include "httpd/backend/reconnect.h"
#include "httpd/backend/views.h"
#include "httpd/backend/writes.h"
#include "httpd/http/server.h"

#include <unistd.h>

/* Not every front end has a server for administrators. */
static void each_server(struct httpd *httpd, void (*fn)(struct server *server))
{
    fn(&httpd->server);
    if (httpd->admin_server.connections_max)
        fn(&httpd->admin_server);
}

/* The requests of this turn must not wait for the long answers of others, so their messages leave
 * first. */
static void run_streams(struct httpd *httpd, unsigned us_max)
{
    if (TAILQ_EMPTY(&httpd->server.streaming) && TAILQ_EMPTY(&httpd->admin_server.streaming))
        return;
    edge_flush(httpd, EDGE_RAFTD);
    edge_flush(httpd, EDGE_STORAGED);
    server_run_streams(&httpd->server, us_max);
    server_run_streams(&httpd->admin_server, us_max);
}

/* The requests of the turn have been passed to their routes. Now the modules send what they need to
 * raftd and storaged, so each message carries the requests of a whole turn. */
static void at_turn_end(void *context)
{
    struct httpd *httpd = context;
    each_server(httpd, server_run);
    if (server_expects_more(&httpd->server)) {
        loop_again(httpd->loop);
        return;
    }
    availability_tell_forwarding(httpd);
    writes_at_turn_end(httpd->writes);
    reads_at_turn_end(httpd->reads);
    liveness_at_turn_end(httpd->liveness);
    changes_tell(httpd->changes);
    run_streams(httpd, HTTPD_STREAMS_US);
    changes_ask(httpd->changes);
    parts_at_turn_end(httpd);
    views_at_turn_end(httpd);
    if (httpd->at_turn_end)
        httpd->at_turn_end(httpd);
    questions_at_turn_end(httpd);
    each_server(httpd, server_finish_turn);
    figures_publish(httpd);
}

/* Earlier requests wait: they would be refused until the tokens are known. */
static void release_if_ready(struct httpd *httpd)
{
    if (edge_is_up(httpd, EDGE_RAFTD) && access_version(httpd))
        each_server(httpd, server_release);
}

static void check_streams(struct httpd *httpd)
{
    if (httpd->check_streams)
        httpd->check_streams(httpd);
}

/* Tokens were created or deleted, or storaged has just been connected. */
static void on_tokens(struct httpd *httpd)
{
    release_if_ready(httpd);
    parts_check(httpd, false);
    check_streams(httpd);
}

static void on_edge_up(struct httpd *httpd, enum edge_peer peer)
{
    if (peer == EDGE_RAFTD)
        availability_watch_on_up(httpd);
    else
        access_on_up(httpd->access);
    release_if_ready(httpd);
    reconnect_serve(httpd);
}

static int open_server(struct httpd *httpd, struct server *server, int listen_fd,
                       struct error *error)
{
    server->loop = httpd->loop;
    server->config = httpd->config;
    server->routes = httpd->routes;
    server->httpd = httpd;
    server->authorize = access_authorize;
    server->is_still_authorized = access_is_still_valid;
    server->leave_question = question_leave;
    server->expire_question = question_expire;
    server->is_admin = server == &httpd->admin_server;
    server->share = server->is_admin ? NULL : share_own();
    (void)gethostname(server->machine_name, sizeof(server->machine_name) - 1);
    return server_open(server, listen_fd, error);
}

int front_open(struct httpd *httpd, int listen_fd, int admin_fd, struct error *error)
{
    httpd->on_edge_up = on_edge_up;
    httpd->on_tokens = on_tokens;
    TAILQ_INIT(&httpd->disconnected);
    TAILQ_INIT(&httpd->parts);
    httpd->questions = questions_new();
    httpd->views = views_new();
    httpd->writes = writes_new(httpd);
    httpd->reads = reads_new(httpd, httpd->read_call);
    httpd->gather = gather_new(httpd->loop);
    httpd->changes = changes_new(httpd, httpd->watch_call);
    httpd->liveness = liveness_new(httpd);
    httpd->access = access_new(httpd);
    httpd->forwards = httpd->always_forwards || httpd->config->follower_mode == FOLLOWER_FORWARD;
    int code = open_server(httpd, &httpd->server, listen_fd, error);
    if (!code && admin_fd >= 0)
        code = open_server(httpd, &httpd->admin_server, admin_fd, error);
    if (!code)
        code = edges_open(httpd, error);
    if (!code)
        loop_at_turn_end(httpd->loop, at_turn_end, httpd);
    return code;
}

/* Requests that still wait are answered with 503, or with 504 if they are writes in flight. */
static void on_drained(void *context)
{
    struct httpd *httpd = context;
    each_server(httpd, server_expire_requests);
    parts_check(httpd, true);
    check_streams(httpd);
    each_server(httpd, server_run);
    run_streams(httpd, HTTPD_DRAIN_STREAMS_US);
    loop_stop(httpd->loop, EXIT_CODE_OK);
}

void front_drain(struct httpd *httpd)
{
    if (httpd->admin_server.connections_max)
        server_drain(&httpd->admin_server, NULL, NULL); /* the end does not wait for it */
    server_drain(&httpd->server, on_drained, httpd);
    check_streams(httpd);
}

void front_close(struct httpd *httpd)
{
    edges_close(httpd);
    questions_free(httpd);
    pulse_end(httpd);
    server_close(&httpd->server);
    server_close(&httpd->admin_server);
    parts_free(httpd);
}

void front_free(struct httpd *httpd)
{
    views_end(httpd);
    writes_free(httpd->writes);
    reads_free(httpd->reads);
    gather_free(httpd->gather);
    changes_free(httpd->changes);
    liveness_free(httpd->liveness);
    access_free(httpd->access);
}
