/* The durable history: what it contains is compared with a list of all changes, and its limits. */
#include "tests/unit/storaged/harness.h"

#include "common/clock.h"
#include "proto/commands/txn.h"
#include "proto/reads/watch.h"
#include "storaged/history/change_log.h"
#include "storaged/history/recorder.h"
#include "storaged/store/private.h"

#include <errno.h>

#define KEYS 40u
#define ENTRIES_MAX 20000u

/* Revision R changed `key`. */
struct written {
    unsigned key;
    bool is_change, is_delete;
    size_t value_bytes;
};

static struct written list[ENTRIES_MAX]; /* by revision */
static uint64_t revisions;

#define COMMON_BYTES 50u /* all values of this size are equal */

static void fill_value_of(uint64_t revision)
{
    size_t bytes = list[revision].value_bytes;
    fill_value(value, bytes, bytes == COMMON_BYTES ? 0 : (uint32_t)revision);
}

static struct bytes key_of(unsigned i)
{
    static uint8_t key[LIMIT_KEY_BYTES_CAP];
    memset(key, 'k', sizeof(key));
    wire_store_u32(key, i);
    return (struct bytes){key, i % 9 == 8 ? sizeof(key) : 4 + i % 20};
}

static size_t random_bytes(void)
{
    switch (random_next() % 16) {
    case 0:
        return 0;
    case 1:
    case 2:
        return 900 + random_next() % 1300; /* near the sizes that no longer fit a block or a leaf */
    case 3:
        return random_next() % 20000;
    case 4:
    case 5:
    case 6:
    case 7:
        return COMMON_BYTES;
    default:
        return random_next() % 200;
    }
}

static void change_random_key(struct store *store)
{
    struct written *written = &list[++revisions];
    *written = (struct written){.key = (unsigned)(random_next() % KEYS),
                                .is_delete = random_next() % 4 == 0};
    struct bytes key = key_of(written->key);
    if (written->is_delete) {
        written->is_change = del(store, key.bytes, key.length).existed;
    } else {
        written->is_change = true;
        written->value_bytes = random_bytes();
        fill_value_of(revisions);
        (void)put(store, key.bytes, key.length, value, written->value_bytes);
    }
    ck_assert_uint_eq(store_applied_index(store), revisions);
}

/* Returns the last revision up to `revision` that changed the key and did not delete it, or 0. */
static uint64_t revision_at(unsigned key, uint64_t revision)
{
    while (revision && !(list[revision].is_change && list[revision].key == key))
        revision--;
    return list[revision].is_delete ? 0 : revision;
}

static void check_value(uint64_t revision, struct bytes found)
{
    size_t bytes = list[revision].value_bytes;
    fill_value_of(revision);
    ck_assert_uint_eq(found.length, bytes);
    if (bytes)
        ck_assert_mem_eq(found.bytes, value, bytes);
}

/* Compares each change from `revision` on. */
static void check_changes(const struct view *view, uint64_t revision)
{
    struct change_cursor cursor;
    struct change change;
    int code = change_cursor_seek(&cursor, view, revision, 0);
    for (; revision <= revisions; revision++) {
        const struct written *written = &list[revision];
        if (!written->is_change)
            continue;
        struct bytes key = key_of(written->key);
        ck_assert_int_eq(code, 0);
        ck_assert_int_eq(change_cursor_next(&cursor, &change), 0);
        ck_assert_uint_eq(change.revision, revision);
        ck_assert_uint_eq(change.ordinal, 1);
        ck_assert_uint_eq(change.kind, written->is_delete ? WATCH_DELETE : WATCH_PUT);
        ck_assert_uint_eq(change.key.length, key.length);
        ck_assert_mem_eq(change.key.bytes, key.bytes, key.length);
        uint64_t old_revision = revision_at(written->key, revision - 1);
        ck_assert_uint_eq(change.old_revision, old_revision);
        ck_assert_int_eq(change_cursor_load(&cursor, &change), 0);
        if (old_revision)
            check_value(old_revision, change.old_value);
        else
            ck_assert_uint_eq(change.old_value.length, 0);
    }
    if (!code)
        code = change_cursor_next(&cursor, &change);
    ck_assert_int_eq(code, CURSOR_END);
}

/* Finds the value of a key at a revision as a reader does: the replaced value of the first later
 * change, or the current record. */
static void check_state_at(struct store *store, const struct view *view, uint64_t revision)
{
    bool is_known[KEYS] = {false};
    struct change_cursor cursor;
    struct change change;
    struct tree_record record;
    int code = change_cursor_seek(&cursor, view, revision + 1, 0);
    while (!code && !(code = change_cursor_next(&cursor, &change))) {
        unsigned key = wire_load_u32(change.key.bytes);
        if (is_known[key])
            continue;
        is_known[key] = true;
        ck_assert_uint_eq(change.old_revision, revision_at(key, revision));
        ck_assert_int_eq(change_cursor_load(&cursor, &change), 0);
        if (change.old_revision)
            check_value(change.old_revision, change.old_value);
    }
    ck_assert_int_eq(code, CURSOR_END);
    for (unsigned key = 0; key < KEYS; key++) {
        uint64_t expected = revision_at(key, revision);
        if (is_known[key])
            continue;
        ck_assert_int_eq(store_get(store, key_of(key), &record), expected ? 0 : STORE_NOT_FOUND);
        if (expected)
            check_value(expected, record.value);
    }
}

static uint64_t oldest(struct store *store)
{
    struct view *view = store_borrow_view(store);
    uint64_t revision = change_log_oldest(view);
    view_close(view);
    return revision;
}

static void check_history(struct store *store)
{
    struct view *view = store_borrow_view(store);
    uint64_t first = change_log_oldest(view);
    ck_assert_uint_le(first, revisions + 1);
    check_changes(view, first);
    for (unsigned i = 0; i < 3; i++) {
        uint64_t revision = first + random_next() % (revisions + 2 - first);
        check_changes(view, revision);
        check_state_at(store, view, revision - 1);
    }
    view_close(view);
}

static struct store *begin(void)
{
    enter_folder();
    revisions = 0;
    return open_store();
}

static void end(struct store *store)
{
    checkpoint(store);
    store_close(store);
    check_clean();
    leave_folder();
}

/* Entries after the last checkpoint are applied again, as raftd does it. */
static struct store *crash(struct store *store)
{
    store_close(store);
    store = open_store();
    uint64_t last = revisions;
    for (revisions = store_applied_index(store); revisions < last;) {
        const struct written *written = &list[++revisions];
        struct bytes key = key_of(written->key);
        fill_value_of(revisions);
        if (written->is_delete)
            (void)del(store, key.bytes, key.length);
        else
            (void)put(store, key.bytes, key.length, value, written->value_bytes);
    }
    return store;
}

/* A small limit, so that old changes are deleted all the time. */
START_TEST(test_change_log_matches_the_model)
{
    static const uint64_t limits[] = {1, 3000, 40000, 500000, UINT64_MAX};
    for (unsigned round = 0; round < sizeof(limits) / sizeof(*limits); round++) {
        random_state = 0x9E3779B97F4A7C15ull + round;
        struct store *store = begin();
        while (revisions < 1500) {
            store_limit_history(store, limits[round], 0);
            change_random_key(store);
            if (random_next() % 30 == 0)
                checkpoint(store);
            if (random_next() % 100 == 0)
                check_history(store);
            if (random_next() % 300 == 0)
                store = crash(store);
            ck_assert_uint_le(recorder_bytes(&store->recorder) / 2,
                              limits[round] / 2 + 2 * RECORDER_VALUES_BYTES_SOFT);
        }
        check_history(store);
        if (limits[round] == UINT64_MAX)
            ck_assert_uint_eq(oldest(store), 1);
        else
            ck_assert_uint_gt(oldest(store), 1);
        end(store);
    }
}
END_TEST

/* Deletes all that the limits no longer allow, as the checkpointer does. */
static void settle(struct store *store)
{
    do {
        checkpoint(store);
        while (store_compact_step(store, 10))
            ;
    } while (store_has_changes(store));
}

START_TEST(test_change_log_without_history_leaves_nothing)
{
    random_state = 1;
    struct store *store = begin();
    while (revisions < 500)
        change_random_key(store);
    checkpoint(store);
    ck_assert_uint_eq(oldest(store), 1);
    store_limit_history(store, 0, 0);
    change_random_key(store);
    ck_assert_uint_eq(oldest(store), revisions + 1);
    checkpoint(store);
    store = crash(store); /* what is left does not count as a history */
    ck_assert_uint_eq(oldest(store), revisions + 1);
    store_limit_history(store, 0, 0);
    change_random_key(store);
    settle(store);
    ck_assert_uint_eq(store_trees(store)[TREE_HISTORY].root.number, 0);
    ck_assert_uint_eq(recorder_bytes(&store->recorder), 0);
    check_clean();

    store_limit_history(store, 1 << 20, 0);
    uint64_t first = revisions + 1;
    while (revisions < 600)
        change_random_key(store);
    ck_assert_uint_eq(oldest(store), first);
    check_history(store);
    end(store);
}
END_TEST

static void set_clock(struct store *store, uint64_t time_ms)
{
    struct command_result ignored;
    struct apply_entry entry = {.term = 1,
                                .kind = ENTRY_CLOCK,
                                .data = (const uint8_t *)&time_ms,
                                .data_bytes = sizeof(time_ms)};
    ck_assert_int_eq(store_apply(store, &entry, &ignored), 0);
    list[++revisions] = (struct written){.key = 0};
}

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

static int apply_bytes(struct store *store, const struct buffer *bytes)
{
    struct command_result ignored;
    struct apply_entry entry = {
        .term = 1, .kind = ENTRY_COMMAND, .data = bytes->bytes, .data_bytes = bytes->length};
    return store_apply(store, &entry, &ignored);
}

#define FLOOR_BYTES 100000u
#define BLOCK_BYTES_MAX (RECORDER_VALUES_BYTES_SOFT + 30000) /* with its values */

static void keep_uncompacted(struct store *store, uint64_t bytes_min, uint64_t bytes_max)
{
    store_limit_history(store, bytes_min, 0);
    store->recorder.uncompacted_bytes_max = bytes_max;
}

static void compact(struct store *store, uint64_t revision)
{
    struct buffer bytes = {0};
    compact_encode(&bytes, &(struct forget_before){revision});
    ck_assert_int_eq(apply_bytes(store, &bytes), 0);
    buffer_free(&bytes);
    list[++revisions] = (struct written){.key = 0};
    ck_assert_uint_eq(store_history_status(store).compacted_revision, revision);
}

/* Each revision is compacted in turn, also those between two blocks. */
START_TEST(test_change_log_follows_compaction)
{
    random_state = 7;
    struct store *store = begin();
    keep_uncompacted(store, 1, UINT64_MAX);
    while (revisions < 1500) {
        change_random_key(store);
        set_clock(store, revisions);
    }
    ck_assert_uint_eq(oldest(store), 1);
    for (uint64_t revision = 1; revision < 1500; revision++) {
        compact(store, revision);
        ck_assert_int_eq(recorder_trim(&store->recorder, 0, UINT32_MAX), 1);
        ck_assert_uint_le(oldest(store), revision);
        ck_assert_uint_gt(oldest(store) + 100, revision);
    }
    check_history(store);
    ck_assert_uint_eq(store_history_status(store).dropped_bytes, 0);
    end(store);
}
END_TEST

static void count_report(void *reports)
{
    ++*(unsigned *)reports;
}

/* The large value displaces about a thousand blocks, and each of them may wait for a slow disk. */
START_TEST(test_change_log_reports_progress_while_it_is_trimmed)
{
    enum { LARGE_BYTES = 2 << 20 };
    unsigned reports = 0;
    uint8_t *large = memory_new_zeroed(1, LARGE_BYTES);
    struct store *store = begin();
    store_limit_history(store, LARGE_BYTES, 0);
    for (unsigned i = 0; i < 2 * LARGE_BYTES / 1024; i++)
        (void)put(store, key_of(8).bytes, key_of(8).length, large, 1);
    (void)put(store, "large", 5, large, LARGE_BYTES);
    ck_assert(del(store, "large", 5).existed);
    store_on_progress(store, count_report, &reports);
    (void)put(store, "large", 5, large, LARGE_BYTES);
    ck_assert_uint_gt(reports, 50);
    free(large);
    end(store);
}
END_TEST

/* Invariant 24: a delete declares no work for the size of its value, so it must not displace as much.
 * The history returns to its limit with the next puts, or without any. */
START_TEST(test_change_log_is_trimmed_for_large_values_when_they_are_put)
{
    enum { LIMIT_BYTES = 4 << 20, VALUES_BYTES = 2 << 20 };
    static const uint32_t sizes[] = {5000, 60000, 70000, VALUES_BYTES / 4};
    uint8_t *large = memory_new_zeroed(1, VALUES_BYTES);
    for (unsigned i = 0; i < sizeof(sizes) / sizeof(*sizes); i++) {
        struct store *store = begin();
        const struct recorder *recorder = &store->recorder;
        uint32_t count = VALUES_BYTES / sizes[i];
        store_limit_history(store, LIMIT_BYTES, 0);
        while (recorder_bytes(recorder) < LIMIT_BYTES - PAGE_BYTES)
            (void)put(store, key_of(8).bytes, key_of(8).length, large, 1);
        for (unsigned round = 0; round < 6; round++) {
            for (uint32_t key = 0; key < count; key++)
                (void)put(store, &key, sizeof(key), large, sizes[i]);
            ck_assert_uint_le(recorder_bytes(recorder), LIMIT_BYTES + RECORDER_VALUES_BYTES_SOFT);
            uint64_t deleted_bytes = recorder->deleted_bytes;
            for (uint32_t key = 0; key < count; key++)
                ck_assert(del(store, &key, sizeof(key)).existed);
            if (round == 0) /* while the oldest changes are small */
                ck_assert_uint_le(recorder->deleted_bytes - deleted_bytes, count * PAGE_BYTES);
        }
        settle(store);
        ck_assert_uint_le(recorder_bytes(recorder), LIMIT_BYTES);
        end(store);
    }
    free(large);
}
END_TEST

/* On a slow machine, there may be a checkpoint after each step. */
START_TEST(test_change_log_is_released_in_steps_down_to_the_floor)
{
    random_state = 8;
    struct store *store = begin();
    keep_uncompacted(store, FLOOR_BYTES, UINT64_MAX);
    while (revisions < 3000)
        change_random_key(store);
    uint64_t bytes = recorder_bytes(&store->recorder);
    ck_assert_uint_gt(bytes, 20 * FLOOR_BYTES);
    compact(store, revisions);
    checkpoint(store);
    store = crash(store);
    keep_uncompacted(store, FLOOR_BYTES, UINT64_MAX);
    while (bytes > FLOOR_BYTES) {
        checkpoint(store);
        ck_assert(store_compact_step(store, 10));
        ck_assert_uint_le(bytes - recorder_bytes(&store->recorder),
                          10 * PAGE_BYTES + BLOCK_BYTES_MAX);
        bytes = recorder_bytes(&store->recorder);
    }
    /* With an age limit, each step examines the oldest block. */
    store_limit_history(store, FLOOR_BYTES, 1000);
    settle(store);
    ck_assert_uint_eq(recorder_bytes(&store->recorder), bytes);
    check_history(store);
    end(store);
}
END_TEST

START_TEST(test_change_log_counts_uncompacted_changes_above_the_cap)
{
    enum { CAP_BYTES = 5 * FLOOR_BYTES };
    random_state = 9;
    struct store *store = begin();
    keep_uncompacted(store, FLOOR_BYTES, CAP_BYTES);
    while (revisions < 2000)
        change_random_key(store);
    settle(store);
    uint64_t bytes = recorder_bytes(&store->recorder);
    ck_assert_uint_le(bytes, CAP_BYTES);
    ck_assert_uint_gt(bytes, CAP_BYTES - BLOCK_BYTES_MAX);
    ck_assert_uint_eq(store_history_status(store).dropped_bytes,
                      store->recorder.written_bytes - bytes);
    check_history(store);
    store_limit_history(store, 0, 0); /* stops it, as a full disk does */
    change_random_key(store);
    settle(store);
    ck_assert_uint_eq(store_history_status(store).dropped_bytes, store->recorder.written_bytes);
    end(store);
}
END_TEST

#define TEXT(text) (const uint8_t *)(text), .key_bytes = strlen(text)
#define BYTES(text) (const uint8_t *)(text), .value_bytes = strlen(text)

/* A transaction with more changes than fit a block: a key changes several times, and a range is
 * deleted. */
START_TEST(test_change_log_numbers_the_changes_of_a_transaction)
{
    enum { RANGE = 1000 };
    const struct txn_operation thens[] = {
        {.kind = TXN_PUT, .key = TEXT("a"), .value = BYTES("1")},
        {.kind = TXN_PUT, .key = TEXT("a"), .value = BYTES("2")},
        {.kind = TXN_DELETE, .key = TEXT("missing")},
        {.kind = TXN_DELETE, .key = TEXT("a")},
        {.kind = TXN_DELETE_RANGE, .key = TEXT("r"), .value = BYTES("s")},
    };
    const struct txn_lists lists = {
        .thens = thens, .thens_count = 5, .result_bytes_max = TXN_RESULT_BYTES_MAX};
    struct buffer bytes = {0};
    struct store *store = begin();
    for (unsigned i = 0; i < RANGE; i++) {
        char key[8] = {'r', (char)('0' + i / 100), (char)('0' + i / 10 % 10), (char)('0' + i % 10)};
        (void)put(store, key, 4, key, 4);
    }
    txn_encode(&bytes, &lists);
    ck_assert_int_eq(apply_bytes(store, &bytes), 0);
    buffer_free(&bytes);

    struct view *view = store_borrow_view(store);
    struct change_cursor cursor;
    struct change change;
    for (uint32_t skip = 0; skip < RANGE + 3; skip += skip < 3 ? 1 : 100) {
        ck_assert_int_eq(change_cursor_seek(&cursor, view, RANGE + 1, skip), 0);
        for (uint32_t ordinal = skip + 1; ordinal <= RANGE + 3; ordinal++) {
            ck_assert_int_eq(change_cursor_next(&cursor, &change), 0);
            ck_assert_uint_eq(change.revision, RANGE + 1);
            ck_assert_uint_eq(change.ordinal, ordinal);
            ck_assert_uint_eq(change.kind, ordinal < 3 ? WATCH_PUT : WATCH_DELETE);
            ck_assert_uint_eq(change.old_revision, ordinal == 1   ? 0
                                                   : ordinal <= 3 ? RANGE + 1
                                                                  : ordinal - 3);
            if (ordinal > 3)
                ck_assert_mem_eq(change.old_value.bytes, change.key.bytes, 4);
        }
        ck_assert_int_eq(change_cursor_next(&cursor, &change), CURSOR_END);
    }
    ck_assert_int_eq(change_cursor_seek(&cursor, view, RANGE + 1, RANGE + 3), CURSOR_END);
    view_close(view);
    end(store);
}
END_TEST

/* A node that installs a snapshot continues the history of the sender. */
START_TEST(test_change_log_is_in_snapshots)
{
    static struct harness harness;
    random_state = 5;
    revisions = 0;
    enter_folder();
    harness_open(&harness);
    while (revisions < 600)
        change_random_key(harness.storaged.store);
    struct capture *capture = capture_new(&harness);
    harness_close(&harness);
    leave_folder();
    capture_check(capture);

    enter_folder();
    harness_open(&harness);
    harness_install(&harness, capture);
    harness_check_is(&harness, capture);
    struct store *store = harness.storaged.store;
    ck_assert_uint_eq(oldest(store), 1);
    check_history(store);
    while (revisions < 700)
        change_random_key(store);
    check_history(store);
    harness_close(&harness);
    check_clean();
    leave_folder();
    capture_free(capture);
}
END_TEST

/* If blocks from a file or another node are not valid, they are refused. The sanitizer finds reads
 * outside of the block. */
START_TEST(test_change_log_refuses_invalid_blocks)
{
    struct buffer block = {0};
    struct change change = {.revision = 7, .kind = WATCH_PUT, .time_ms = 99, .old_revision = 5};
    struct change_key key = change_key_of(7, 1);
    struct change_place place = change_place_of(key.bytes);
    unsigned count = 0, refused = 0;
    wire_put_u64(&block, 0);
    for (; change.ordinal++, change_write(&block, &place, &change); count++) {
        fill_value(value, 300, count);
        change.key = (struct bytes){value, 1 + count % 200};
        change.old_value = (struct bytes){value, count * 9 % 300};
        change.revision += count % 5;
    }
    random_state = 3;
    for (unsigned i = 0; i < 20000; i++) {
        size_t length = i % 2 ? block.length : random_next() % block.length, at = 8;
        uint8_t *copy = memory_new(length + 1); /* of this size, for the sanitizer */
        memcpy(copy, block.bytes, length);
        if (length > at)
            copy[at + random_next() % (length - at)] ^= (uint8_t)random_next();
        place = change_place_of(key.bytes);
        int code = 0;
        while (!code)
            code = change_read((struct bytes){copy, length}, &at, &place, &change);
        refused += code < 0;
        free(copy);
    }
    ck_assert_uint_gt(refused, 1000);
    buffer_free(&block);
}
END_TEST

UNIT_MAIN("change_log", test_change_log_matches_the_model,
          test_change_log_without_history_leaves_nothing, test_change_log_deletes_changes_by_age,
          test_change_log_keeps_every_state_within_the_age,
          test_change_log_refuses_times_that_a_fast_clock_hides,
          test_change_log_counts_the_age_of_misdated_changes_from_the_reset,
          test_change_log_deletes_by_age_although_no_block_fills,
          test_change_log_numbers_the_changes_of_a_transaction, test_change_log_is_in_snapshots,
          test_change_log_follows_compaction, test_change_log_reports_progress_while_it_is_trimmed,
          test_change_log_is_trimmed_for_large_values_when_they_are_put,
          test_change_log_is_released_in_steps_down_to_the_floor,
          test_change_log_counts_uncompacted_changes_above_the_cap,
          test_change_log_refuses_invalid_blocks)
