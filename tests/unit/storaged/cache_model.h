/* A page cache that the test controls. The linker passes storaged's calls through the functions below
 * (`cache_model_wraps` in meson.build), so they see which pages are fetched, and which ones the work
 * then reads. The store always counts as cold. */
#pragma once

#include "tests/unit/storaged/fixture.h"

#include "storaged/tree/page_loader.h"
#include "storaged/tree/pager_private.h"

#include <sys/resource.h>

#define MODEL_PAGES (1u << 16)

enum page_state {
    IS_NOTED = 1,   /* the last scout has missed it */
    IS_FETCHED = 2, /* not counting the pages between two runs that were joined */
    IS_READ = 4,    /* by the work */
    IS_SPARED = 8,
    IS_CACHED = IS_FETCHED | IS_READ | IS_SPARED,
};

static struct {
    struct store *store;
    uint8_t pages[MODEL_PAGES];
    unsigned waits;  /* the work has read a page that was not cached */
    unsigned scouts; /* that have run */
    unsigned loads;
    bool ignores_loads;
    bool is_sparing; /* pages that are needed meanwhile are cached at once, and are not counted */
} model;

static void model_evict(void)
{
    memset(model.pages, 0, sizeof(model.pages));
    model.waits = model.scouts = model.loads = 0;
}

/* The pages that have all of `with` and none of `without`. */
static unsigned model_count(unsigned with, unsigned without)
{
    unsigned count = 0;
    for (uint64_t at = 0; at < store_pager(model.store)->file_pages; at++)
        count += (model.pages[at] & (with | without)) == with;
    return count;
}

static void model_read(const struct pager *pager, struct page_ref ref, uint64_t pages)
{
    if (!model.store || pager != store_pager(model.store) || pager->scout ||
        ref.transaction > pager->committed)
        return;
    ck_assert_uint_le(ref.number + pages, MODEL_PAGES);
    for (uint8_t *page = model.pages + ref.number; pages--; page++) {
        *page |= model.is_sparing ? IS_SPARED : 0;
        model.waits += !(*page & IS_CACHED);
        *page |= model.is_sparing ? 0 : IS_READ;
    }
}

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp,bugprone-macro-parentheses) */
#define WRAP(type, name, ...)                                                                      \
    type __real_##name(__VA_ARGS__);                                                               \
    type __wrap_##name(__VA_ARGS__);                                                               \
    type __wrap_##name(__VA_ARGS__)

WRAP(const uint8_t *, pager_read, struct pager *pager, struct page_ref ref, enum page_type type)
{
    const uint8_t *page = __real_pager_read(pager, ref, type);
    if (page)
        model_read(pager, ref, page_run(page));
    return page;
}

WRAP(const uint8_t *, pager_try_read, struct pager *pager, struct page_ref ref, enum page_type type)
{
    const uint8_t *page = __real_pager_try_read(pager, ref, type);
    if (page)
        model_read(pager, ref, page_run(page));
    return page;
}

WRAP(const uint8_t *, pager_read_value, struct pager *pager, struct page_ref ref, size_t bytes,
     uint64_t hash)
{
    model_read(pager, ref, page_plain_run_of_bytes(bytes));
    return __real_pager_read_value(pager, ref, bytes, hash);
}

WRAP(bool, pager_copy_value, struct pager *pager, struct page_ref ref, size_t bytes, uint64_t hash,
     uint8_t *into)
{
    model_read(pager, ref, page_plain_run_of_bytes(bytes));
    return __real_pager_copy_value(pager, ref, bytes, hash, into);
}

WRAP(bool, pager_is_cached, const struct pager *pager, uint64_t number, uint64_t pages)
{
    bool is_cached = true, is_group = pages == SCOUT_GROUP_PAGES && number % pages == 0;
    ck_assert_uint_le(number + pages, MODEL_PAGES);
    for (uint8_t *page = model.pages + number; pages--; page++) {
        *page |= model.is_sparing ? IS_SPARED : 0;
        if (*page & IS_CACHED)
            continue;
        *page |= pager->scout && !is_group ? IS_NOTED : 0;
        is_cached = false;
    }
    return is_cached;
}

WRAP(void, scout_begin, struct scout *scout, struct pager *pager, uint64_t pages_max)
{
    for (uint64_t at = 0; at < pager->file_pages; at++)
        model.pages[at] &= (uint8_t)~IS_NOTED;
    model.scouts++;
    scout_forget(scout); /* or the result would depend on the time */
    __real_scout_begin(scout, pager, pages_max);
}

/* All pages of a round arrive with its first load. */
WRAP(struct page_load, page_load_of, const struct pager *pager)
{
    for (uint64_t at = 0; at < pager->file_pages && !model.ignores_loads; at++)
        model.pages[at] |= model.pages[at] & IS_NOTED ? IS_FETCHED : 0;
    model.loads++;
    return __real_page_load_of(pager);
}

WRAP(int, getrusage, __rusage_who_t who, struct rusage *usage)
{
    static long faults;
    int code = __real_getrusage(who, usage);
    usage->ru_majflt += who == RUSAGE_THREAD ? ++faults : 0;
    return code;
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp,bugprone-macro-parentheses) */
