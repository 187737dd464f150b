/* What distinguishes an earlier state from the current one: the keys that were changed since, each
 * with its first change, which has replaced the record of that state. Owner: storaged.
 *
 * Collecting them takes one pass over the later part of the change log. The pages of a list are separate
 * requests for the same state, so an overlay outlives its scan, and other scans share it. Each of them
 * only adds the changes that are new.
 *
 * If too many keys were changed, an overlay covers only the nearer part of its range. */
#pragma once

#include "storaged/history/bound.h"
#include "storaged/history/change_log.h"
#include "storaged/history/key_list.h"

#include <sys/queue.h>

/* An overlay may always have MIN, and at most MAX, about 120,000 keys. While all together exceed
 * SIZING_HISTORY_INDEX_BYTES, the largest one shrinks. It then covers less, and the rest of its range
 * needs another pass over the log. */
#define OVERLAY_BYTES_MIN (1u << 20)
#define OVERLAY_BYTES_MAX (16u << 20)
#define OVERLAYS_UNUSED_MAX 64u /* then the least recently used one is freed */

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
    uint8_t bytes[];
};

/* Keys of one state, and the direction in which they are read. */
struct span {
    struct range_bound start, end; /* `end` is not included */
    bool is_reverse;
    uint64_t at;         /* revision; 0: that of the view */
    uint32_t at_changes; /* the state includes so many changes of the revision after `at` */
    /* The state is compared with that of one view, which the reader keeps. Such an overlay is not shared,
     * because it must not include later changes. */
    bool is_growth;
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
    struct log_position read, scouted; /* how far the steps and the scouts have got */
    unsigned scouted_changes;          /* between both; 0: the scouts are not ahead */
};

struct overlays {
    TAILQ_HEAD(, overlay) list; /* the least recently used one first */
    size_t bytes;
    unsigned unused_count;
    size_t each_bytes_min, each_bytes_max, all_bytes_max;
    uint64_t changes_read; /* so far */
};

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

/* Whether `span` continues after `part`, in its direction. */
bool span_outlasts(const struct span *span, const struct span *part);
