#include "tests/unit/unit.h"

#include "storaged/tree/freemap.h"

#include <stdlib.h>
#include <string.h>

/* A file of `pages` pages, which are reusable from page 10 on. */
static struct freemap map_of(uint64_t pages)
{
    struct freemap map = {0};
    freemap_grow(&map, pages);
    freemap_mark_unused(&map, 10, (uint32_t)pages - 10);
    freemap_make_reusable(&map, 10, (uint32_t)pages - 10);
    return map;
}

static void commit(struct freemap *map, uint64_t build)
{
    freemap_on_commit(map, build);
    ck_assert(freemap_release(map, SIZE_MAX));
}

START_TEST(test_freemap_runs_are_found_across_words_and_never_twice)
{
    struct freemap map = map_of(1000);
    bool taken[1000] = {false};
    uint64_t left = 990;
    for (uint32_t pages = 1; left > 0; pages = pages % 130 + 1) {
        uint64_t number = freemap_allocate(&map, pages);
        if (!number) {
            /* A single page can always be allocated while one is free. */
            ck_assert_uint_gt(pages, 1);
            pages = 0;
            continue;
        }
        for (uint64_t at = number; at < number + pages; at++) {
            ck_assert(at >= 10 && at < 1000 && !taken[at]);
            taken[at] = true;
        }
        left -= pages;
        ck_assert_uint_eq(map.reusable_count, left);
        ck_assert_uint_eq(map.unused_count, left);
    }
    ck_assert_uint_eq(freemap_allocate(&map, 1), 0);
    freemap_free(&map);
}
END_TEST

START_TEST(test_freemap_counts_only_pages_that_can_hold_a_run)
{
    struct freemap map = map_of(1000);
    ck_assert_uint_eq(freemap_count_in_runs(&map, 1, 2000), 990);
    ck_assert_uint_eq(freemap_count_in_runs(&map, 100, 2000), 900);
    ck_assert_uint_eq(freemap_count_in_runs(&map, 100, 150), 200);
    ck_assert_uint_eq(freemap_count_in_runs(&map, 991, 2000), 0);
    while (map.reusable_count > 0) /* every second page remains */
        ck_assert_uint_gt(freemap_allocate(&map, 1), 0);
    for (uint64_t at = 10; at < 1000; at += 2) {
        freemap_mark_unused(&map, at, 1);
        freemap_make_reusable(&map, at, 1);
    }
    ck_assert_uint_eq(freemap_count_in_runs(&map, 1, 2000), 495);
    ck_assert_uint_eq(freemap_count_in_runs(&map, 2, 2000), 0);
    freemap_free(&map);
}
END_TEST

START_TEST(test_freemap_released_page_is_reused_after_the_next_commit)
{
    struct freemap map = {0};
    freemap_grow(&map, 20);
    freemap_mark_unused(&map, 5, 2);
    freemap_defer(&map, 5, 2, 7);
    commit(&map, 6);
    commit(&map, 7);
    ck_assert(freemap_is_unused(&map, 5));
    ck_assert_uint_eq(freemap_allocate(&map, 1), 0);
    commit(&map, 8);
    ck_assert_uint_eq(freemap_allocate(&map, 2), 5);
    ck_assert(!freemap_is_unused(&map, 5));
    freemap_free(&map);
}
END_TEST

START_TEST(test_freemap_released_in_steps_of_bounded_size)
{
    enum { RUNS = 100 };
    struct freemap map = {0};
    freemap_grow(&map, 1000);
    for (unsigned i = 0; i < RUNS; i++) {
        freemap_mark_unused(&map, 10 + 5 * i, 4);
        freemap_defer(&map, 10 + 5 * i, 4, i < RUNS / 2 ? 1 : 2);
    }
    freemap_on_commit(&map, 2);
    for (unsigned step = 1; step < RUNS / 10; step++) {
        ck_assert(!freemap_release(&map, 20));
        ck_assert_uint_eq(map.reusable_count, step * 20);
    }
    ck_assert(freemap_release(&map, 20));
    ck_assert_uint_eq(map.reusable_count, RUNS / 2 * 4);
    freemap_mark_unused(&map, 700, 4); /* a later run waits until these are released */
    freemap_defer(&map, 700, 4, 3);
    commit(&map, 3);
    ck_assert_uint_eq(map.reusable_count, RUNS * 4);
    commit(&map, 4);
    ck_assert_uint_eq(map.reusable_count, RUNS * 4 + 4);
    freemap_free(&map);
}
END_TEST

static void free_pages(struct freemap *map, uint64_t from, uint64_t until, unsigned step)
{
    for (uint64_t at = from; at < until; at += step) {
        freemap_mark_unused(map, at, 1);
        freemap_make_reusable(map, at, 1);
    }
}

/* Ten scattered pages are free, and two clusters. */
START_TEST(test_freemap_single_pages_come_from_clusters_first)
{
    struct freemap map = {.may_grow = true};
    freemap_grow(&map, 400);
    free_pages(&map, 20, 40, 2);
    free_pages(&map, 100, 100 + 2 * FREEMAP_CLUSTER_PAGES, 1);
    commit(&map, 1);
    ck_assert_uint_eq(freemap_allocate(&map, 1), 100);
    map.lives_long = true;
    ck_assert_uint_eq(freemap_allocate(&map, 1), 100 + FREEMAP_CLUSTER_PAGES);
    map.lives_long = false;
    for (unsigned i = 1; i < FREEMAP_CLUSTER_PAGES; i++)
        ck_assert_uint_eq(freemap_allocate(&map, 1), 100 + i);
    for (unsigned i = 0; i < FREEMAP_CLUSTER_PAGES; i++)
        ck_assert_uint_eq(freemap_allocate(&map, 1), 400 + i); /* the file grows */
    map.may_grow = false;
    ck_assert_uint_eq(freemap_allocate(&map, 1), 20);
    freemap_free(&map);
}
END_TEST

START_TEST(test_freemap_takes_scattered_pages_if_there_are_many)
{
    struct freemap map = {.may_grow = true};
    freemap_grow(&map, 400);
    free_pages(&map, 20, 20 + 2 * 400 / FREEMAP_SCATTERED_SHARE, 2);
    free_pages(&map, 300, 300 + FREEMAP_CLUSTER_PAGES, 1);
    commit(&map, 1);
    for (unsigned i = 0; i < FREEMAP_CLUSTER_PAGES; i++)
        ck_assert_uint_eq(freemap_allocate(&map, 1), 300 + i);
    ck_assert_uint_eq(freemap_allocate(&map, 1), 20);
    free_pages(&map, 300, 300 + FREEMAP_CLUSTER_PAGES, 1);
    commit(&map, 2);
    freemap_prefer_front(&map); /* to make the file shorter */
    ck_assert_uint_eq(freemap_allocate(&map, 1), 22);
    freemap_free(&map);
}
END_TEST

/* Only a search that reads this part of the bitmap finds the run. */
static void free_secretly(struct freemap *map, uint64_t number)
{
    map->unused[number / 8] = map->reusable[number / 8] = 3;
}

START_TEST(test_freemap_searches_for_a_missing_run_only_if_there_may_be_one)
{
    struct freemap map = {.may_grow = true};
    freemap_grow(&map, 4000);
    free_pages(&map, 20, 40, 2);
    commit(&map, 1);
    ck_assert_uint_eq(freemap_allocate(&map, 2), 0);
    free_secretly(&map, 800);
    ck_assert_uint_eq(freemap_allocate(&map, 1), 4000); /* a new cluster */
    ck_assert_uint_eq(freemap_allocate(&map, 2), 0);
    map.may_grow = false;
    ck_assert_uint_eq(freemap_allocate(&map, 2), 0);
    free_pages(&map, 21, 22, 1);
    ck_assert_uint_eq(freemap_allocate(&map, 3), 20);
    free_pages(&map, 50, 52, 1);
    ck_assert_uint_eq(freemap_allocate(&map, 2), 50);
    free_pages(&map, 3000, 3002, 1);
    ck_assert_uint_eq(freemap_allocate(&map, 2), 3000);
    ck_assert_uint_eq(freemap_allocate(&map, 2), 0);
    commit(&map, 2);
    ck_assert_uint_eq(freemap_allocate(&map, 2), 4001);
    free_pages(&map, 900, 901, 1);
    ck_assert_uint_eq(freemap_allocate(&map, 2), 4003);
    commit(&map, 3);
    ck_assert_uint_eq(freemap_allocate(&map, 2), 800);
    freemap_free(&map);
}
END_TEST

/* Each step of a compaction begins at the front, where only short runs are left. */
START_TEST(test_freemap_passes_short_runs_only_once)
{
    struct freemap map = {0};
    freemap_grow(&map, 300000);
    free_pages(&map, 100, 200000, 16);
    free_pages(&map, 200000, 300000, 1);
    ck_assert_uint_eq(freemap_allocate(&map, 2), 200000);
    free_secretly(&map, 8000);
    free_secretly(&map, 199000);
    for (unsigned step = 1; step < 10; step++) {
        commit(&map, step);
        freemap_prefer_front(&map);
        ck_assert_uint_eq(freemap_allocate(&map, 2), 200000 + 2 * step);
    }
    freemap_free(&map);
}
END_TEST

/* On a full disk, the file cannot grow instead. The runs cross the ends of spans of both levels. */
START_TEST(test_freemap_misses_no_run)
{
    enum { FIRST = 64000, END = 67000 };
    static const uint32_t longest[] = {6, 6, 40, 700};
    struct freemap map = {0};
    unsigned seed = 1;
    freemap_grow(&map, END);
    for (unsigned i = 0; i < 40000; i++) {
        uint32_t pages = 1 + (uint32_t)rand_r(&seed) % longest[i / 10000];
        uint64_t at = FIRST + (uint64_t)rand_r(&seed) % (END - FIRST);
        if (rand_r(&seed) % 3) {
            for (uint64_t end = at + pages; at < end && at < END; at++)
                free_pages(&map, at, at + !freemap_is_unused(&map, at), 1);
            continue;
        }
        for (bool exists = true; exists;) {
            exists = freemap_count_in_runs(&map, pages, 1) > 0;
            ck_assert((freemap_allocate(&map, pages) > 0) == exists);
            exists = exists && rand_r(&seed) % 4;
        }
    }
    freemap_free(&map);
}
END_TEST

START_TEST(test_freemap_trim_ends_after_the_last_used_page)
{
    struct freemap map = map_of(500);
    freemap_trim(&map);
    ck_assert_uint_eq(map.pages, 10);
    ck_assert_uint_eq(map.unused_count, 0);
    ck_assert_uint_eq(freemap_allocate(&map, 1), 0);
    freemap_grow(&map, 100); /* new pages count as in use */
    ck_assert_uint_eq(map.unused_count, 0);
    freemap_mark_unused(&map, 90, 10);
    freemap_defer(&map, 90, 10, 1);
    freemap_trim(&map); /* a meta page may reach them, so they wait */
    ck_assert_uint_eq(map.pages, 100);
    freemap_free(&map);
}
END_TEST

START_TEST(test_freemap_load_keeps_the_pages_of_the_previous_commit)
{
    struct freemap map = {0};
    static const uint8_t newest[] = {0xf0, 0xff}, previous[] = {0xc0};
    freemap_load(&map, 16, newest, sizeof(newest), previous, sizeof(previous));
    ck_assert_uint_eq(map.unused_count, 12);
    /* Pages 6 and 7, and those after the end of the older bitmap. */
    ck_assert_uint_eq(map.reusable_count, 10);
    commit(&map, 1);
    ck_assert_uint_eq(map.reusable_count, 12);
    freemap_free(&map);
}
END_TEST

UNIT_MAIN("freemap", test_freemap_misses_no_run, test_freemap_counts_only_pages_that_can_hold_a_run,
          test_freemap_runs_are_found_across_words_and_never_twice,
          test_freemap_single_pages_come_from_clusters_first,
          test_freemap_takes_scattered_pages_if_there_are_many,
          test_freemap_released_page_is_reused_after_the_next_commit,
          test_freemap_released_in_steps_of_bounded_size,
          test_freemap_searches_for_a_missing_run_only_if_there_may_be_one,
          test_freemap_passes_short_runs_only_once, test_freemap_trim_ends_after_the_last_used_page,
          test_freemap_load_keeps_the_pages_of_the_previous_commit)
