/* Functions that tree.c, balance.c and compact.c share. Owner: storaged; no other file includes
 * this header. */
#pragma once

#include "storaged/tree/tree.h"

static inline enum page_type tree_level_type(const struct tree *tree, unsigned level)
{
    return level + 1 == tree->depth ? PAGE_LEAF : PAGE_BRANCH;
}

/* Makes the heads of a page as useful as possible. Releases before 0.3 cannot read this. */
static inline void tree_skip_common(const struct tree *tree, uint8_t *page)
{
    if (pager_has_plain_runs(tree->pager))
        node_skip_common(page);
}

/* tree.c: makes all pages of the path writable and returns the leaf. NULL: a page is damaged. */
uint8_t *tree_own_path(struct tree *tree, struct tree_path *path);
/* Sets the bytes of an overflow value, which record_decode leaves out. -EBADMSG. */
int tree_load_value(struct tree *tree, const uint8_t *at, struct tree_record *record);

/* Writes the value of a record into a new overflow run, and sets record->is_plain. */
struct page_ref tree_make_run(struct tree *tree, struct tree_record *record);
/* Whether the run of an overflow value may be dropped (pager_may_drop). */
bool tree_may_drop_run(struct tree *tree, const uint8_t *at, const struct tree_record *record);

/* balance.c: makes space for a record of `key` in one page of the path: in the one at `level`, or,
 * if its parent has no space for the separator of a split, in one further up. All pages of the path
 * must be writable. Afterwards the path is invalid: search again, and if the record still does not
 * fit, call this again with `may_share` false. */
void tree_make_space(struct tree *tree, struct tree_path *path, unsigned level, struct bytes key,
                     bool may_share);
/* The record at the end of the path is about to change its size, which includes its slot; 0: it does
 * not exist. Returns whether tree_merge_path must follow the change. */
bool tree_note_resize(struct tree *tree, const struct tree_path *path, const uint8_t *leaf,
                      size_t old_bytes, size_t new_bytes);
/* Merges the leaf of a writable path with a neighbour if they fit, and then the branches that have
 * become small. Afterwards the path is invalid. -EBADMSG. */
int tree_merge_path(struct tree *tree, struct tree_path *path);
