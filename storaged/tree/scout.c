#include "storaged/tree/scout.h"

#include "storaged/tree/pager_private.h"
#include "storaged/tree/tree_private.h"

#include <assert.h>
#include <stdlib.h>
#include <sys/param.h>

/* A disk with 3,000 IOPS and 125 MB/s transfers ten pages in the time of one request. */
#define JOINED_GAP_PAGES 8u
#define JOINED_PAGES_MAX 64u
#define MISSING_PAGE_RECORDS 16u /* a guess, for branches too */
#define MISSING_PAGE_FOLDERS 2u
constexpr unsigned GROUP_CHECKS = 3; /* of single pages; random reads seldom make so many */

/* ---- pages ---- */

void scout_begin(struct scout *scout, struct pager *pager, uint64_t pages_max)
{
    assert(!pager->scout && pages_max);
    scout->pages = 0;
    scout->pages_max = pages_max;
    scout->missing.length = 0;
    scout->checks = 0;
    pager->scout = scout;
}

bool scout_is_running(const struct pager *pager)
{
    return pager->scout != NULL;
}

void scout_forget(struct scout *scout)
{
    memset(scout->cached, 0, sizeof(scout->cached));
    memset(scout->groups, 0, sizeof(scout->groups));
}

/* Asking the kernel about a whole group costs little more than asking about one page. So work that
 * returns to a group, as a long read does, asks about all of it once. */
static bool is_cached(const struct pager *pager, uint64_t number, uint64_t pages)
{
    struct scout_group *group = &pager->scout->groups[number / SCOUT_GROUP_PAGES % SCOUT_GROUPS];
    uint64_t first = number - number % SCOUT_GROUP_PAGES, end = first + SCOUT_GROUP_PAGES;
    if (number + pages > end || end > pager->file_pages)
        return pager_is_cached(pager, number, pages);
    if (group->first != first)
        *group = (struct scout_group){.first = first};
    if (++group->checks == GROUP_CHECKS)
        group->is_cached = pager_is_cached(pager, first, SCOUT_GROUP_PAGES);
    return group->is_cached || pager_is_cached(pager, number, pages);
}

bool scout_finds(struct pager *pager, uint64_t number, uint64_t pages)
{
    struct scout *scout = pager->scout;
    uint64_t *cached = &scout->cached[number % SCOUT_CACHED_SLOTS];
    struct page_run run = {number, pages};
    if (scout->checks++ >= SCOUT_CHECKS_MAX || scout->pages >= scout->pages_max)
        return false;
    if (number >= pager->file_pages || pages > pager->file_pages - number)
        return false; /* the work itself reports the damage */
    if (pages == 1 && *cached == number)
        return true;
    scout->pages += pages;
    if (is_cached(pager, number, pages)) {
        *cached = number;
        return true;
    }
    buffer_append(&scout->missing, &run, sizeof(run));
    return false;
}

static int compare_runs(const void *a, const void *b)
{
    const struct page_run *left = a, *right = b;
    return (left->number > right->number) - (left->number < right->number);
}

void scout_end(struct scout *scout, struct pager *pager)
{
    struct page_run *runs = (struct page_run *)scout->missing.bytes, *last = runs;
    size_t count = scout->missing.length / sizeof(*runs);
    assert(pager->scout == scout);
    pager->scout = NULL;
    if (!count)
        return;
    qsort(runs, count, sizeof(*runs), compare_runs);
    for (const struct page_run *run = runs + 1; run < runs + count; run++) {
        uint64_t distance = run->number - last->number;
        uint64_t gap = distance - MIN(distance, last->pages);
        if (gap > JOINED_GAP_PAGES || distance >= JOINED_PAGES_MAX ||
            (gap && scout->pages + gap > scout->pages_max)) {
            *++last = *run;
            continue;
        }
        last->pages = MAX(last->pages, distance + run->pages);
        scout->pages += gap;
    }
    scout->missing.length = (size_t)(last + 1 - runs) * sizeof(*runs);
}

/* ---- ranges: `records` and `bytes` count down, and no records are left at the end ---- */

static void spend(struct scout_range *range, uint64_t records, uint64_t bytes)
{
    bool is_spent = records >= range->records || (range->bytes && bytes >= range->bytes);
    range->passed += MIN(records, range->records);
    range->records = is_spent ? 0 : range->records - records;
    range->bytes -= MIN(bytes, range->bytes);
}

static void spend_leaves(struct scout_range *range, uint64_t leaves)
{
    if (range->leaves && leaves >= range->leaves)
        range->records = 0;
    range->leaves -= MIN(leaves, range->leaves);
}

static bool is_beyond(const struct scout_range *range, struct bytes key)
{
    int order = range->until.length ? node_compare(key, range->until) : 0;
    return range->until.length && (range->direction == FORWARD ? order >= 0 : order < 0);
}

static unsigned first_slot(const uint8_t *page, const struct scout_range *range)
{
    bool is_found;
    if (!range->from.length)
        return range->direction == FORWARD ? 0 : node_count(page) - 1u;
    if (page_type(page) == PAGE_BRANCH)
        return branch_search(page, range->from);
    unsigned slot = leaf_search(page, range->from, &is_found);
    return range->direction == FORWARD ? slot : slot - !(is_found && range->is_on_from);
}

static unsigned next_slot(unsigned slot, const struct scout_range *range)
{
    return range->direction == FORWARD ? slot + 1 : slot - 1;
}

/* Returns 0 if the key is in no folder. */
static size_t folder_bytes(const struct scout_range *range, struct bytes key)
{
    size_t from = range->delimiter_from;
    if (!range->delimiter.length || key.length <= from)
        return 0;
    const uint8_t *found = memmem(key.bytes + from, key.length - from, range->delimiter.bytes,
                                  range->delimiter.length);
    return found ? (size_t)(found - key.bytes) + range->delimiter.length : 0;
}

/* Whether the keys of this slot and the next one are in the same folder, and so all between them. The
 * last folder of a leaf is taken to continue. */
static bool is_inside_folder(const uint8_t *page, unsigned slot, const struct scout_range *range)
{
    bool is_last = slot + 1 == node_count(page);
    if (!range->delimiter.length || (is_last && page_type(page) == PAGE_BRANCH))
        return false;
    struct bytes key = node_key(page, slot), next = node_key(page, slot + !is_last);
    size_t bytes = folder_bytes(range, key);
    return bytes && next.length >= bytes && !memcmp(key.bytes, next.bytes, bytes);
}

static void scout_value(struct pager *pager, const uint8_t *at, struct scout_range *range)
{
    struct tree_record record;
    record_decode(at, &record);
    if (is_beyond(range, record.key)) {
        range->records = 0;
        return;
    }
    bool is_folder = folder_bytes(range, record.key);
    bool is_needed = record.is_overflow && record_run(at).number >= range->values_from &&
                     range->bytes && !is_folder;
    if (is_needed && record_run(at).transaction <= pager->committed)
        (void)scout_finds(pager, record_run(at).number, record_run_pages(&record));
    spend(range, is_folder ? MAX(range->folder_records, 1) : 1,
          record.key.length + (is_needed || !record.is_overflow ? record.value.length : 0));
}

static void scout_leaf(struct pager *pager, const uint8_t *leaf, struct scout_range *range)
{
    unsigned count = node_count(leaf), slot = first_slot(leaf, range);
    unsigned last = range->direction == FORWARD ? count - 1 : 0;
    if (count && !range->bytes && !range->delimiter.length &&
        !is_beyond(range, node_key(leaf, last))) {
        spend(range, range->direction == FORWARD ? count - slot : slot + 1, 0);
        return;
    }
    for (; slot < count && range->records; slot = next_slot(slot, range))
        if (!is_inside_folder(leaf, slot, range))
            scout_value(pager, node_record(leaf, slot), range);
}

/* Returns the next leaf of the branch that position_count reads after the one before `slot`. */
static unsigned pass_known_leaves(const struct pager *pager, const uint8_t *branch, unsigned slot,
                                  struct scout_range *range)
{
    unsigned last = range->until.length ? branch_search(branch, range->until) : node_count(branch);
    for (; slot < last; slot++) {
        unsigned records = pager_known_records(pager, branch_child(branch, slot));
        if (!records || records >= range->records)
            break;
        spend(range, records, 0);
    }
    return slot;
}

/* Returns whether the last leaf was read. The work ends only at a key beyond the range, which may be in
 * the next leaf. */
static bool scout_page(const struct tree *tree, struct page_ref ref, unsigned level,
                       struct scout_range *range)
{
    bool is_leaf = level + 1 == tree->depth;
    const uint8_t *page = pager_read(tree->pager, ref, is_leaf ? PAGE_LEAF : PAGE_BRANCH);
    if (!page) {
        uint64_t leaves = 1;
        for (unsigned below = level + 1; below < tree->depth && leaves < UINT32_MAX; below++)
            leaves *= MISSING_PAGE_RECORDS;
        spend(range,
              leaves * (range->delimiter.length
                            ? MISSING_PAGE_FOLDERS * MAX(range->folder_records, 1)
                            : MISSING_PAGE_RECORDS),
              leaves * PAGE_BYTES / 2);
        spend_leaves(range, leaves);
        return false;
    }
    if (is_leaf) {
        scout_leaf(tree->pager, page, range);
        spend_leaves(range, 1);
        return true;
    }
    unsigned count = node_count(page);
    uint64_t kept = pager_verified_pages(tree->pager);
    bool was_read = false;
    for (unsigned slot = first_slot(page, range); slot < count && range->records;) {
        was_read = (range->from.length || !is_inside_folder(page, slot, range)) &&
                   scout_page(tree, branch_child(page, slot), level + 1, range);
        pager_trim_verified(tree->pager, kept);
        range->from.length = 0;
        unsigned next = next_slot(slot, range);
        if (!was_read && next < count && is_beyond(range, node_key(page, MAX(slot, next))))
            range->records = 0;
        slot = range->only_counts && level + 2 == tree->depth
                   ? pass_known_leaves(tree->pager, page, next, range)
                   : next;
    }
    return was_read;
}

uint64_t scout_range(const struct tree *tree, struct scout_range range)
{
    range.passed = 0;
    if (tree->root.number && tree->depth <= TREE_DEPTH_MAX)
        (void)scout_page(tree, tree->root, 0, &range);
    return range.passed;
}

size_t scout_key(const struct tree *tree, struct bytes key, bool with_value)
{
    struct tree copy = *tree;
    struct tree_record record;
    struct tree_path path;
    if (tree_search(&copy, key, &path) || !path.found || !with_value ||
        tree_peek(&copy, &path, &record))
        return 0;
    (void)tree_load(&copy, &path, &record);
    return record.value.length;
}

bool scout_range_from(struct tree_position position, enum direction direction,
                      struct scout_range *range)
{
    struct tree_record record;
    if (position_peek(&position, &record))
        return false;
    range->from = record.key;
    range->is_on_from = true;
    range->direction = direction;
    return true;
}
