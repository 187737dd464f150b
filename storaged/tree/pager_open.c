/* Opening conure.db: uses the newest meta page whose root pages are intact. */
#include "storaged/tree/pager_private.h"

#include "common/buffer.h"
#include "common/file.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/random.h>
#include <sys/stat.h>

/* A new file has an empty leaf as its root, in transaction 1. It is written under another name and
 * renamed, so that an incomplete file never has the final name. */
static int pager_create(const char *path, struct error *error)
{
    uint8_t pages[(PAGE_METAS + 1) * PAGE_BYTES];
    struct meta meta = {.version = 1,
                        .transaction = 1,
                        .trees = {{{PAGE_METAS, 1}, .depth = 1}},
                        .pages = PAGE_METAS + 1};
    if (getrandom(meta.store_id, sizeof(meta.store_id), 0) != (ssize_t)sizeof(meta.store_id))
        return error_set(error, -EIO, "cannot create a store id: the system has no random numbers");
    memset(pages, 0, sizeof(pages));
    meta_encode(pages + PAGE_BYTES, &meta);
    page_begin(pages + PAGE_METAS * PAGE_BYTES, PAGE_LEAF, PAGE_METAS, 1, 0);
    page_seal(pages + PAGE_METAS * PAGE_BYTES, 1);
    int code = file_replace("tree.create", path, pages, sizeof(pages));
    return code ? error_set_errno(error, code, "cannot create %s", path) : 0;
}

/* Returns the newest valid meta page, and the other one if it is valid, too; otherwise its
 * transaction is 0. */
static int pager_choose_meta(struct pager *pager, struct meta *newest, struct meta *previous,
                             struct error *error)
{
    struct meta metas[PAGE_METAS] = {0};
    uint32_t version = 0;
    memcpy(pager->metas, pager->map, sizeof(pager->metas));
    for (uint64_t i = 0; i < PAGE_METAS; i++) {
        int code = meta_decode(pager->metas[i], i, pager->file_pages, &metas[i], &version);
        if (code == META_OTHER_VERSION)
            return error_set(error, -EPROTO,
                             "%s has format version %u, but this program supports only 1 to %u",
                             pager->path, version, PAGE_FORMAT_VERSION);
        if (code)
            metas[i].transaction = 0;
    }
    unsigned best = metas[1].transaction > metas[0].transaction;
    if (metas[best].transaction == 0)
        return error_set(error, -EBADMSG, "%s is damaged: neither of its meta pages is valid",
                         pager->path);
    *newest = metas[best];
    *previous = metas[!best];
    return 0;
}

static bool marks_free(const uint8_t *bits, size_t bytes, uint64_t number, uint32_t pages)
{
    for (uint64_t at = number; at < number + pages && at / 8 < bytes; at++)
        if (bits[at / 8] >> at % 8 & 1)
            return true;
    return false;
}

static bool marks_roots_free(const uint8_t *bits, size_t bytes, const struct meta *meta)
{
    for (unsigned kind = 0; kind < TREES_COUNT; kind++)
        if (meta->trees[kind].page.number &&
            marks_free(bits, bytes, meta->trees[kind].page.number, 1))
            return true;
    return false;
}

/* Returns the bitmap that a meta page refers to, or NULL if it is damaged or marks pages as free
 * that are certainly in use. */
static const uint8_t *pager_read_freemap(struct pager *pager, const struct meta *meta,
                                         size_t *ret_bytes)
{
    const uint8_t *page = pager_read(pager, meta->free_map, PAGE_FREE_MAP);
    if (!page)
        return NULL;
    size_t bytes = (size_t)page_run(page) * PAGE_BYTES - PAGE_HEADER_BYTES;
    bytes = bytes < freemap_bytes(meta->pages) ? bytes : freemap_bytes(meta->pages);
    const uint8_t *bits = page + PAGE_HEADER_BYTES;
    if (marks_free(bits, bytes, 0, PAGE_METAS) || marks_roots_free(bits, bytes, meta) ||
        marks_free(bits, bytes, meta->free_map.number, page_run(page)))
        return NULL;
    *ret_bytes = bytes;
    return bits;
}

/* Pages that the previous meta page reaches must not be overwritten while it may still be needed.
 * If its bitmap is damaged, this applies to all pages, and also if it has none, as in a file's first
 * commit. */
static void pager_load_reusable(struct pager *pager, const struct meta *newest,
                                const struct meta *previous, const uint8_t *bits, size_t bytes)
{
    const uint8_t *old_bits = NULL;
    size_t old_bytes = 0;
    uint8_t *all_in_use = NULL;
    if (previous->transaction) {
        if (previous->free_map.number)
            old_bits = pager_read_freemap(pager, previous, &old_bytes);
        if (!old_bits) {
            old_bytes = freemap_bytes(newest->pages);
            old_bits = all_in_use = memory_new_zeroed(1, old_bytes);
        }
    }
    freemap_load(&pager->freemap, newest->pages, bits, bytes, old_bits, old_bytes);
    free(all_in_use);
}

/* A damaged free map does not make a commit invalid, because it can be derived from the tree. Until
 * that has been done (pager_set_free_map), every page counts as in use. */
static void pager_load_freemap(struct pager *pager, const struct meta *newest,
                               const struct meta *previous)
{
    const uint8_t *bits = NULL;
    size_t bytes = 0;
    pager->free_map = (struct page_ref){0};
    freemap_grow(&pager->freemap, newest->pages);
    if (newest->free_map.number)
        bits = pager_read_freemap(pager, newest, &bytes);
    pager->free_map_lost = newest->free_map.number && !bits;
    if (bits) {
        pager->free_map = newest->free_map;
        pager->free_map_pages = page_run(bits - PAGE_HEADER_BYTES);
    }
    pager_load_reusable(pager, newest, previous, bits, bytes);
    if (!pager->free_map_lost)
        pager->damage[0] = '\0';
}

bool pager_free_map_is_lost(const struct pager *pager)
{
    return pager->free_map_lost;
}

void pager_set_free_map(struct pager *pager, const uint8_t *unused)
{
    for (uint64_t at = PAGE_METAS; at < pager->freemap.pages; at++)
        if (unused[at / 8] >> (at % 8) & 1) {
            freemap_mark_unused(&pager->freemap, at, 1);
            freemap_defer(&pager->freemap, at, 1, 0);
        }
    pager->free_map_lost = false;
    pager->damage[0] = '\0';
}

static bool are_roots_intact(struct pager *pager, const struct meta *meta)
{
    for (unsigned kind = 0; kind < TREES_COUNT; kind++) {
        const struct tree_root *root = &meta->trees[kind];
        if (root->page.number &&
            !pager_read(pager, root->page, root->depth == 1 ? PAGE_LEAF : PAGE_BRANCH))
            return false;
    }
    return true;
}

/* Uses the commit of `newest` if its root pages are intact. -EBADMSG with a text. */
static int pager_use_meta(struct pager *pager, const struct meta *newest,
                          const struct meta *previous, struct error *error)
{
    freemap_free(&pager->freemap);
    pager_load_freemap(pager, newest, previous);
    if (!are_roots_intact(pager, newest))
        return error_set(error, -EBADMSG, "%s is damaged: %s", pager->path, pager->damage);
    return 0;
}

/* A checkpoint that was interrupted by a crash may have left pages with the next transaction
 * numbers. A random, even number of them is skipped, so that such a page is never mistaken for a
 * new one. The number is even because it also determines the meta page. A file that never grew has
 * no such pages. */
static int pager_next_transaction(struct pager *pager, uint64_t newest)
{
    uint16_t skip = 0;
    if (pager->file_pages > PAGE_METAS + 1 &&
        getrandom(&skip, sizeof(skip), 0) != (ssize_t)sizeof(skip))
        return -EIO;
    pager->transaction = newest + 1 + 2 * (uint64_t)skip;
    return 0;
}

static int pager_start(struct pager *pager, struct meta *ret_meta, struct error *error)
{
    struct meta newest = {0}, previous = {0};
    uint64_t bytes = 0;
    int code = file_size(pager->fd, &bytes);
    if (code)
        return error_set_errno(error, code, "cannot open %s", pager->path);
    pager->file_pages = bytes / PAGE_BYTES;
    if (pager->file_pages <= PAGE_METAS || bytes > PAGER_FILE_BYTES_MAX)
        return error_set(error, -EBADMSG, "%s is damaged: its length of %llu bytes is not valid",
                         pager->path, (unsigned long long)bytes);
    pager->map_bytes = pager_file_bytes_max();
    if (bytes > pager->map_bytes)
        return error_set(error, -EFBIG,
                         "%s has %llu bytes, but the address space allows only %llu: raise "
                         "ulimit -v, or use a kernel with more address bits",
                         pager->path, (unsigned long long)bytes,
                         (unsigned long long)pager->map_bytes);
    code = pager_map_file(pager);
    if (code)
        return error_set_errno(error, code, "cannot map %s", pager->path);
    code = pager_choose_meta(pager, &newest, &previous, error);
    if (code)
        return code;
    pager_choose_map(pager, newest.keys);
    code = pager_use_meta(pager, &newest, &previous, error);
    /* The pages of the commit before have not been changed since. */
    if (code == -EBADMSG && previous.transaction) {
        newest = previous;
        /* The file of this commit may be shorter. */
        pager_release_verified(pager, 0);
        code = pager_use_meta(pager, &newest, &(struct meta){0}, error);
    }
    if (!code)
        code = pager_next_transaction(pager, newest.transaction);
    if (code)
        return code;
    pager->version = newest.version;
    pager->committed = newest.transaction;
    pager->last_meta = newest.transaction % PAGE_METAS;
    pager->committed_pages = newest.pages > previous.pages ? newest.pages : previous.pages;
    pager->build_first = pager->transaction;
    pager->build = 1;
    memcpy(pager->store_id, newest.store_id, sizeof(pager->store_id));
    *ret_meta = newest;
    return 0;
}

/* Opening a FIFO or a device could block or have side effects. */
static int pager_check_regular(const char *path, struct error *error)
{
    struct stat status;
    if (stat(path, &status) == 0 && !S_ISREG(status.st_mode))
        return error_set(error, -EBADMSG, "%s is %s, not a file", path,
                         S_ISDIR(status.st_mode) ? "a directory" : "a device, pipe or socket");
    return 0;
}

int pager_open(struct pager **ret_pager, const char *path, bool read_only, struct meta *ret_meta,
               struct error *error)
{
    int code = pager_check_regular(path, error);
    if (code)
        return code;
    struct pager *pager = memory_new_zeroed(1, sizeof(*pager));
    uint64_t bytes = 0;
    snprintf(pager->path, sizeof(pager->path), "%s", path);
    pager->read_only = read_only;
    pthread_mutex_init(&pager->found_mutex, NULL);
    int flags = read_only ? O_RDONLY : O_RDWR;
    code = file_open("tree.open", path, flags, 0, &pager->fd);
    bool empty = !code && !file_size(pager->fd, &bytes) && bytes == 0;
    if (empty)
        file_close(pager->fd);
    if (!read_only && (code == -ENOENT || empty)) {
        code = pager_create(path, error);
        if (code) {
            free(pager);
            return code;
        }
        code = file_open("tree.open", path, flags, 0, &pager->fd);
    }
    if (code) {
        free(pager);
        return error_set_errno(error, code, "cannot open %s", path);
    }
    code = pager_start(pager, ret_meta, error);
    if (code) {
        pager_close(pager);
        return code;
    }
    *ret_pager = pager;
    return 0;
}

struct pager *pager_memory(struct pager *pager)
{
    if (pager->memory)
        return pager->memory;
    struct pager *memory = memory_new_zeroed(1, sizeof(*memory));
    memory->fd = -1;
    pager_map_numbers(memory);
    memory->version = PAGE_FORMAT_VERSION;
    memory->transaction = memory->build_first = memory->build = 1;
    freemap_grow(&memory->freemap, PAGE_METAS);
    snprintf(memory->path, sizeof(memory->path), "the memtable of %.200s", pager->path);
    pager->memory = memory;
    return memory;
}

static void frames_free(struct pager *pager, struct frame_list *list)
{
    for (size_t i = 0; i < list->count; i++)
        frame_release(pager, list->frames[i]);
    free(list->frames);
}

void pager_close(struct pager *pager)
{
    if (!pager)
        return;
    pager_close(pager->memory);
    pager->memory = NULL;
    views_free(pager);
    frames_free(pager, &pager->verified.stack);
    frames_free(pager, &pager->made);
    frames_free(pager, &pager->frozen.made);
    pager_mark_memory(pager);
    (void)pager_release_memory(pager, SIZE_MAX);
    pager_unmap(pager);
    if (!pager_is_in_memory(pager))
        file_close(pager->fd);
    freemap_free(&pager->freemap);
    free(pager);
}
