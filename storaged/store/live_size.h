/* The size of all current keys and values, for the quota. Owner: storaged.
 *
 * The file does not record it, and its pages do not tell: they include the history, and are filled
 * differently on each node. So the keys are counted in their order, in steps, once after the file was
 * opened. Meanwhile, a change counts only if the steps have passed its key. No view stays open, and a
 * store without a quota counts nothing. */
#pragma once

#include "storaged/store/store.h"

#define LIVE_SIZE_STEP_KEYS 512u

/* Of the keys that were counted so far. */
uint64_t live_size_bytes(const struct store *store);
bool live_size_is_complete(const struct store *store);
/* Counts further keys. Returns false at the end, and at a damaged page. */
bool live_size_step(struct store *store);
void live_size_scout(struct store *store);
/* The complete count will not exceed this. */
uint64_t live_size_bound(const struct store *store);

/* Both sizes include the key, and are 0 if it does not exist. */
void live_size_on_change(struct store *store, struct bytes key, size_t old_bytes, size_t new_bytes);
