/* Reads one commit of a damaged conure.db, and passes over the pages that fail their check. The branch above
 * such a page says which keys it had. Owner: storaged.
 *
 * The leaves below a damaged branch are *orphans*: no tree reaches them, and the free map, if it is intact,
 * says that they are in use. Nothing vouches for an orphan except the state hash of the whole commit.
 *
 * Functions return 0, or an errno that says nothing about the file. */
#pragma once

#include "storaged/salvage/ranges.h"
#include "storaged/tree/cursor.h"
#include "storaged/tree/page_reader.h"

/* The caller sets the first three members, and the rest to zero. */
struct commit {
    struct page_reader *reader;
    const struct commit *newest;
    struct meta meta; /* zeros: the empty store before the first entry */

    /* From commit_survey. commit_walk adds the damage that it finds. */
    bool is_surveyed;
    struct ranges lost[TREES_COUNT];
    struct ranges orphaned; /* the keys below damaged branches; they are not in `lost` */
    uint64_t records;       /* that its trees reach, without the history */
    /* Blocks of a memtable were read, or pages are in use that no tree reaches. */
    bool may_have_memtable;
    struct buffer orphans;
};

/* Reads the trees, but few of their large values. A second call does nothing. `label` follows the
 * numbers in the progress line. */
int commit_survey(struct commit *commit, const char *label);
/* Whether it has all keys and system records. */
bool commit_is_intact(const struct commit *commit);
/* Drops the orphans that could also belong to another tree. Returns false if there are none. */
bool commit_drop_ambiguous(struct commit *commit);
/* As cursor_walk, after commit_survey. Only the records of outdated orphans can be out of order. */
int commit_walk(struct commit *commit, enum tree_kind tree, cursor_visit_fn *fn, void *context);
void commit_free(struct commit *commit);
