/* What distinguishes an earlier state from the current one: the keys that were changed since, each
 * with its first change, which has replaced the record of that state. Owner: storaged.
 *
 * Collecting them takes one pass over the later part of the change log. The pages of a list are separate
 * requests for the same state, so an overlay outlives its scan, and other scans share it. Each of them
 * only adds the changes that are new.
 *
 * If too many keys were changed, the range gets a partition (partition.h), and each part an overlay. */
#pragma once

#include "storaged/history/key_list.h"
#include "storaged/history/partition.h"

#include <sys/queue.h>

/* An overlay or a partition may always have MIN, and at most MAX: about 100,000 keys, or the places of 3
 * million changes. While all together exceed SIZING_HISTORY_INDEX_BYTES, the parts that lists have passed
 * are freed, and then the largest one shrinks. An overlay does so by getting a partition. If it has one, it
 * drops its farther half, and so does a partition. The changes of that half must then be read again. */
#define OVERLAY_BYTES_MIN (1u << 20)
#define OVERLAY_BYTES_MAX (16u << 20)
#define OVERLAYS_UNUSED_MAX 64u /* then the least recently used one is freed */
constexpr unsigned OVERLAY_PARTS = 512; /* of a partition, at most */
constexpr unsigned OVERLAY_PARTS_IN_MEMORY_MIN = 6; /* so many fit SIZING_HISTORY_INDEX_BYTES */
/* A replaced value up to this size is copied, because finding it again would take much longer. */
constexpr size_t OVERLAY_VALUE_BYTES_MAX = 256;

/* Who has enlarged a key most. What a change has added is known only from the next state of the key. */
struct key_growth {
    uint64_t author_id, last_author_id;
    uint32_t bytes;        /* that `author_id` has added with one change */
    uint32_t bytes_before; /* of key and value, before the last change */
};

/* The last change has left the key with this size. */
static inline void key_growth_settle(struct key_growth *growth, size_t bytes)
{
    if (bytes < (uint64_t)growth->bytes_before + growth->bytes)
        return;
    growth->author_id = growth->last_author_id;
    growth->bytes = (uint32_t)bytes - growth->bytes_before;
}

struct overlay_key {
    struct key_entry entry;
    uint64_t revision;
    uint32_t ordinal;
    uint32_t old_value_bytes;
    uint64_t old_revision; /* 0: the key did not exist */
    union {
        struct lineage old_lineage;
        struct key_growth growth; /* with span.is_growth */
    };
    uint8_t bytes[]; /* the key, and the replaced value if entry.extra_bytes is not 0 */
};

struct overlay_place {
    struct log_position log;
    size_t part_offset; /* of the next change in the list of the part */
};

struct overlay {
    /* Both are valid until another scan takes a step. The keys may include changes that are newer
     * than the view of this scan. */
    struct span span;
    struct key_list keys;

    TAILQ_ENTRY(overlay) link;
    struct overlays *owner;
    unsigned users;
    bool is_shared;
    struct overlay_place read;         /* how far the steps have got */
    struct log_position scouted;       /* how far the scouts have got */
    unsigned scouted_changes;          /* between both; 0: the scouts are not ahead */
    struct partition *partition;       /* or nullptr */
    const struct part *part;           /* nullptr until the partition is complete */
};

struct overlays {
    TAILQ_HEAD(, overlay) list; /* the least recently used one first */
    size_t bytes;
    unsigned unused_count;
    size_t each_bytes_min, each_bytes_max, all_bytes_max;
    unsigned parts_max;
    uint64_t changes_read; /* so far */
};

/* The memory that an overlay needs for the key of this change. */
size_t overlay_bytes_for(const struct change *change);

void overlays_init(struct overlays *overlays);
/* Frees the unused overlays. The others are no longer shared, and end with their last user. */
void overlays_forget(struct overlays *overlays);

/* Makes *held, which is NULL at first, an overlay with all changes of the view. It begins with `span`,
 * which must not be empty, or earlier; then it may also have ended before. Returns 0, -EAGAIN if this
 * must be called again, now or with a later view, -ESTALE or -EBADMSG. */
int overlay_prepare(struct overlays *overlays, struct overlay **held, const struct span *span,
                    const struct view *view);
/* The scout (tree/scout.h) of that call. Returns false if the call will not get to the end of the log.
 * Otherwise *held is the overlay that it will use, or NULL for a new one; it is not held for the caller. */
bool overlay_scout(const struct overlays *overlays, struct overlay **held, const struct span *span,
                   const struct view *view);
void overlay_release(struct overlay **held);
