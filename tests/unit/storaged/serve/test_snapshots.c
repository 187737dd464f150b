#include "tests/unit/storaged/harness.h"

/* Sending a snapshot: chunks of a read view, over the bus. */

static struct harness harness;

static void harness_up(unsigned records)
{
    enter_folder();
    harness_open(&harness);
    if (records)
        fill_store(harness.storaged.store, records, 0x5eed);
}

static void harness_down(void)
{
    harness_close(&harness);
    check_clean();
    leave_folder();
}

static unsigned records_of(const struct buffer *chunk)
{
    return wire_load_u32(chunk->bytes + 4);
}

START_TEST(test_snapshots_contain_each_record_once_in_limited_chunks)
{
    harness_up(30000);
    struct capture *capture = capture_new(&harness);
    ck_assert_uint_gt(capture->end.keys, 30000);
    capture_check(capture);
    for (unsigned i = 0; i < capture->count; i++) {
        ck_assert_uint_le(records_of(&capture->chunks[i]), DOWNLOADS_RECORDS_MAX);
        ck_assert_uint_le(capture->chunks[i].length, DOWNLOADS_CHUNK_BYTES + (1 << 20) + 2048);
    }
    ck_assert_uint_eq(views_open(store_pager(harness.storaged.store)), 0);
    capture_free(capture);
    harness_down();
}
END_TEST

START_TEST(test_snapshots_empty_store_has_no_records)
{
    harness_up(0);
    struct capture *capture = capture_new(&harness);
    ck_assert_uint_eq(capture->count, 1);
    ck_assert_uint_eq(records_of(&capture->chunks[0]), 0);
    ck_assert_uint_eq(capture->end.index, 0);
    capture_check(capture);
    capture_free(capture);
    harness_down();
}
END_TEST

START_TEST(test_snapshots_largest_value_fits_a_chunk)
{
    uint8_t *largest = memory_new(LIMIT_VALUE_BYTES_CAP);
    fill_value(largest, LIMIT_VALUE_BYTES_CAP, 1);
    harness_up(0);
    /* Also at the end of a chunk that is almost full of small records. */
    for (unsigned i = 0; i < 3; i++)
        (void)put(harness.storaged.store, &i, 1, largest, LIMIT_VALUE_BYTES_CAP);
    for (unsigned i = 0; i < 1000; i++)
        (void)put(harness.storaged.store, &i, 4, largest, 1040);
    struct capture *capture = capture_new(&harness);
    capture_check(capture);
    capture_free(capture);
    free(largest);
    harness_down();
}
END_TEST

START_TEST(test_snapshots_only_the_last_chunk_can_be_read_again)
{
    struct buffer first = {0}, again = {0};
    bool is_last;
    harness_up(20000);
    struct snapshot_opened opened = harness_open_snapshot(&harness, 60000);
    struct capture *capture = memory_new_zeroed(1, sizeof(*capture));
    capture_head(&harness, &opened, capture);
    ck_assert_uint_eq(harness_read_chunk(&harness, opened.view, UINT32_MAX, &again, &is_last),
                      PROTO_STATUS_NOT_FOUND); /* only the last chunk can be read again */
    for (unsigned chunk = 0; chunk < 3; chunk++) {
        ck_assert_uint_eq(harness_read_chunk(&harness, opened.view, chunk, &first, &is_last), 0);
        for (unsigned i = 0; i < 2; i++) {
            ck_assert_uint_eq(harness_read_chunk(&harness, opened.view, chunk, &again, &is_last),
                              0);
            ck_assert_uint_eq(again.length, first.length);
            ck_assert_mem_eq(again.bytes, first.bytes, first.length);
            ck_assert(!is_last);
        }
        buffer_append(&capture->chunks[chunk], first.bytes, first.length);
    }
    ck_assert_uint_eq(harness_read_chunk(&harness, opened.view, 1, &again, &is_last),
                      PROTO_STATUS_NOT_FOUND);
    ck_assert_uint_eq(harness_read_chunk(&harness, opened.view, 4, &again, &is_last),
                      PROTO_STATUS_NOT_FOUND);
    ck_assert_uint_eq(records_of(&again), 0);
    capture_chunks(&harness, opened.view, 3, capture);
    capture_check(capture);
    unsigned last = capture->count - 1;
    ck_assert_uint_eq(harness_read_chunk(&harness, opened.view, last, &again, &is_last), 0);
    ck_assert(is_last);
    ck_assert_uint_eq(again.length, capture->chunks[last].length);
    ck_assert_mem_eq(again.bytes, capture->chunks[last].bytes, again.length);
    ck_assert_uint_eq(harness_read_chunk(&harness, opened.view, last + 1, &again, &is_last),
                      PROTO_STATUS_NOT_FOUND);
    harness_close_snapshot(&harness, opened.view);
    capture_free(capture);
    buffer_free(&first);
    buffer_free(&again);
    harness_down();
}
END_TEST

/* All records are overwritten, with checkpoints in between, while the snapshot is being read. */
START_TEST(test_snapshots_do_not_change_while_writes_continue)
{
    harness_up(20000);
    struct store *store = harness.storaged.store;
    struct snapshot_opened opened = harness_open_snapshot(&harness, DOWNLOADS_IDLE_MS_MAX);
    struct capture *capture = memory_new_zeroed(1, sizeof(*capture));
    capture_head(&harness, &opened, capture);
    bool is_last = false;
    for (unsigned chunk = 0; !is_last; chunk++) {
        ck_assert_uint_eq(
            harness_read_chunk(&harness, opened.view, chunk, &capture->chunks[chunk], &is_last), 0);
        capture->count = chunk + 1;
        fill_store(store, 20000, 0x5eed); /* the same keys */
        (void)harness_put(&harness, "k", 1, &chunk, sizeof(chunk));
        checkpoint(store);
    }
    capture_check(capture);
    ck_assert_uint_gt(store_applied_index(store), capture->end.index + 20000);
    harness_close_snapshot(&harness, opened.view);
    capture_free(capture);
    harness_down();
}
END_TEST

START_TEST(test_snapshots_over_their_time_limit_are_reported)
{
    struct buffer chunk = {0};
    bool is_last;
    harness_up(20000);
    struct snapshot_opened opened = harness_open_snapshot(&harness, 50);
    ck_assert_uint_eq(harness_read_chunk(&harness, opened.view, 0, &chunk, &is_last), 0);
    struct pager *pager = store_pager(harness.storaged.store);
    HARNESS_UNTIL(&harness, views_open(pager) == 0);
    ck_assert_uint_eq(harness_read_chunk(&harness, opened.view, 1, &chunk, &is_last),
                      PROTO_STATUS_TIMEOUT);
    ck_assert_uint_eq(records_of(&chunk), 0);
    harness_close_snapshot(&harness, opened.view);
    ck_assert_uint_eq(harness_read_chunk(&harness, opened.view, 1, &chunk, &is_last),
                      PROTO_STATUS_NOT_FOUND);
    buffer_free(&chunk);
    harness_down();
}
END_TEST

START_TEST(test_snapshots_oldest_is_replaced_and_a_new_connection_ends_all)
{
    struct buffer chunk = {0};
    bool is_last;
    uint64_t views[DOWNLOADS_MAX + 1];
    harness_up(10);
    struct pager *pager = store_pager(harness.storaged.store);
    for (unsigned i = 0; i <= DOWNLOADS_MAX; i++)
        views[i] = harness_open_snapshot(&harness, 60000).view;
    ck_assert_uint_eq(views_open(pager), DOWNLOADS_MAX);
    ck_assert_uint_eq(harness_read_chunk(&harness, views[0], 0, &chunk, &is_last),
                      PROTO_STATUS_NOT_FOUND);
    ck_assert_uint_eq(harness_read_chunk(&harness, views[1], 0, &chunk, &is_last), PROTO_STATUS_OK);
    struct bus_client *other = harness_dial(&harness, PROTO_ROLE_RAFTD);
    ck_assert_uint_eq(views_open(pager), 0);
    ck_assert_uint_eq(harness_read_chunk(&harness, views[2], 0, &chunk, &is_last),
                      PROTO_STATUS_NOT_FOUND);
    bus_client_free(other);
    buffer_free(&chunk);
    harness_down();
}
END_TEST

START_TEST(test_snapshots_report_a_damaged_page)
{
    without_memtable();
    struct buffer chunk = {0};
    bool is_last;
    size_t length;
    enter_folder();
    struct store *store = open_store();
    fill_store(store, 2000, 1);
    checkpoint(store);
    store_close(store);
    harness_open(&harness);
    uint8_t *bytes = read_file(&length);
    for (uint64_t page = PAGE_METAS; page < length / PAGE_BYTES; page++)
        if (page_type(bytes + page * PAGE_BYTES) == PAGE_LEAF)
            flip_bit(harness.storaged.store, page);
    free(bytes);
    struct snapshot_opened opened = harness_open_snapshot(&harness, 60000);
    ck_assert_uint_eq(harness_read_chunk(&harness, opened.view, 0, &chunk, &is_last),
                      PROTO_STATUS_DAMAGED);
    ck_assert_uint_eq(records_of(&chunk), 0);
    ck_assert(!is_last);
    buffer_free(&chunk);
    harness_close(&harness);
    leave_folder();
}
END_TEST

UNIT_MAIN("snapshots", test_snapshots_contain_each_record_once_in_limited_chunks,
          test_snapshots_empty_store_has_no_records, test_snapshots_largest_value_fits_a_chunk,
          test_snapshots_only_the_last_chunk_can_be_read_again,
          test_snapshots_do_not_change_while_writes_continue,
          test_snapshots_over_their_time_limit_are_reported,
          test_snapshots_oldest_is_replaced_and_a_new_connection_ends_all,
          test_snapshots_report_a_damaged_page)
