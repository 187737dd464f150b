/* Adds up the keys of a scan by folder, and keeps the largest folders. Owner: storaged.
 *
 * The keys arrive in order, so the sum of a folder is final when the first key outside of it arrives.
 * Only the folders around the current key and the largest finished ones are in memory, and every sum
 * is exact, however many folders there are. Values are not read: their records have the lengths. */
#pragma once

#include "storaged/history/range.h"
#include "storaged/store/store.h"

struct usage;

struct usage *usage_new(const struct scan_open *open);
void usage_free(struct usage *usage);
/* Takes the next keys of the range, for one step (steps.h). Returns -EAGAIN if there are more, or an error
 * of the range. At its end, adds the result to the chunk and returns CURSOR_END. */
int usage_step(struct usage *usage, struct range *range, struct store *store, struct buffer *chunk);
/* How many keys were taken so far. */
uint64_t usage_keys(const struct usage *usage);
