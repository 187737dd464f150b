#include "tests/unit/storaged/harness.h"

#include <dirent.h>

/* Receiving a snapshot: the new file is written, and then replaces the store of a running
 * storaged. */

static struct harness harness;

/* Returns a snapshot of a temporary store. */
static struct capture *make_capture(unsigned records, uint64_t seed)
{
    enter_folder();
    harness_open(&harness);
    fill_store(harness.storaged.store, records, seed);
    struct capture *capture = capture_new(&harness);
    harness_close(&harness);
    leave_folder();
    return capture;
}

/* Opens a store with `records` records that are on the disk. */
static void harness_up(unsigned records)
{
    enter_folder();
    harness_open(&harness);
    if (records)
        fill_store(harness.storaged.store, records, 77);
    checkpoint(harness.storaged.store);
}

static void harness_down(void)
{
    check_no_temporary_file();
    harness_close(&harness);
    check_clean();
    check_no_temporary_file();
    leave_folder();
}

static unsigned descriptors(void)
{
    unsigned count = 0;
    DIR *folder_of = opendir("/proc/self/fd");
    while (readdir(folder_of))
        count++;
    closedir(folder_of);
    return count;
}

static unsigned opened_views(void)
{
    return views_open(store_pager(harness.storaged.store));
}

START_TEST(test_install_of_100000_records_gives_the_same_state)
{
    struct capture *capture = make_capture(100000, 1);
    ck_assert_uint_gt(capture->end.keys, 90000);
    harness_up(3000);
    harness_install(&harness, capture);
    harness_check_is(&harness, capture);
    check_no_temporary_file();
    struct applied_head head = harness_put(&harness, "k", 1, "v", 1);
    ck_assert_uint_eq(head.status, PROTO_STATUS_OK);
    ck_assert_uint_eq(head.applied_index, capture->end.index + 1);
    struct capture *again = capture_new(&harness);
    capture_check(again);
    ck_assert_uint_eq(again->end.keys, capture->end.keys + 1);
    capture_free(again);
    harness_close(&harness);
    check_clean();
    harness_open(&harness); /* later changes survive a restart, too */
    ck_assert_uint_eq(harness_status(&harness).applied_index, capture->end.index + 1);
    harness_down();
    capture_free(capture);
}
END_TEST

/* Two nodes, one with all entries and one with a snapshot and the entries after it, always have the
 * same hash. */
START_TEST(test_install_gives_equal_hashes_at_equal_index)
{
    uint8_t hash[16], mark[16];
    struct capture *capture = make_capture(3000, 2);
    for (unsigned node = 0; node < 2; node++) {
        enter_folder();
        harness_open(&harness);
        if (node == 0)
            fill_store(harness.storaged.store, 3000, 2);
        else
            harness_install(&harness, capture);
        struct applied_head head = {0};
        for (unsigned i = 0; i < 600; i++)
            head = harness_put(&harness, &i, 1 + i % 3, value, i);
        if (node == 0) {
            memcpy(hash, head.state_hash, sizeof(hash));
            memcpy(mark, head.mark_hash, sizeof(mark));
        }
        ck_assert_uint_eq(head.applied_index, capture->end.index + 600);
        ck_assert_uint_eq(head.mark_index,
                          head.applied_index / STORE_MARK_ENTRIES * STORE_MARK_ENTRIES);
        ck_assert_mem_eq(head.state_hash, hash, sizeof(hash));
        ck_assert_mem_eq(head.mark_hash, mark, sizeof(mark));
        harness_down();
    }
    capture_free(capture);
}
END_TEST

/* A member of a cluster that needs this release continues to write what earlier ones cannot read. A node
 * that leaves its cluster does not, because the next one may have older members. */
START_TEST(test_install_keeps_the_format_until_the_node_changes_its_cluster)
{
    without_memtable();
    struct capture *capture = make_capture(100, 5);
    struct install_end empty = {0};
    for (unsigned is_plain = 0; is_plain < 2; is_plain++) {
        harness_up(10);
        if (is_plain)
            pager_begin_plain_runs(store_pager(harness.storaged.store));
        harness_install(&harness, capture);
        harness_check_is(&harness, capture);
        ck_assert(pager_has_plain_runs(store_pager(harness.storaged.store)) == is_plain);
        ASSERT_OK(harness_begin(&harness, 0, 0));
        ASSERT_OK(harness_end(&harness, &empty));
        ck_assert(!pager_has_plain_runs(store_pager(harness.storaged.store)));
        harness_down();
    }
    capture_free(capture);
}
END_TEST

START_TEST(test_install_repeatedly_leaves_no_files_or_descriptors)
{
    struct capture *small = make_capture(100, 3), *large = make_capture(20000, 4);
    harness_up(10);
    unsigned before = descriptors();
    for (unsigned i = 0; i < 5; i++) {
        harness_install(&harness, i % 2 ? large : small);
        harness_check_is(&harness, i % 2 ? large : small);
    }
    HARNESS_UNTIL(&harness,
                  /* The worker thread closes the last of the old stores. */
                  descriptors() == before);
    harness_down();
    capture_free(small);
    capture_free(large);
}
END_TEST

START_TEST(test_install_without_records_at_index_0_empties_the_store)
{
    struct install_end end = {0};
    struct store_status status;
    harness_up(500);
    ASSERT_OK(harness_begin(&harness, 0, 0));
    ASSERT_OK(harness_end(&harness, &end));
    status = harness_status(&harness);
    ck_assert_uint_eq(status.applied_index, 0);
    ck_assert_uint_eq(status.keys, 0);
    ck_assert_mem_eq(status.state_hash, end.state_hash, 16);
    ck_assert_uint_eq(store_configuration(harness.storaged.store).length, 0);
    ck_assert_uint_eq(harness_put(&harness, "k", 1, "v", 1).applied_index, 1);
    harness_down();
}
END_TEST

static void assert_refused(struct install_reply reply, const char *reason)
{
    ck_assert_msg(reply.status != PROTO_STATUS_OK, "it was accepted, expected: %s", reason);
    ck_assert_msg(strstr(reply.reason, reason) != NULL, "'%s' is not in: %s", reason, reply.reason);
    /* The unfinished file is removed. */
    HARNESS_UNTIL(&harness, access(INSTALL_TEMPORARY_PATH, F_OK));
}

START_TEST(test_install_damaged_chunk_is_refused_and_a_new_begin_heals)
{
    struct capture *capture = make_capture(20000, 5);
    harness_up(100);
    struct store_status before = harness_status(&harness), after;
    for (unsigned i = 0; i < 8; i++) {
        struct buffer *chunk = &capture->chunks[1];
        size_t at = i < 4 ? i : random_next() % chunk->length; /* the CRC itself, too */
        ASSERT_OK(harness_begin(&harness, capture->end.index, capture->end.term));
        ASSERT_OK(harness_send_chunk(&harness, 0, &capture->chunks[0]));
        chunk->bytes[at] ^= 4;
        assert_refused(harness_send_chunk(&harness, 1, chunk), "damaged");
        chunk->bytes[at] ^= 4;
        assert_refused(harness_send_chunk(&harness, 1, chunk),
                       "out of order, or the snapshot was abandoned");
        assert_refused(harness_end(&harness, &capture->end), "not begun, or was abandoned");
    }
    after = harness_status(&harness);
    ck_assert_mem_eq(&after, &before, sizeof(after));
    harness_install(&harness, capture);
    harness_check_is(&harness, capture);
    harness_down();
    capture_free(capture);
}
END_TEST

/* Creates a chunk with invalid records but a correct checksum. */
static void make_chunk(struct buffer *into, const char *first, const char *second)
{
    snapshot_chunk_begin(into, NULL);
    const char *keys[] = {first, second};
    for (unsigned i = 0; i < 2; i++)
        snapshot_chunk_add(into, &(struct install_record){.revision = i + 1,
                                                          .key = (const uint8_t *)keys[i],
                                                          .key_bytes = strlen(keys[i]),
                                                          .value = (const uint8_t *)"v",
                                                          .value_bytes = 1});
    snapshot_chunk_seal(into, PROTO_STATUS_OK, true);
    memmove(into->bytes, into->bytes + 3, into->length - 3); /* the fields before the CRC */
    into->length -= 3;
}

static void refuse_records(const char *first, const char *second, const char *why,
                           const struct capture *capture)
{
    struct buffer chunk = {0};
    make_chunk(&chunk, first, second);
    ASSERT_OK(harness_begin(&harness, capture->end.index, capture->end.term));
    assert_refused(harness_send_chunk(&harness, 0, &chunk), why);
    buffer_free(&chunk);
}

START_TEST(test_install_out_of_order_is_refused)
{
    struct capture *capture = make_capture(20000, 6);
    struct install_end end = capture->end;
    ck_assert_uint_gt(capture->count, 3);
    harness_up(100);
    assert_refused(harness_send_chunk(&harness, 0, &capture->chunks[0]),
                   "out of order, or the snapshot was abandoned");
    assert_refused(harness_end(&harness, &end), "not begun");
    ASSERT_OK(harness_begin(&harness, end.index, end.term));
    assert_refused(harness_send_chunk(&harness, 1, &capture->chunks[1]), "out of order");
    ASSERT_OK(harness_begin(&harness, end.index, end.term));
    ASSERT_OK(harness_send_chunk(&harness, 0, &capture->chunks[0]));
    assert_refused(harness_send_chunk(&harness, 0, &capture->chunks[0]),
                   "out of order"); /* the same chunk again */
    ASSERT_OK(harness_begin(&harness, end.index, end.term));
    ASSERT_OK(harness_send_chunk(&harness, 0, &capture->chunks[1])); /* chunk 1 with the number 0 */
    assert_refused(harness_send_chunk(&harness, 1, &capture->chunks[0]), "keys are out of order");
    refuse_records("b", "a", "keys are out of order", capture);
    refuse_records("a", "a", "keys are out of order", capture);
    refuse_records("", "a", "invalid chunk", capture);
    harness_down();
    capture_free(capture);
}
END_TEST

START_TEST(test_install_with_another_count_or_hash_is_refused)
{
    struct capture *capture = make_capture(5000, 7);
    struct install_end end = capture->end;
    struct buffer body = {0};
    struct answer answer;
    harness_up(100);
    struct store_status before = harness_status(&harness), after;
    harness_send_snapshot(&harness, capture);
    end.state_hash[15] ^= 1;
    assert_refused(harness_end(&harness, &end), "state hash");
    end = capture->end;
    end.keys++;
    harness_send_snapshot(&harness, capture);
    assert_refused(harness_end(&harness, &end), "number of keys");
    end = capture->end;
    end.index++;
    harness_send_snapshot(&harness, capture);
    assert_refused(harness_end(&harness, &end), "index or term differ");
    ASSERT_OK(harness_begin(&harness, end.index, end.term));
    wire_put_u32(&body, 0);
    harness_request(&harness, PROTO_INSTALL_END, &body, &answer);
    assert_refused(install_reply_of(&answer), "invalid message");
    after = harness_status(&harness);
    ck_assert_mem_eq(&after, &before, sizeof(after));
    harness_down();
    capture_free(capture);
}
END_TEST

/* The unfinished file is removed after another BEGIN, after a new connection, and when the process
 * ends. */
START_TEST(test_install_that_is_abandoned_leaves_no_file)
{
    struct capture *capture = make_capture(5000, 8);
    harness_up(100);
    harness_send_snapshot(&harness, capture);
    ck_assert_int_eq(access(INSTALL_TEMPORARY_PATH, F_OK), 0);
    unsigned before = descriptors();
    harness_send_snapshot(&harness, capture);
    ck_assert_uint_eq(descriptors(), before);
    struct bus_client *other = harness_dial(&harness, PROTO_ROLE_RAFTD);
    HARNESS_UNTIL(&harness, access(INSTALL_TEMPORARY_PATH, F_OK));
    assert_refused(harness_end(&harness, &capture->end), "not begun, or was abandoned");
    bus_client_free(other);
    harness_send_snapshot(&harness, capture);
    harness_close(&harness);
    check_no_temporary_file();
    check_clean();
    harness_open(&harness);
    struct store_status old = harness_status(&harness);
    ck_assert_uint_eq(old.applied_index, 112);
    harness_down();
    capture_free(capture);
}
END_TEST

/* The views of the old store expire, and waiting reads get the data of the new one. */
START_TEST(test_install_expires_views_and_answers_waiting_reads)
{
    struct capture *capture = make_capture(20000, 9);
    struct buffer body = {0}, chunk = {0};
    struct answer waiting, later;
    struct view *view;
    struct message_list list;
    struct read_record record;
    struct tree_record found;
    struct read_ok_head head;
    bool is_last;
    harness_up(10000);
    struct bus_client *httpd = harness_dial(&harness, PROTO_ROLE_HTTPD);
    struct store *store = harness.storaged.store;
    struct snapshot_opened opened = harness_open_snapshot(&harness, 60000);
    ck_assert_uint_eq(harness_read_chunk(&harness, opened.view, 0, &chunk, &is_last), 0);
    ck_assert_int_eq(store_view(store, UINT64_MAX, &view), 0);
    struct cursor cursor = cursor_of(view);
    ck_assert_int_eq(cursor_first(&cursor), 0);
    (void)harness_put(&harness, "k", 1, "v", 1); /* the view holds pages */
    read_begin(&body, &(struct read_head){capture->end.index, 30000});
    read_add(&body, &(struct read_key){(const uint8_t *)"\xff\xff", 2});
    harness_call(&harness, httpd, PROTO_READ, &body, &waiting);
    read_begin(&body, &(struct read_head){capture->end.index + 1, 30000});
    read_add(&body, &(struct read_key){(const uint8_t *)"later", 5});
    harness_call(&harness, httpd, PROTO_READ, &body, &later);
    harness_install(&harness, capture);
    HARNESS_UNTIL(&harness, waiting.is_there);
    ck_assert(!later.is_there);
    struct wire_reader reader = answer_body(&waiting, PROTO_READ_OK);
    ck_assert_int_eq(read_ok_decode(&reader, &head, &list), 0);
    ck_assert_uint_eq(head.applied_index, capture->end.index);
    ck_assert(read_ok_next(&list, &record));
    ck_assert_uint_eq(record.status, PROTO_STATUS_OK);
    ck_assert_uint_eq(record.revision, capture->end.index);
    ck_assert_int_eq(cursor_next(&cursor), -ESTALE);
    ck_assert_int_eq(cursor_load(&cursor, &found), -ESTALE);
    view_close(view);
    ck_assert_uint_eq(harness_read_chunk(&harness, opened.view, 1, &chunk, &is_last),
                      PROTO_STATUS_TIMEOUT);
    harness_close_snapshot(&harness, opened.view);
    ck_assert_uint_eq(opened_views(), 0);
    (void)harness_put(&harness, "later", 5, "v", 1);
    HARNESS_UNTIL(&harness, later.is_there);
    answer_free(&waiting);
    answer_free(&later);
    bus_client_free(httpd);
    buffer_free(&chunk);
    harness_down();
    capture_free(capture);
}
END_TEST

/* Entries, reads and checkpoints continue while chunks arrive. */
START_TEST(test_install_uses_the_old_store_until_its_end)
{
    struct capture *capture = make_capture(20000, 10);
    harness_up(10);
    struct store *store = harness.storaged.store;
    uint64_t index = store_applied_index(store);
    ASSERT_OK(harness_begin(&harness, capture->end.index, capture->end.term));
    for (unsigned i = 0; i < capture->count; i++) {
        ck_assert_uint_eq(harness_put(&harness, &i, sizeof(i), "v", 1).applied_index, ++index);
        ASSERT_OK(harness_send_chunk(&harness, i, &capture->chunks[i]));
        checkpoint(store);
        ck_assert_uint_eq(harness_status(&harness).durable_index, index);
    }
    ASSERT_OK(harness_end(&harness, &capture->end));
    harness_check_is(&harness, capture);
    harness_down();
    capture_free(capture);
}
END_TEST

/* Several chunks are sent without waiting, as raftd does, and then more than the worker accepts. */
START_TEST(test_install_accepts_several_chunks_and_refuses_too_many)
{
    enum { WINDOW = 32 }; /* SNAPSHOT_OUT_WINDOW_MAX */
    struct capture *capture = make_capture(80000, 11);
    static struct answer answers[CAPTURE_CHUNKS_MAX];
    unsigned refused = 0, taken = 0;
    ck_assert_uint_gt(capture->count, WINDOW);
    harness_up(10);
    for (unsigned window = WINDOW; window <= 2 * INSTALL_STEPS_MAX; window *= 2) {
        ASSERT_OK(harness_begin(&harness, capture->end.index, capture->end.term));
        unsigned sent = 0;
        for (; sent < window; sent++) { /* in one turn of the event loop */
            const struct buffer *chunk = &capture->chunks[sent % capture->count];
            struct buffer body = {0};
            install_chunk_encode(&body, &(struct install_chunk){sent, chunk->bytes, chunk->length});
            harness_call(&harness, harness.client, PROTO_INSTALL_CHUNK, &body, &answers[sent]);
        }
        HARNESS_UNTIL(&harness, harness.calls == 0);
        for (unsigned i = 0; i < sent; i++) {
            struct install_reply reply = install_reply_of(&answers[i]);
            taken += reply.status == PROTO_STATUS_OK;
            refused += reply.status != PROTO_STATUS_OK;
        }
        if (window == WINDOW)
            ck_assert_uint_eq(taken, window);
    }
    ck_assert_uint_gt(refused, 0);
    harness_install(&harness, capture);
    harness_check_is(&harness, capture);
    harness_down();
    capture_free(capture);
}
END_TEST

UNIT_MAIN("install", test_install_of_100000_records_gives_the_same_state,
          test_install_gives_equal_hashes_at_equal_index,
          test_install_keeps_the_format_until_the_node_changes_its_cluster,
          test_install_repeatedly_leaves_no_files_or_descriptors,
          test_install_without_records_at_index_0_empties_the_store,
          test_install_damaged_chunk_is_refused_and_a_new_begin_heals,
          test_install_out_of_order_is_refused, test_install_with_another_count_or_hash_is_refused,
          test_install_that_is_abandoned_leaves_no_file,
          test_install_expires_views_and_answers_waiting_reads,
          test_install_uses_the_old_store_until_its_end,
          test_install_accepts_several_chunks_and_refuses_too_many)
