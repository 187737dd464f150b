/* The scouts (tree/scout.h) of the store's operations. Owner: storaged.
 *
 * They cover keys and leases. Locks, tokens and users have few pages, which the loop reads itself. */
#pragma once

#include "proto/commands/eval.h"
#include "storaged/store/store.h"
#include "storaged/tree/scout.h"

/* Reading or changing the key, with its lineage. */
void scouts_key(struct store *store, struct bytes key, bool with_value);
/* The lineages of a range of keys. */
void scouts_lineages(const struct tree *system, struct scout_range keys);
/* eval_read. Returns how many keys it may change. */
uint64_t scouts_eval(struct store *store, const struct eval *eval);
/* store_apply for all entries of an APPLY. */
void scouts_entries(struct store *store, struct message_list entries);
/* store_compact_step. */
void scouts_compact_step(struct store *store, unsigned leaves_max);
