/* The times of changes in the history, and its limit by age. */
#include "tests/unit/storaged/history/change_model.h"

static uint64_t time_of(struct store *store, uint64_t revision)
{
    struct view *view = store_borrow_view(store);
    struct change_cursor cursor;
    struct change change;
    ck_assert_int_eq(change_cursor_seek(&cursor, view, revision, 0), 0);
    ck_assert_int_eq(change_cursor_next(&cursor, &change), 0);
    ck_assert_uint_eq(change.revision, revision);
    view_close(view);
    return change.time_ms;
}

START_TEST(test_change_log_deletes_changes_by_age)
{
    struct store *store = begin();
    store_limit_history(store, UINT64_MAX, 10000);
    for (uint64_t second = 1; second <= 30; second++) {
        set_clock(store, second * 1000);
        for (unsigned i = 0; i < 50; i++) {
            list[++revisions] = (struct written){.is_change = true, .value_bytes = 100};
            fill_value_of(revisions);
            struct bytes key = key_of(0);
            (void)put(store, key.bytes, key.length, value, 100);
        }
        ck_assert_uint_eq(time_of(store, revisions), second * 1000);
        if (second == 10)
            ck_assert_uint_eq(oldest(store), 1);
    }
    settle(store);
    ck_assert_uint_eq(store_history_status(store).dropped_bytes, 0);
    uint64_t first = oldest(store);
    ck_assert_uint_ge(time_of(store, first), 19000); /* a block contains less than a second */
    ck_assert_uint_le(time_of(store, first), 20000);
    check_history(store);
    end(store);
}
END_TEST

static void put_at(struct store *store, uint64_t time_ms, size_t bytes)
{
    struct bytes key = key_of(0);
    set_clock(store, time_ms);
    list[++revisions] = (struct written){.is_change = true, .value_bytes = bytes};
    fill_value_of(revisions);
    (void)put(store, key.bytes, key.length, value, bytes);
}

static void check_reaches_back(struct store *store, uint64_t time_ms)
{
    struct change_search search = {.time_ms = time_ms};
    struct view *view = store_borrow_view(store);
    int code = -EAGAIN;
    while (code == -EAGAIN)
        code = change_search_step(&search, view);
    view_close(view);
    ck_assert_int_eq(code, 0);
    ck_assert_uint_le(oldest(store), search.revision + 1);
}

enum { AGE_MS = 10000 };

/* Bursts and quiet times alternate. Blocks that were written without the limit span both. */
START_TEST(test_change_log_keeps_every_state_within_the_age)
{
    uint64_t now_ms = 1 + AGE_MS;
    random_state = 5;
    struct store *store = begin();
    put_at(store, 1, 10);
    for (unsigned i = 0; i < 600; i++) {
        store_limit_history(store, UINT64_MAX, i % 100 < 20 ? 0 : AGE_MS);
        now_ms += random_next() % (i % 15 ? 100 : 3 * AGE_MS);
        put_at(store, now_ms, random_bytes());
        if (i % 40 == 20)
            settle(store); /* trims in the background */
        check_reaches_back(store, now_ms - AGE_MS);
    }
    ck_assert_uint_gt(oldest(store), revisions / 2);
    check_history(store);
    end(store);
}
END_TEST

START_TEST(test_change_log_deletes_by_age_although_no_block_fills)
{
    struct store *store = begin();
    store_limit_history(store, UINT64_MAX, AGE_MS);
    for (uint64_t now_ms = 500; now_ms <= 30000; now_ms += 500)
        put_at(store, now_ms, 1);
    settle(store);
    ck_assert_uint_gt(oldest(store), 1);
    ck_assert_uint_ge(time_of(store, oldest(store)), 18500);
    check_reaches_back(store, 20000);
    end(store);
}
END_TEST

/* The revision of the state at this time, or the error. */
static int64_t found_at(struct store *store, uint64_t time_ms, uint64_t now_ms)
{
    struct change_search search = {
        .time_ms = time_ms, .bound = store_time_bound(store), .until_ms = now_ms};
    struct view *view = store_borrow_view(store);
    int code = -EAGAIN;
    while (code == -EAGAIN)
        code = change_search_step(&search, view);
    view_close(view);
    return code ? code : (int64_t)search.revision;
}

#define FAST_MS 1000000000u

/* The misdated changes fill many blocks. An entry with the time precedes each change. */
START_TEST(test_change_log_refuses_times_that_a_fast_clock_hides)
{
    struct store *store = begin();
    put_at(store, 1000, 10);
    put_at(store, 2000, 10);
    for (unsigned i = 0; i < 300; i++)
        put_at(store, FAST_MS, 300);
    ck_assert_int_eq(found_at(store, 1500, 9000), 3);
    ck_assert_int_eq(found_at(store, 2500, FAST_MS - CLOCK_SKEW_MS_MAX), 5);
    ck_assert_int_eq(found_at(store, 2500, FAST_MS - CLOCK_SKEW_MS_MAX - 1), -EDOM);
    set_clock(store, 9000);
    put_at(store, 10000, 10);
    ck_assert_int_eq(found_at(store, 1500, 0), 3);
    ck_assert_int_eq(found_at(store, 8999, 0), -EDOM);
    ck_assert_int_eq(found_at(store, 9000, 0), (int64_t)revisions - 1);
    ck_assert_int_eq(found_at(store, 10000, 0), (int64_t)revisions);
    check_history(store);
    end(store);
}
END_TEST

START_TEST(test_change_log_counts_the_age_of_misdated_changes_from_the_reset)
{
    struct store *store = begin();
    store_limit_history(store, UINT64_MAX, AGE_MS);
    for (unsigned i = 0; i < 300; i++)
        put_at(store, FAST_MS, 300);
    set_clock(store, 1000);
    settle(store);
    set_clock(store, 999); /* leaves an empty block behind */
    for (uint64_t now_ms = 1000; now_ms <= 30000; now_ms += 500) {
        put_at(store, now_ms, 1);
        settle(store);
        ck_assert(now_ms >= 1000 + AGE_MS || oldest(store) == 1);
    }
    ck_assert_uint_ge(time_of(store, oldest(store)), 18500);
    ck_assert_uint_le(time_of(store, oldest(store)), 20000);
    check_history(store);
    end(store);
}
END_TEST

UNIT_MAIN("change_times", test_change_log_deletes_changes_by_age,
          test_change_log_keeps_every_state_within_the_age,
          test_change_log_deletes_by_age_although_no_block_fills,
          test_change_log_refuses_times_that_a_fast_clock_hides,
          test_change_log_counts_the_age_of_misdated_changes_from_the_reset)
