/* Writes the history (change_log.h): adds the changes of the entries that are being applied, and
 * deletes the oldest ones. Owner: storaged.
 *
 * The newest changes are collected in memory, in a block that recorder_flush writes to the history
 * tree: when it is full, before a checkpoint, and before a read view is opened. A block that is not
 * full is written again later under the same key. So the tree contains only ended blocks and the
 * newest one, and many changes of keys cost only one change of the history tree.
 *
 * If the history is switched off or the disk is short of space, changes are not recorded. What the
 * tree still contains is then incomplete. A last record says so, and all records are deleted in
 * small steps. A new history begins when the tree is empty. */
#pragma once

#include "storaged/history/authors.h"
#include "storaged/history/change_block.h"
#include "storaged/tree/position.h"
#include "storaged/tree/tree.h"

/* A block ends if its replaced values that are records of their own exceed this size, because all
 * of them are deleted together. */
#define RECORDER_VALUES_BYTES_SOFT (64u << 10)
/* For the same reason, a block ends after this fraction of age_ms_max. */
#define RECORDER_BLOCKS_PER_AGE 10u

struct recorder {
    struct tree *tree;
    uint64_t bytes_max;   /* 0: the history is switched off */
    uint64_t space_bytes; /* a second limit, which depends on the free space of the disk */
    uint64_t age_ms_max;  /* 0: unlimited */
    /* Changes that etcd's clients have not compacted may exceed bytes_max, up to the smaller of
     * these two limits. The second one depends on the disk. */
    uint64_t uncompacted_bytes_max, uncompacted_space_bytes;
    const uint64_t *compacted; /* the oldest revision that those clients may read and watch */
    uint64_t dropped_bytes;    /* uncompacted changes that were deleted, except for their age */
    /* Called for each deleted record, because one large value may displace thousands. */
    void (*on_deleted)(void *context);
    void *context;
    bool is_on; /* changes are recorded, and the tree contains a complete history */
    /* Sizes of all records that were ever written and deleted. The name of an author counts as deleted
     * with the block during which it was written, although it stays for up to a window longer. */
    uint64_t written_bytes, deleted_bytes;
    struct buffer block;   /* the newest one */
    struct change_key key; /* of that block */
    bool is_changed;       /* since the block was written to the tree */
    uint64_t begun_ms;     /* the time of its first change; 0: unknown */
    uint64_t block_bytes;  /* size of the block in the tree; 0: it was never written */
    uint64_t values_bytes; /* size of the values and names that were written with it */
    uint64_t copied_bytes; /* the same, but with the overflow runs of new values, not old ones */
    struct change_place last;
    struct author_cache authors;
    uint64_t clock_ms;       /* store_clock_ms */
    bool has_new_clock;      /* neither a change nor a CLOCK record has that time */
    uint64_t clock_bytes;    /* size of the block's CLOCK record; 0: it has none */
    struct time_bound bound; /* from the first time since the opening, or the last that decreased */
};

/* All functions return 0, or -EBADMSG if a page is damaged. recorder_trim has another result. */

/* Continues the history in `tree`, after the entry `applied`. Does not change the limits. */
int recorder_open(struct recorder *recorder, struct tree *tree, uint64_t applied);
void recorder_free(struct recorder *recorder);
/* Must precede the changes of each entry. */
int recorder_begin_entry(struct recorder *recorder, uint64_t index, bool has_space);
/* Adds a change of the current entry, if is_on. `change` contains its revision, kind, time, key and author.
 * `old` is the replaced record, or NULL. If its value is in an overflow run (old->run), the run then
 * belongs to the history. `value_bytes` is the length of the new value. */
int recorder_add(struct recorder *recorder, const struct change *change,
                 const struct tree_record *old, size_t value_bytes);
/* The entry `index` and those that follow have this time. 0: it is unknown. */
int recorder_set_clock(struct recorder *recorder, uint64_t index, uint64_t time_ms);
/* Ends the newest block before the entry `index`. The next one gets into the tree even without changes. */
int recorder_end_block(struct recorder *recorder, uint64_t index);
/* Gives up the history, which recorder_trim then deletes. */
int recorder_stop(struct recorder *recorder);
int recorder_flush(struct recorder *recorder);
/* Deletes about `bytes` of the oldest changes while the history exceeds a limit. Returns 1 if nothing
 * more has to be deleted. */
int recorder_trim(struct recorder *recorder, uint64_t now_ms, uint64_t bytes);

/* For eraser.c. The first function skips the names of authors, and returns 1 if nothing follows them. */
int recorder_peek_first(const struct recorder *recorder, struct tree_position *ret_position,
                        struct tree_record *ret_record);
int recorder_remove_at(struct recorder *recorder, struct tree_position *position);
int recorder_put(struct recorder *recorder, const struct tree_record *record);

/* The size above which compacted changes are deleted. */
uint64_t recorder_kept_bytes(const struct recorder *recorder);
/* The size above which even uncompacted changes are deleted. */
uint64_t recorder_limit_bytes(const struct recorder *recorder);

/* What a record adds to the size of the history. */
uint64_t recorder_size_of(const struct tree_record *record);
/* The size of the history, including that of overflow runs. */
static inline uint64_t recorder_bytes(const struct recorder *recorder)
{
    uint64_t written = recorder->written_bytes, deleted = recorder->deleted_bytes;
    return written > deleted ? written - deleted : 0;
}
/* The scout (tree/scout.h) for adding changes, and for deleting so many of the oldest records. */
void recorder_scout(const struct recorder *recorder, uint64_t records);
