#include "httpd/etcd/health.h"

#include "httpd/backend/status/front_health.h"
#include "httpd/etcd/rpc/call.h"
#include "httpd/etcd/rpc/duplex.h"
#include "httpd/etcd/rpc/etcd.h"

/* As in etcd, the lack of a leader does not count, because liveness probes use this service, too. */
static bool is_serving(const struct front *front)
{
    uint32_t conditions = front_conditions(front);
    bool is_drained = front->grace.level >= CLIENTS_DRAINED && !(conditions & IS(no_leader));
    return !is_drained && !conditions_with(conditions, FAILS_GRPC);
}

static enum etcd_serving_status status_of(const struct front *front)
{
    return is_serving(front) ? ETCD_HEALTH_SERVING : ETCD_HEALTH_NOT_SERVING;
}

void health_serve_check(struct request *request)
{
    static const struct etcd_error unknown = {ETCD_NOT_FOUND, "unknown service"};
    struct call *call = call_begin(request, &etcd_health_request_schema, sizeof(*call));
    if (!call)
        return;
    const struct etcd_health_request *check = call->message;
    if (check->service.length)
        call_fail(call, &unknown);
    else
        call_answer(call, &etcd_health_response_schema,
                    &(struct etcd_health_response){status_of(request->front)});
}

/* ---- Watch ---- */

struct health_watch {
    struct duplex duplex;          /* first */
    enum etcd_serving_status sent; /* UNKNOWN: the request has not arrived */
};

static void send_status(struct health_watch *watch, enum etcd_serving_status status)
{
    if (status != watch->sent)
        duplex_send(&watch->duplex, &(struct etcd_health_response){status});
    watch->sent = status;
}

static void on_message(struct duplex *duplex, const void *message)
{
    struct health_watch *watch = (struct health_watch *)duplex;
    const struct etcd_health_request *check = message;
    if (watch->sent == ETCD_HEALTH_UNKNOWN)
        send_status(watch,
                    check->service.length ? ETCD_HEALTH_SERVICE_UNKNOWN : status_of(duplex->front));
}

static void on_space(struct duplex *duplex)
{
    struct health_watch *watch = (struct health_watch *)duplex;
    if (watch->sent == ETCD_HEALTH_SERVING || watch->sent == ETCD_HEALTH_NOT_SERVING)
        send_status(watch, status_of(duplex->front));
}

void health_serve_watch(struct request *request)
{
    static const struct duplex_kind kind = {.request = &etcd_health_request_schema,
                                            .response = &etcd_health_response_schema,
                                            .needs_message = true,
                                            .on_message = on_message,
                                            .on_space = on_space};
    duplex_answer(duplex_new(request, &kind, sizeof(struct health_watch)));
}

void health_at_turn_end(struct front *front)
{
    bool was_serving = etcd_of(front)->is_serving;
    etcd_of(front)->is_serving = is_serving(front);
    if (etcd_of(front)->is_serving != was_serving)
        duplex_check_all(front);
}
