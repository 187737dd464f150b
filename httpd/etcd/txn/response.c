#include "httpd/etcd/txn/response.h"

#include "proto/message.h"

#include <assert.h>

/* ---- reading ---- */

void response_select(struct txn_call *call, struct txn_step *step,
                     const struct selection *selection)
{
    if (!call->call.fetch)
        call->call.fetch = fetch_new(call->call.request, call->size.reads);
    step->selection = fetch_add(call->call.fetch, selection);
}

static void on_timeout(struct request *request)
{
    struct txn_call *call = request->data;
    call_give_up(&call->call, call->has_written ? PROTO_STATUS_UNKNOWN : PROTO_STATUS_TIMEOUT);
}

void response_read(struct txn_call *call, void (*on_read)(void *context, unsigned status))
{
    struct request *request = call->call.request;
    request_stop_waiting(request);
    if (!call->call.fetch || fetch_is_complete(call->call.fetch)) {
        on_read(call, PROTO_STATUS_OK);
        return;
    }
    request_set_timeout(request, HTTPD_SCAN_MS_MAX, on_timeout);
    fetch_begin(
        call->call.fetch,
        &(struct fetch_options){.index_min = call->revision, .on_end = on_read, .context = call});
}

/* ---- the message ---- */

struct making {
    struct arena *arena;
    struct txn_step *next;
    /* As in etcd, operations before the first change have the revision before the transaction. */
    struct etcd_response_header before, after;
    const struct etcd_response_header *header; /* one of them */
};

/* Every operation needs one response of this size at most, so the arena has space for all. */
static void *new_for_answer(struct making *making, size_t bytes)
{
    void *memory = arena_new(making->arena, bytes);
    assert(memory);
    return memory;
}

static struct etcd_response_op respond_to_range(struct making *making, struct txn_step *step)
{
    struct etcd_range_response *range = new_for_answer(making, sizeof(*range));
    selection_set_response(step->selection, range);
    range->header = making->header;
    return (struct etcd_response_op){.response_range = range};
}

static struct etcd_response_op respond_to_put(struct making *making, struct txn_step *step)
{
    struct etcd_put_response *put = new_for_answer(making, sizeof(*put));
    put->header = making->header;
    if (step->selection)
        step->selection->member = &put->prev_kv;
    return (struct etcd_response_op){.response_put = put};
}

static struct etcd_response_op respond_to_delete(struct making *making, struct txn_step *step)
{
    struct etcd_delete_range_response *answer = new_for_answer(making, sizeof(*answer));
    answer->header = making->header;
    answer->deleted = (int64_t)step->deleted;
    if (step->selection)
        step->selection->member = &answer->prev_kvs;
    return (struct etcd_response_op){.response_delete_range = answer};
}

static struct etcd_response_op respond_to_next(struct making *making);

static struct etcd_response_op respond_to_txn(struct making *making, struct txn_step *step)
{
    static const struct etcd_response_header empty;
    const struct etcd_txn_request *txn = step->op->request_txn;
    size_t count = step->succeeded ? txn->success_count : txn->failure_count;
    struct etcd_txn_response *answer = new_for_answer(making, sizeof(*answer));
    struct etcd_response_op *ops = new_for_answer(making, (count + 1) * sizeof(*ops));
    for (size_t i = 0; i < count; i++)
        ops[i] = respond_to_next(making);
    *answer = (struct etcd_txn_response){
        .header = &empty, .succeeded = step->succeeded, .responses = ops, .responses_count = count};
    return (struct etcd_response_op){.response_txn = answer};
}

static bool has_changed(const struct txn_step *step)
{
    return step->op->request_put || step->deleted;
}

static struct etcd_response_op respond_to_next(struct making *making)
{
    struct txn_step *step = making->next++;
    if (has_changed(step))
        making->header = &making->after;
    return step->op->request_txn     ? respond_to_txn(making, step)
           : step->op->request_range ? respond_to_range(making, step)
           : step->op->request_put   ? respond_to_put(making, step)
                                     : respond_to_delete(making, step);
}

void response_send(void *context, unsigned status)
{
    struct txn_call *call = context;
    if (status) {
        call_fail_status(&call->call, call->has_written ? PROTO_STATUS_UNKNOWN : status);
        return;
    }
    struct making making = {.arena = &call->answer_arena,
                            .next = call->steps,
                            .before.revision = (int64_t)call->revision - 1,
                            .after.revision = (int64_t)call->revision,
                            .header = &making.after};
    for (size_t i = 0; i < call->steps_count; i++)
        if (has_changed(&call->steps[i]))
            making.header = &making.before;
    struct etcd_txn_response response = *respond_to_txn(&making, making.next++).response_txn;
    response.header = call_header(&call->call, call->revision);
    if (call->is_one_operation)
        making.after = *response.header;
    call->answer(call, &response);
}
