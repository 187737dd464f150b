/* A cursor is a position in a read view. It moves in both directions, in the order of the keys.
 * Owner: storaged.
 *
 * The keys can be in two trees: the latest changes are in a memtable, which hides the records that
 * they replace. A cursor reads both as if they were one, and does not show the memtable's log.
 *
 * Because a view does not change, a cursor stays valid while the tree is written to. It has no
 * memory of its own and need not be closed.
 *
 * Every function returns 0 (the cursor is on a record), CURSOR_END (there is no such record, and
 * the cursor must be positioned again), -ESTALE (the view has expired) or -EBADMSG (a page is
 * damaged; pager_damage says which one). */
#pragma once

#include "storaged/tree/position.h"
#include "storaged/tree/view.h"

struct cursor {
    const struct view *view;
    struct tree_position tree, recent; /* the latter in the memtable, if there is one */
    enum direction direction;          /* of the last move: both are at or after the record in it */
    bool is_recent;                    /* the record is in the memtable */
    bool is_in_both;                   /* both are on records with the same key */
    bool hides_log;                    /* of the memtable, at the end of the system tree */
};

/* For the keys, and for any tree. */
struct cursor cursor_of(const struct view *view);
struct cursor cursor_of_tree(const struct view *view, enum tree_kind kind);
int cursor_first(struct cursor *cursor);
int cursor_last(struct cursor *cursor);
/* Moves to the nearest key on the given side of `key`. */
int cursor_seek(struct cursor *cursor, struct bytes key, enum cursor_position position);
/* Move by one record. */
int cursor_next(struct cursor *cursor);
int cursor_previous(struct cursor *cursor);

/* Read the current record. Its bytes are valid as long as its page (pager_read).
 * cursor_peek does not read overflow values (value.bytes is NULL). */
int cursor_load(struct cursor *cursor, struct tree_record *ret_record);
int cursor_peek(struct cursor *cursor, struct tree_record *ret_record);
/* As tree_copy_value. */
int cursor_copy_value(struct cursor *cursor, uint8_t *into);
/* The large value of the next record in this direction will be read soon. */
void cursor_prefetch(struct cursor *cursor, enum direction direction);

/* Calls `fn` for every record of the tree in the order of the keys, until it returns something
 * other than 0, which cursor_walk then returns. */
typedef int cursor_visit_fn(void *context, const struct tree_record *record);
int cursor_walk(const struct view *view, enum tree_kind kind, cursor_visit_fn *fn, void *context);

/* Adds the number of records from the current one to `until` (exclusive; length 0: to the end) to
 * *count. Counts whole pages and stops after about `records_max` records. Returns 0 if it must be
 * called again, and CURSOR_END if all are counted. */
int cursor_count(struct cursor *cursor, struct bytes until, uint64_t records_max, uint64_t *count);
