/* A change searches the key and then makes all pages of the path writable, from the root down:
 * copying a page gives it a new page number, which is stored in its parent. If the leaf has no
 * space, a page is split (balance.c) and the key is searched again. Splits are rare, and correcting
 * the path instead would need many cases. */
#include "storaged/tree/tree_private.h"

#include <assert.h>
#include <errno.h>

/* ---- the root ---- */

struct tree tree_of(struct pager *pager, const struct tree_root *root)
{
    return (struct tree){.pager = pager, .root = root->page, .depth = root->depth};
}

struct tree_root tree_root(const struct tree *tree)
{
    return (struct tree_root){.page = tree->root, .depth = tree->depth};
}

void tree_begin(struct tree *tree)
{
    if (tree->root.number)
        return;
    (void)pager_make(tree->pager, PAGE_LEAF, 1, &tree->root);
    tree->depth = 1;
}

void tree_end(struct tree *tree)
{
    const uint8_t *page = tree->depth == 1 ? pager_read(tree->pager, tree->root, PAGE_LEAF) : NULL;
    if (!page || node_count(page))
        return;
    pager_drop(tree->pager, tree->root, 1);
    *tree = (struct tree){.pager = tree->pager};
}

/* ---- reading ---- */

/* Searches one page of the path and sets the reference to the next one. */
static int search_level(struct tree *tree, struct bytes key, struct tree_path *path, unsigned level)
{
    const uint8_t *page = pager_read(tree->pager, path->refs[level], tree_level_type(tree, level));
    if (!page)
        return -EBADMSG;
    if (level + 1 == tree->depth) {
        path->slots[level] = leaf_search(page, key, &path->found);
        return 0;
    }
    path->slots[level] = branch_search(page, key);
    path->refs[level + 1] = branch_child(page, path->slots[level]);
    return 0;
}

static int search_from(struct tree *tree, struct bytes key, struct tree_path *path, unsigned level)
{
    int code = 0;
    for (; level < tree->depth && !code; level++)
        code = search_level(tree, key, path, level);
    return code;
}

/* `path` leads to any leaf. Searches from the lowest of its pages to which the key belongs. The
 * nearest separators above a page tell its range of keys. */
static int search_again(struct tree *tree, struct bytes key, struct tree_path *path)
{
    unsigned from = tree->depth - 1;
    bool is_above_low = false, is_below_high = false;
    for (unsigned level = from; level-- > 0 && !(is_above_low && is_below_high);) {
        const uint8_t *page = pager_read(tree->pager, path->refs[level], PAGE_BRANCH);
        unsigned slot = path->slots[level];
        if (!page)
            return -EBADMSG;
        if (!is_above_low && slot > 0) {
            is_above_low = node_compare(key, node_key(page, slot)) >= 0;
            from = is_above_low ? from : level;
        }
        if (!is_below_high && slot + 1 < node_count(page)) {
            is_below_high = node_compare(key, node_key(page, slot + 1)) < 0;
            from = is_below_high ? from : level;
        }
    }
    return search_from(tree, key, path, from);
}

/* Renews the references of a path after the tree was reshaped. Returns whether its slots still lead to
 * a leaf. */
static bool follow_slots(struct tree *tree, struct tree_path *path)
{
    for (unsigned level = 0; level + 1 < tree->depth; level++) {
        const uint8_t *page = pager_read(tree->pager, path->refs[level], PAGE_BRANCH);
        if (!page || path->slots[level] >= node_count(page))
            return false;
        path->refs[level + 1] = branch_child(page, path->slots[level]);
    }
    return true;
}

/* A leaf that is not in memory is read only if the key belongs to it, because no scout has fetched it
 * otherwise. */
static int search_along(struct tree *tree, struct bytes key, struct tree_trail *trail)
{
    struct tree_path *path = &trail->path;
    path->refs[0] = tree->root;
    if (trail->depth != tree->depth ||
        (trail->reshapes != tree->reshapes && !follow_slots(tree, path)))
        return search_from(tree, key, path, 0);
    bool is_in_memory = pager_is_own(pager_transaction(tree->pager), path->refs[tree->depth - 1]);
    return (is_in_memory ? tree_search_near : search_again)(tree, key, path);
}

static int search_with_trail(struct tree *tree, struct bytes key, struct tree_path *path)
{
    struct tree_trail *trail = &tree->trails->by_first_byte[key.bytes[0] % TREE_TRAILS];
    int code = search_along(tree, key, trail);
    trail->depth = code ? 0 : tree->depth;
    trail->reshapes = tree->reshapes;
    memcpy(path->refs, trail->path.refs, trail->depth * sizeof(*path->refs));
    memcpy(path->slots, trail->path.slots, trail->depth * sizeof(*path->slots));
    path->found = !code && trail->path.found;
    return code;
}

int tree_search(struct tree *tree, struct bytes key, struct tree_path *path)
{
    path->refs[0] = tree->root;
    path->found = false;
    if (tree->depth > TREE_DEPTH_MAX)
        return -EBADMSG;
    return tree->trails && key.length && tree->depth > 1 ? search_with_trail(tree, key, path)
                                                         : search_from(tree, key, path, 0);
}

int tree_search_both(struct tree *trees[2], struct bytes key, struct tree_path *paths[2])
{
    int code = 0;
    if (trees[0]->trails || trees[1]->trails) {
        code = tree_search(trees[0], key, paths[0]);
        return code ? code : tree_search(trees[1], key, paths[1]);
    }
    for (unsigned i = 0; i < 2; i++) {
        paths[i]->refs[0] = trees[i]->root;
        paths[i]->found = false;
        code = trees[i]->depth > TREE_DEPTH_MAX ? -EBADMSG : code;
    }
    for (unsigned level = 0; (level < trees[0]->depth || level < trees[1]->depth) && !code;
         level++) {
        for (unsigned i = 0; i < 2 && !code; i++)
            if (level < trees[i]->depth)
                code = search_level(trees[i], key, paths[i], level);
        for (unsigned i = 0; i < 2 && !code; i++)
            if (level + 1 < trees[i]->depth)
                pager_prefetch(trees[i]->pager, paths[i]->refs[level + 1]);
    }
    return code;
}

/* A place between two records of the leaf cannot be in another one. */
int tree_search_near(struct tree *tree, struct bytes key, struct tree_path *path)
{
    unsigned level = tree->depth - 1;
    const uint8_t *leaf = pager_read(tree->pager, path->refs[level], PAGE_LEAF);
    if (!leaf)
        return -EBADMSG;
    path->slots[level] = leaf_search(leaf, key, &path->found);
    bool is_inside = path->slots[level] > 0 && path->slots[level] < node_count(leaf);
    return path->found || is_inside ? 0 : search_again(tree, key, path);
}

/* Searches all keys level by level. In a tree that is larger than the processor's caches, most of
 * the time is spent waiting for memory; these waits now overlap. */
void tree_search_many(struct tree *tree, struct tree_search *searches, unsigned count)
{
    for (unsigned i = 0; i < count; i++) {
        searches[i].code = tree->depth > TREE_DEPTH_MAX ? -EBADMSG : 0;
        searches[i].path.refs[0] = tree->root;
    }
    for (unsigned level = 0; level < tree->depth; level++) {
        for (unsigned i = 0; i < count; i++)
            if (!searches[i].code)
                searches[i].code = search_level(tree, searches[i].key, &searches[i].path, level);
        for (unsigned i = 0; i < count && level + 1 < tree->depth; i++)
            if (!searches[i].code)
                pager_prefetch(tree->pager, searches[i].path.refs[level + 1]);
    }
}

/* Checks the length of the overflow run. Its content has been verified by the pager. */
int tree_load_value(struct tree *tree, const uint8_t *at, struct tree_record *record)
{
    if (!record->is_overflow)
        return 0;
    if (record->is_plain) {
        record->value.bytes =
            pager_read_value(tree->pager, record_run(at), record->value.length, record->value_hash);
        return record->value.bytes ? 0 : -EBADMSG;
    }
    const uint8_t *run = pager_read(tree->pager, record_run(at), PAGE_OVERFLOW);
    if (!run || page_run(run) != page_run_of_bytes(record->value.length))
        return -EBADMSG;
    record->value.bytes = run + PAGE_HEADER_BYTES;
    return 0;
}

static const uint8_t *path_record(struct tree *tree, const struct tree_path *path)
{
    const uint8_t *page = pager_read(tree->pager, path->refs[tree->depth - 1], PAGE_LEAF);
    return page ? node_record(page, path->slots[tree->depth - 1]) : NULL;
}

int tree_peek(struct tree *tree, const struct tree_path *path, struct tree_record *ret_record)
{
    const uint8_t *at = path_record(tree, path);
    if (!at)
        return -EBADMSG;
    record_decode(at, ret_record);
    return 0;
}

int tree_load(struct tree *tree, const struct tree_path *path, struct tree_record *ret_record)
{
    const uint8_t *at = path_record(tree, path);
    if (!at)
        return -EBADMSG;
    record_decode(at, ret_record);
    return tree_load_value(tree, at, ret_record);
}

int tree_copy_value(struct tree *tree, const struct tree_path *path, uint8_t *into)
{
    const uint8_t *at = path_record(tree, path);
    struct tree_record record;
    if (!at)
        return -EBADMSG;
    record_decode(at, &record);
    assert(record.is_plain);
    bool is_copied =
        pager_copy_value(tree->pager, record_run(at), record.value.length, record.value_hash, into);
    return is_copied ? 0 : -EBADMSG;
}

void tree_prefetch_value(struct tree *tree, const struct tree_path *path, int distance)
{
    const uint8_t *page = pager_read(tree->pager, path->refs[tree->depth - 1], PAGE_LEAF);
    unsigned slot = path->slots[tree->depth - 1] + (unsigned)distance;
    struct tree_record record;
    if (!page || slot >= node_count(page))
        return;
    const uint8_t *at = node_record(page, slot);
    if (!(wire_load_u16(at) & LEAF_OVERFLOW))
        return;
    record_decode(at, &record);
    pager_prefetch_value(tree->pager, record_run(at), record.value.length);
}

static void mark_run(uint8_t *bits, uint64_t number, uint32_t pages)
{
    for (uint64_t at = number; at < number + pages; at++)
        bits[at / 8] = (uint8_t)(bits[at / 8] | 1u << at % 8);
}

static int tree_mark_page(struct tree *tree, struct page_ref ref, unsigned level, uint8_t *bits)
{
    const uint8_t *page = pager_read(tree->pager, ref, tree_level_type(tree, level));
    if (!page)
        return -EBADMSG;
    mark_run(bits, ref.number, 1);
    uint64_t kept = pager_verified_pages(tree->pager);
    int code = 0;
    for (unsigned slot = 0; slot < node_count(page) && !code; slot++) {
        pager_trim_verified(tree->pager, kept);
        if (level + 1 < tree->depth) {
            code = tree_mark_page(tree, branch_child(page, slot), level + 1, bits);
            continue;
        }
        struct tree_record record;
        const uint8_t *at = node_record(page, slot);
        record_decode(at, &record);
        code = tree_load_value(tree, at, &record);
        if (!code && record.is_overflow)
            mark_run(bits, record_run(at).number, record_run_pages(&record));
    }
    return code;
}

int tree_mark(struct tree *tree, uint8_t *bits)
{
    return tree->depth > TREE_DEPTH_MAX ? -EBADMSG : tree_mark_page(tree, tree->root, 0, bits);
}

/* ---- making the path writable ---- */

/* Makes the page of `level` writable. The pages above it are writable already. */
static uint8_t *own_level(struct tree *tree, struct tree_path *path, unsigned level)
{
    uint8_t *page = pager_copy(tree->pager, &path->refs[level], tree_level_type(tree, level));
    if (!page)
        return NULL;
    tree->reshapes++;
    tree_skip_common(tree, page);
    if (level == 0) {
        tree->root = path->refs[0];
        return page;
    }
    uint8_t *parent = pager_copy(tree->pager, &path->refs[level - 1], PAGE_BRANCH);
    assert(parent);
    branch_set_child(parent, path->slots[level - 1], path->refs[level]);
    return page;
}

/* The leaf, with the whole path copied. NULL: damaged. */
uint8_t *tree_own_path(struct tree *tree, struct tree_path *path)
{
    uint8_t *page = NULL;
    uint64_t transaction = pager_transaction(tree->pager);
    unsigned level = 0;
    while (level < tree->depth && pager_is_own(transaction, path->refs[level])) /* writable */
        level++;
    for (; level < tree->depth; level++) {
        page = own_level(tree, path, level);
        if (!page)
            return NULL;
    }
    return page ? page : pager_copy(tree->pager, &path->refs[tree->depth - 1], PAGE_LEAF);
}

/* ---- put ---- */

bool tree_may_drop_run(struct tree *tree, const uint8_t *at, const struct tree_record *record)
{
    uint32_t pages = record_run_pages(record);
    return record->is_plain ? pager_may_drop_value(tree->pager, record_run(at), pages)
                            : pager_may_drop(tree->pager, record_run(at), pages);
}

struct page_ref tree_make_run(struct tree *tree, struct tree_record *record)
{
    struct page_ref run;
    record->is_plain = pager_has_plain_runs(tree->pager);
    if (record->is_plain) {
        pager_make_value(tree->pager, record->value, &run);
        return run;
    }
    uint8_t *page = pager_make(tree->pager, PAGE_OVERFLOW, record_run_pages(record), &run);
    memcpy(page + PAGE_HEADER_BYTES, record->value.bytes, record->value.length);
    return run;
}

static int record_drop_run(struct tree *tree, const uint8_t *at)
{
    struct tree_record record;
    record_decode(at, &record);
    if (!record.is_overflow)
        return 0;
    if (!tree_may_drop_run(tree, at, &record))
        return -EBADMSG;
    pager_drop(tree->pager, record_run(at), record_run_pages(&record));
    return 0;
}

/* Removes the old record of the key, if there is one, and reserves `bytes` for the new one. NULL: a
 * page is damaged. */
static uint8_t *reserve_record(struct tree *tree, struct tree_path *path, struct bytes key,
                               size_t bytes, bool *ret_wants_merge)
{
    uint8_t *leaf = tree_own_path(tree, path);
    if (!leaf)
        return NULL;
    unsigned slot = path->slots[tree->depth - 1];
    size_t old_bytes = path->found ? node_record_bytes(leaf, slot) + SLOT_BYTES : 0;
    *ret_wants_merge = tree_note_resize(tree, path, leaf, old_bytes, bytes + SLOT_BYTES);
    if (path->found) {
        if (record_drop_run(tree, node_record(leaf, slot)))
            return NULL;
        if (old_bytes == bytes + SLOT_BYTES)
            return leaf + (node_record(leaf, slot) - leaf);
        node_remove(leaf, slot);
    }
    for (bool may_share = true;; may_share = false) {
        uint8_t *record = node_insert(leaf, slot, bytes, key);
        if (record)
            return record;
        tree_make_space(tree, path, tree->depth - 1, key, may_share);
        if (tree_search(tree, key, path))
            return NULL;
        leaf = tree_own_path(tree, path);
        if (!leaf)
            return NULL;
        slot = path->slots[tree->depth - 1];
    }
}

int tree_put(struct tree *tree, struct tree_path *path, const struct tree_record *record)
{
    struct tree_record stored = *record;
    if (record->is_overflow && !record->run.number)
        stored.run = tree_make_run(tree, &stored);
    bool wants_merge = false;
    uint8_t *at = reserve_record(tree, path, record->key, record_bytes(record), &wants_merge);
    if (!at)
        return -EBADMSG;
    record_write(at, &stored, stored.run);
    if (!wants_merge)
        return 0;
    int code = tree_merge_path(tree, path);
    return code ? code : tree_search(tree, record->key, path);
}

/* From now on, the reference counts as an inline value. */
int tree_take_run(struct tree *tree, struct tree_path *path, struct page_ref *ret_run)
{
    assert(path->found);
    uint8_t *leaf = tree_own_path(tree, path);
    if (!leaf)
        return -EBADMSG;
    uint8_t *at = leaf + (node_record(leaf, path->slots[tree->depth - 1]) - leaf);
    *ret_run = record_run(at);
    wire_store_u16(at, (uint16_t)(wire_load_u16(at) & ~LEAF_RUN_FLAGS));
    return 0;
}

int tree_remove(struct tree *tree, struct tree_path *path)
{
    assert(path->found);
    uint8_t *leaf = tree_own_path(tree, path);
    if (!leaf)
        return -EBADMSG;
    unsigned slot = path->slots[tree->depth - 1];
    if (record_drop_run(tree, node_record(leaf, slot)))
        return -EBADMSG;
    bool wants_merge =
        tree_note_resize(tree, path, leaf, node_record_bytes(leaf, slot) + SLOT_BYTES, 0);
    node_remove(leaf, slot);
    return wants_merge ? tree_merge_path(tree, path) : 0;
}
