/* How much the fetcher loads, and when it does not. */
#include "tests/unit/storaged/cache_model.h"

#include "storaged/store/fetcher.h"
#include "storaged/store/pace.h"
#include "storaged/store/private.h"
#include "tests/support/lib/timing.h"

#define MIB ((uint64_t)1 << 20)
#define KEYS 600u
#define VALUE_PAGES 10u
#define FILE_PAGES ((uint64_t)KEYS * VALUE_PAGES)

static struct loop *loop;
static struct fetcher *fetcher;
static uint64_t memory_bytes, skipped_ms;
static unsigned warm_up_parts;
static _Atomic uint64_t loaded_pages, paused_fetches, paused_parts;
static _Thread_local bool has_paused;
static bool is_warming_up;

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */
WRAP(uint64_t, memory_limit_bytes, void)
{
    return memory_bytes;
}

/* The fetcher's clock stands still. */
WRAP(uint64_t, loop_now_ms, const struct loop *of)
{
    (void)of;
    return FETCHER_COLD_MS + skipped_ms;
}

WRAP(void, page_load_run, const struct page_load *load)
{
    for (unsigned i = 0; i < load->count; i++)
        loaded_pages += load->runs[i].pages;
    *(load->count ? &paused_fetches : &paused_parts) += has_paused;
    has_paused = false;
    __real_page_load_run(load);
}

WRAP(void, pace_note, struct pace *pace, int64_t load_us)
{
    (void)load_us;
    pace->pause_us = 100;
}

WRAP(int, nanosleep, const struct timespec *time, struct timespec *left)
{
    has_paused = true;
    return __real_nanosleep(time, left);
}

/* The parts of the warm-up are empty. */
WRAP(bool, page_load_of_next_part, const struct pager *pager, const uint64_t *at, uint64_t end,
     struct page_load *ret_load)
{
    (void)pager, (void)at, (void)end;
    *ret_load = (struct page_load){.fd = -1};
    warm_up_parts++;
    return is_warming_up;
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */

static void ignore(void *context)
{
    (void)context;
}

static void open_with_memory(uint64_t bytes, size_t value_bytes)
{
    memory_bytes = bytes;
    model.ignores_loads = false;
    enter_folder();
    model.store = open_store_without_history();
    pager_begin_plain_runs(store_pager(model.store));
    for (unsigned i = 0; i < KEYS; i++)
        (void)put(model.store, &(uint32_t){__builtin_bswap32(i)}, 4, value, value_bytes);
    checkpoint(model.store);
    model_evict();
    loaded_pages = warm_up_parts = 0;
    ck_assert_int_eq(loop_new(&loop), 0);
    fetcher = fetcher_new(loop, model.store);
    ck_assert_int_eq(fetcher_start(fetcher, ignore, NULL), 0);
}

static void open_large(uint64_t bytes)
{
    open_with_memory(bytes, VALUE_PAGES * PAGE_BYTES - 100);
}

static void close_all(void)
{
    fetcher_free(fetcher);
    loop_free(loop);
    store_close(model.store);
    model.store = NULL;
    leave_folder();
}

/* A fetch then misses all its values in the first round. */
static void read_leaves(void)
{
    struct tree_record record;
    for (unsigned i = 0; i < KEYS; i++) {
        uint32_t key = __builtin_bswap32(i);
        ck_assert_int_eq(store_peek(model.store, (struct bytes){(uint8_t *)&key, 4}, &record), 0);
    }
}

struct keys {
    struct fetch fetch;
    unsigned first, count, distance;
    bool is_bulk;
};

static void scout_keys(void *context)
{
    const struct keys *keys = context;
    for (unsigned i = 0; i < keys->count; i++) {
        uint32_t key = __builtin_bswap32(keys->first + i * keys->distance);
        scout_key(&model.store->trees[TREE_KEYS], (struct bytes){(uint8_t *)&key, 4}, true);
    }
}

static bool must_wait(struct keys *keys)
{
    keys->fetch = (struct fetch){
        .scout = scout_keys, .on_ready = ignore, .context = keys, .is_bulk = keys->is_bulk};
    return fetch_must_wait(fetcher, &keys->fetch);
}

static void await(const struct keys *keys)
{
    WAIT_UNTIL(!fetch_is_waiting(&keys->fetch), loop_turn(loop, 20));
}

/* Returns whether it had to wait. */
static bool fetch(unsigned first, unsigned count, unsigned distance)
{
    struct keys keys = {.first = first, .count = count, .distance = distance};
    bool waits = must_wait(&keys);
    await(&keys);
    return waits;
}

/* ---- memory ---- */

/* A quarter of the cache, which has three quarters of the memory. */
static uint64_t share_pages(void)
{
    return memory_bytes / 16 * 3 / PAGE_BYTES;
}

/* The last value may exceed the limit, and leaves that earlier rounds have loaded may lie beyond it. */
static void check_loaded(uint64_t pages)
{
    ck_assert_uint_ge(loaded_pages, pages * 7 / 8);
    ck_assert_uint_le(loaded_pages, pages + 4 * (uint64_t)VALUE_PAGES);
}

START_TEST(test_fetcher_loads_all_that_fits_the_memory)
{
    open_large(1024 * MIB);
    ck_assert(fetch(0, KEYS, 1));
    check_loaded(FILE_PAGES);
    ck_assert(!fetch(0, KEYS, 1));
    close_all();
}
END_TEST

START_TEST(test_fetcher_loads_only_its_share_of_the_memory)
{
    open_large(64 * MIB);
    ck_assert_uint_lt(share_pages(), FILE_PAGES * 2 / 3);
    ck_assert(fetch(0, KEYS, 1));
    check_loaded(share_pages());
    ck_assert(!fetch(0, KEYS, 1));
    close_all();
}
END_TEST

/* Every second value is needed, and the gaps are small enough to be read along. */
START_TEST(test_fetcher_counts_the_pages_between_joined_runs)
{
    open_with_memory(16 * MIB, 2 * PAGE_BYTES - 100);
    ck_assert(fetch(0, KEYS / 2, 2));
    ck_assert_uint_ge(model_count(IS_FETCHED, 0), KEYS);
    check_loaded(share_pages());
    close_all();
}
END_TEST

START_TEST(test_fetcher_shares_the_memory_between_fetches)
{
    struct keys first = {.count = KEYS / 2, .distance = 1};
    struct keys second = {.first = KEYS / 2, .count = KEYS / 2, .distance = 1};
    open_large(64 * MIB);
    read_leaves();
    ck_assert(must_wait(&first) && must_wait(&second));
    ck_assert_uint_ge(first.fetch.pages, FILE_PAGES / 2);
    ck_assert_uint_ge(second.fetch.pages, FETCH_PAGES_MIN);
    ck_assert_uint_le(second.fetch.pages, FETCH_PAGES_MIN + VALUE_PAGES);
    fetch_cancel(&first.fetch);
    await(&second);
    ck_assert(!fetch(KEYS / 2, KEYS / 2, 1));
    close_all();
}
END_TEST

START_TEST(test_fetcher_warms_up_only_if_half_of_the_file_fits)
{
    const uint64_t half_bytes = FILE_PAGES * PAGE_BYTES / 2;
    open_large(half_bytes * 4 / 3 + MIB);
    ck_assert_uint_eq(warm_up_parts, 1);
    close_all();
    open_large(half_bytes * 4 / 3 - MIB);
    ck_assert_uint_eq(warm_up_parts, 0);
    close_all();
}
END_TEST

static bool fetch_pauses(unsigned first, bool is_bulk)
{
    struct keys keys = {.first = first, .count = 20, .distance = 10, .is_bulk = is_bulk};
    paused_fetches = 0;
    ck_assert(must_wait(&keys));
    await(&keys);
    return paused_fetches;
}

START_TEST(test_fetcher_paces_only_the_warm_up_and_bulk_work_beside_it)
{
    is_warming_up = true;
    open_large(1024 * MIB);
    WAIT_UNTIL(paused_parts, loop_turn(loop, 20));
    ck_assert(fetch_pauses(0, true));
    ck_assert(!fetch_pauses(1, false));
    is_warming_up = false;
    warm_up_parts = 0;
    WAIT_UNTIL(warm_up_parts, loop_turn(loop, 20));
    ck_assert(!fetch_pauses(2, true));
    close_all();
}
END_TEST

/* ---- loads without effect ---- */

static void fetch_until_the_pause(void)
{
    model_evict();
    model.ignores_loads = true;
    for (unsigned i = 0; i < KEYS; i++)
        (void)fetch(i, 1, 1);
    ck_assert_uint_eq(model.loads, FETCHER_FUTILE_LOADS_MAX);
    ck_assert_uint_le(model.scouts, 2 * (uint64_t)FETCHER_FUTILE_LOADS_MAX);
    ck_assert(!fetcher_is_cold(fetcher));
}

START_TEST(test_fetcher_pauses_while_loads_have_no_effect)
{
    open_large(1024 * MIB);
    fetch_until_the_pause();
    skipped_ms += FETCHER_PAUSE_MS - 1;
    ck_assert(!fetch(0, 1, 1));
    skipped_ms += 1;
    fetch_until_the_pause();

    skipped_ms += FETCHER_PAUSE_MS;
    model.ignores_loads = false;
    for (unsigned i = 0; i < KEYS; i++)
        ck_assert(fetch(i, 1, 1));
    close_all();
}
END_TEST

START_TEST(test_fetcher_abandons_the_rest_of_a_fetch_for_the_pause)
{
    struct keys keys = {.count = KEYS, .distance = 1};
    open_large(1024 * MIB);
    read_leaves();
    model.ignores_loads = true;
    ck_assert(must_wait(&keys));
    await(&keys);
    ck_assert_uint_eq(model.loads, FETCHER_FUTILE_LOADS_MAX);
    ck_assert_uint_lt(loaded_pages, FILE_PAGES);
    close_all();
}
END_TEST

/* Under memory pressure, a page may be evicted before the fetcher looks at it. */
START_TEST(test_fetcher_goes_on_if_some_loads_have_an_effect)
{
    open_large(1024 * MIB);
    _Static_assert(FETCH_ROUNDS_MAX < FETCHER_FUTILE_LOADS_MAX, "one fetch causes no pause");
    for (unsigned i = 0; i < 20; i++) {
        model.ignores_loads = i % 2;
        ck_assert(fetch(i, 1, 1));
    }
    close_all();
}
END_TEST

UNIT_MAIN("fetcher", test_fetcher_loads_all_that_fits_the_memory,
          test_fetcher_loads_only_its_share_of_the_memory,
          test_fetcher_counts_the_pages_between_joined_runs,
          test_fetcher_shares_the_memory_between_fetches,
          test_fetcher_warms_up_only_if_half_of_the_file_fits,
          test_fetcher_paces_only_the_warm_up_and_bulk_work_beside_it,
          test_fetcher_pauses_while_loads_have_no_effect,
          test_fetcher_abandons_the_rest_of_a_fetch_for_the_pause,
          test_fetcher_goes_on_if_some_loads_have_an_effect)
