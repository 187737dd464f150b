#include "httpd/backend/daemons/reconnect.h"

#include "common/clock.h"
#include "httpd/backend/daemons/upstreams.h"
#include "httpd/http/route.h"
#include "proto/message.h"

static void on_timeout(struct request *request)
{
    request->front->answer_status(request, PROTO_STATUS_UNAVAILABLE, NULL);
}

static uint64_t waited_ms(const struct request *request)
{
    return (clock_monotonic_us() - request->started_us) / 1000;
}

/* Only reads need storaged. */
bool reconnect_is_possible(const struct request *request)
{
    const struct front *front = request->front;
    enum clients limit =
        upstream_is_up(front, UPSTREAM_RAFTD) ? CLIENTS_READS_DRAINED : CLIENTS_DRAINED;
    return !upstreams_are_up(front) && front->diversion.level < limit &&
           waited_ms(request) < HTTPD_RECONNECT_MS_MAX;
}

void reconnect_await(struct request *request)
{
    if (!reconnect_is_possible(request)) {
        on_timeout(request);
        return;
    }
    request_move(request, &request->front->disconnected);
    request_set_timeout(request, HTTPD_RECONNECT_MS_MAX - waited_ms(request), on_timeout);
}

/* A request that needs the other daemon, too, returns to the end of the list. */
void reconnect_serve(struct front *front)
{
    const struct request *last = TAILQ_LAST(&front->disconnected, request_list);
    for (struct request *request = NULL;
         request != last && (request = TAILQ_FIRST(&front->disconnected));)
        request_serve_again(request);
}
