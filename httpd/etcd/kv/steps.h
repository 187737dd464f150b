/* The operations of a transaction: which list was chosen, and what each operation sees. */
#pragma once

#include "httpd/etcd/kv/txn.h"
#include "httpd/etcd/rpc/fetch.h"

/* A key that comparisons or operations refer to, as it was read. */
struct txn_key {
    struct bytes key;
    bool exists;
    struct etcd_key_value record;
};

/* An operation that was chosen. */
struct txn_step {
    struct txn_call *call;
    const struct etcd_request_op *op;
    uint64_t deleted;            /* how many keys */
    struct selection *selection; /* what it returns, in call.fetch; NULL: nothing */
};

struct operations {
    const struct etcd_request_op *list;
    size_t count;
};

/* NULL: the key was not read, or does not exist. */
const struct etcd_key_value *steps_find_known(const struct txn_call *call, struct bytes key);
/* Whether the comparisons hold. */
bool steps_hold(const struct txn_call *call, const struct etcd_txn_request *txn);
struct operations steps_choose(const struct txn_call *call, const struct etcd_txn_request *txn);
/* Sets call->steps to the chosen operations, also those of transactions in the transaction. */
void steps_set(struct txn_call *call);
/* Of the transaction and those in its lists. */
struct txn_size {
    size_t operations, comparisons;
};
struct txn_size steps_size(const struct etcd_txn_request *txn);

bool operation_is_write(const struct etcd_request_op *op);
/* Whether a put keeps the value or the lease that the key has. */
bool put_keeps_old(const struct etcd_put_request *put);
/* Whether the write changes a key of the range. */
bool write_intersects(const struct etcd_request_op *write, const struct etcd_range_request *range);
/* Whether an earlier, or a later, operation changes what this one reads. */
bool step_is_written_before(const struct txn_step *step);
bool step_is_written_later(const struct txn_step *step);
