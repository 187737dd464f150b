/* A position in one tree, which moves in both directions, in the order of the keys. Owner:
 * storaged.
 *
 * It is valid as long as the tree does not change. It has no memory of its own. cursor.h reads
 * views, whose keys are in two trees.
 *
 * Every function returns 0 (it is on a record), CURSOR_END (there is no such record, and the
 * position must be set again) or -EBADMSG (a page is damaged; pager_damage says which one). */
#pragma once

#include "storaged/tree/tree.h"

enum cursor_outcome { CURSOR_END = 1 };

enum cursor_position { CURSOR_BEFORE, CURSOR_AT_OR_BEFORE, CURSOR_AT_OR_AFTER, CURSOR_AFTER };

enum direction { BACKWARD, FORWARD };

struct tree_position {
    struct tree tree;
    struct tree_path path; /* the last slot is that of the record */
    bool is_on_record;
    bool only_counts; /* position_count passes leaves that the pager knows, without reading them */
};

static inline struct tree_position position_in(const struct tree *tree)
{
    return (struct tree_position){.tree = *tree};
}

/* The first record of the tree (FORWARD), or the last one. */
int position_edge(struct tree_position *position, enum direction direction);
/* Moves to the nearest key on the given side of `key`. */
int position_seek(struct tree_position *position, struct bytes key, enum cursor_position where);
/* Moves by one record. */
int position_step(struct tree_position *position, enum direction direction);

/* Reads the record, without or with an overflow value. */
int position_peek(struct tree_position *position, struct tree_record *ret_record);
int position_load(struct tree_position *position, struct tree_record *ret_record);

/* Adds the number of records from the current one to `until` (exclusive; length 0: to the end) to
 * *count. Counts whole leaves and stops after about `records_max` records. Returns 0 if there may
 * be more, and CURSOR_END if all are counted. */
int position_count(struct tree_position *position, struct bytes until, uint64_t records_max,
                   uint64_t *count);
