#include "storaged/serve/evaluations.h"

#include "proto/message.h"
#include "storaged/history/range.h"
#include "storaged/store/eval.h"

static int decode(struct wire_reader body, struct evaluate *ret_call, struct eval *ret_eval)
{
    int code = evaluate_decode(&body, ret_call);
    return code ? code : eval_decode(ret_call->command, ret_call->command_bytes, ret_eval);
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

static void respond(void *context, struct bus_request *request, bool in_time)
{
    struct store *store = context;
    struct buffer reply = {0};
    struct evaluate call;
    struct eval eval;
    if (!in_time || decode(request->body, &call, &eval)) {
        eval_result_begin(&reply, &(struct eval_result){.status = PROTO_STATUS_TIMEOUT});
    } else if (eval.has_writes) {
        eval_result_begin(&reply, &(struct eval_result){.oldest = find_oldest(store, eval.items)});
    } else if (eval_read(store, &eval, &reply)) {
        store_log_damage(store);
        eval_result_begin(&reply, &(struct eval_result){.status = PROTO_STATUS_DAMAGED});
    }
    bus_reply(&request->route, PROTO_EVALUATED, &reply);
    buffer_free(&reply);
}

int evaluations_on_request(struct wait_queue *wait_queue, struct store *store,
                           struct bus_request *request)
{
    struct evaluate call;
    struct eval eval;
    int code = decode(request->body, &call, &eval);
    if (!code)
        wait_queue_add(wait_queue, *request,
                       &(struct wait_options){.index_min = call.index_min,
                                              .wait_ms = call.wait_ms,
                                              .fn = respond,
                                              .context = store});
    return code;
}
