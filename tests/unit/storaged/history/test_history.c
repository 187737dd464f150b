#include "storaged/history/recent.h"

#include "proto/reads/watch.h"

#include "tests/unit/unit.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static struct history *history;

static void add(uint64_t index, const char *key, size_t value_bytes)
{
    static uint8_t value[HISTORY_BYTES_MAX + 1];
    struct change change = {
        .revision = index, .kind = WATCH_PUT, .key = {(const uint8_t *)key, strlen(key)}};
    history_add(history, &change, (struct bytes){value, value_bytes});
}

static void check(uint64_t index, uint32_t skip, uint64_t found_index, uint32_t found_ordinal,
                  const char *found_key)
{
    const struct history_change *found = history_at(history, history_find(history, index, skip));
    ck_assert_ptr_nonnull(found);
    ck_assert_uint_eq(found->change.revision, found_index);
    ck_assert_uint_eq(found->change.ordinal, found_ordinal);
    ck_assert_uint_eq(found->change.key.length, strlen(found_key));
    ck_assert_mem_eq(found->change.key.bytes, found_key, strlen(found_key));
}

START_TEST(test_history_finds_the_first_change_from_a_position_on)
{
    history = history_new(4);
    ck_assert_uint_eq(history_oldest(history), 5);
    ck_assert_ptr_null(history_at(history, history_find(history, 1, 0)));
    add(5, "a", 1);
    add(7, "b", 1); /* entry 6 changed nothing, entry 7 changes several keys */
    add(7, "c", 0);
    add(7, "d", 1);
    add(9, "e", 1);
    check(1, 0, 5, 1, "a");
    check(5, 1, 7, 1, "b");
    check(6, 0, 7, 1, "b");
    check(7, 1, 7, 2, "c");
    check(7, 2, 7, 3, "d");
    check(7, 3, 9, 1, "e");
    check(8, 9, 9, 1, "e");
    ck_assert_ptr_null(history_at(history, history_find(history, 10, 0)));
    history_reset(history, 20);
    ck_assert_uint_eq(history_oldest(history), 21);
    ck_assert_ptr_null(history_at(history, history_find(history, 1, 0)));
    add(21, "f", 1);
    check(21, 0, 21, 1, "f");
    history_free(history);
}
END_TEST

START_TEST(test_history_is_bounded_in_changes)
{
    char key[24];
    history = history_new(0);
    for (uint64_t i = 1; i <= 3 * HISTORY_CHANGES_MAX; i++) {
        snprintf(key, sizeof(key), "%llu", (unsigned long long)i);
        add(i, key, 0);
    }
    uint64_t oldest = history_oldest(history);
    ck_assert_uint_eq(oldest, 2 * HISTORY_CHANGES_MAX + 1);
    snprintf(key, sizeof(key), "%llu", (unsigned long long)oldest);
    check(oldest, 0, oldest, 1, key);
    history_free(history);
}
END_TEST

/* If the first changes of an entry are dropped, the history is complete only after this entry. */
START_TEST(test_history_is_limited_and_complete_by_entries)
{
    history = history_new(0);
    add(1, "a", HISTORY_BYTES_MAX / 4);
    add(1, "b", HISTORY_BYTES_MAX / 4);
    add(2, "c", HISTORY_BYTES_MAX / 4);
    ck_assert_uint_eq(history_oldest(history), 1);
    add(3, "d", HISTORY_BYTES_MAX / 4);
    ck_assert_uint_eq(history_oldest(history), 2);
    check(2, 0, 2, 1, "c");
    add(4, "e", HISTORY_BYTES_MAX); /* leaves no space for any other change */
    ck_assert_uint_eq(history_oldest(history), 4);
    check(4, 0, 4, 1, "e");
    add(5, "f", 1);
    ck_assert_uint_eq(history_oldest(history), 5);
    for (unsigned i = 0; i < 3; i++) /* all changes of the newest entry are kept */
        add(6, "g", HISTORY_BYTES_MAX / 2);
    ck_assert_uint_eq(history_oldest(history), 6);
    check(6, 0, 6, 1, "g");
    add(7, "h", 1);
    ck_assert_uint_eq(history_oldest(history), 7);
    history_free(history);
}
END_TEST

static void delete_many(uint64_t index, unsigned count, uint64_t time_ms)
{
    struct change change = {.revision = index,
                            .kind = WATCH_DELETE,
                            .time_ms = time_ms,
                            .key = {(const uint8_t *)"d", 1}};
    while (count--)
        history_add(history, &change, (struct bytes){0});
}

START_TEST(test_history_keeps_large_deletes_for_a_while)
{
    enum { MANY = 4 * HISTORY_CHANGES_MAX };
    history = history_new(0);
    for (uint64_t i = 1; i < 10; i++) /* so that the ring wraps around when it grows */
        add(i, "a", HISTORY_BYTES_MAX / 4);
    delete_many(10, MANY, 5);
    delete_many(11, MANY, 5);
    delete_many(12, 1, 5 + HISTORY_EXTRA_MS);
    ck_assert_uint_le(history_oldest(history), 10);
    for (uint32_t skip = 0; skip < MANY; skip += 1023)
        check(10, skip, 10, skip + 1, "d");
    delete_many(13, 1, 6 + HISTORY_EXTRA_MS);
    ck_assert_uint_eq(history_oldest(history), 12);
    delete_many(14, MANY, 6 + HISTORY_EXTRA_MS);
    for (uint64_t i = 15; i <= 30; i++) /* the limit also returns when the delete is dropped */
        add(i, "a", HISTORY_BYTES_MAX);
    ck_assert_uint_eq(history_oldest(history), 30);
    history_free(history);
}
END_TEST

UNIT_MAIN("history", test_history_keeps_large_deletes_for_a_while,
          test_history_finds_the_first_change_from_a_position_on,
          test_history_is_bounded_in_changes, test_history_is_limited_and_complete_by_entries)
