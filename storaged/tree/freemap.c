#include "storaged/tree/freemap.h"

#include "common/buffer.h"
#include "common/wire.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

static const unsigned span_bits[FREEMAP_LEVELS] = {9, 16};
/* A freed page can complete a run that begins so far before it. Longer runs are rare, and a
 * search for them notes nothing. */
#define NOTED_PAGES_MAX 512u

static bool bit_get(const uint8_t *bits, uint64_t at)
{
    return bits[at / 8] >> (at % 8) & 1;
}

static void bit_set(uint8_t *bits, uint64_t at)
{
    bits[at / 8] = (uint8_t)(bits[at / 8] | 1u << at % 8);
}

static void bit_clear(uint8_t *bits, uint64_t at)
{
    bits[at / 8] = (uint8_t)(bits[at / 8] & ~(1u << at % 8));
}

void freemap_free(struct freemap *map)
{
    free(map->unused);
    free(map->reusable);
    free(map->pending);
    for (unsigned level = 0; level < FREEMAP_LEVELS; level++)
        free(map->missing[level]);
    *map = (struct freemap){0};
}

static void *array_grow(void *array, size_t old_bytes, size_t bytes)
{
    uint8_t *grown = memory_resize(array, bytes);
    memset(grown + old_bytes, 0, bytes - old_bytes);
    return grown;
}

static size_t missing_bytes(uint64_t pages, unsigned level)
{
    return pages ? (((pages - 1) >> span_bits[level]) + 1) * sizeof(uint16_t) : 0;
}

void freemap_grow(struct freemap *map, uint64_t pages)
{
    assert(pages >= map->pages);
    if (pages > map->pages_capacity) {
        uint64_t capacity = map->pages_capacity ? map->pages_capacity : 4096;
        while (capacity < pages)
            capacity *= 2;
        size_t old_bytes = freemap_bytes(map->pages_capacity), bytes = freemap_bytes(capacity);
        map->unused = array_grow(map->unused, old_bytes, bytes);
        map->reusable = array_grow(map->reusable, old_bytes, bytes);
        for (unsigned level = 0; level < FREEMAP_LEVELS; level++)
            map->missing[level] =
                array_grow(map->missing[level], missing_bytes(map->pages_capacity, level),
                           missing_bytes(capacity, level));
        map->pages_capacity = capacity;
    }
    map->pages = pages;
}

void freemap_mark_unused(struct freemap *map, uint64_t number, uint32_t pages)
{
    for (uint32_t i = 0; i < pages; i++) {
        assert(!bit_get(map->unused, number + i));
        bit_set(map->unused, number + i);
    }
    map->unused_count += pages;
}

static void set_reusable(struct freemap *map, uint64_t number, uint32_t pages)
{
    for (uint32_t i = 0; i < pages; i++) {
        assert(bit_get(map->unused, number + i) && !bit_get(map->reusable, number + i));
        bit_set(map->reusable, number + i);
    }
    map->reusable_count += pages;
}

/* Lets searches find the runs that have a page in [from, until). */
static void forget_missing(struct freemap *map, uint64_t from, uint64_t until)
{
    uint64_t first = from - MIN(from, NOTED_PAGES_MAX - 1);
    for (unsigned level = 0; level < FREEMAP_LEVELS && from < until; level++)
        for (uint64_t span = first >> span_bits[level]; span << span_bits[level] < until; span++)
            map->missing[level][span] = 0;
}

void freemap_make_reusable(struct freemap *map, uint64_t number, uint32_t pages)
{
    set_reusable(map, number, pages);
    forget_missing(map, number, number + pages);
}

/* Returns the first run of `pages` reusable pages in [from, until), or 0. Reads 64 bits at a time;
 * the bits after the last page are 0. */
static uint64_t freemap_find(const struct freemap *map, uint64_t from, uint64_t until,
                             uint32_t pages)
{
    uint64_t length = 0;
    for (uint64_t at = from; at < until;) {
        uint64_t word = wire_load_u64(map->reusable + at / 64 * 8) >> at % 64;
        if (!(word & 1)) {
            at += word ? (uint64_t)__builtin_ctzll(word) : 64 - at % 64;
            length = 0;
            continue;
        }
        uint64_t ones = ~word ? (uint64_t)__builtin_ctzll(~word) : 64;
        if (length + ones >= pages)
            return at - length;
        length += ones;
        at += ones;
    }
    return 0;
}

/* The same for a run that begins in [from, until), with the spans of so many levels. */
static uint64_t find_in_spans(struct freemap *map, unsigned levels, uint64_t from, uint64_t until,
                              uint32_t pages)
{
    if (!levels)
        return freemap_find(map, from, MIN(until + pages - 1, map->pages), pages);
    unsigned bits = span_bits[levels - 1];
    for (uint64_t span = from >> bits; span << bits < until; span++) {
        uint16_t *missing = &map->missing[levels - 1][span];
        if (*missing && *missing <= pages)
            continue;
        uint64_t begin = span << bits, end = MIN((span + 1) << bits, until);
        uint64_t number = find_in_spans(map, levels - 1, MAX(from, begin), end, pages);
        if (number)
            return number;
        if (from <= begin)
            *missing = (uint16_t)pages;
    }
    return 0;
}

static uint64_t find_from(struct freemap *map, uint64_t from, uint32_t pages)
{
    return find_in_spans(map, pages <= NOTED_PAGES_MAX ? FREEMAP_LEVELS : 0, from, map->pages,
                         pages);
}

/* From now on, runs may also take the rest of a new cluster. */
static void prefer_clusters(struct freemap *map)
{
    map->hint = map->run_hint = 0;
    map->takes_clusters = true;
    for (unsigned i = 0; i < 2; i++)
        forget_missing(map, map->clusters[i].next, map->clusters[i].end);
}

void freemap_prefer_front(struct freemap *map)
{
    prefer_clusters(map);
    map->takes_clusters = false;
    map->clusters[0] = map->clusters[1] = (struct freemap_cluster){0};
}

static uint64_t find_around(struct freemap *map, uint64_t hint, uint32_t pages)
{
    if (map->reusable_count < pages)
        return 0;
    uint64_t number = find_from(map, hint, pages);
    return number || !hint ? number : find_from(map, 0, pages);
}

/* Returns the first page of a new cluster at the end of the file. */
static uint64_t grow_by_cluster(struct freemap *map)
{
    uint64_t number = map->pages;
    freemap_grow(map, number + FREEMAP_CLUSTER_PAGES);
    freemap_mark_unused(map, number, FREEMAP_CLUSTER_PAGES);
    set_reusable(map, number, FREEMAP_CLUSTER_PAGES); /* it is not meant for runs */
    return number;
}

/* Returns 0 if there is none. */
static uint64_t find_cluster(struct freemap *map)
{
    if (!map->takes_clusters || !map->may_grow)
        return 0;
    uint64_t number = find_from(map, map->hint, FREEMAP_CLUSTER_PAGES);
    if (!number && map->reusable_count < map->pages / FREEMAP_SCATTERED_SHARE)
        number = grow_by_cluster(map);
    map->takes_clusters = number > 0;
    map->hint = number ? number + FREEMAP_CLUSTER_PAGES : 0;
    return number;
}

static uint64_t find_page(struct freemap *map)
{
    struct freemap_cluster *cluster = &map->clusters[map->lives_long];
    while (cluster->next < cluster->end)
        if (bit_get(map->reusable, cluster->next++))
            return cluster->next - 1;
    uint64_t number = find_cluster(map);
    if (number) {
        *cluster = (struct freemap_cluster){number + 1, number + FREEMAP_CLUSTER_PAGES};
        return number;
    }
    number = find_around(map, map->hint, 1);
    if (number)
        map->hint = number + 1;
    return number;
}

uint64_t freemap_allocate(struct freemap *map, uint32_t pages)
{
    uint64_t number = pages == 1 ? find_page(map) : find_around(map, map->run_hint, pages);
    if (!number)
        return 0;
    for (uint32_t i = 0; i < pages; i++) {
        assert(bit_get(map->unused, number + i));
        bit_clear(map->reusable, number + i);
        bit_clear(map->unused, number + i);
    }
    map->reusable_count -= pages;
    map->unused_count -= pages;
    if (map->reusable_count < map->reusable_low)
        map->reusable_low = map->reusable_count;
    if (pages > 1)
        map->run_hint = number + pages;
    return number;
}

uint64_t freemap_count_in_runs(const struct freemap *map, uint32_t pages, uint64_t enough)
{
    uint64_t count = 0, at = 0;
    if (pages == 1)
        return map->reusable_count;
    while (count < enough && (at = freemap_find(map, at, map->pages, pages)) > 0) {
        count += pages;
        at += pages;
    }
    return count;
}

static bool has_releasable(const struct freemap *map)
{
    return map->pending_first < map->pending_count &&
           map->pending[map->pending_first].build < map->committed_build;
}

void freemap_defer(struct freemap *map, uint64_t number, uint32_t pages, uint64_t build)
{
    if (map->pending_count == map->pending_capacity) {
        map->pending_capacity = map->pending_capacity ? map->pending_capacity * 2 : 1024;
        map->pending = memory_resize(map->pending, map->pending_capacity * sizeof(*map->pending));
    }
    assert(!map->pending_count || map->pending[map->pending_count - 1].build <= build);
    map->pending[map->pending_count++] = (struct freemap_pending){number, build, pages};
}

void freemap_on_commit(struct freemap *map, uint64_t build)
{
    assert(!has_releasable(map));
    map->spare_count = map->reusable_low;
    map->committed_build = build;
    prefer_clusters(map);
}

static void pending_compact(struct freemap *map)
{
    map->pending_count -= map->pending_first;
    if (map->pending_first && map->pending_count)
        memmove(map->pending, map->pending + map->pending_first,
                map->pending_count * sizeof(*map->pending));
    map->pending_first = 0;
}

bool freemap_release(struct freemap *map, size_t pages)
{
    while (pages > 0 && has_releasable(map)) {
        const struct freemap_pending *run = &map->pending[map->pending_first++];
        freemap_make_reusable(map, run->number, run->pages);
        pages -= run->pages < pages ? run->pages : pages;
    }
    if (has_releasable(map))
        return false;
    pending_compact(map);
    map->reusable_low = map->reusable_count;
    /* This keeps the end of the file free, so that it can be truncated. */
    prefer_clusters(map);
    return true;
}

/* Removes 64 pages at a time while they are all free. */
static void trim_words(struct freemap *map)
{
    while (map->pages >= 64 && map->pages % 64 == 0 &&
           wire_load_u64(map->reusable + map->pages / 8 - 8) == UINT64_MAX) {
        map->pages -= 64;
        wire_store_u64(map->reusable + map->pages / 8, 0);
        wire_store_u64(map->unused + map->pages / 8, 0);
        map->reusable_count -= 64;
        map->unused_count -= 64;
    }
}

void freemap_trim(struct freemap *map)
{
    for (;;) {
        trim_words(map);
        if (!map->pages || !bit_get(map->reusable, map->pages - 1))
            break;
        map->pages--;
        bit_clear(map->reusable, map->pages);
        bit_clear(map->unused, map->pages);
        map->reusable_count--;
        map->unused_count--;
    }
    prefer_clusters(map);
    if (map->reusable_low > map->reusable_count)
        map->reusable_low = map->reusable_count;
    if (map->spare_count > map->reusable_count)
        map->spare_count = map->reusable_count;
}

void freemap_load(struct freemap *map, uint64_t pages, const uint8_t *newest, size_t newest_bytes,
                  const uint8_t *previous, size_t previous_bytes)
{
    freemap_grow(map, pages);
    for (uint64_t at = 0; at < pages && at / 8 < newest_bytes; at++) {
        if (!bit_get(newest, at))
            continue;
        freemap_mark_unused(map, at, 1);
        if (!previous || at / 8 >= previous_bytes || bit_get(previous, at))
            freemap_make_reusable(map, at, 1);
        else
            freemap_defer(map, at, 1, 0);
    }
}
