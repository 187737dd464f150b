/* Keeping the pages of the tree well filled: splitting a page that is full, moving records to a
 * neighbour, and merging pages that have become small.
 *
 * The separator between two leaves is the shortest prefix of the right leaf's first key that is
 * greater than the left leaf's last key. The first record of a branch has an empty key. Merges
 * always move the right page into the left one, so that this stays true.
 *
 * A page that is less than a quarter full merges with any neighbour that has space. While the tree
 * shrinks, leaves also merge early, which keeps the file small after scattered deletes. If puts and
 * deletes alternate, such leaves would only be split again. An early merge never waits for the
 * disk, because no scout fetches neighbours. */
#include "storaged/tree/tree_private.h"

#include <assert.h>
#include <errno.h>
#include <sys/param.h>

#define MERGE_BELOW_BYTES (PAGE_CONTENT_BYTES / 4)
/* A leaf looks at its neighbours only when it shrinks past a multiple of this, or is empty. */
#define MERGE_STEP_BYTES (PAGE_CONTENT_BYTES / 8)
#define EARLY_BELOW_BYTES (5 * MERGE_STEP_BYTES)
/* The tree counts as shrinking while its `shrinkage` is more than half of this. */
#define SHRINKAGE_MAX (64 << 10)

/* ---- splitting ---- */

/* Returns the first slot that moves to the new right page. If the new record belongs at the end, it
 * begins a new page, so that ascending keys fill their pages. Otherwise half of the bytes move.
 * 0: the new record does not fit in front of the only one, and gets the left page for itself. */
static unsigned split_position(const uint8_t *page, unsigned slot)
{
    unsigned count = node_count(page);
    bool leaf = page_type(page) == PAGE_LEAF;
    if (slot + !leaf == count)
        return leaf ? count : count - 1;
    size_t half = node_used_bytes(page) / 2, bytes = 0;
    for (unsigned i = 0; i + 1 < count; i++) {
        bytes += node_record_bytes(page, i) + SLOT_BYTES;
        if (bytes > half)
            return i ? i : 1;
    }
    return count - 1;
}

size_t tree_separator_bytes(struct bytes left, struct bytes right)
{
    size_t i = 0;
    while (i < left.length && i < right.length && left.bytes[i] == right.bytes[i])
        i++;
    assert(i < right.length);
    return i + 1;
}

/* Adds a new root above the old one, so that the page to be split has a parent. */
static void tree_grow(struct tree *tree, struct tree_path *path)
{
    struct page_ref ref;
    uint8_t *root = pager_make(tree->pager, PAGE_BRANCH, 1, &ref);
    uint8_t *record = node_insert(root, 0, BRANCH_RECORD_BYTES, (struct bytes){NULL, 0});
    branch_record_write(record, tree->root, (struct bytes){NULL, 0});
    assert(tree->depth < TREE_DEPTH_MAX);
    memmove(path->refs + 1, path->refs, tree->depth * sizeof(*path->refs));
    memmove(path->slots + 1, path->slots, tree->depth * sizeof(*path->slots));
    path->refs[0] = ref;
    path->slots[0] = 0;
    tree->root = ref;
    tree->depth++;
}

/* Distributes the records of a page between this page and a new one to the right of it. */
static struct page_ref split_records(struct tree *tree, uint8_t *left, unsigned position)
{
    struct page_ref right_ref;
    enum page_type type = page_type(left);
    uint8_t *right = pager_make(tree->pager, type, 1, &right_ref);
    unsigned count = node_count(left);
    if (type == PAGE_BRANCH) {
        uint8_t *first = node_insert(right, 0, BRANCH_RECORD_BYTES, (struct bytes){NULL, 0});
        branch_record_write(first, branch_child(left, position), (struct bytes){NULL, 0});
    }
    node_append(right, left, position + (type == PAGE_BRANCH), count);
    if (position < count) { /* the records that have moved must leave no copy */
        uint8_t old[PAGE_BYTES];
        memcpy(old, left, PAGE_BYTES);
        node_clear(left);
        node_append(left, old, 0, position);
    }
    tree_skip_common(tree, left);
    tree_skip_common(tree, right);
    return right_ref;
}

/* Copies of two neighbouring leaves, whose records are numbered from the first to the last. */
struct leaf_pair {
    uint8_t pages[2][PAGE_BYTES];
    unsigned counts[2];
};

static unsigned pair_count(const struct leaf_pair *pair)
{
    return pair->counts[0] + pair->counts[1];
}

static size_t pair_bytes(const struct leaf_pair *pair, unsigned at)
{
    return (at < pair->counts[0] ? node_record_bytes(pair->pages[0], at)
                                 : node_record_bytes(pair->pages[1], at - pair->counts[0])) +
           SLOT_BYTES;
}

static struct bytes pair_key(const struct leaf_pair *pair, unsigned at)
{
    return at < pair->counts[0] ? node_key(pair->pages[0], at)
                                : node_key(pair->pages[1], at - pair->counts[0]);
}

static void pair_append(const struct leaf_pair *pair, uint8_t *into, unsigned first, unsigned last)
{
    unsigned left = pair->counts[0];
    if (first < left)
        node_append(into, pair->pages[0], first, last < left ? last : left);
    if (last > left)
        node_append(into, pair->pages[1], first > left ? first - left : 0, last - left);
}

/* Returns the first record of the right page if both pages are to contain about the same number of
 * bytes. 0: this is already the case, or the records are too large. */
static unsigned pair_split_position(const struct leaf_pair *pair)
{
    size_t all = node_used_bytes(pair->pages[0]) + node_used_bytes(pair->pages[1]), bytes = 0;
    unsigned position = 0;
    while (position + 1 < pair_count(pair) && bytes + pair_bytes(pair, position) / 2 < all / 2)
        bytes += pair_bytes(pair, position++);
    bool fits = bytes <= PAGE_CONTENT_BYTES && all - bytes <= PAGE_CONTENT_BYTES;
    return fits && position != pair->counts[0] ? position : 0;
}

/* Distributes the records of two neighbouring leaves evenly. `slot` belongs to the left one in the
 * parent. Returns false if nothing was changed, because there is nothing to gain or the parent has
 * no space for the new separator. */
static bool distribute_records(uint8_t *parent, unsigned slot, uint8_t *left, uint8_t *right)
{
    struct leaf_pair pair = {.counts = {node_count(left), node_count(right)}};
    memcpy(pair.pages[0], left, PAGE_BYTES);
    memcpy(pair.pages[1], right, PAGE_BYTES);
    unsigned position = pair_split_position(&pair);
    if (!position)
        return false;
    struct bytes separator = pair_key(&pair, position);
    separator.length = tree_separator_bytes(pair_key(&pair, position - 1), separator);
    if (node_used_bytes(parent) - node_record_bytes(parent, slot + 1) + BRANCH_RECORD_BYTES +
            separator.length >
        PAGE_CONTENT_BYTES)
        return false;
    struct page_ref right_ref = branch_child(parent, slot + 1);
    node_remove(parent, slot + 1);
    uint8_t *record =
        node_insert(parent, slot + 1, BRANCH_RECORD_BYTES + separator.length, separator);
    branch_record_write(record, right_ref, separator);
    node_clear(left);
    node_clear(right);
    pair_append(&pair, left, 0, position);
    pair_append(&pair, right, position, pair_count(&pair));
    return true;
}

/* Before a leaf is split, it tries to move records to a neighbour that is at most three quarters
 * full. Pages with random keys are then 80 % full on average instead of 67 %. Returns false if this
 * was not possible. */
static bool share_with_neighbour(struct tree *tree, struct tree_path *path, unsigned level,
                                 uint8_t *page, uint8_t *parent)
{
    unsigned slot = path->slots[level - 1];
    for (unsigned side = 0; side < 2; side++) {
        bool is_right = side == 0;
        if (is_right ? slot + 1 >= node_count(parent) : slot == 0)
            continue;
        unsigned other_slot = is_right ? slot + 1 : slot - 1;
        struct page_ref ref = branch_child(parent, other_slot);
        const uint8_t *seen = pager_try_read(tree->pager, ref, PAGE_LEAF);
        if (!seen || node_used_bytes(seen) > PAGE_CONTENT_BYTES / 4 * 3 || !node_count(seen))
            continue;
        uint8_t *other = pager_copy(tree->pager, &ref, PAGE_LEAF);
        if (!other)
            continue;
        branch_set_child(parent, other_slot, ref);
        if (!(is_right ? distribute_records(parent, slot, page, other)
                       : distribute_records(parent, other_slot, other, page)))
            continue;
        tree_skip_common(tree, page);
        tree_skip_common(tree, other);
        return true;
    }
    return false;
}

void tree_make_space(struct tree *tree, struct tree_path *path, unsigned level, struct bytes key,
                     bool may_share)
{
    tree->reshapes++;
    if (level == 0) {
        tree_grow(tree, path);
        level = 1;
    }
    uint8_t *page = pager_copy(tree->pager, &path->refs[level], tree_level_type(tree, level));
    uint8_t *parent = pager_copy(tree->pager, &path->refs[level - 1], PAGE_BRANCH);
    assert(page && parent);
    unsigned position = split_position(page, path->slots[level]);
    bool at_end = position == node_count(page);
    if (may_share && page_type(page) == PAGE_LEAF && !at_end &&
        share_with_neighbour(tree, path, level, page, parent))
        return;
    struct bytes right_key = at_end ? key : node_key(page, position);
    size_t length = right_key.length;
    if (page_type(page) == PAGE_LEAF)
        length = tree_separator_bytes(position ? node_key(page, position - 1) : key, right_key);
    uint8_t separator[LIMIT_STORED_KEY_BYTES_MAX];
    memcpy(separator, right_key.bytes, length);

    struct bytes separator_key = {separator, length};
    uint8_t *record = node_insert(parent, path->slots[level - 1] + 1, BRANCH_RECORD_BYTES + length,
                                  separator_key);
    if (!record) {
        tree_make_space(tree, path, level - 1, key, false);
        return;
    }
    branch_record_write(record, split_records(tree, page, position), separator_key);
}

/* ---- merging ---- */

/* Moves the records of the page after `slot` into the page at `slot` if they fit. The parent is
 * writable. Returns 0 if it did, 1 if they do not fit or the neighbour is damaged, or -EBADMSG. */
static int merge_with_right(struct tree *tree, uint8_t *parent, unsigned slot, enum page_type type,
                            bool is_early)
{
    struct page_ref left_ref = branch_child(parent, slot),
                    right_ref = branch_child(parent, slot + 1);
    if (is_early &&
        (pager_needs_disk(tree->pager, left_ref) || pager_needs_disk(tree->pager, right_ref)))
        return 1;
    const uint8_t *left = pager_try_read(tree->pager, left_ref, type);
    const uint8_t *right = pager_try_read(tree->pager, right_ref, type);
    if (!left || !right)
        return 1;
    struct bytes separator = node_key(parent, slot + 1);
    size_t more = type == PAGE_BRANCH ? separator.length : 0;
    if (node_used_bytes(left) + node_used_bytes(right) + more > PAGE_CONTENT_BYTES)
        return 1;
    if (!pager_may_drop(tree->pager, left_ref, 1) || !pager_may_drop(tree->pager, right_ref, 1))
        return -EBADMSG;
    uint8_t *into = pager_copy(tree->pager, &left_ref, type);
    assert(into);
    tree->reshapes++;
    branch_set_child(parent, slot, left_ref);
    if (type == PAGE_BRANCH) {
        uint8_t *record =
            node_insert(into, node_count(into), BRANCH_RECORD_BYTES + separator.length, separator);
        assert(record);
        branch_record_write(record, branch_child(right, 0), separator);
    }
    node_append(into, right, type == PAGE_BRANCH, node_count(right));
    pager_drop(tree->pager, right_ref, 1);
    node_remove(parent, slot + 1);
    return 0;
}

/* Merges the page of `level` with a neighbour if it has become small. Returns 0 if it did, 1 if
 * there is nothing to do, or -EBADMSG. */
static int merge_level(struct tree *tree, struct tree_path *path, unsigned level)
{
    enum page_type type = tree_level_type(tree, level);
    const uint8_t *page = pager_read(tree->pager, path->refs[level], type);
    uint8_t *parent = pager_copy(tree->pager, &path->refs[level - 1], PAGE_BRANCH);
    assert(page && parent);
    bool is_early = node_used_bytes(page) >= MERGE_BELOW_BYTES;
    if (is_early && type == PAGE_BRANCH)
        return 1;
    unsigned slot = path->slots[level - 1];
    int code = 1;
    if (slot + 1 < node_count(parent))
        code = merge_with_right(tree, parent, slot, type, is_early);
    if (code == 1 && slot > 0)
        code = merge_with_right(tree, parent, slot - 1, type, is_early);
    return code;
}

/* Removes roots with a single child. */
static int tree_shrink(struct tree *tree)
{
    while (tree->depth > 1) {
        const uint8_t *root = pager_read(tree->pager, tree->root, PAGE_BRANCH);
        if (!root)
            return -EBADMSG;
        if (node_count(root) > 1)
            return 0;
        if (!pager_may_drop(tree->pager, tree->root, 1))
            return -EBADMSG;
        struct page_ref old = tree->root;
        tree->root = branch_child(root, 0);
        tree->depth--;
        pager_drop(tree->pager, old, 1);
    }
    return 0;
}

bool tree_note_resize(struct tree *tree, const struct tree_path *path, const uint8_t *leaf,
                      size_t old_bytes, size_t new_bytes)
{
    int32_t shrinkage = tree->shrinkage + (int32_t)old_bytes - (int32_t)new_bytes;
    tree->shrinkage = MAX(0, MIN(shrinkage, SHRINKAGE_MAX));
    if (new_bytes >= old_bytes)
        return false;
    /* A range delete is about to remove the other records too. */
    bool is_swept = tree->trails && !path->slots[tree->depth - 1];
    size_t below =
        shrinkage > SHRINKAGE_MAX / 2 && !is_swept ? EARLY_BELOW_BYTES : MERGE_BELOW_BYTES;
    size_t before = node_used_bytes(leaf), after = before - old_bytes + new_bytes;
    return !after || (after < below && after / MERGE_STEP_BYTES < before / MERGE_STEP_BYTES);
}

int tree_merge_path(struct tree *tree, struct tree_path *path)
{
    for (unsigned level = tree->depth - 1; level > 0; level--) {
        int code = merge_level(tree, path, level);
        if (code < 0)
            return code;
        if (code == 1)
            break;
    }
    return tree_shrink(tree);
}
