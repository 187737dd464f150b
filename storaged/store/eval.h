/* Evaluates a transaction with etcd's semantics (proto/commands/eval.h) in three passes. Owner: storaged.
 *
 *   choose     all compares, against the state before the transaction
 *   validate   everything that can refuse it, because there is no rollback
 *   apply      the chosen operations in order, each after reading what it returns
 *
 * The status and the changes never depend on the history or on who reads the result (invariant 4). */
#pragma once

#include "proto/commands/eval.h"
#include "storaged/store/context.h"
#include "storaged/store/result_views.h"

/* Who may read results on this node. If nobody does, no records are read. */
struct eval_readers {
    bool has_proposer; /* raftd passes the result on */
    struct result_views *views;
    bool (*is_connected)(void *context, uint64_t front);
    void *context;
};

/* `readers` must outlive the store; it may change between two entries. */
void eval_set_readers(struct store *store, const struct eval_readers *readers);

/* Evaluates a command without writes. Returns 0, -EBADMSG, or -E2BIG if it needs more than `steps_max`
 * (proto/commands/work.h; 0: no limit). */
int eval_read(struct store *store, const struct eval *eval, uint32_t steps_max,
              struct buffer *ret_result);
void eval_scout_read(struct store *store, const struct eval *eval, uint32_t steps_max);
