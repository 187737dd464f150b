/* An external merge sort, because etcd orders its records by revision, and conure.db by key.
 *
 * Runs of 1 MiB go to a temporary file, so no call takes more than a few milliseconds. Merging needs
 * 4 KiB of memory per run. If there is only one run, there is no file.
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

/* The file is created in this directory, whose name is not copied, and unlinked at once. */
struct sorter *sorter_new(const char *directory);
void sorter_free(struct sorter *sorter);
/* -ENOSPC: the file would take space that the store may need (LIMIT_DISK_HISTORY_BYTES). */
int sorter_add(struct sorter *sorter, struct sorter_item item);
/* Goes to the first item. Nothing can be added afterwards. */
int sorter_rewind(struct sorter *sorter);
/* Also returns SORTER_END. The item is valid until the next call. */
int sorter_next(struct sorter *sorter, struct sorter_item *ret_item);
/* Calls `fn` for all items in order, until it returns an error. */
int sorter_walk(struct sorter *sorter, int (*fn)(void *context, const struct sorter_item *item),
                void *context);
