#include "httpd/backend/reconnect.h"

#include "common/clock.h"
#include "httpd/backend/edges.h"
#include "httpd/http/route.h"
#include "proto/message.h"

static void on_timeout(struct request *request)
{
    request->httpd->answer_status(request, PROTO_STATUS_UNAVAILABLE, NULL);
}

static uint64_t waited_ms(const struct request *request)
{
    return (clock_monotonic_us() - request->started_us) / 1000;
}

bool reconnect_is_possible(const struct request *request)
{
    const struct httpd *httpd = request->httpd;
    return !(edge_is_up(httpd, EDGE_STORAGED) && edge_is_up(httpd, EDGE_RAFTD)) &&
           waited_ms(request) < HTTPD_RECONNECT_MS_MAX;
}

void reconnect_await(struct request *request)
{
    if (!reconnect_is_possible(request)) {
        on_timeout(request);
        return;
    }
    request_move(request, &request->httpd->disconnected);
    request_set_timeout(request, HTTPD_RECONNECT_MS_MAX - waited_ms(request), on_timeout);
}

void reconnect_serve(struct httpd *httpd)
{
    struct request *request;
    while ((request = TAILQ_FIRST(&httpd->disconnected)))
        request_serve_again(request);
}
