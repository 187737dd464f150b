/* Deletes all keys of a range as part of one entry. `end` is exclusive; with the length 0, the
 * range has no end. Owner: storaged. */
#pragma once

#include "storaged/store/context.h"
#include "storaged/store/store.h"

/* Adds the number of records in the range to *count, and stops as soon as it exceeds `count_max`.
 * Returns 0 or -EBADMSG. */
int delete_range_count(struct store *store, enum tree_kind tree, struct bytes start,
                       struct bytes end, uint64_t count_max, uint64_t *count);
/* Deletes the keys and sets *ret_count to their number. Errors as in store_apply. */
int delete_range_apply(struct apply *apply, struct bytes start, struct bytes end,
                       uint64_t *ret_count);
/* Its scout, which returns the same as a scout_fn. */
uint64_t delete_range_scout(struct apply *apply, struct bytes start, struct bytes end);
