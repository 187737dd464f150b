#include "httpd/backend/front.h"

#include "httpd/backend/auth/access.h"
#include "httpd/backend/auth/audit.h"
#include "httpd/backend/auth/initial_token.h"
#include "httpd/backend/auth/refresh.h"
#include "httpd/backend/daemons/pulse.h"
#include "httpd/backend/daemons/rpc.h"
#include "httpd/backend/daemons/upstreams.h"
#include "httpd/backend/drain.h"
#include "httpd/backend/reads/changes.h"
#include "httpd/backend/reads/gather.h"
#include "httpd/backend/reads/parts.h"
#include "httpd/backend/reads/reads.h"
#include "httpd/backend/reads/views.h"
#include "httpd/backend/status/availability_watch.h"
#include "httpd/backend/status/collector.h"
#include "httpd/backend/status/expiring.h"
#include "httpd/backend/status/figures.h"
#include "httpd/backend/status/front_health.h"
#include "httpd/backend/status/liveness.h"
#include "httpd/backend/status/slow.h"
#include "httpd/backend/waiting.h"
#include "httpd/backend/writes/renewals.h"
#include "httpd/backend/writes/upgrade.h"
#include "httpd/backend/writes/writes.h"
#include "httpd/http/server.h"
#include "httpd/http/share.h"

#include <unistd.h>

/* Not every front end has a server for administrators. */
static void each_server(struct front *front, void (*fn)(struct server *server))
{
    fn(&front->server);
    if (front->admin_server.admission.regular_max)
        fn(&front->admin_server);
}

/* The requests of this turn must not wait for the long answers of others, so their messages leave
 * first. So does the request for the next chunk, which storaged reads while this one is sent. */
static void run_streams(struct front *front, unsigned us_max)
{
    if (TAILQ_EMPTY(&front->server.streaming) && TAILQ_EMPTY(&front->admin_server.streaming))
        return;
    rpcs_at_turn_end(front);
    upstream_flush(front, UPSTREAM_RAFTD);
    upstream_flush(front, UPSTREAM_STORAGED);
    server_run_streams(&front->server, us_max);
    server_run_streams(&front->admin_server, us_max);
}

/* Earlier requests wait: they would be refused until the tokens and the node's membership are known. A node
 * that waits for its cluster cannot get the initial token, and must answer the other nodes. So must
 * the httpd of a restored node that is still undecided, because it asks itself as a seed. */
static void release_if_ready(struct front *front)
{
    const struct availability_state *state = &front->availability.state;
    bool is_known = state->kind != AVAILABILITY_UNKNOWN;
    bool must_answer = state->kind == AVAILABILITY_WAITING ||
                       (!is_known && state->reason.code[0] && !front->always_forwards);
    if (upstream_is_up(front, UPSTREAM_RAFTD) && access_version(front) &&
        (must_answer || (is_known && !access_awaits_token(front))))
        each_server(front, server_release);
}

/* The requests of the turn have been passed to their routes. Now the modules send what they need to
 * raftd and storaged, so each message carries the requests of a whole turn. */
static void at_turn_end(void *context)
{
    struct front *front = context;
    each_server(front, server_run);
    if (server_expects_more(&front->server)) {
        loop_again(front->loop);
        return;
    }
    uint32_t conditions = front_conditions(front);
    drain_at_turn_end(front, conditions, access_version(front));
    waiting_at_turn_end(front);
    availability_tell_forwarding(front);
    initial_token_at_turn_end(front);
    upgrade_at_turn_end(front);
    if (!front->server.is_released)
        release_if_ready(front);
    writes_at_turn_end(front->writes);
    refresh_at_turn_end(front->refresh);
    reads_at_turn_end(front->reads);
    liveness_at_turn_end(front->liveness, conditions);
    changes_tell(front->changes);
    run_streams(front, HTTPD_STREAMS_US);
    changes_ask(front->changes);
    parts_at_turn_end(front);
    views_at_turn_end(front);
    if (front->at_turn_end)
        front->at_turn_end(front);
    renewals_at_turn_end(front->renewals);
    rpcs_at_turn_end(front);
    each_server(front, server_finish_turn);
    figures_publish(front);
}

/* The tokens have changed, or storaged has just been connected. */
static void on_tokens(struct front *front)
{
    release_if_ready(front);
    parts_check(front, false);
    front->check_streams(front);
}

static void on_upstream_up(struct front *front, enum upstream_peer peer)
{
    if (peer == UPSTREAM_RAFTD)
        availability_watch_on_up(front);
    else
        access_on_up(front->access);
    drain_decide(front);
    release_if_ready(front);
}

static int open_server(struct front *front, struct server *server, int listen_fd,
                       struct error *error)
{
    server->loop = front->loop;
    server->config = front->config;
    server->routes = front->routes;
    server->front = front;
    server->count_load = figures_count_load;
    server->authorize = access_authorize;
    server->on_certificate = expiring_on_certificate;
    server->is_still_authorized = access_is_still_valid;
    server->on_slow = slow_log;
    server->hold = refresh_hold;
    server->cancel_rpc = rpc_cancel;
    server->expire_rpc = rpc_expire;
    server->on_streamed = availability_tell_forwarding;
    server->is_admin = server == &front->admin_server;
    server->share = server->is_admin ? NULL : share_own();
    (void)gethostname(server->machine_name, sizeof(server->machine_name) - 1);
    return server_open(server, listen_fd, error);
}

int front_open(struct front *front, int listen_fd, int admin_fd, struct error *error)
{
    front->write_ms_max = MAX(front->write_ms_max, LIMIT_WRITE_MS_MAX);
    front->read_ms_max = MAX(front->read_ms_max, front->config->barrier_timeout_ms);
    front->on_upstream_up = on_upstream_up;
    front->on_tokens = on_tokens;
    front->on_refusal = audit_refusal;
    front->on_barrier = renewals_on_barrier;
    TAILQ_INIT(&front->waiting);
    TAILQ_INIT(&front->parts);
    front->rpcs = rpcs_new();
    front->views = views_new();
    front->slow = slow_new(front);
    front->writes = writes_new(front);
    front->reads = reads_new(front);
    front->renewals = renewals_new(front);
    front->gather = gather_new(front->loop);
    front->changes = changes_new(front);
    front->collector = collector_new(front);
    front->liveness = liveness_new(front);
    front->access = access_new(front);
    front->refresh = refresh_new(front);
    front->forwards = front->always_forwards || config_forwards(front->config);
    int code = open_server(front, &front->server, listen_fd, error);
    if (!code && admin_fd >= 0)
        code = open_server(front, &front->admin_server, admin_fd, error);
    if (!code)
        code = upstreams_open(front, error);
    if (!code)
        loop_at_turn_end(front->loop, at_turn_end, front);
    return code;
}

/* Requests that still wait are answered with 503, or with 504 if they are writes in flight. */
static void on_drained(void *context)
{
    struct front *front = context;
    each_server(front, server_expire_requests);
    parts_check(front, true);
    front->check_streams(front);
    each_server(front, server_run);
    run_streams(front, HTTPD_DRAIN_STREAMS_US);
    loop_stop(front->loop, EXIT_CODE_OK);
}

void front_drain(struct front *front)
{
    share_own()->started_ms = 0;
    if (front->admin_server.admission.regular_max)
        server_drain(&front->admin_server, NULL, NULL); /* the end does not wait for it */
    server_drain(&front->server, on_drained, front);
    drain_decide(front);
    front->check_streams(front);
}

void front_close(struct front *front)
{
    upstreams_close(front);
    rpcs_free(front);
    pulse_end(front);
    server_close(&front->server);
    server_close(&front->admin_server);
    parts_free(front);
    writes_refuse_unsent(front->writes);
    loop_timer_cancel(front->loop, &front->upgrade.pause);
    loop_timer_cancel(front->loop, &front->grace.timer);
    loop_timer_cancel(front->loop, &front->expiring_timer);
}

void front_free(struct front *front)
{
    views_end(front);
    writes_free(front->writes);
    slow_free(front->slow);
    reads_free(front->reads);
    renewals_free(front->renewals);
    gather_free(front->gather);
    changes_free(front->changes);
    collector_free(front->collector);
    liveness_free(front->liveness);
    refresh_free(front->refresh);
    access_free(front->access);
}
