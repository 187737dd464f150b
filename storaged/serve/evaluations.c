#include "storaged/serve/evaluations.h"

#include "common/clock.h"
#include "proto/commands/envelope.h"
#include "proto/message.h"
#include "proto/reads/evaluate.h"
#include "storaged/history/range.h"
#include "storaged/store/eval.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/queue.h>

/* A long call whose index is applied. Each front end has one in flight. */
struct long_call {
    TAILQ_ENTRY(long_call) link;
    struct bus_route route;
    struct buffer body;
    uint64_t deadline_ms;
    unsigned replacements; /* of the store */
};

struct evaluations {
    struct loop *loop;
    struct wait_queue *wait_queue;
    struct store *store;
    TAILQ_HEAD(, long_call) long_calls;
    struct loop_timer timer; /* set while there are any */
};

struct decoded {
    struct evaluate call;
    struct eval eval;
    uint32_t steps_max;
};

static int decode(struct wire_reader body, struct decoded *ret)
{
    int code = evaluate_decode(&body, &ret->call);
    if (code)
        return code;
    struct envelope envelope;
    struct bytes command =
        envelope_decode((struct bytes){ret->call.command, ret->call.command_bytes}, &envelope);
    ret->steps_max = envelope.work_limit;
    return eval_decode(command.bytes, command.length, &ret->eval);
}

/* A revision above all those of the ranges that this node cannot read; 0: it has them all. */
static uint64_t find_oldest(struct store *store, struct message_list items)
{
    struct view *view = store_borrow_view(store);
    struct eval_item item;
    uint64_t oldest = 0;
    while (eval_next(&items, &item))
        if (item.kind == EVAL_RANGE && item.number && item.number >= oldest &&
            item.number <= store_applied_index(store) && range_oldest_instead(view, item.number))
            oldest = item.number + 1;
    view_close(view);
    return oldest;
}

static void respond(struct evaluations *evaluations, const struct bus_route *route,
                    struct wire_reader body, bool in_time)
{
    struct store *store = evaluations->store;
    struct buffer *reply = bus_reply_begin(route);
    struct decoded decoded;
    struct pager_task task = pager_begin_task(store_pager(store));
    int code = 0;
    if (!in_time || decode(body, &decoded))
        eval_result_begin(reply, &(struct eval_result){.status = PROTO_STATUS_TIMEOUT});
    else if (decoded.eval.has_writes)
        eval_result_begin(reply,
                          &(struct eval_result){.oldest = find_oldest(store, decoded.eval.items)});
    else
        code = eval_read(store, &decoded.eval, decoded.steps_max, reply);
    code = pager_end_task(task, code);
    if (code == -E2BIG) {
        eval_result_begin(reply, &(struct eval_result){.status = PROTO_STATUS_AGAIN});
    } else if (code) {
        store_log_damage(store);
        eval_result_begin(reply, &(struct eval_result){.status = PROTO_STATUS_DAMAGED});
    }
    bus_reply(route, PROTO_EVALUATED, reply);
}

/* ---- long calls ---- */

static void remove_call(struct evaluations *evaluations, struct long_call *call)
{
    TAILQ_REMOVE(&evaluations->long_calls, call, link);
    buffer_free(&call->body);
    free(call);
}

static void serve_long_call(void *context);

static void continue_in_next_turn(struct evaluations *evaluations)
{
    if (!TAILQ_EMPTY(&evaluations->long_calls))
        loop_timer_set(evaluations->loop, &evaluations->timer, loop_now_ms(evaluations->loop),
                       serve_long_call, evaluations);
}

static void serve_long_call(void *context)
{
    struct evaluations *evaluations = context;
    struct long_call *call = TAILQ_FIRST(&evaluations->long_calls);
    if (!call)
        return;
    respond(evaluations, &call->route, wire_reader_of(call->body.bytes, call->body.length),
            clock_monotonic_ms() <= call->deadline_ms &&
                call->replacements == store_replacements(evaluations->store));
    remove_call(evaluations, call);
    continue_in_next_turn(evaluations);
}

static void on_index(void *context, struct bus_request *request, bool in_time)
{
    struct evaluations *evaluations = context;
    struct wire_reader body = request->body;
    struct evaluate decoded;
    if (!in_time || evaluate_decode(&body, &decoded) || !decoded.is_long) {
        respond(evaluations, &request->route, request->body, in_time);
        return;
    }
    struct long_call *call = memory_new(sizeof(*call));
    *call = (struct long_call){.route = request->route,
                               .deadline_ms = clock_monotonic_ms() + decoded.wait_ms,
                               .replacements = store_replacements(evaluations->store)};
    buffer_append(&call->body, request->body.at, request->body.left);
    TAILQ_INSERT_TAIL(&evaluations->long_calls, call, link);
    continue_in_next_turn(evaluations);
}

static void scout_call(void *context, struct bus_request request)
{
    struct evaluations *evaluations = context;
    struct decoded decoded;
    if (!decode(request.body, &decoded) && !decoded.eval.has_writes)
        eval_scout_read(evaluations->store, &decoded.eval, decoded.steps_max);
}

/* ---- the interface ---- */

int evaluations_on_request(struct evaluations *evaluations, struct bus_request *request)
{
    struct decoded decoded;
    int code = decode(request->body, &decoded);
    if (!code)
        wait_queue_add(evaluations->wait_queue, *request,
                       &(struct wait_options){.index_min = decoded.call.index_min,
                                              .wait_ms = decoded.call.wait_ms,
                                              .fn = on_index,
                                              .scout = scout_call,
                                              .context = evaluations});
    return code;
}

void evaluations_on_gone(struct evaluations *evaluations, uint64_t link)
{
    struct long_call *next = NULL;
    for (struct long_call *call = TAILQ_FIRST(&evaluations->long_calls); call; call = next) {
        next = TAILQ_NEXT(call, link);
        if (call->route.link == link)
            remove_call(evaluations, call);
    }
}

struct evaluations *evaluations_new(struct loop *loop, struct wait_queue *wait_queue,
                                    struct store *store)
{
    struct evaluations *evaluations = memory_new(sizeof(*evaluations));
    *evaluations = (struct evaluations){.loop = loop, .wait_queue = wait_queue, .store = store};
    TAILQ_INIT(&evaluations->long_calls);
    return evaluations;
}

void evaluations_free(struct evaluations *evaluations)
{
    if (!evaluations)
        return;
    while (!TAILQ_EMPTY(&evaluations->long_calls))
        evaluations_on_gone(evaluations, TAILQ_FIRST(&evaluations->long_calls)->route.link);
    loop_timer_cancel(evaluations->loop, &evaluations->timer);
    free(evaluations);
}
