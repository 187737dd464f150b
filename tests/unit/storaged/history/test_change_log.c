/* The durable history: what it contains is compared with a list of all changes, and its limits. */
#include "tests/unit/storaged/history/change_model.h"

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

/* The leader writes the time only every CONSENSUS_CLOCK_MS, so the next change may have no entry with it. */
START_TEST(test_change_log_keeps_a_time_that_no_change_has)
{
    static const uint64_t times[] = {1000, 2000, 3000, 500, 600};
    random_state = 3;
    struct store *store = begin();
    for (unsigned i = 0; i < 4 * sizeof(times) / sizeof(*times); i++) {
        uint64_t time_ms = times[i % (sizeof(times) / sizeof(*times))];
        set_clock(store, time_ms - 1);
        checkpoint(store);
        if (i % 2)
            change_random_key(store);
        set_clock(store, time_ms);
        for (unsigned restarts = 0; restarts < 2; restarts++) {
            checkpoint(store);
            store = crash(store);
            ck_assert_uint_eq(store_clock_ms(store), time_ms);
        }
        check_history(store);
    }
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
          test_change_log_without_history_leaves_nothing,
          test_change_log_numbers_the_changes_of_a_transaction, test_change_log_is_in_snapshots,
          test_change_log_follows_compaction, test_change_log_keeps_a_time_that_no_change_has,
          test_change_log_reports_progress_while_it_is_trimmed,
          test_change_log_is_trimmed_for_large_values_when_they_are_put,
          test_change_log_is_released_in_steps_down_to_the_floor,
          test_change_log_counts_uncompacted_changes_above_the_cap,
          test_change_log_refuses_invalid_blocks)
