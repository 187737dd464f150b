/* Memory of frames. Single pages come from slabs of one MiB, each of which is a memory mapping of
 * its own. The memory of a commit can therefore be returned to the system in small steps, slab by
 * slab. With malloc, returning it would take tens of milliseconds (malloc_trim) and lock the heap.
 * Runs are allocated with malloc.
 *
 * Empty slabs are kept for the next pages, because new memory costs page faults. Only those are
 * returned that were not needed since pager_mark_memory. */
#include "storaged/tree/pager_private.h"

#include "common/buffer.h"

#include <stdlib.h>
#include <sys/mman.h>

#define FRAME_BYTES (sizeof(struct frame) + PAGE_BYTES)
#define SLAB_FRAMES 253u /* fills one MiB up to the last page */
#define HUGE_PAGE_BYTES (2u << 20)

struct slab {
    struct slab *next, *previous; /* in one of the pager's lists; `previous` only in `slabs` */
    struct frame *released;
    unsigned used;
    unsigned touched; /* frames that were ever used; the ones after them are untouched */
    _Alignas(struct frame) uint8_t bytes[SLAB_FRAMES * FRAME_BYTES];
};

_Static_assert(sizeof(struct slab) <= 1u << 20, "a slab ends within its last page");

/* ---- slabs with free frames ---- */

static void slab_link(struct pager *pager, struct slab *slab)
{
    slab->previous = NULL;
    slab->next = pager->slabs;
    if (slab->next)
        slab->next->previous = slab;
    pager->slabs = slab;
}

static void slab_unlink(struct pager *pager, struct slab *slab)
{
    if (slab->previous)
        slab->previous->next = slab->next;
    else
        pager->slabs = slab->next;
    if (slab->next)
        slab->next->previous = slab->previous;
}

static uint8_t *map_memory(size_t bytes)
{
    void *at = mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (at == MAP_FAILED)
        memory_fail(bytes);
    return at;
}

/* Two slabs fill a huge page. A table in memory is read at random, which is a fifth faster with
 * huge pages. A large file has many frames, whose memory the kernel provides faster in this way. */
static struct slab *slab_new_pair(struct pager *pager)
{
    uint8_t *at = map_memory(2 * HUGE_PAGE_BYTES);
    size_t before = HUGE_PAGE_BYTES - (uintptr_t)at % HUGE_PAGE_BYTES;
    (void)munmap(at, before);
    at += before;
    if (before < HUGE_PAGE_BYTES)
        (void)munmap(at + HUGE_PAGE_BYTES, HUGE_PAGE_BYTES - before);
    (void)madvise(at, HUGE_PAGE_BYTES, MADV_HUGEPAGE);
    pager->slabs_free = (struct slab *)(void *)(at + HUGE_PAGE_BYTES / 2);
    return (struct slab *)(void *)at;
}

/* Prefers a slab that is already in use. */
static struct slab *slab_choose(struct pager *pager)
{
    if (pager->slabs)
        return pager->slabs;
    struct slab *slab = pager->slabs_free;
    if (slab)
        pager->slabs_free = slab->next;
    else if ((slab = pager->slabs_idle))
        pager->slabs_idle = slab->next;
    else if (pager_is_in_memory(pager) || pager->has_huge_pages)
        slab = slab_new_pair(pager);
    else
        slab = (struct slab *)(void *)map_memory(sizeof(struct slab));
    slab_link(pager, slab);
    return slab;
}

/* ---- frames ---- */

static struct frame *frame_allocate(struct pager *pager)
{
    struct slab *slab = slab_choose(pager);
    struct frame *frame = slab->released;
    if (frame)
        slab->released = frame->next;
    else
        frame = (struct frame *)(void *)(slab->bytes + slab->touched++ * FRAME_BYTES);
    __builtin_prefetch(slab->released, 1); /* for the next call */
    if (++slab->used == SLAB_FRAMES)
        slab_unlink(pager, slab);
    frame->slab = slab;
    return frame;
}

struct frame *frame_new(struct pager *pager, uint64_t number, uint32_t pages)
{
    struct frame *frame = pages == 1 ? frame_allocate(pager)
                                     : memory_new(sizeof(*frame) + (size_t)pages * PAGE_BYTES);
    frame->number = number;
    frame->pages = pages;
    return frame;
}

void frame_release(struct pager *pager, struct frame *frame)
{
    if (frame->pages > 1) {
        free(frame);
        return;
    }
    struct slab *slab = frame->slab;
    frame->next = slab->released;
    slab->released = frame;
    if (slab->used-- == SLAB_FRAMES)
        slab_link(pager, slab);
    if (slab->used > 0)
        return;
    slab_unlink(pager, slab);
    slab->next = pager->slabs_free;
    pager->slabs_free = slab;
}

void pager_mark_memory(struct pager *pager)
{
    while (pager->slabs_free) {
        struct slab *slab = pager->slabs_free;
        pager->slabs_free = slab->next;
        slab->next = pager->slabs_idle;
        pager->slabs_idle = slab;
    }
    if (pager->memory)
        pager_mark_memory(pager->memory);
}

bool pager_release_memory(struct pager *pager, size_t pages)
{
    while (pager->slabs_idle && pages > 0) {
        struct slab *slab = pager->slabs_idle;
        pager->slabs_idle = slab->next;
        (void)munmap(slab, sizeof(*slab));
        pages -= pages < SLAB_FRAMES ? pages : SLAB_FRAMES;
    }
    return !pager->slabs_idle && (!pager->memory || pager_release_memory(pager->memory, pages));
}
