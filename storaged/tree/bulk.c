/* One page is open on each level of the tree. When a page is full, it gets the next page number and
 * is written, and the page above gets a record that refers to it. So the file contains the leaves
 * in the order of their keys, each after its overflow runs and before its parent. */
#include "storaged/tree/bulk.h"

#include "common/buffer.h"
#include "common/entropy.h"
#include "common/file.h"
#include "storaged/tree/pager.h"
#include "storaged/tree/state_hash.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/random.h>
#include <unistd.h>

constexpr size_t WRITE_BYTES = 256 << 10;  /* fits the processor's cache */
constexpr size_t KEPT_BYTES_MAX = 2 << 20; /* of the buffer, which large values make longer */

struct level {
    uint8_t page[PAGE_BYTES];
    /* The separator in front of the open page, for the level above. */
    uint8_t separator[LIMIT_STORED_KEY_BYTES_MAX];
    size_t separator_bytes;
    bool has_closed_page; /* so the level above exists */
};

struct bulk {
    int fd;
    char path[LIMIT_PATH_BYTES_MAX], temporary_path[LIMIT_PATH_BYTES_MAX + sizeof(BULK_SUFFIX)];
    uint64_t pages;         /* the next page number */
    uint64_t written_pages; /* pages on the disk; the next ones are in `out` */
    struct buffer out;
    struct file_writeback flow;
    unsigned levels_count;
    struct level levels[TREE_DEPTH_MAX];
    enum tree_kind tree; /* to which records are being added */
    uint64_t tree_page;  /* its first page; those before are on the disk */
    struct meta meta;    /* contains the roots of the complete trees */
    uint64_t keys;
    uint8_t state_hash[STATE_HASH_BYTES];
    uint8_t last_key[LIMIT_STORED_KEY_BYTES_MAX];
    size_t last_key_bytes;
};

/* ---- writing pages ---- */

static int bulk_flush(struct bulk *bulk)
{
    if (bulk->pages > pager_file_bytes_max() / PAGE_BYTES)
        return -ENOSPC; /* the file could not be opened */
    int code = file_write_at("bulk.write", bulk->fd, bulk->out.bytes, bulk->out.length,
                             bulk->written_pages * PAGE_BYTES);
    if (!code)
        code = file_writeback("bulk.flow", bulk->fd, &bulk->flow, bulk->written_pages * PAGE_BYTES,
                              bulk->out.length);
    bulk->written_pages = bulk->pages;
    buffer_clear(&bulk->out, KEPT_BYTES_MAX);
    return code;
}

/* Adds `pages` pages, which the caller has placed at the end of `out`. */
static int bulk_close_pages(struct bulk *bulk, uint32_t pages)
{
    bulk->out.length += (size_t)pages * PAGE_BYTES;
    bulk->pages += pages;
    return bulk->out.length >= WRITE_BYTES ? bulk_flush(bulk) : 0;
}

static void level_open(struct level *level, enum page_type type, struct bytes separator)
{
    memset(level->page, 0, PAGE_BYTES);
    page_begin(level->page, type, 0, 0, 0);
    if (separator.length)
        memcpy(level->separator, separator.bytes, separator.length);
    level->separator_bytes = separator.length;
}

/* Gives the open page of the level its number and writes it. */
static int level_write(struct bulk *bulk, unsigned at, struct page_ref *ret_ref)
{
    uint8_t *page = buffer_reserve(&bulk->out, PAGE_BYTES);
    *ret_ref = (struct page_ref){bulk->pages, bulk->meta.transaction};
    memcpy(page, bulk->levels[at].page, PAGE_BYTES);
    wire_store_u64(page + 8, bulk->pages);
    wire_store_u64(page + 16, bulk->meta.transaction);
    page_seal(page, 1);
    return bulk_close_pages(bulk, 1);
}

static int branch_add(struct bulk *bulk, unsigned at, struct page_ref child,
                      struct bytes separator);

static int level_close(struct bulk *bulk, unsigned at)
{
    struct level *level = &bulk->levels[at];
    struct page_ref ref;
    int code = level_write(bulk, at, &ref);
    level->has_closed_page = true;
    if (code)
        return code;
    return branch_add(bulk, at + 1, ref, (struct bytes){level->separator, level->separator_bytes});
}

/* Adds a reference to a page of the level below. The first record of a branch has no key. */
static int branch_add(struct bulk *bulk, unsigned at, struct page_ref child, struct bytes separator)
{
    if (at == TREE_DEPTH_MAX)
        return -EFBIG;
    struct level *level = &bulk->levels[at];
    if (at == bulk->levels_count) {
        bulk->levels_count++;
        level_open(level, PAGE_BRANCH, separator);
    }
    struct bytes none = {NULL, 0};
    struct bytes key = node_count(level->page) ? separator : none;
    uint8_t *record =
        node_insert(level->page, node_count(level->page), BRANCH_RECORD_BYTES + key.length, key);
    if (!record) {
        int code = level_close(bulk, at);
        if (code)
            return code;
        level_open(level, PAGE_BRANCH, separator);
        key = none;
        record = node_insert(level->page, 0, BRANCH_RECORD_BYTES, none);
    }
    branch_record_write(record, child, key);
    return 0;
}

/* ---- adding records ---- */

/* Writes the value of the record into a run. */
static int bulk_add_run(struct bulk *bulk, struct tree_record *record, struct page_ref *ret_ref)
{
    record->is_plain = bulk->meta.version >= PAGE_FORMAT_PLAIN_RUNS;
    uint32_t pages = record_run_pages(record);
    uint8_t *run = buffer_reserve(&bulk->out, (size_t)pages * PAGE_BYTES);
    uint8_t *end = mempcpy(run + (record->is_plain ? 0 : PAGE_HEADER_BYTES), record->value.bytes,
                           record->value.length);
    memset(end, 0, (size_t)(run + (size_t)pages * PAGE_BYTES - end));
    if (!record->is_plain) {
        page_begin(run, PAGE_OVERFLOW, bulk->pages, bulk->meta.transaction, pages);
        page_seal(run, pages);
    }
    *ret_ref = (struct page_ref){bulk->pages, bulk->meta.transaction};
    return bulk_close_pages(bulk, pages);
}

static int bulk_reserve(struct bulk *bulk, struct bytes key, size_t record_bytes,
                        uint8_t **ret_record)
{
    struct level *leaf = &bulk->levels[0];
    *ret_record = node_insert(leaf->page, node_count(leaf->page), record_bytes, key);
    if (*ret_record)
        return 0;
    size_t separator_bytes =
        tree_separator_bytes((struct bytes){bulk->last_key, bulk->last_key_bytes}, key);
    int code = level_close(bulk, 0);
    if (code)
        return code;
    level_open(leaf, PAGE_LEAF, (struct bytes){key.bytes, separator_bytes});
    *ret_record = node_insert(leaf->page, 0, record_bytes, key);
    assert(*ret_record);
    return 0;
}

int bulk_add(struct bulk *bulk, struct tree_record record)
{
    struct bytes key = record.key, last = {bulk->last_key, bulk->last_key_bytes};
    if (node_compare(last, key) >= 0)
        return BULK_OUT_OF_ORDER;
    assert(key.length && key.length <= LIMIT_STORED_KEY_BYTES_MAX &&
           record.value.length <= LIMIT_VALUE_BYTES_CAP);
    if (record.origin.version && bulk->meta.version < PAGE_FORMAT_ORIGINS)
        bulk->meta.version = PAGE_FORMAT_ORIGINS;
    if (bulk->tree == TREE_HISTORY && key.length == AUTHOR_KEY_BYTES)
        bulk->meta.version = PAGE_FORMAT_AUTHORS;
    struct page_ref run = {0};
    uint8_t *at;
    int code = record.is_overflow ? bulk_add_run(bulk, &record, &run) : 0;
    if (!code)
        code = bulk_reserve(bulk, key, record_bytes(&record), &at);
    if (code)
        return code;
    record_write(at, &record, run);
    if (bulk->tree != TREE_HISTORY)
        state_hash_add(bulk->state_hash, &record);
    memcpy(bulk->last_key, key.bytes, key.length);
    bulk->last_key_bytes = key.length;
    bulk->keys += bulk->tree == TREE_KEYS;
    return 0;
}

void bulk_allow_memtable(struct bulk *bulk)
{
    if (bulk->meta.version < PAGE_FORMAT_MEMTABLE)
        bulk->meta.version = PAGE_FORMAT_MEMTABLE;
}

/* ---- beginning and finishing ---- */

static void bulk_begin_tree(struct bulk *bulk)
{
    for (unsigned at = 0; at < bulk->levels_count; at++)
        bulk->levels[at].has_closed_page = false;
    bulk->levels_count = 1;
    bulk->last_key_bytes = 0;
    level_open(&bulk->levels[0], PAGE_LEAF, (struct bytes){NULL, 0});
}

enum bulk_format bulk_format_of(const struct pager *pager)
{
    return pager_has_plain_runs(pager) ? BULK_PLAIN_RUNS : BULK_FOR_ALL;
}

int bulk_begin(struct bulk **ret_bulk, const char *path, enum bulk_target target,
               enum bulk_format format, struct error *error)
{
    if (target == BULK_NEW && access(path, F_OK) == 0)
        return error_set(error, -EEXIST, "%s already exists", path);
    struct bulk *bulk = memory_new_zeroed(1, sizeof(*bulk));
    int length = snprintf(bulk->path, sizeof(bulk->path), "%s", path);
    int code = length < 0 || (size_t)length >= sizeof(bulk->path) ? -ENAMETOOLONG : 0;
    snprintf(bulk->temporary_path, sizeof(bulk->temporary_path), "%s" BULK_SUFFIX, bulk->path);
    if (!code)
        code = file_open("bulk.open", bulk->temporary_path, O_WRONLY | O_CREAT | O_TRUNC, 0600,
                         &bulk->fd);
    if (code) {
        free(bulk);
        return error_set_errno(error, code, "cannot create %s", path);
    }
    bulk->meta.version = format == BULK_PLAIN_RUNS ? PAGE_FORMAT_PLAIN_RUNS : 1;
    /* After a lost write, a block may still have the same page of the file that this one replaces. */
    bulk->meta.transaction = (uint32_t)entropy_number() | 1u;
    bulk->pages = bulk->written_pages = PAGE_METAS;
    bulk_begin_tree(bulk);
    *ret_bulk = bulk;
    return 0;
}

uint64_t bulk_keys(const struct bulk *bulk)
{
    return bulk->keys;
}

const uint8_t *bulk_state_hash(const struct bulk *bulk)
{
    return bulk->state_hash;
}

static void bulk_free(struct bulk *bulk)
{
    file_close(bulk->fd);
    buffer_free(&bulk->out);
    free(bulk);
}

void bulk_abandon(struct bulk *bulk)
{
    (void)file_unlink("bulk.unlink", bulk->temporary_path);
    bulk_free(bulk);
}

/* Writes the open pages from the leaf up. The first level that has never closed a page contains the
 * root. */
static int bulk_close_tree(struct bulk *bulk)
{
    struct tree_root *root = &bulk->meta.trees[bulk->tree];
    if (bulk->tree != TREE_KEYS && !bulk->last_key_bytes) /* only this tree may be empty */
        return 0;
    for (unsigned at = 0;; at++) {
        if (!bulk->levels[at].has_closed_page) {
            root->depth = at + 1;
            return level_write(bulk, at, &root->page);
        }
        int code = level_close(bulk, at);
        if (code)
            return code;
    }
}

int bulk_end_tree(struct bulk *bulk)
{
    int code = bulk->meta.trees[bulk->tree].depth ? 0 : bulk_close_tree(bulk);
    return code || !bulk->out.length ? code : bulk_flush(bulk);
}

int bulk_next_tree(struct bulk *bulk)
{
    if (bulk->tree + 1 == TREES_COUNT)
        return BULK_OUT_OF_ORDER;
    int code = bulk_end_tree(bulk);
    bulk->tree++;
    bulk->tree_page = bulk->pages;
    bulk_begin_tree(bulk);
    return code;
}

enum tree_kind bulk_tree(const struct bulk *bulk)
{
    return bulk->tree;
}

int bulk_drop_history(struct bulk *bulk)
{
    assert(bulk->tree == TREE_HISTORY);
    bool has_pages = bulk->pages > bulk->tree_page;
    bulk->pages = bulk->written_pages = bulk->tree_page;
    bulk->out.length = 0;
    bulk->meta.trees[TREE_HISTORY] = (struct tree_root){0};
    bulk_begin_tree(bulk);
    return has_pages ? file_resize("bulk.shrink", bulk->fd, bulk->pages * PAGE_BYTES) : 0;
}

static int bulk_write_meta(struct bulk *bulk, const struct bulk_end *end)
{
    struct meta *meta = &bulk->meta;
    uint8_t pages[PAGE_METAS * PAGE_BYTES] = {0};
    meta->pages = bulk->pages;
    meta->keys = bulk->keys;
    meta->applied_index = end->applied_index;
    meta->applied_term = end->applied_term;
    memcpy(meta->state_hash, bulk->state_hash, sizeof(meta->state_hash));
    meta->configuration_bytes = (uint32_t)end->configuration.length;
    if (end->configuration.length)
        memcpy(meta->configuration, end->configuration.bytes, end->configuration.length);
    if (getrandom(meta->store_id, sizeof(meta->store_id), 0) != (ssize_t)sizeof(meta->store_id))
        return -EIO;
    meta_encode(pages + meta->transaction % PAGE_METAS * PAGE_BYTES, meta);
    return file_write_at("bulk.meta.write", bulk->fd, pages, sizeof(pages), 0);
}

int bulk_finish(struct bulk *bulk, const struct bulk_end *end, struct error *error)
{
    assert(end->configuration.length <= LIMIT_CONFIGURATION_BYTES_MAX);
    int code = bulk_end_tree(bulk);
    if (!code)
        code = bulk_write_meta(bulk, end);
    if (!code)
        code = file_code_of_sync(file_sync("bulk.sync", bulk->fd));
    if (!code)
        code = file_rename("bulk.rename", bulk->temporary_path, bulk->path);
    if (code) {
        (void)error_set_errno(error, code, "cannot write %s", bulk->temporary_path);
        bulk_abandon(bulk);
        return code;
    }
    code = file_code_of_sync(file_sync_name("bulk.directory.sync", bulk->path));
    if (code)
        (void)error_set_errno(error, code, "cannot sync the directory of %s", bulk->path);
    bulk_free(bulk);
    return code;
}
