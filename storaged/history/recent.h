/* The latest changes of keys in memory, for clients that watch keys. The oldest changes are dropped
 * first, but never a change of the newest entry. change_log.h has those that survive a restart.
 * Owner: storaged. */
#pragma once

#include "storaged/history/change_block.h"

#include <stdint.h>

/* Contains the changes of some seconds under full load, or of hours on a quiet node. A client that
 * needs older ones must read the keys again. */
#define HISTORY_BYTES_MAX (8u << 20)
#define HISTORY_CHANGES_MAX 65536u /* a power of two */
/* Watchers need many calls to read a large delete, while further changes arrive. So it raises the limit
 * by twice its size, up to HISTORY_EXTRA_BYTES_MAX (memory_limit_scale), until it is dropped or this
 * time is over. */
#define HISTORY_EXTRA_MS 60000u
#define HISTORY_EXTRA_BYTES_MAX (320u << 20)

struct history;

struct history_change {
    struct change change; /* without the replaced value */
    struct bytes value;   /* the new one */
    uint8_t bytes[]; /* the key, the value, and in the first change of an entry the author of all */
};

/* Creates an empty history that is complete after entry `index`. */
struct history *history_new(uint64_t index);
void history_free(struct history *history);
/* Drops all changes. The history is complete after entry `index`. */
void history_reset(struct history *history, uint64_t index);
/* Drops the oldest changes, until none has a value that was replaced up to this entry. */
void history_drop_replaced(struct history *history, uint64_t index);
/* Adds the change with its new value, but not the replaced one. The revision must not be smaller
 * than in the previous call. */
void history_add(struct history *history, const struct change *change, struct bytes value);
/* The first entry from which the history is complete. */
uint64_t history_oldest(const struct history *history);
/* Returns the position of the first change of entry `index`, not counting its first `skip` changes,
 * or of a later entry. */
uint64_t history_find(const struct history *history, uint64_t index, uint32_t skip);
/* Returns NULL at the end. The next change has the next position. */
const struct history_change *history_at(const struct history *history, uint64_t position);
