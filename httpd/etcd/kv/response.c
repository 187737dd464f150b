#include "httpd/etcd/kv/response.h"

#include "httpd/etcd/kv/range.h"
#include "httpd/etcd/kv/steps.h"

#include <assert.h>

/* Every operation needs one response of this size at most, so the arena has space for all. */
static void *new_for_answer(struct txn_call *call, size_t bytes)
{
    void *memory = arena_new(&call->answer_arena, bytes);
    assert(memory);
    return memory;
}

static struct etcd_response_op respond_to_range(struct txn_step *step)
{
    struct etcd_range_response *range = new_for_answer(step->call, sizeof(*range));
    range_set_response(step->selection, range);
    range->header = &step->call->inner_header;
    return (struct etcd_response_op){.response_range = range};
}

static struct etcd_response_op respond_to_put(struct txn_step *step)
{
    struct etcd_put_response *put = new_for_answer(step->call, sizeof(*put));
    put->header = &step->call->inner_header;
    if (step->selection)
        step->selection->member = &put->prev_kv;
    return (struct etcd_response_op){.response_put = put};
}

static struct etcd_response_op respond_to_delete(struct txn_step *step)
{
    struct etcd_delete_range_response *answer = new_for_answer(step->call, sizeof(*answer));
    answer->header = &step->call->inner_header;
    answer->deleted = (int64_t)step->deleted;
    if (step->selection)
        step->selection->member = &answer->prev_kvs;
    return (struct etcd_response_op){.response_delete_range = answer};
}

static struct etcd_response_op respond_to(struct txn_step *step)
{
    return step->op->request_range ? respond_to_range(step)
           : step->op->request_put ? respond_to_put(step)
                                   : respond_to_delete(step);
}

/* The steps are in the order of the operations. */
static const struct etcd_txn_response *
respond(struct txn_call *call, const struct etcd_txn_request *txn, struct txn_step **next)
{
    struct operations chosen = steps_choose(call, txn);
    struct etcd_txn_response *answer = new_for_answer(call, sizeof(*answer));
    struct etcd_response_op *ops = new_for_answer(call, (chosen.count + 1) * sizeof(*ops));
    for (size_t i = 0; i < chosen.count; i++)
        ops[i] = chosen.list[i].request_txn
                     ? (struct etcd_response_op){.response_txn = respond(
                                                     call, chosen.list[i].request_txn, next)}
                     : respond_to((*next)++);
    *answer = (struct etcd_txn_response){.header = &call->inner_header,
                                         .succeeded = steps_hold(call, txn),
                                         .responses = ops,
                                         .responses_count = chosen.count};
    return answer;
}

const struct etcd_txn_response *response_make(struct txn_call *call)
{
    struct txn_step *next = call->steps;
    call->inner_header.revision = (int64_t)call->revision;
    return respond(call, call->txn, &next);
}
