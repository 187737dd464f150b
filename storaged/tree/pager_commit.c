/* Writing a transaction. Space is reserved while it is being built. The event loop freezes it, the
 * worker thread writes it, and the event loop thaws it. Freezing only hands over the list of
 * frames, and thawing is done in small steps, so a large transaction does not block the event
 * loop. */
#include "storaged/tree/pager_private.h"

#include "common/buffer.h"
#include "common/fault.h"
#include "common/file.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <sys/param.h>

#define RELEASE_PAGES 16u   /* released in the free map in the time that one frame takes */
#define SPILLED_FRAMES 512u /* in one call */
/* Page faults wait while the file is truncated, which takes about a second for each GiB. */
#define TRUNCATED_PAGES ((32u << 20) / PAGE_BYTES) /* in one call */

/* The run itself may make the file longer. */
static uint32_t free_map_run(uint64_t pages)
{
    uint32_t run = page_run_of_bytes(freemap_bytes(pages + 64));
    return page_run_of_bytes(freemap_bytes(pages + run + 64));
}

/* Writes the new free map and drops the old one. The bitmap is copied last, because both change
 * it. */
static struct page_ref pager_make_freemap(struct pager *pager)
{
    if (pager->free_map.number)
        pager_drop(pager, pager->free_map, pager->free_map_pages);
    struct page_ref ref;
    uint32_t run = free_map_run(pager->freemap.pages);
    uint8_t *page = pager_make(pager, PAGE_FREE_MAP, run, &ref);
    size_t bytes = freemap_bytes(pager->freemap.pages);
    size_t used = PAGE_HEADER_BYTES + bytes, space = (size_t)run * PAGE_BYTES;
    assert(used <= space);
    memcpy(page + PAGE_HEADER_BYTES, pager->freemap.unused, bytes);
    memset(page + used, 0, space - used);
    pager->free_map = ref;
    pager->free_map_pages = run;
    return ref;
}

_Static_assert(FREEMAP_CLUSTER_PAGES *PAGE_BYTES == FILE_WRITEBACK_BYTES,
               "sent to the disk at once");

static uint64_t growth_of(const struct pager *pager, uint64_t pages)
{
    uint64_t step = pager->is_tight ? 0 : pages / 8;
    if (step < PAGER_GROW_PAGES_MIN)
        return PAGER_GROW_PAGES_MIN;
    return step > PAGER_GROW_PAGES_MAX ? PAGER_GROW_PAGES_MAX : step;
}

static bool has_excess_pages(const struct pager *pager, uint64_t pages)
{
    return pager->file_pages > pager_file_length(pages + 2 * growth_of(pager, pages));
}

/* If the file is much longer than both meta pages need, it is truncated to this length plus a
 * reserve. The writer thread does that at the end, but no page may be created there from now on. */
static void pager_plan_truncation(struct pager *pager)
{
    struct frozen *frozen = &pager->frozen;
    uint64_t is_retained =
        frozen->pages > pager->committed_pages ? frozen->pages : pager->committed_pages;
    frozen->truncated_pages = 0;
    if (!has_excess_pages(pager, is_retained))
        return;
    pager->file_pages = frozen->truncated_pages =
        pager_file_length(is_retained + growth_of(pager, is_retained));
}

void pager_freeze(struct pager *pager, struct meta *meta)
{
    struct frozen *frozen = &pager->frozen;
    assert(!frozen->active && !pager->read_only);
    freemap_trim(&pager->freemap);
    meta->free_map = pager_make_freemap(pager);
    meta->version = pager->version;
    meta->transaction = pager->transaction;
    meta->pages = pager->freemap.pages;
    memcpy(meta->store_id, pager->store_id, sizeof(meta->store_id));
    meta_encode(frozen->meta_page, meta);

    frozen->made = pager->made;
    frozen->spill_code = pager->spill_code;
    frozen->bytes = pager->dirty_bytes;
    frozen->transaction = pager->transaction;
    frozen->pages = pager->freemap.pages;
    frozen->file_pages = pager->file_pages;
    pager_plan_truncation(pager);
    pager_choose_map(pager, meta->keys);
    frozen->resizes = frozen->pages > frozen->file_pages || frozen->truncated_pages;
    frozen->active = true;
    frozen->written = false;
    pager->made = (struct frame_list){0};
    pager->has_new_pages = false;
    pager->dirty_bytes = pager->spilled_bytes = 0;
    pager->transaction++;
    pager->build_first = pager->transaction;
    pager->build++;
}

static int compare_frames(const void *a, const void *b)
{
    const struct frame *const *x = a, *const *y = b;
    return ((*x)->number > (*y)->number) - ((*x)->number < (*y)->number);
}

/* Contiguous pages that are written with one call. Most changes have FREEMAP_CLUSTER_PAGES of them, and
 * large values have more. They need a third less CPU time than in pieces of 32 KiB. */
#define PIECE_BYTES (128u << 10)
struct piece {
    struct iovec parts[PIECE_BYTES / PAGE_BYTES];
    int count;
    uint64_t offset;
    size_t bytes;
    bool has_nodes; /* otherwise, it only consists of values */
    struct file_writeback flow;
};
_Static_assert(PIECE_BYTES % PAGE_BYTES == 0, "a piece consists of complete pages");

static int piece_write(struct pager *pager, struct piece *piece)
{
    int code = 0;
    if (piece->count) {
        if (piece->has_nodes)
            pager_load_part(pager, piece->offset, piece->bytes);
        code = file_write_parts_at("tree.page.write", pager->fd, piece->parts, piece->count,
                                   piece->offset);
    }
    if (!code && piece->count)
        code = file_code_of_sync(
            file_writeback("tree.page.flow", pager->fd, &piece->flow, piece->offset, piece->bytes));
    piece->count = 0;
    piece->bytes = 0;
    piece->has_nodes = false;
    return code;
}

/* Splits a run that is longer than a piece. */
static int piece_add(struct pager *pager, struct piece *piece, struct frame *frame)
{
    uint64_t offset = frame->number * PAGE_BYTES;
    size_t left = (size_t)frame->pages * PAGE_BYTES;
    for (uint8_t *bytes = frame->bytes; left > 0;) {
        bool follows = piece->bytes < PIECE_BYTES && piece->offset + piece->bytes == offset;
        int code = follows ? 0 : piece_write(pager, piece);
        if (code)
            return code;
        if (!piece->count)
            piece->offset = offset;
        size_t space = PIECE_BYTES - piece->bytes, part = left < space ? left : space;
        piece->parts[piece->count++] = (struct iovec){bytes, part};
        piece->bytes += part;
        piece->has_nodes |= !frame->plain_transaction;
        bytes += part;
        offset += part;
        left -= part;
    }
    return 0;
}

/* Writes in pieces, each of which is flushed, because raftd's log is on the same disk and its syncs
 * would have to wait for one large write. */
static int pager_write_pages(struct pager *pager, const struct frame_list *made, bool may_wait)
{
    struct piece piece = {.flow.never_waits = !may_wait};
    int code = 0;
    qsort(made->frames, made->count, sizeof(struct frame *), compare_frames);
    for (size_t i = 0; i < made->count && !code; i++) {
        struct frame *frame = made->frames[i];
        uint8_t *end = frame->bytes + (size_t)frame->pages * PAGE_BYTES;
        if (frame->plain_transaction)
            memset(end - frame->padding_bytes, 0, frame->padding_bytes);
        else
            page_seal(frame->bytes, frame->pages);
        code = piece_add(pager, &piece, frame);
    }
    return code ? code : piece_write(pager, &piece);
}

/* Grows the file to `pages` pages. Their blocks are allocated, so that writing them later cannot
 * fail for lack of space. */
static int grow_file(const struct pager *pager, uint64_t *file_pages, uint64_t pages)
{
    if (pages <= *file_pages)
        return 0;
    if (pages > pager->map_bytes / PAGE_BYTES)
        return -ENOSPC; /* the largest file is like a full disk */
    int code = file_allocate("tree.grow", pager->fd, *file_pages * PAGE_BYTES,
                             (pages - *file_pages) * PAGE_BYTES);
    if (!code)
        *file_pages = pages;
    return code;
}

int pager_reserve(struct pager *pager, uint64_t pages, bool retry_reserve)
{
    uint64_t used = pager->freemap.pages, growth = growth_of(pager, used), needed = used + pages;
    pager->freemap.may_grow = needed + growth / 2 <= pager->file_pages;
    if (pager->freemap.may_grow) {
        pager->is_short_of_space = false;
        return 0;
    }
    bool has_space = pages <= pager_free_pages(pager);
    if (pager->frozen.active && pager->frozen.resizes)
        return has_space ? 0 : -EBUSY;
    if (pager->is_short_of_space && has_space && !retry_reserve)
        return 0;
    int code = grow_file(pager, &pager->file_pages, pager_file_length(needed + growth));
    pager->freemap.may_grow = !code;
    pager->is_short_of_space = file_lacks_space(code);
    if (pager->is_short_of_space && !has_space)
        code = grow_file(pager, &pager->file_pages, needed);
    return file_lacks_space(code) && has_space ? 0 : code;
}

/* If the process before ended without a successful sync, its last meta page may exist only in the
 * memory of the kernel, which does not write it any more if the sync has failed. The disk then has
 * the two meta pages before it, and the first commit replaces one and reuses pages of the other.
 * So the last one is written again before any page, by the thread that comes first. It is not read
 * from the map, because the kernel may have forgotten it by now. */
static int pager_write_found_meta(struct pager *pager)
{
    int code = 0;
    pthread_mutex_lock(&pager->found_mutex);
    if (!pager->is_found_durable) {
        code = file_write_at("tree.found.write", pager->fd, pager->metas[pager->last_meta],
                             PAGE_BYTES, (uint64_t)pager->last_meta * PAGE_BYTES);
        if (!code)
            code = file_code_of_sync(file_sync("tree.found.sync", pager->fd));
        pager->is_found_durable = !code;
    }
    pthread_mutex_unlock(&pager->found_mutex);
    return code;
}

/* It does not wait for its pages, because that could take the error of a write away from the sync of
 * the frozen transaction. */
bool pager_spill(struct pager *pager)
{
    size_t kept = pager->made.count - MIN(pager->made.count, SPILLED_FRAMES);
    struct frame_list last = {pager->made.frames + kept, .count = pager->made.count - kept};
    if (pager_reserve(pager, 0, false) || pager->freemap.pages > pager->file_pages)
        return false;
    int code = pager_write_found_meta(pager);
    if (!code)
        code = pager_write_pages(pager, &last, false);
    if (code) {
        pager->spill_code = file_lacks_space(code) ? pager->spill_code : code;
        for (size_t i = 0; i < last.count; i++) /* they have been sorted */
            last.frames[i]->position = kept + i;
        return false;
    }
    pager->spilled_transaction = pager_seal_transaction(pager);
    while (pager->made.count > kept) {
        struct frame *frame = pager->made.frames[--pager->made.count];
        pager->spilled_bytes += (uint64_t)frame->pages * PAGE_BYTES;
        pager->frames[frame->number] = NULL;
        frame_release(pager, frame);
    }
    return true;
}

void pager_set_tight(struct pager *pager, bool is_tight)
{
    pager->is_tight = is_tight;
}

bool pager_is_tight(const struct pager *pager)
{
    return pager->is_tight;
}

bool pager_may_shrink(const struct pager *pager)
{
    return has_excess_pages(pager, pager->freemap.pages);
}

static int pager_truncate(struct pager *pager)
{
    struct frozen *frozen = &pager->frozen;
    int code = 0;
    while (!code && frozen->truncated_pages && frozen->file_pages > frozen->truncated_pages) {
        uint64_t pages =
            frozen->file_pages - MIN(frozen->file_pages - frozen->truncated_pages, TRUNCATED_PAGES);
        code = file_resize("tree.shrink", pager->fd, pages * PAGE_BYTES);
        if (!code)
            frozen->file_pages = pages;
    }
    return code;
}

int pager_write(struct pager *pager)
{
    struct frozen *frozen = &pager->frozen;
    int code = fault_check("tree.write"); /* one fault point for the whole transaction */
    if (!code)
        code = frozen->spill_code;
    if (!code)
        code = pager_write_found_meta(pager);
    if (!code) /* usually has been done by pager_reserve */
        code = grow_file(pager, &frozen->file_pages, frozen->pages);
    if (!code)
        code = pager_write_pages(pager, &frozen->made, true);
    if (!code)
        code = file_code_of_sync(file_sync("tree.page.sync", pager->fd));
    if (code)
        return code;
    pager->has_unknown_meta = true;
    code = file_write_at("tree.meta.write", pager->fd, pager->frozen.meta_page, PAGE_BYTES,
                         pager->frozen.transaction % PAGE_METAS * PAGE_BYTES);
    if (!code)
        code = file_code_of_sync(file_sync("tree.meta.sync", pager->fd));
    if (code)
        return code;
    pager->has_unknown_meta = false;
    pager->last_meta = frozen->transaction % PAGE_METAS;
    memcpy(pager->metas[pager->last_meta], frozen->meta_page, PAGE_BYTES);
    return pager_truncate(pager);
}

static void pager_on_written(struct pager *pager)
{
    struct frozen *frozen = &pager->frozen;
    frozen->written = true;
    if (frozen->resizes)
        pager->file_pages = frozen->file_pages;
    pager->committed = frozen->transaction;
    pager->committed_pages = frozen->pages;
    pager->committed_build = pager->build - 1;
    freemap_on_commit(&pager->freemap, pager->committed_build);
}

static bool thaw_frames(struct pager *pager, size_t *pages)
{
    struct frame_list *made = &pager->frozen.made;
    while (made->count > 0 && *pages > 0) {
        struct frame *frame = made->frames[--made->count];
        *pages -= frame->pages < *pages ? frame->pages : *pages;
        pager->frames[frame->number] = NULL;
        if (!frame->plain_transaction)
            pager_set_sound(pager, frame);
        frame_release(pager, frame);
    }
    return made->count == 0;
}

bool pager_thaw(struct pager *pager, size_t pages)
{
    struct frozen *frozen = &pager->frozen;
    assert(frozen->active);
    if (!frozen->written)
        pager_on_written(pager);
    size_t released = pages < SIZE_MAX / RELEASE_PAGES ? pages * RELEASE_PAGES : SIZE_MAX;
    if (!thaw_frames(pager, &pages) || !freemap_release(&pager->freemap, released) ||
        !views_release(pager, pages) || (pager->memory && !views_release(pager->memory, pages)))
        return false;
    free(frozen->made.frames);
    frozen->made = (struct frame_list){0};
    frozen->active = false;
    return true;
}

bool pager_is_frozen(const struct pager *pager)
{
    return pager->frozen.active;
}

static uint64_t pages_at_end(const struct pager *pager)
{
    return pager->file_pages > pager->freemap.pages ? pager->file_pages - pager->freemap.pages : 0;
}

uint64_t pager_free_pages(const struct pager *pager)
{
    return pages_at_end(pager) + pager->freemap.reusable_count;
}

uint64_t pager_free_pages_in_runs(const struct pager *pager, uint64_t enough)
{
    uint64_t at_end = pages_at_end(pager);
    uint32_t run = pager->longest_run_pages ? pager->longest_run_pages : 1;
    if (at_end >= enough)
        return at_end;
    return at_end + freemap_count_in_runs(&pager->freemap, run, enough - at_end);
}

bool pager_is_short_of_space(const struct pager *pager)
{
    return pager->is_short_of_space;
}
