#include "httpd/backend/daemons/reconnect.h"

#include "common/clock.h"
#include "httpd/backend/daemons/upstreams.h"
#include "httpd/backend/reads/reads.h"
#include "httpd/http/route.h"
#include "proto/message.h"

#include <sys/param.h>

#define RESTART_POLL_MS 50u

static void on_timeout(struct request *request)
{
    request->front->answer_status(request, PROTO_STATUS_UNAVAILABLE, NULL);
}

static uint64_t waited_ms(const struct request *request)
{
    return (clock_monotonic_us() - request->started_us) / 1000;
}

/* For a planned restart, a request waits as long as a read may take. Writes wait in writes.c. */
static uint64_t wait_ms_max(const struct request *request)
{
    bool is_local = request->read && request->read->is_local;
    uint64_t own_ms =
        is_local ? HTTPD_STALE_READ_MS_MAX : request->front->config->barrier_timeout_ms;
    return MAX(HTTPD_RECONNECT_MS_MAX, upstreams_are_restarting(request->front) ? own_ms : 0);
}

/* Only reads need storaged. */
bool reconnect_is_possible(const struct request *request)
{
    const struct front *front = request->front;
    enum clients limit =
        upstream_is_up(front, UPSTREAM_RAFTD) ? CLIENTS_READS_DRAINED : CLIENTS_DRAINED;
    bool is_away = !upstreams_are_up(front) || upstreams_are_restarting(front) ||
                   (front->availability.conditions & IS(raftd_stopped));
    return is_away && front->diversion.level < limit && waited_ms(request) < wait_ms_max(request);
}

void reconnect_await(struct request *request)
{
    if (!reconnect_is_possible(request)) {
        on_timeout(request);
        return;
    }
    request_move(request, &request->front->disconnected);
    uint64_t ms_max = wait_ms_max(request), waited = waited_ms(request);
    request_set_timeout(request, ms_max - MIN(ms_max, waited), on_timeout);
}

bool reconnect_await_restart(struct request *request)
{
    if (!(request->method & READ_METHODS) || request->server->is_draining ||
        !upstreams_are_restarting(request->front) || !reconnect_is_possible(request))
        return false;
    reconnect_await(request);
    return true;
}

/* A request that needs the other daemon, too, returns to the end of the list. */
void reconnect_serve(struct front *front)
{
    const struct request *last = TAILQ_LAST(&front->disconnected, request_list);
    for (struct request *request = NULL;
         request != last && (request = TAILQ_FIRST(&front->disconnected));)
        request_serve_again(request);
}

void reconnect_at_turn_end(struct front *front)
{
    for (struct upstream *each = front->upstreams; each < front->upstreams + UPSTREAMS_COUNT;
         each++) {
        bool was_restarting = each->was_restarting;
        each->was_restarting = upstream_is_restarting(front, each->peer);
        if (each->was_restarting)
            loop_again_at(front->loop, &each->restart_timer,
                          loop_now_ms(front->loop) + RESTART_POLL_MS);
        else if (was_restarting)
            reconnect_serve(front);
    }
}
