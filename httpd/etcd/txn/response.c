#include "httpd/etcd/txn/response.h"

#include "httpd/etcd/rpc/etcd.h"
#include "proto/message.h"

#include <stdlib.h>
#include <string.h>

/* The arena needs no limit, because the operations and the result of a transaction have one. */
static void *new_for_answer(struct txn_call *call, size_t bytes)
{
    call->answer_arena.is_unlimited = true;
    return arena_new(&call->answer_arena, bytes);
}

void response_free(struct txn_call *call)
{
    budget_hold(&call->call.request->claim, &call->held, 0);
    arena_free(&call->answer_arena);
    free(call->steps);
    call->steps = NULL;
    call->steps_count = 0;
}

/* ---- reading ---- */

static void copy_chunks(struct txn_call *call)
{
    for (struct txn_step *step = call->steps; step < call->steps + call->steps_count; step++) {
        struct wire_reader *reader = &step->records.reader;
        if (!step->has_chunk)
            continue;
        reader->at = memcpy(new_for_answer(call, reader->left), reader->at, reader->left);
        budget_hold(&call->call.request->claim, &call->held, call->held + reader->left);
    }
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
    if (!call->call.fetch) {
        on_read(call, PROTO_STATUS_OK);
        return;
    }
    copy_chunks(call);
    etcd_of(request->front)->kept_bytes += call->kept = call->held;
    request_set_timeout(request, HTTPD_SCAN_MS_MAX, on_timeout);
    fetch_begin(
        call->call.fetch,
        &(struct fetch_options){.index_min = call->revision, .on_end = on_read, .context = call});
}

/* ---- the message ---- */

struct making {
    struct txn_call *call;
    struct txn_step *next;
    /* As in etcd, operations before the first change have the revision before the transaction. */
    struct etcd_response_header before, after;
    const struct etcd_response_header *header; /* one of them */
};

/* Empty unless the step has a chunk. */
static struct etcd_range_response select_records(struct making *making, const struct txn_step *step)
{
    static const struct etcd_range_request all;
    const struct etcd_range_request *range = step->op->request_range;
    if (!step->has_chunk)
        return (struct etcd_range_response){0};
    return selection_of_chunk(
        range ? range : &all, &step->head, step->records,
        new_for_answer(making->call, step->records.left * sizeof(struct etcd_key_value)));
}

static struct etcd_response_op respond_to_range(struct making *making, struct txn_step *step)
{
    struct etcd_range_response *range = new_for_answer(making->call, sizeof(*range));
    *range = select_records(making, step);
    if (step->selection)
        selection_set_response(step->selection, range);
    range->header = making->header;
    return (struct etcd_response_op){.response_range = range};
}

static struct etcd_response_op respond_to_put(struct making *making, struct txn_step *step)
{
    struct etcd_put_response *put = new_for_answer(making->call, sizeof(*put));
    struct etcd_range_response previous = select_records(making, step);
    put->header = making->header;
    put->prev_kv = previous.kvs_count ? previous.kvs : NULL;
    if (step->selection)
        step->selection->member = &put->prev_kv;
    return (struct etcd_response_op){.response_put = put};
}

static struct etcd_response_op respond_to_delete(struct making *making, struct txn_step *step)
{
    struct etcd_delete_range_response *answer = new_for_answer(making->call, sizeof(*answer));
    struct etcd_range_response previous = select_records(making, step);
    *answer = (struct etcd_delete_range_response){.header = making->header,
                                                  .deleted = (int64_t)step->deleted,
                                                  .prev_kvs = previous.kvs,
                                                  .prev_kvs_count = previous.kvs_count};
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
    struct etcd_txn_response *answer = new_for_answer(making->call, sizeof(*answer));
    struct etcd_response_op *ops = new_for_answer(making->call, (count + 1) * sizeof(*ops));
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
    struct making making = {.call = call,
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
    response_free(call);
}
