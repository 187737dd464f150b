/* Where the log has the changes of each part of a range, if one overlay (overlay.h) cannot hold all
 * changed keys. Owner: storaged.
 *
 * A first pass over the log draws a random sample of the changed keys, which divide the range into parts.
 * A second pass lists the changes of each part, in 1 to about 4 bytes each, whatever the size of the key.
 * The overlay of a part then reads only those changes, so each change is read a limited number of times. */
#pragma once

#include "storaged/history/change_log.h"
#include "storaged/history/span.h"

/* Passing so many changes or bytes of the log takes about as long as a search in it. */
constexpr unsigned PART_SKIPPED_MAX = 32;
constexpr size_t PART_SKIPPED_BYTES_MAX = PAGE_BYTES;

struct partition_place {
    struct log_position log;
    uint64_t changes, bytes; /* of the log up to here */
};

struct part {
    struct buffer first; /* key; empty for the first part */
    /* Numbers of variable size (change_block.h). For a change near the previous one, how many others are
     * in between. Otherwise PART_SKIPPED_MAX + 1 + the difference of their revisions, and its ordinal. */
    struct buffer changes;
    struct partition_place last;
    bool is_dropped; /* to save memory; its changes must be searched in the log */
};

struct partition {
    struct span span;
    size_t bytes;
    unsigned users; /* counted by the overlays */
    bool is_sampled;
    struct partition_place read; /* in the current pass */
    uint64_t seen;               /* changes that could have become a part of the sample */
    uint64_t seen_bytes;         /* about what overlays need for these */
    size_t part_bytes; /* the share of each part, unless that needs more than `count_max` parts */
    unsigned count, count_max, dropped_count;
    struct part parts[];
};

struct partition *partition_new(const struct span *span, unsigned parts_max, size_t part_bytes);
void partition_free(struct partition *partition);
/* Reads at most so many changes, and adds their number to *read_count. Returns 0 if all changes of the view
 * are listed, -EAGAIN, -ESTALE or -EBADMSG. */
int partition_read(struct partition *partition, const struct view *view, unsigned changes,
                   uint64_t *read_count);
/* Drops the farther half of the remaining parts, or the last one. */
void partition_shrink(struct partition *partition);
/* Whether the span begins in a part that was not dropped. */
bool partition_covers(const struct partition *partition, const struct span *span);
/* Returns the part in which the span begins, and cuts the span to it. The sample must be complete. */
const struct part *partition_cut(const struct partition *partition, struct span *span);

/* Reads the entry at *offset of `changes`, which follows that of the change at *at. Returns how many changes
 * after *at must be skipped. If the change is far away, *at becomes the place before it instead, and the
 * result is PART_JUMPS. */
constexpr unsigned PART_JUMPS = PART_SKIPPED_MAX + 1;
unsigned part_next(const struct part *part, size_t *offset, struct log_position *at);
