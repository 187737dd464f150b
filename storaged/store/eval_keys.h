/* The keys of one item of a transaction (eval.h), in the present state. Owner: storaged. */
#pragma once

#include "proto/commands/eval.h"
#include "storaged/store/context.h"
#include "storaged/store/store.h"

static inline struct bytes eval_key(const struct eval_item *item)
{
    return (struct bytes){item->key, item->key_bytes};
}

static inline struct bytes eval_end(const struct eval_item *item)
{
    return (struct bytes){item->end, item->end_bytes};
}

/* Whether a key could belong to both. */
bool eval_keys_intersect(const struct eval_item *a, const struct eval_item *b);

/* Both functions return 0 or -EBADMSG. How far they get does not depend on the layout of the pages. */

/* Adds the keys that it visits to *compared, and stops above LIMIT_TXN_COMPARED_KEYS_MAX. It also
 * returns the error of apply_spend. */
int eval_keys_compare(struct apply *apply, const struct eval_item *compare, uint64_t *compared,
                      bool *ret_holds);
/* Its scout (tree/scout.h), after the compares have missed a page at the count `compared`. */
void eval_keys_scout_compare(struct store *store, const struct eval_item *compare,
                             uint64_t compared);

/* What the reads of a transaction may still return, and count. */
struct eval_budget {
    size_t bytes;
    uint64_t keys;
};
/* Replaces `chunk` by the records (struct eval_outcome). If they exceed the budget, it is empty, and
 * nothing is left for further reads. */
int eval_keys_read(struct store *store, const struct eval_item *item, struct eval_budget *budget,
                   struct buffer *chunk);
void eval_keys_scout_read(struct store *store, const struct eval_item *item,
                          struct eval_budget *budget);
