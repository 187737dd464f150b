#include "storaged/tree/compact.h"

#include "storaged/tree/scout.h"
#include "storaged/tree/tree_private.h"
#include "storaged/tree/view.h"

#include <assert.h>
#include <errno.h>

#define ROUND_COMMITS 3u /* until the moved pages are free and the file is truncated */
#define WAIT_COMMITS_MAX 4096u

enum leaf_outcome {
    LEAF_WAS_LAST = 1, /* in key order */
    LEAF_STAYS,        /* no page with a lower number is free */
};

/* ---- moving one leaf ---- */

/* Counts pages of the path that should move. A page that the current transaction made stays where
 * it is, because it would not get a lower number. */
static uint64_t path_misplaced(const struct tree *tree, const struct tree_path *path,
                               uint64_t below)
{
    uint64_t count = 0;
    for (unsigned level = 0; level < tree->depth; level++)
        count += path->refs[level].number >= below &&
                 !pager_is_own(pager_transaction(tree->pager), path->refs[level]);
    return count;
}

/* Counts pages of the leaf's overflow runs that should move, from `first` up to *ret_end, where a
 * step has enough of them. A damaged run stays where it is. */
static uint64_t runs_misplaced(struct tree *tree, const uint8_t *leaf, uint64_t below,
                               unsigned first, unsigned *ret_end)
{
    uint64_t count = 0;
    unsigned slot = first;
    for (; slot < node_count(leaf) && count < COMPACT_STEP_PAGES_SOFT; slot++) {
        struct tree_record record;
        const uint8_t *at = node_record(leaf, slot);
        record_decode(at, &record);
        if (record.is_overflow && record_run(at).number >= below &&
            tree_load_value(tree, at, &record) == 0)
            count += record_run_pages(&record);
    }
    *ret_end = slot;
    return count;
}

/* Moves the overflow runs of a writable leaf. */
static void runs_move(struct tree *tree, uint8_t *leaf, uint64_t below, unsigned first,
                      unsigned end)
{
    for (unsigned slot = first; slot < end; slot++) {
        struct tree_record record;
        uint8_t *at = leaf + (node_record(leaf, slot) - leaf);
        record_decode(at, &record);
        if (!record.is_overflow)
            continue;
        struct page_ref old = record_run(at);
        uint32_t old_pages = record_run_pages(&record);
        if (old.number < below || tree_load_value(tree, at, &record) ||
            !tree_may_drop_run(tree, at, &record))
            continue;
        struct page_ref made = tree_make_run(tree, &record);
        if (made.number >= old.number) { /* no lower run of this length is free */
            pager_drop(tree->pager, made, record_run_pages(&record));
            continue;
        }
        record_set_run(at, made, record.is_plain);
        pager_drop(tree->pager, old, old_pages);
    }
}

static int continue_at(struct bytes key, uint8_t *ret_next, size_t *ret_next_bytes)
{
    memcpy(ret_next, key.bytes, key.length);
    *ret_next_bytes = key.length;
    return 0;
}

/* Returns the first key after the last page of the path: the next separator to the right. */
static int path_next_leaf(struct tree *tree, const struct tree_path *path, uint8_t *ret_next,
                          size_t *ret_next_bytes)
{
    for (unsigned level = tree->depth - 1; level-- > 0;) {
        const uint8_t *page = pager_read(tree->pager, path->refs[level], PAGE_BRANCH);
        if (!page)
            return -EBADMSG;
        if (path->slots[level] + 1 >= node_count(page))
            continue;
        return continue_at(node_key(page, path->slots[level] + 1), ret_next, ret_next_bytes);
    }
    return LEAF_WAS_LAST;
}

/* Moves the leaf of the key `from`, the pages above it and its overflow runs, as far as their page
 * numbers are at least `below`. *ret_next gets the key with which to continue. Returns 0, a
 * leaf_outcome, or -EBADMSG, in which case nothing has moved. */
static int leaf_move(struct tree *tree, struct bytes from, uint64_t below, uint64_t *moved,
                     uint8_t *ret_next, size_t *ret_next_bytes)
{
    struct tree_path path;
    if (!tree->root.number)
        return LEAF_WAS_LAST;
    if (tree_search(tree, from, &path))
        return -EBADMSG;
    const uint8_t *leaf = pager_read(tree->pager, path.refs[tree->depth - 1], PAGE_LEAF);
    assert(leaf);
    unsigned first = path.slots[tree->depth - 1], end;
    uint64_t runs = runs_misplaced(tree, leaf, below, first, &end);
    uint64_t misplaced = path_misplaced(tree, &path, below) + runs;
    if (misplaced) {
        uint8_t *own = tree_own_path(tree, &path);
        if (!own)
            return -EBADMSG;
        if (runs)
            runs_move(tree, own, below, first, end);
        *moved += misplaced;
        if (path.refs[tree->depth - 1].number >= below)
            return LEAF_STAYS;
        if (end < node_count(own))
            return continue_at(node_key(own, end), ret_next, ret_next_bytes);
    }
    return path_next_leaf(tree, &path, ret_next, ret_next_bytes);
}

/* ---- rounds ---- */

/* If a complete round did not make the file shorter, because a view holds the pages at its end or
 * because new pages were created just as fast, the next round is delayed. */
static bool compact_is_due(struct compact *compact, const struct pager *pager)
{
    const struct freemap *map = pager_freemap(pager);
    if (pager_build(pager) < compact->next_build)
        return false;
    bool has_shrunk = !compact->pages_before || map->pages <= compact->pages_before / 16 * 15;
    compact->pages_before = 0;
    if (has_shrunk) {
        compact->wait_commits = ROUND_COMMITS;
        return true;
    }
    compact->wait_commits *= 4;
    if (compact->wait_commits > WAIT_COMMITS_MAX)
        compact->wait_commits = WAIT_COMMITS_MAX;
    compact->next_build = pager_build(pager) + compact->wait_commits;
    return false;
}

/* Returns the page number below which a round would move all pages, or 0 if too few are free. */
static uint64_t compact_goal(const struct pager *pager)
{
    const struct freemap *map = pager_freemap(pager);
    uint64_t used = freemap_used(map) + views_held_pages(pager);
    uint64_t share = pager_is_tight(pager) ? COMPACT_TIGHT_SHARE : COMPACT_SHARE;
    if (map->spare_count < used / share + COMPACT_SPARE_PAGES_MIN)
        return 0;
    return used + used / 64 + COMPACT_SPARE_PAGES_MIN / 8; /* with some extra space */
}

static bool compact_begin(struct compact *compact, struct pager *pager)
{
    uint64_t below = compact_goal(pager);
    if (!below || !compact_is_due(compact, pager))
        return false;
    /* Pages that were made a moment ago may have to move, too. */
    (void)pager_seal_transaction(pager);
    compact->active = true;
    compact->below = below;
    compact->tree = TREE_KEYS;
    compact->key_bytes = 0;
    compact->moved_pages = 0;
    compact->pages_before = pager_pages(pager);
    return true;
}

static void compact_end(struct compact *compact, const struct pager *pager, bool whole)
{
    compact->active = false;
    if (!whole)
        compact->pages_before = 0;
    compact->next_build = pager_build(pager) + compact->wait_commits;
}

void compact_retry(struct compact *compact)
{
    compact->pages_before = compact->next_build = 0;
}

void compact_scout(const struct compact *compact, const struct tree trees[TREES_COUNT],
                   unsigned leaves_max)
{
    const struct pager *pager = trees[TREE_KEYS].pager;
    bool is_active = compact->active;
    struct scout_range next = {.from = {compact->key, is_active ? compact->key_bytes : 0},
                               .direction = FORWARD,
                               .records = UINT64_MAX,
                               .leaves = leaves_max,
                               .bytes = (leaves_max + 2 * COMPACT_STEP_PAGES_SOFT) *
                                        (uint64_t)PAGE_BYTES,
                               .values_from = is_active ? compact->below : compact_goal(pager)};
    if (!is_active && (!next.values_from || pager_build(pager) < compact->next_build))
        return;
    scout_range(&trees[is_active ? compact->tree : TREE_KEYS], next);
}

int compact_step(struct compact *compact, struct tree trees[TREES_COUNT], unsigned leaves_max)
{
    struct pager *pager = trees[TREE_KEYS].pager;
    if (!compact->active && !compact_begin(compact, pager))
        return COMPACT_IDLE;
    pager_prefer_front(pager);
    uint64_t moved_max = compact->moved_pages + COMPACT_STEP_PAGES_SOFT;
    while (leaves_max-- > 0 && compact->moved_pages < moved_max) {
        struct bytes from = {compact->key, compact->key_bytes};
        int code = leaf_move(&trees[compact->tree], from, compact->below, &compact->moved_pages,
                             compact->key, &compact->key_bytes);
        if (code == LEAF_WAS_LAST && compact->tree + 1 < TREES_COUNT) {
            compact->tree++;
            compact->key_bytes = 0;
        } else if (code) {
            compact_end(compact, pager, code == LEAF_WAS_LAST);
            return code < 0 ? code : COMPACT_IDLE;
        }
    }
    return 0;
}
