/* Reads the records of a range of keys, in one direction, at the revision of a view or at an earlier
 * one. Owner: storaged.
 *
 * At an earlier revision, the records that later changes have replaced are laid over the current ones
 * (overlay.h). Because the change log does not change, each part of the range can be read from a newer
 * view, so no view must be kept. */
#pragma once

#include "proto/reads/scan.h"
#include "storaged/history/counts.h"
#include "storaged/history/overlay.h"
#include "storaged/tree/scout.h"

/* What ranges have learned about revisions, for later ranges of the same store. */
struct range_cache {
    struct overlays overlays;
    struct counts counts;
};

struct range {
    struct span span;             /* the keys that were not read yet */
    struct range_bound delimiter; /* length 0: no key is in a folder */
    size_t delimiter_from;        /* it counts only after so many bytes of a key */
    enum tree_kind tree; /* to read, TREE_KEYS at first. Others have no earlier revisions */
    struct cursor cursor;
    const struct span *part; /* `span`, or that of the overlay if it ends earlier */
    struct count *count;     /* from range_count_rest to range_counted */
    /* At an earlier revision: */
    struct overlay *overlay;
    const struct overlay_key *next_changed; /* in the direction of the range, or NULL */
    struct key_place next_place;            /* of that key in the overlay */
    bool is_old;                            /* the current record is that of this key */
    unsigned skipped;                       /* keys that did not exist then, since range_open */
    uint64_t oldest; /* after -ERANGE: the oldest revision that can be read instead */
};

/* The length of a key and its value; 0: the key does not exist. */
struct range_size {
    struct bytes key;
    size_t bytes;
    /* Only with span.is_growth: */
    size_t old_bytes;   /* at span.at, while `bytes` is that of the view */
    uint64_t author_id; /* of the change that has enlarged the key most */
};

/* Reading a record from the change log, and searching the first key after a folder, take as long as
 * reading so many current records. */
#define RANGE_OLD_RECORD_COST 4u
#define RANGE_FOLDER_COST 8u

static inline unsigned range_cost(const struct range *range, bool is_folder)
{
    return is_folder ? RANGE_FOLDER_COST : range->is_old ? RANGE_OLD_RECORD_COST : 1;
}

void range_cache_init(struct range_cache *cache);
/* Must be called when the store was replaced, and to free the cache. */
void range_cache_forget(struct range_cache *cache);

/* The oldest revision that can be read. */
uint64_t range_oldest(const struct view *view);
/* 0 if this revision can be read, otherwise the next one that can. */
uint64_t range_oldest_instead(const struct view *view, uint64_t revision);
/* The owner may change span.at and span.at_changes until it calls range_open. */
void range_init(struct range *range, const struct scan_open *open);
void range_free(struct range *range);
/* Moves to the first record that was not read yet. This must be called first for each view, and at an
 * earlier revision also after another range has used the cache. Returns 0 even if there is no record,
 * -EAGAIN if it must be called again, now or with a later view, or -ERANGE if the revision is no longer
 * available. */
int range_open(struct range *range, const struct view *view, struct range_cache *cache);
/* The scout (tree/scout.h) for reading as many `records` and `bytes` as `ahead` says, which is then set to
 * these keys. `is_open`: range_open will not be called. Returns false if it has not got to the keys. */
bool range_scout(const struct range *range, const struct view *view,
                 const struct range_cache *cache, bool is_open, struct scout_range *ahead);
/* Reads the current record, but of a large or replaced value only the length. Returns 0, CURSOR_END, or
 * -EAGAIN if range_open must be called again before the range can continue. */
int range_peek(struct range *range, struct tree_record *ret_record);
/* Reads the value of the record that range_peek has returned. */
int range_load(struct range *range, struct tree_record *record);
/* Instead, copies the value as tree_copy_value does, if that record has a plain run. */
int range_copy_value(struct range *range, uint8_t *into);
/* Moves to the record after this one, which range_peek has returned. */
int range_next(struct range *range, const struct tree_record *record);
/* The length of the folder that contains the key, up to and including the delimiter; 0: it is in none.
 * range_skip_folder moves to the first record after the folder, with one search in the tree, however
 * many keys are in it. */
size_t range_folder_bytes(const struct range *range, struct bytes key);
int range_skip_folder(struct range *range, struct bytes folder);
/* Moves a forward range to the first record from `key` on, which follows all that were read. */
int range_skip_to(struct range *range, struct bytes key);
/* range_folder_bytes, if the delimiter counts only after `from` bytes. */
size_t range_folder_bytes_from(const struct range *range, struct bytes key, size_t from);
/* Reads the size of the current record and moves on. With span.is_growth, the range has the keys of both
 * states. Returns the same as range_peek. */
int range_take_size(struct range *range, struct range_size *ret_size);
/* The records from the current one on will only be counted, so the range may return others instead,
 * and range_counted turns their number into the wanted one. `cache` is NULL unless the range shows
 * the keys of a whole revision. May return -EAGAIN as range_peek. At an earlier revision, range_open
 * must follow. */
int range_count_rest(struct range *range, struct range_cache *cache);
uint64_t range_counted(struct range *range, struct range_cache *cache, uint64_t counted);
/* All functions can also return -ESTALE or -EBADMSG, as those of a cursor. */
