/* How many keys follow a page of a list. Owner: storaged.
 *
 * etcd's responses count all keys of the range, so counting for each page would make a list quadratic.
 * But all its pages show the same revision. So the count after one page is remembered, and a later page
 * only subtracts the keys in between, also if other nodes have served those. */
#pragma once

#include "storaged/history/overlay.h"

/* Lists that are paged at the same time. The least recently continued one has to count again. */
#define COUNTS_MAX 256u
#define COUNTS_KEYS_MIN 256u /* fewer are counted faster than they are found */

struct count;

struct counts {
    TAILQ_HEAD(, count) list; /* the least recently used one first */
    unsigned count;
};

void counts_init(struct counts *counts);
void counts_forget(struct counts *counts);

/* Begins to count the keys from `first` to the end of the span, which runs forward and shows `revision`.
 * If a known count helps, the span becomes the keys that must be counted instead. The result is for
 * counts_end, or for free. */
struct count *counts_begin(struct counts *counts, struct span *span, uint64_t revision,
                           struct bytes first);
/* The span has so many keys. Returns the number of keys from `first` on. */
uint64_t counts_end(struct counts *counts, struct count *count, uint64_t counted);
