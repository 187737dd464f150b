/* The state of a transaction, and its steps: the operations of the branches that were chosen. */
#pragma once

#include "httpd/etcd/rpc/call.h"

/* A transaction is a step, too, and its operations follow it. */
struct txn_step {
    const struct etcd_request_op *op;
    bool succeeded;   /* of a transaction: its compares hold */
    uint64_t deleted; /* how many keys */
    /* The records that it returns are in the result of the transaction, or call.fetch reads them. */
    bool has_chunk;
    struct scan_chunk_head head;
    struct message_list records;
    struct selection *selection;
};

/* Of the transaction and those in its lists. */
struct txn_size {
    size_t operations, comparisons;
    size_t puts, deletes;
    size_t reads;        /* ranges, and writes with prev_kv */
    size_t past_ranges;  /* with a revision */
    size_t stale_ranges; /* serializable ones */
    size_t open_ended; /* items whose work depends on the data: on a range, or on a stored value */
};

struct txn_call;
/* Answers the request with the result. */
typedef void txn_answer_fn(struct txn_call *call, const struct etcd_txn_response *response);

struct txn_call {
    struct call call; /* first */
    txn_answer_fn *answer;

    /* For this folder and kv/txn.c. */
    struct etcd_request_op root; /* the transaction */
    bool is_one_operation;       /* whose response the client gets, so it has the complete header */
    struct txn_size size;
    uint64_t ticket, oldest; /* struct eval_head */
    uint64_t index;          /* that storaged must have applied */
    struct txn_step *steps;
    size_t steps_count;
    bool has_written;
    uint64_t revision; /* of the transaction, or of what it has read */
    struct arena answer_arena;
    size_t held; /* in the budget: chunks that were copied into the arena */
    size_t kept; /* the same in etcd.kept_bytes, until the call ends */
};

struct txn_size steps_size(const struct etcd_txn_request *txn);

/* Sets call->steps. `fn` gets each new step, and sets at least `succeeded`. */
typedef void steps_fn(struct txn_call *call, struct txn_step *step, void *context);
void steps_set(struct txn_call *call, steps_fn *fn, void *context);

bool operation_returns_records(const struct etcd_request_op *op);
/* These records, without their revision unless the request has one. */
struct selection operation_selection(const struct etcd_request_op *op);
