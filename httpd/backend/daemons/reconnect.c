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

bool reconnect_is_possible(const struct request *request)
{
    const struct front *front = request->front;
    return !upstreams_are_up(front) && !front->diversion.is_sick &&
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

void reconnect_serve(struct front *front)
{
    struct request *request;
    while ((request = TAILQ_FIRST(&front->disconnected)))
        request_serve_again(request);
}
