#include "httpd/etcd/txn/steps.h"

#include "httpd/etcd/rpc/keys.h"

#include <stdlib.h>

bool operation_returns_records(const struct etcd_request_op *op)
{
    return op->request_range || (op->request_put && op->request_put->prev_kv) ||
           (op->request_delete_range && op->request_delete_range->prev_kv);
}

struct selection operation_selection(const struct etcd_request_op *op)
{
    const struct etcd_delete_range_request *deletion = op->request_delete_range;
    if (op->request_range)
        return (struct selection){.range = *op->request_range,
                                  .field = gap_field(&etcd_range_response_schema)};
    if (op->request_put)
        return (struct selection){.range.key = op->request_put->key,
                                  .field = gap_field(&etcd_put_response_schema)};
    return (struct selection){.range = {.key = deletion->key, .range_end = deletion->range_end},
                              .field = gap_field(&etcd_delete_range_response_schema)};
}

static bool is_open_ended(const struct etcd_request_op *op)
{
    return (op->request_range && !keys_are_one(op->request_range->range_end)) ||
           (op->request_delete_range && !keys_are_one(op->request_delete_range->range_end)) ||
           (op->request_put && op->request_put->ignore_value);
}

static void add_size(struct txn_size *size, const struct etcd_txn_request *txn);

static void add_size_of_operation(struct txn_size *size, const struct etcd_request_op *op)
{
    size->operations++;
    size->puts += op->request_put != NULL;
    size->deletes += op->request_delete_range != NULL;
    size->reads += operation_returns_records(op);
    size->past_ranges += op->request_range && op->request_range->revision > 0;
    size->stale_ranges += op->request_range && op->request_range->serializable;
    size->open_ended += is_open_ended(op);
    if (op->request_txn)
        add_size(size, op->request_txn);
}

static void add_size(struct txn_size *size, const struct etcd_txn_request *txn)
{
    size->comparisons += txn->compare_count;
    for (size_t i = 0; i < txn->compare_count; i++) {
        bool is_range = !keys_are_one(txn->compare[i].range_end);
        size->open_ended += is_range || txn->compare[i].target == ETCD_COMPARE_VALUE;
    }
    for (size_t i = 0; i < txn->success_count; i++)
        add_size_of_operation(size, &txn->success[i]);
    for (size_t i = 0; i < txn->failure_count; i++)
        add_size_of_operation(size, &txn->failure[i]);
}

struct txn_size steps_size(const struct etcd_txn_request *txn)
{
    struct txn_size size = {0};
    add_size(&size, txn);
    return size;
}

static void add_steps(struct txn_call *call, const struct etcd_request_op *op, steps_fn *fn,
                      void *context)
{
    const struct etcd_txn_request *txn = op->request_txn;
    struct txn_step *step = &call->steps[call->steps_count++];
    *step = (struct txn_step){.op = op};
    fn(call, step, context);
    for (size_t i = 0; txn && i < (step->succeeded ? txn->success_count : txn->failure_count); i++)
        add_steps(call, step->succeeded ? &txn->success[i] : &txn->failure[i], fn, context);
}

void steps_set(struct txn_call *call, steps_fn *fn, void *context)
{
    call->steps = memory_new((call->size.operations + 1) * sizeof(*call->steps));
    add_steps(call, &call->root, fn, context);
}
