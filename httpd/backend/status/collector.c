#include "httpd/backend/status/collector.h"

#include "common/logger.h"
#include "httpd/backend/daemons/rpc.h"
#include "proto/message.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

/* It outlives a request that ends early, but by no more than the time of two calls. */
struct waiter {
    struct request *request; /* first, so that request.slot points to the waiter */
    collector_respond_fn *respond;
    collector_fn *on_status; /* instead of a request */
    void *context;
    unsigned needs;
    unsigned unsent, unanswered; /* daemons, as in enum collect */
    TAILQ_ENTRY(waiter) link;
};
TAILQ_HEAD(waiter_list, waiter);

/* The calls to one daemon. */
struct poller {
    struct collector *collector;
    enum upstream_peer peer;
    uint16_t call;
    bool is_in_flight;
};

struct collector {
    struct front *front;
    struct waiter_list waiters;
    struct poller pollers[UPSTREAMS_COUNT];
    struct node_status status; /* the last reply of each daemon */
};

static void on_reply(void *context, unsigned error, struct wire_reader *body);

/* The reply replaces the previous one, so it must also satisfy those who have got that one and
 * still wait for the other daemon. */
static void send_call(struct poller *poller)
{
    struct waiter *waiter;
    unsigned daemon = 1u << poller->peer, needs = 0, unsent = 0;
    if (poller->is_in_flight)
        return;
    TAILQ_FOREACH(waiter, &poller->collector->waiters, link)
    {
        needs |= waiter->needs & daemon ? waiter->needs : 0;
        unsent |= waiter->unsent;
        waiter->unsent &= ~daemon;
    }
    if (!(unsent & daemon))
        return;
    struct status_request request = {.wants_metrics = needs & COLLECT_METRICS,
                                     .omits_hash = !(needs & COLLECT_HASH)};
    poller->is_in_flight = true;
    rpc_call(poller->collector->front,
             &(struct rpc_options){.type = poller->call,
                                   .body = status_request_message(&request),
                                   .on_end = on_reply,
                                   .context = poller});
}

static void take_reply(struct node_status *status, enum upstream_peer peer, unsigned error,
                       struct wire_reader *body)
{
    bool is_raftd = peer == UPSTREAM_RAFTD;
    if (!error && (is_raftd ? raft_status_decode(body, &raft_status_format, &status->raft)
                            : store_status_decode(body, &status->store))) {
        logger_error("message_damaged", "reply_to=%s", is_raftd ? "RAFT_STATUS" : "STORE_STATUS");
        error = PROTO_STATUS_UNAVAILABLE;
    }
    if (error && is_raftd)
        memset(&status->raft, 0, sizeof(status->raft));
    else if (error)
        memset(&status->store, 0, sizeof(status->store));
    status->errors[peer] = error;
    *(is_raftd ? &status->raftd_up : &status->storaged_up) = !error;
}

static void finish(struct waiter *waiter, const struct node_status *status)
{
    struct request *request = waiter->request;
    if (request) {
        request_stop_waiting(request);
        waiter->respond(request, status);
    } else if (waiter->on_status) {
        waiter->on_status(waiter->context, status);
    }
}

/* The callbacks come last, because they may ask again. */
static void on_reply(void *context, unsigned error, struct wire_reader *body)
{
    struct poller *poller = context;
    struct collector *collector = poller->collector;
    struct waiter_list done = TAILQ_HEAD_INITIALIZER(done);
    struct waiter *waiter, *next;
    assert(poller->is_in_flight);
    take_reply(&collector->status, poller->peer, error, body);
    for (waiter = TAILQ_FIRST(&collector->waiters); waiter; waiter = next) {
        next = TAILQ_NEXT(waiter, link);
        waiter->unanswered &= waiter->unsent | ~(1u << poller->peer);
        if (waiter->unanswered)
            continue;
        TAILQ_REMOVE(&collector->waiters, waiter, link);
        TAILQ_INSERT_TAIL(&done, waiter, link);
    }
    poller->is_in_flight = false;
    send_call(poller);
    for (waiter = TAILQ_FIRST(&done); waiter; waiter = next) {
        next = TAILQ_NEXT(waiter, link);
        finish(waiter, &collector->status);
        free(waiter);
    }
}

static struct waiter *add_waiter(struct collector *collector, struct waiter value)
{
    struct waiter *waiter = memory_new(sizeof(*waiter));
    *waiter = value;
    waiter->unsent = waiter->unanswered = value.needs & COLLECT_BOTH;
    TAILQ_INSERT_TAIL(&collector->waiters, waiter, link);
    for (unsigned peer = 0; peer < UPSTREAMS_COUNT; peer++)
        if (value.needs & (1u << peer))
            send_call(&collector->pollers[peer]);
    return waiter;
}

void collector_ask(struct front *front, unsigned needs, collector_fn *on_status, void *context)
{
    add_waiter(front->collector,
               (struct waiter){.on_status = on_status, .context = context, .needs = needs});
}

/* The calls usually end sooner. request_expire calls this when the process ends. */
static void on_timeout(struct request *request)
{
    const struct node_status none = {.errors = {PROTO_STATUS_TIMEOUT, PROTO_STATUS_TIMEOUT}};
    finish((struct waiter *)request->slot, &none);
}

void collector_ask_for(struct request *request, unsigned needs, collector_respond_fn *respond)
{
    struct collector *collector = request->front->collector;
    request_stop_waiting(request);
    if (!(needs & COLLECT_BOTH)) {
        respond(request, &collector->status);
        return;
    }
    struct waiter *waiter =
        add_waiter(collector, (struct waiter){.respond = respond, .needs = needs});
    request_take_slot(request, &waiter->request);
    request_set_timeout(request, 2 * HTTPD_NODE_STATUS_MS_MAX + HTTPD_CALL_SLACK_MS, on_timeout);
}

struct collector *collector_new(struct front *front)
{
    struct collector *collector = memory_new_zeroed(1, sizeof(*collector));
    collector->front = front;
    TAILQ_INIT(&collector->waiters);
    for (unsigned peer = 0; peer < UPSTREAMS_COUNT; peer++)
        collector->pollers[peer] = (struct poller){
            .collector = collector,
            .peer = (enum upstream_peer)peer,
            .call = peer == UPSTREAM_RAFTD ? PROTO_RAFT_STATUS : PROTO_STORE_STATUS};
    return collector;
}

void collector_free(struct collector *collector)
{
    for (struct waiter *waiter = TAILQ_FIRST(&collector->waiters), *next; waiter; waiter = next) {
        next = TAILQ_NEXT(waiter, link);
        free(waiter);
    }
    free(collector);
}
