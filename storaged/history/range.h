/* Reads the records of a range of keys, in one direction, at the revision of a view or at an earlier
 * one. Owner: storaged.
 *
 * At an earlier revision, the keys that were changed later are collected from the change log first,
 * and the records that their first changes replaced are laid over the current ones. If there are
 * many such keys, only the nearest ones are kept in memory, and the range is read in several
 * windows. Because the log does not change, each part of the range can be read from a newer view,
 * so no view must be kept. */
#pragma once

#include "proto/scan.h"
#include "storaged/history/change_log.h"
#include "storaged/history/key_list.h"

/* For the keys of one window. The first window is small, because many scans read only a few keys, and
 * each further one is four times as large. For each window, the change log is read again. */
#define RANGE_WINDOW_BYTES_MIN (64u << 10)
#define RANGE_WINDOW_BYTES_MAX (1u << 20)

/* Also the first key after a key, which is one byte longer. */
struct range_bound {
    uint16_t length; /* 0: no limit */
    uint8_t bytes[LIMIT_STORED_KEY_BYTES_MAX + 1];
};

struct range {
    struct range_bound start, end; /* of the keys that were not read yet; `end` is not included */
    struct range_bound delimiter;  /* length 0: no key is in a folder */
    size_t delimiter_from;         /* it counts only after so many bytes of a key */
    bool is_reverse;
    uint64_t at;         /* revision; 0: that of the view */
    uint32_t at_changes; /* the state includes so many changes of the revision after `at` */
    enum tree_kind tree; /* to read, TREE_KEYS at first. Others have no earlier revisions */
    struct cursor cursor;
    /* At an earlier revision: */
    struct key_list changed; /* the keys in the window that were changed later */
    size_t changed_bytes;
    size_t window_bytes;              /* limit of changed_bytes */
    struct changed_key *next_changed; /* in the direction of the range, or NULL */
    bool is_old;                      /* the current record is that of this key */
    bool has_rest;                    /* the range continues after the window */
    struct range_bound rest;          /* and ends there */
    uint64_t read_revision;           /* the last change that was read for this window */
    uint32_t read_ordinal;
    uint64_t oldest; /* after -ERANGE: the oldest revision that can be read instead */
};

/* The oldest revision that can be read. */
uint64_t range_oldest(const struct view *view);
/* 0 if this revision can be read, otherwise the next one that can. */
uint64_t range_oldest_instead(const struct view *view, uint64_t revision);
void range_init(struct range *range, const struct scan_open *open);
void range_free(struct range *range);
/* Must precede range_open, if the revision was not known before. */
void range_set_revision(struct range *range, uint64_t revision);
/* The same for the state after the first `changes` changes of a revision. */
void range_set_change(struct range *range, uint64_t revision, uint32_t changes);
/* Moves to the first record that was not read yet. This must be called first for each view. Returns
 * 0 even if there is no record, -EAGAIN if it must be called again, now or with a later view, or
 * -ERANGE if the revision is no longer available. */
int range_open(struct range *range, const struct view *view);
/* Reads the current record without its value. Returns 0, CURSOR_END, or -EAGAIN if range_open must
 * be called again before the range can continue. */
int range_peek(struct range *range, struct tree_record *ret_record);
/* Reads the value of the record that range_peek has returned. */
int range_load(struct range *range, struct tree_record *record);
/* Moves to the record after this one, which range_peek has returned. */
int range_next(struct range *range, const struct tree_record *record);
/* The length of the folder that contains the key, up to and including the delimiter; 0: it is in none.
 * range_skip_folder moves to the first record after the folder, with one search in the tree, however
 * many keys are in it. */
size_t range_folder_bytes(const struct range *range, struct bytes key);
int range_skip_folder(struct range *range, struct bytes folder);
/* The lineage of the record, if range->is_old. Zeros: the history does not have it. */
struct lineage range_old_lineage(const struct range *range);
/* The records from the current one on will only be counted, so their order does not matter.
 * Counting the current state is much faster forward. */
int range_count_rest(struct range *range);
/* All functions can also return -ESTALE or -EBADMSG, as those of a cursor. */
