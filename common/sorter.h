/* An external merge sort, for more items than fit into memory.
 *
 * Each full run is sorted and written to a temporary file. Merging needs 4 KiB of memory per run. If there
 * is only one run, there is no file.
 *
 * Functions return 0 or a negative errno. */
#pragma once

#include "common/buffer.h"

struct sorter;

struct sorter_item {
    struct bytes key, value;
    uint64_t number; /* orders items with the same key */
};

enum sorter_outcome { SORTER_END = 1 };

struct sorter_limits {
    size_t run_bytes; /* a run is full with so many bytes, or with one item for each 64 of them */
    uint64_t spare_bytes; /* that must remain free beside the file */
};

/* The file is created in this directory, whose name is not copied, and unlinked at once. */
struct sorter *sorter_new(const char *directory, struct sorter_limits limits);
void sorter_free(struct sorter *sorter);
/* -ENOSPC: the file would take some of the spare bytes. */
int sorter_add(struct sorter *sorter, struct sorter_item item);
/* Goes to the first item. Nothing can be added afterwards. */
int sorter_rewind(struct sorter *sorter);
/* Also returns SORTER_END. The item is valid until the next call. */
int sorter_next(struct sorter *sorter, struct sorter_item *ret_item);
/* Calls `fn` for all items in order, until it returns an error. */
int sorter_walk(struct sorter *sorter, int (*fn)(void *context, const struct sorter_item *item),
                void *context);
