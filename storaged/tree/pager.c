/* Reading, creating, copying and dropping pages. A frame belongs to the transaction in the header
 * of its page. A frozen frame stays in the array until it is thawed, even if its page was dropped.
 * The page number cannot be allocated before that (freemap.h), so there is never a second frame. */
#include "storaged/tree/pager_private.h"

#include "common/buffer.h"

#include <assert.h>
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>

#define PREFETCH_BYTES 256u /* the header and the slots of about 35 records */
#define RELEASE_RUNS 4u     /* of closed views, processed for each new page */

/* ---- frames ---- */

struct frame *frame_of(uint8_t *bytes)
{
    return (struct frame *)(bytes - offsetof(struct frame, bytes));
}

void frames_add(struct frame_list *list, struct frame *frame)
{
    if (list->count == list->capacity) {
        list->capacity = list->capacity ? list->capacity * 2 : 1024;
        list->frames = memory_resize(list->frames, list->capacity * sizeof(struct frame *));
    }
    frame->position = list->count;
    list->frames[list->count++] = frame;
}

void pager_forget_frame(struct pager *pager, uint64_t number, uint32_t pages)
{
    pager->dirty_bytes -= (uint64_t)pages * PAGE_BYTES;
    if (!pager->frames[number]) {
        pager->spilled_bytes -= (uint64_t)pages * PAGE_BYTES;
        return;
    }
    struct frame *frame = frame_of(pager->frames[number]);
    struct frame *last = pager->made.frames[--pager->made.count];
    assert(frame->number == number);
    pager->made.frames[frame->position] = last;
    last->position = frame->position;
    pager->frames[number] = NULL;
    frame_release(pager, frame);
}

/* ---- reading ---- */

void pager_report_damage(struct pager *pager, const char *what)
{
    snprintf(pager->damage, sizeof(pager->damage), "%s: %s", pager->path, what);
}

const uint8_t *pager_set_damage(struct pager *pager, uint64_t number, const char *what)
{
    if (pager->scout) /* the work itself reports it, if it needs the page */
        return NULL;
    pager->failed_reads++;
    pager->has_bad_page = true;
    snprintf(pager->damage, sizeof(pager->damage), "page %llu of %s: %s",
             (unsigned long long)number, pager->path, what);
    return NULL;
}

bool pager_contains(struct pager *pager, uint64_t number, uint32_t run)
{
    uint64_t end =
        pager->freemap.pages < pager->file_pages ? pager->freemap.pages : pager->file_pages;
    if (number < end && run <= end - number)
        return true;
    (void)pager_set_damage(pager, number, "its run goes past the end of the file");
    return false;
}

/* Committed pages are read from the file, and only newer ones from frames. While the frames of a
 * commit are being released, both have the same content. NULL: the page can only be in the file. */
static const uint8_t *find_frame(const struct pager *pager, struct page_ref ref)
{
    if (ref.transaction <= pager->committed || ref.number >= pager->freemap.pages)
        return NULL;
    return pager->frames[ref.number];
}

/* Returns the page without verifying it. NULL: it does not exist. */
static const uint8_t *find_mapped(struct pager *pager, uint64_t number)
{
    if (number < PAGE_METAS || number >= pager->freemap.pages || number >= pager->file_pages)
        return pager_set_damage(pager, number,
                                "another page refers to it, but the file is shorter");
    return pager->map + number * PAGE_BYTES;
}

/* Only the first page of a run tells its length. */
static bool scout_finds_run(struct pager *pager, uint64_t number)
{
    if (!scout_finds(pager, number, 1))
        return false;
    uint32_t pages = page_run(pager->map + number * PAGE_BYTES);
    return pages == 1 || scout_finds(pager, number, pages);
}

static const uint8_t *read_from_file(struct pager *pager, struct page_ref ref)
{
    if (!find_mapped(pager, ref.number) || (pager->scout && !scout_finds_run(pager, ref.number)))
        return NULL;
    const uint8_t *page = pager_find_verified(pager, ref);
    return page ? page : pager_verify(pager, ref);
}

const uint8_t *pager_read(struct pager *pager, struct page_ref ref, enum page_type type)
{
    const uint8_t *page = find_frame(pager, ref);
    if (!page)
        page = read_from_file(pager, ref);
    if (!page)
        return NULL;
    if (page_transaction(page) != ref.transaction)
        return pager_set_damage(pager, ref.number,
                                "its transaction differs from the reference to it");
    if (page_type(page) != type)
        return pager_set_damage(pager, ref.number, "its type differs from the reference to it");
    return page;
}

const uint8_t *pager_try_read(struct pager *pager, struct page_ref ref, enum page_type type)
{
    uint64_t failed_reads = pager->failed_reads;
    const uint8_t *page = pager_read(pager, ref, type);
    pager->failed_reads = failed_reads;
    return page;
}

bool pager_needs_disk(struct pager *pager, struct page_ref ref)
{
    return !find_frame(pager, ref) && find_mapped(pager, ref.number) &&
           !pager_find_verified(pager, ref) && !pager_is_cached(pager, ref.number, 1);
}

static bool is_written(const struct pager *pager, struct page_ref ref)
{
    return ref.transaction <= pager->committed ||
           (ref.transaction <= pager->spilled_transaction && ref.number < pager->freemap.pages &&
            !pager->frames[ref.number]);
}

/* Whether the plain run is within the file or, if it has not been written yet, in a frame. */
static bool value_exists(struct pager *pager, struct page_ref ref, uint32_t pages)
{
    if (is_written(pager, ref))
        return ref.number >= PAGE_METAS && ref.transaction && pages &&
               pager_contains(pager, ref.number, pages);
    uint8_t *bytes = ref.number < pager->freemap.pages ? pager->frames[ref.number] : NULL;
    return bytes && frame_of(bytes)->plain_transaction == ref.transaction &&
           frame_of(bytes)->pages == pages;
}

static bool check_value_run(struct pager *pager, struct page_ref ref, size_t bytes)
{
    bool exists = value_exists(pager, ref, page_plain_run_of_bytes(bytes));
    if (!exists)
        (void)pager_set_damage(pager, ref.number,
                               "it is not the run of the value that refers to it");
    return exists;
}

const uint8_t *pager_read_value(struct pager *pager, struct page_ref ref, size_t bytes,
                                uint64_t hash)
{
    if (!check_value_run(pager, ref, bytes))
        return NULL;
    if (!is_written(pager, ref))
        return pager->frames[ref.number];
    if (pager->scout && !scout_finds(pager, ref.number, page_plain_run_of_bytes(bytes)))
        return NULL;
    return pager_verify_value(pager, ref, bytes, hash);
}

bool pager_copy_value(struct pager *pager, struct page_ref ref, size_t bytes, uint64_t hash,
                      uint8_t *into)
{
    assert(!pager->scout);
    if (!check_value_run(pager, ref, bytes))
        return false;
    if (is_written(pager, ref))
        return pager_copy_verified(pager, ref, bytes, hash, into);
    memcpy(into, pager->frames[ref.number], bytes);
    return true;
}

void pager_prefetch(const struct pager *pager, struct page_ref ref)
{
    pager_prefetch_value(pager, ref, PREFETCH_BYTES);
}

/* The processor notices by itself that the further pages of a run follow. */
void pager_prefetch_value(const struct pager *pager, struct page_ref ref, size_t bytes)
{
    const uint8_t *page = NULL;
    if (ref.transaction > pager->committed && ref.number < pager->freemap.pages)
        page = pager->frames[ref.number];
    else if (ref.number < pager->file_pages)
        page = pager->map + ref.number * PAGE_BYTES;
    for (unsigned at = 0; page && at < bytes && at < PAGE_BYTES; at += CACHE_LINE_BYTES)
        __builtin_prefetch(page + at);
}

const char *pager_damage(const struct pager *pager)
{
    return pager->damage;
}

struct pager_task pager_begin_task(const struct pager *pager)
{
    return (struct pager_task){pager, pager->failed_reads};
}

int pager_end_task(struct pager_task task, int code)
{
    return task.pager->failed_reads == task.failed_reads ? code : -EBADMSG;
}

bool pager_has_bad_page(const struct pager *pager)
{
    return pager->has_bad_page;
}

const char *pager_path(const struct pager *pager)
{
    return pager->path;
}

uint64_t pager_transaction(const struct pager *pager)
{
    return pager->transaction;
}

uint64_t pager_build(const struct pager *pager)
{
    return pager->build;
}

uint64_t pager_pages(const struct pager *pager)
{
    return pager->freemap.pages;
}

const struct freemap *pager_freemap(const struct pager *pager)
{
    return &pager->freemap;
}

/* ---- reading a map whose file is damaged ---- */

static struct pager *guarded;
static void (*guarded_on_lost)(const char *line);

static void pager_on_bus_error(int signal_number, siginfo_t *info, void *context)
{
    uintptr_t at = (uintptr_t)info->si_addr, map = guarded ? (uintptr_t)guarded->map : 0;
    (void)context;
    if (guarded && at >= map && at - map < guarded->map_bytes) {
        guarded->scout = NULL; /* it does not return, so it must report the page */
        (void)pager_set_damage(guarded, (at - map) / PAGE_BYTES,
                               "it cannot be read: the file was truncated, or the disk failed");
        guarded_on_lost(guarded->damage);
    }
    /* Not caused by the map: let the signal end the process. */
    (void)signal(signal_number, SIG_DFL);
}

void pager_guard_maps(void (*on_lost)(const char *line))
{
    struct sigaction action = {.sa_sigaction = pager_on_bus_error, .sa_flags = SA_SIGINFO};
    guarded_on_lost = on_lost;
    int code = sigaction(SIGBUS, &action, NULL);
    assert(!code);
}

void pager_guard(struct pager *pager)
{
    guarded = pager;
}

void pager_unguard(struct pager *pager)
{
    if (guarded == pager)
        guarded = NULL;
}

/* ---- creating, copying and dropping pages ---- */

/* In memory, a page number costs nothing, but the search for a free one does if there are few. */
static uint64_t pager_allocate(struct pager *pager, uint32_t pages)
{
    const struct freemap *map = &pager->freemap;
    bool is_rare =
        pager_is_in_memory(pager) && map->reusable_count < map->pages / FREEMAP_SCATTERED_SHARE;
    uint64_t number = is_rare ? 0 : freemap_allocate(&pager->freemap, pages);
    if (number)
        return number;
    number = pager->freemap.pages;
    assert(number + pages <= pager->numbers_count);
    freemap_grow(&pager->freemap, number + pages);
    return number;
}

/* Its bytes are not initialized. */
static struct frame *make_frame(struct pager *pager, uint32_t pages, struct page_ref *ret_ref)
{
    assert(!pager->scout);
    (void)views_release(pager, RELEASE_RUNS);
    uint64_t number = pager_allocate(pager, pages);
    struct frame *frame = frame_new(pager, number, pages);
    assert(!pager->frames[number]);
    frame->plain_transaction = 0;
    pager->frames[number] = frame->bytes;
    memset(pager->sound + number, 0, pages);
    frames_add(&pager->made, frame);
    pager->has_new_pages = true;
    pager->dirty_bytes += (uint64_t)pages * PAGE_BYTES;
    *ret_ref = (struct page_ref){number, pager->transaction};
    return frame;
}

static void on_value_run(struct pager *pager, uint32_t pages)
{
    if (pages > pager->longest_run_pages)
        pager->longest_run_pages = pages;
}

/* Bytes that nobody sets would be old memory, which must not get to the disk. */
uint8_t *pager_make(struct pager *pager, enum page_type type, uint32_t pages,
                    struct page_ref *ret_ref)
{
    uint8_t *page = make_frame(pager, pages, ret_ref)->bytes;
    bool run = type == PAGE_OVERFLOW || type == PAGE_FREE_MAP;
    memset(page + (size_t)(pages - 1) * PAGE_BYTES, 0, PAGE_BYTES);
    page_begin(page, type, ret_ref->number, pager->transaction, run ? pages : 0);
    if (type == PAGE_OVERFLOW)
        on_value_run(pager, pages);
    return page;
}

void pager_make_value(struct pager *pager, struct bytes value, struct page_ref *ret_ref)
{
    uint32_t pages = page_plain_run_of_bytes(value.length);
    bool lives_long = pager->freemap.lives_long;
    pager->freemap.lives_long = true;
    struct frame *frame = make_frame(pager, pages, ret_ref);
    pager->freemap.lives_long = lives_long;
    frame->plain_transaction = pager->transaction;
    memcpy(frame->bytes, value.bytes, value.length);
    frame->padding_bytes = (uint32_t)((size_t)pages * PAGE_BYTES - value.length);
    on_value_run(pager, pages);
}

bool pager_has_plain_runs(const struct pager *pager)
{
    return pager->version >= PAGE_FORMAT_PLAIN_RUNS;
}

void pager_begin_plain_runs(struct pager *pager)
{
    if (pager->version < PAGE_FORMAT_PLAIN_RUNS)
        pager->version = PAGE_FORMAT_PLAIN_RUNS;
}

bool pager_has_memtable(const struct pager *pager)
{
    return pager->version >= PAGE_FORMAT_MEMTABLE;
}

void pager_begin_memtable(struct pager *pager)
{
    if (pager->version < PAGE_FORMAT_MEMTABLE)
        pager->version = PAGE_FORMAT_MEMTABLE;
}

bool pager_has_origins(const struct pager *pager)
{
    return pager->version >= PAGE_FORMAT_ORIGINS;
}

void pager_begin_origins(struct pager *pager)
{
    if (pager->version < PAGE_FORMAT_ORIGINS)
        pager->version = PAGE_FORMAT_ORIGINS;
}

void pager_begin_authors(struct pager *pager)
{
    if (pager->version < PAGE_FORMAT_AUTHORS)
        pager->version = PAGE_FORMAT_AUTHORS;
}

void pager_prefer_front(struct pager *pager)
{
    freemap_prefer_front(&pager->freemap);
}

void pager_expect_long_life(struct pager *pager, bool lives_long)
{
    pager->freemap.lives_long = lives_long;
}

uint8_t *pager_copy(struct pager *pager, struct page_ref *ref, enum page_type type)
{
    assert(!pager->scout);
    const uint8_t *old = pager_read(pager, *ref, type);
    if (!old)
        return NULL;
    if (pager_is_own(pager->transaction, *ref))
        return pager->frames[ref->number];
    if (!pager_may_drop(pager, *ref, 1))
        return NULL;
    struct page_ref made;
    uint8_t *page = make_frame(pager, 1, &made)->bytes;
    page_begin(page, type, made.number, pager->transaction, 0);
    memcpy(page + 4, old + 4, 4); /* type and number of records */
    memcpy(page + 24, old + 24, PAGE_BYTES - 24);
    pager_drop(pager, *ref, 1);
    *ref = made;
    return page;
}

/* A free map and a tree that are both intact can contradict each other if the disk lost complete
 * writes. */
static bool is_in_use(struct pager *pager, uint64_t number, uint32_t pages)
{
    for (uint64_t at = number; at < number + pages; at++) {
        if (!freemap_is_unused(&pager->freemap, at))
            continue;
        (void)pager_set_damage(pager, at, "it is in use, but the free map says it is free");
        return false;
    }
    return true;
}

bool pager_may_drop_value(struct pager *pager, struct page_ref ref, uint32_t pages)
{
    if (value_exists(pager, ref, pages))
        return is_in_use(pager, ref.number, pages);
    (void)pager_set_damage(pager, ref.number, "it is not the run of the value that refers to it");
    return false;
}

/* Of a run, only the header is read, because it may be long. It is only compared, so it need not be
 * verified. */
bool pager_may_drop(struct pager *pager, struct page_ref ref, uint32_t pages)
{
    const uint8_t *page = find_frame(pager, ref);
    if (!page) {
        const uint8_t *mapped = find_mapped(pager, ref.number);
        if (!mapped)
            return false;
        page = pager_find_verified(pager, ref);
        page = page ? page : mapped;
    }
    if (page_number(page) == ref.number && page_transaction(page) == ref.transaction &&
        page_run(page) == pages && pages <= pager->freemap.pages - ref.number)
        return is_in_use(pager, ref.number, pages);
    (void)pager_set_damage(pager, ref.number, "its header differs from the reference to it");
    return false;
}

void pager_drop(struct pager *pager, struct page_ref ref, uint32_t pages)
{
    freemap_mark_unused(&pager->freemap, ref.number, pages);
    if (views_hold(pager, ref, pages))
        return;
    if (ref.transaction >= pager->build_first) { /* not in a meta page, and not being written */
        pager_forget_frame(pager, ref.number, pages);
        freemap_make_reusable(&pager->freemap, ref.number, pages);
    } else {
        freemap_defer(&pager->freemap, ref.number, pages, pager->build);
    }
}

uint64_t pager_seal_transaction(struct pager *pager)
{
    if (!pager->has_new_pages)
        return pager->transaction - 1;
    uint64_t sealed = pager->transaction;
    pager->transaction += PAGE_METAS; /* the meta page is chosen by whether the number is even */
    pager->has_new_pages = false;
    return sealed;
}

uint64_t pager_dirty_bytes(const struct pager *pager)
{
    return pager->dirty_bytes;
}

uint64_t pager_unspilled_bytes(const struct pager *pager)
{
    return pager->dirty_bytes - pager->spilled_bytes;
}

uint64_t pager_frozen_bytes(const struct pager *pager)
{
    return pager->frozen.active && !pager->frozen.written ? pager->frozen.bytes : 0;
}
