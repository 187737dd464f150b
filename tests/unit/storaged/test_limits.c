/* Limits of storaged that the tests of its modules do not reach. */
#include "tests/unit/storaged/caller.h"

#include "common/file.h"
#include "proto/commands/envelope.h"
#include "proto/commands/token.h"
#include "proto/commands/txn.h"
#include "proto/contracts/backup_file.h"
#include "proto/reads/backup.h"
#include "proto/reads/scan.h"
#include "proto/reads/watch.h"
#include "storaged/offline/restore.h"
#include "storaged/tree/compact.h"
#include "storaged/tree/pager_private.h"

#include <endian.h>
#include <sys/resource.h>
#include <time.h>

static struct caller caller;
static struct buffer body;

/* ---- a clock that does not depend on the machine ---- */

static _Atomic uint64_t now_us = 1000000, tick_us = 1;

int __real_clock_gettime(clockid_t id, struct timespec *time); /* NOLINT */
int __wrap_clock_gettime(clockid_t id, struct timespec *time); /* NOLINT */

int __wrap_clock_gettime(clockid_t id, struct timespec *time) /* NOLINT */
{
    if (id != CLOCK_MONOTONIC)
        return __real_clock_gettime(id, time);
    now_us += tick_us;
    uint64_t us = now_us;
    *time = (struct timespec){(time_t)(us / 1000000), (long)(us % 1000000 * 1000)};
    return 0;
}

static void pass(uint64_t ms)
{
    now_us += ms * 1000;
    loop_turn(caller.harness.storaged.loop, 0);
}

/* ---- requests ---- */

static void end(void)
{
    buffer_free(&body);
    caller_close(&caller);
    now_us = 2000000; /* Check cannot report a duration of an hour */
}

static void put_keys(uint32_t count, size_t key_bytes)
{
    uint8_t key[LIMIT_KEY_BYTES_CAP] = {0};
    for (uint32_t i = 0; i < count; i++) {
        memcpy(key, &(uint32_t){htobe32(i)}, sizeof(i));
        (void)put(caller_store(&caller), key, key_bytes, "", 0);
    }
}

static struct scan_chunk_head head_of(struct wire_reader reply)
{
    struct scan_chunk_head head;
    struct message_list list;
    ck_assert_int_eq(scan_chunk_decode(&reply, &head, &list), 0);
    ck_assert_uint_eq(head.status, PROTO_STATUS_OK);
    return head;
}

static struct scan_chunk_head begin_scan(const struct scan_open *open)
{
    scan_open_encode(&body, open);
    return head_of(caller_call(&caller, PROTO_SCAN_OPEN, &body, PROTO_SCAN_CHUNK));
}

/* Returns the number of keys. */
static uint64_t finish_scan(struct scan_chunk_head head)
{
    for (uint32_t chunk = 1; head.scan; chunk++) {
        scan_next_encode(&body, &(struct scan_next){.scan = head.scan, .chunk = chunk});
        head = head_of(caller_call(&caller, PROTO_SCAN_NEXT, &body, PROTO_SCAN_CHUNK));
    }
    return head.keys;
}

/* Each turn of the event loop has time for one step, and takes a quarter of a second. */
static struct wire_reader call_slowly(uint16_t type, uint16_t reply_type)
{
    tick_us = STEPS_US / 2;
    caller_send(&caller, type, &body);
    while (!caller.answer.is_there)
        pass(250);
    tick_us = 1;
    return answer_body(&caller.answer, reply_type);
}

/* ---- sizes ---- */

START_TEST(test_limits_of_a_chunk)
{
    enum { KEYS = LIMIT_SCAN_CHUNK_COUNT_MAX + 2000 };
    caller_open(&caller);
    put_keys(KEYS, 4);
    ck_assert_uint_eq(begin_scan(&(struct scan_open){0}).keys, LIMIT_SCAN_CHUNK_RECORDS_MAX);
    struct scan_chunk_head head = begin_scan(&(struct scan_open){.flags = SCAN_COUNT_ONLY});
    ck_assert_uint_lt(head.keys, KEYS);
    ck_assert_uint_eq(finish_scan(head), KEYS);
    ck_assert_uint_eq(finish_scan(begin_scan(&(struct scan_open){.at = 5})), 5);
    end();
}
END_TEST

/* The keys fill several groups of the delete, and several of the largest windows of the scan. */
START_TEST(test_limits_of_ranges_with_the_longest_keys)
{
    enum { KEYS = 4000 };
    caller_open(&caller);
    put_keys(KEYS, LIMIT_KEY_BYTES_CAP);
    txn_encode(&body,
               &(struct txn_lists){.thens = &(struct txn_operation){.kind = TXN_DELETE_RANGE},
                                   .thens_count = 1,
                                   .result_bytes_max = 1000});
    (void)caller_apply(&caller, &body);
    ck_assert_uint_eq(store_keys(caller_store(&caller)), 0);
    ck_assert_uint_eq(finish_scan(begin_scan(&(struct scan_open){.at = KEYS})), KEYS);
    end();
}
END_TEST

START_TEST(test_limits_of_tokens)
{
    caller_open(&caller);
    for (unsigned i = 0; i <= LIMIT_TOKENS_MAX; i++) {
        struct token token = {0};
        struct command_result result;
        snprintf(token.id, sizeof(token.id), "token%u", i);
        body.length = 0;
        envelope_encode(&body, &(struct envelope){.token = TOKEN_ADMIN});
        token_create_encode(&body, &token);
        struct apply_entry entry = {
            .term = 1, .kind = ENTRY_COMMAND, .data = body.bytes, .data_bytes = body.length};
        ck_assert_int_eq(store_apply(caller_store(&caller), &entry, &result), 0);
        ck_assert_uint_eq(result.status,
                          i < LIMIT_TOKENS_MAX ? PROTO_STATUS_OK : PROTO_STATUS_TOO_LARGE);
    }
    struct tokens_head head;
    struct message_list list;
    tokens_encode(&body, 1);
    struct wire_reader reply = caller_call(&caller, PROTO_TOKENS, &body, PROTO_TOKENS_OK);
    ck_assert_int_eq(tokens_ok_decode(&reply, &head, &list), 0);
    ck_assert_uint_eq(list.left, LIMIT_TOKENS_MAX);
    end();
}
END_TEST

/* In a large store, a scan may hold more than LIMIT_VIEWS_HELD_PAGES_MIN. */
START_TEST(test_limits_of_held_pages_grow_with_the_store)
{
    enum { MIBS = 150 };
    static uint8_t large[1 << 20];
    struct view *view;
    unsigned written = 0;
    enter_folder();
    struct store *store = open_store_without_history();
    for (unsigned i = 0; i < MIBS; i++)
        (void)put(store, &i, sizeof(i), large, sizeof(large));
    ck_assert_int_eq(store_view(store, UINT64_MAX, &view), 0);
    for (; written < MIBS && !view_is_expired(view); written++)
        (void)put(store, &written, sizeof(written), large, sizeof(large));
    ck_assert_int_le(abs((int)(written - MIBS / LIMIT_VIEWS_HELD_SHARE)), 1);
    view_close(view);
    store_close(store);
    leave_folder();
}
END_TEST

START_TEST(test_limits_of_the_file)
{
    struct error error = {""};
    struct tree_path path;
    enter_folder();
    struct store *store = open_store();
    struct tree deep = store_trees(store)[TREE_KEYS];
    deep.depth = TREE_DEPTH_MAX + 1;
    ck_assert_int_eq(tree_search(&deep, (struct bytes){value, 1}, &path), -EBADMSG);
    ck_assert_str_eq(store_damage(store), ""); /* no page was read */
    store_close(store);
    ck_assert_int_eq(truncate(TREE_FILE, PAGER_FILE_BYTES_MAX + PAGE_BYTES), 0);
    ck_assert_int_eq(store_open(&store, TREE_FILE, &error), -EBADMSG);
    ck_assert_ptr_nonnull(strstr(error.text, "its length"));
    leave_folder();
}
END_TEST

START_TEST(test_limits_of_a_dump)
{
    static const struct {
        int key_bytes, value_bytes;
        const char *error;
    } cases[] = {{LIMIT_KEY_BYTES_CAP + 1, 1, "line 1: the key is too long"},
                 {1, LIMIT_VALUE_BYTES_CAP + 1, "line 1: the value is too long"},
                 {1, 6 * LIMIT_VALUE_BYTES_CAP + 8192, "line 1: the line is too long"},
                 {LIMIT_KEY_BYTES_CAP, LIMIT_VALUE_BYTES_CAP, ""}};
    enter_folder();
    for (unsigned i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        struct error error = {""};
        FILE *dump = tmpfile();
        fprintf(dump,
                "{\"key\":\"%*s\",\"value\":\"%*s\",\"revision\":1}\n"
                "{\"count\":1,\"revision\":1}\n",
                cases[i].key_bytes, "k", cases[i].value_bytes, "v");
        ck_assert_int_eq(fseek(dump, 0, SEEK_SET), 0);
        (void)restore_dump(TREE_FILE, dump, &error);
        ck_assert_str_eq(error.text, cases[i].error);
        fclose(dump);
    }
    check_clean();
    leave_folder();
}
END_TEST

/* ---- times ---- */

static void count_late(void *context, struct bus_request *request, bool in_time)
{
    (void)request;
    *(unsigned *)context += !in_time;
}

/* On a node that lags, all calls of all processes of httpd and etcdd may wait. */
START_TEST(test_limits_of_waiting_requests)
{
    enum { CALLS = 2 * LIMIT_FRONTS_MAX * LIMIT_BUS_CALLS_MAX };
    unsigned late = 0;
    struct wait_options options = {
        .index_min = 1, .wait_ms = UINT32_MAX, .fn = count_late, .context = &late};
    struct bus_request request = {.body = wire_reader_of(value, 1)};
    caller_open(&caller);
    for (unsigned i = 0; i <= CALLS; i++)
        wait_queue_add(caller.harness.storaged.wait_queue, request, &options);
    pass(WAIT_QUEUE_MS_MAX - 1000);
    ck_assert_uint_eq(late, 1);
    pass(2000);
    ck_assert_uint_eq(late, 1 + CALLS);
    end();
}
END_TEST

START_TEST(test_limits_of_the_time_for_a_snapshot)
{
    caller_open(&caller);
    put_keys(1, 4);
    (void)harness_open_snapshot(&caller.harness, UINT32_MAX);
    pass(DOWNLOADS_IDLE_MS_MAX - 1000);
    ck_assert_uint_eq(views_open(store_pager(caller_store(&caller))), 1);
    pass(2000);
    ck_assert_uint_eq(views_open(store_pager(caller_store(&caller))), 0);
    ASSERT_OK(harness_begin(&caller.harness, 9, 1));
    pass(INSTALL_MS_MAX - 1000);
    worker_drain(caller.harness.storaged.worker);
    ck_assert_int_eq(access(INSTALL_TEMPORARY_PATH, F_OK), 0);
    pass(2000);
    worker_drain(caller.harness.storaged.worker);
    check_no_temporary_file();
    end();
}
END_TEST

static uint64_t export_next(uint64_t view, uint32_t number)
{
    struct export_part part;
    struct wire_reader reader =
        caller_call(&caller, PROTO_EXPORT, backup_message(&(struct backup_request){view, number}),
                    PROTO_EXPORT_PART);
    ck_assert_int_eq(export_part_decode(&reader, &part), 0);
    ck_assert_uint_eq(part.status, PROTO_STATUS_OK);
    return part.view;
}

START_TEST(test_limits_of_time_do_not_end_copies_that_make_progress)
{
    struct buffer chunk = {0};
    bool is_last;
    caller_open(&caller);
    put_keys(2000, 1000);
    uint64_t snapshot = harness_open_snapshot(&caller.harness, DOWNLOADS_IDLE_MS_MAX).view;
    uint64_t exported = export_next(0, 0);
    for (uint32_t i = 0; i < 3; i++) {
        pass(DOWNLOADS_IDLE_MS_MAX - 1000);
        ck_assert_uint_eq(harness_read_chunk(&caller.harness, snapshot, i, &chunk, &is_last), 0);
        ck_assert_uint_eq(export_next(exported, i + 1), exported);
    }
    pass(DOWNLOADS_IDLE_MS_MAX + 1000);
    ck_assert_uint_eq(views_open(store_pager(caller_store(&caller))), 0);
    buffer_free(&chunk);
    end();
}
END_TEST

/* A search in a long history gets a reply before it has found anything, and can be continued. */
START_TEST(test_limits_of_the_time_for_a_reply)
{
    const uint8_t *key = (const uint8_t *)"z";
    struct watch_head watched;
    struct message_list changes;
    caller_open(&caller);
    (void)put(caller_store(&caller), key, 1, "old", 3);
    put_keys(HISTORY_CHANGES_MAX + 1000, 4);
    scan_open_encode(&body, &(struct scan_open){.at = 1});
    struct scan_chunk_head head = head_of(call_slowly(PROTO_SCAN_OPEN, PROTO_SCAN_CHUNK));
    ck_assert_uint_eq(head.keys, 0);
    ck_assert_uint_eq(finish_scan(head), 1);
    scan_open_encode(&body, &(struct scan_open){.flags = SCAN_VERSIONS,
                                                .start = (const uint8_t *)"y",
                                                .start_bytes = 1});
    head = head_of(call_slowly(PROTO_SCAN_OPEN, PROTO_SCAN_CHUNK));
    ck_assert_uint_ne(head.scan, 0);
    ck_assert_uint_eq(finish_scan(head), 0);
    watch_encode(
        &body, &(struct watch){
                   .from = 2, .filter = WATCH_KEY, .bytes_soft = 1000, .key = key, .key_bytes = 1});
    struct wire_reader reply = call_slowly(PROTO_WATCH, PROTO_WATCH_OK);
    ck_assert_int_eq(watch_ok_decode(&reply, &watched, &changes), 0);
    ck_assert_uint_eq(watched.status, PROTO_STATUS_OK);
    ck_assert(!changes.left && watched.next > 2 && watched.next < watched.applied);
    end();
}
END_TEST

/* ---- files ---- */

static int allocate_sparse(int fd, uint64_t offset, uint64_t bytes)
{
    return file_layer_system.resize(fd, offset + bytes);
}

/* The largest file is like a full disk. Any other error would stop storaged on every node. */
START_TEST(test_limits_of_growth)
{
    struct file_layer sparse = file_layer_system;
    struct store_status status;
    sparse.allocate = allocate_sparse;
    file_layer = &sparse;
    enter_folder();
    struct store *store = open_store();
    struct pager *pager = store_pager(store);
    const uint64_t pages_max = pager_file_bytes_max() / PAGE_BYTES;
    ck_assert_int_eq(pager_reserve(pager, pages_max - pager_pages(pager), false), 0);
    ck_assert_uint_eq(pager->file_pages, pages_max);
    freemap_grow(&pager->freemap, pages_max - 10);
    ck_assert_int_eq(pager_reserve(pager, 10, true), 0);
    ck_assert_int_eq(pager_reserve(pager, 100, true), -ENOSPC);
    store_fill_status(store, &status);
    ck_assert_uint_eq(status.health, PROTO_STATUS_NO_SPACE);
    store_close(store);
    store_close(open_store());
    file_layer = &file_layer_system;
    leave_folder();
}
END_TEST

START_TEST(test_limits_of_the_pause_between_useless_compactions)
{
    struct compact compact = {.wait_commits = 3};
    enter_folder();
    struct store *store = open_store();
    struct pager *pager = store_pager(store);
    pager->freemap.spare_count = 1000;
    for (unsigned round = 0; round < 10; round++) {
        compact.pages_before = pager_pages(pager);
        compact.next_build = 0;
        ck_assert_int_eq(compact_step(&compact, store_trees(store), 1), COMPACT_IDLE);
    }
    ck_assert_uint_eq(compact.next_build - pager_build(pager), 4096);
    store_close(store);
    leave_folder();
}
END_TEST

static long major_faults = 1;

int __wrap_getrusage(int who, struct rusage *usage); /* NOLINT */

int __wrap_getrusage(int who, struct rusage *usage) /* NOLINT */
{
    (void)who;
    *usage = (struct rusage){.ru_majflt = major_faults};
    return 0;
}

START_TEST(test_limits_of_disk_reads_with_huge_pages)
{
    enum { HUGE_PAGES = 16 };
    enter_folder();
    store_close(open_store());
    ck_assert_int_eq(truncate(TREE_FILE, (off_t)HUGE_PAGES * PAGER_HUGE_PAGES * PAGE_BYTES), 0);
    struct store *store = open_store();
    struct pager *pager = store_pager(store);
    for (unsigned reads = 0; reads <= 3 * HUGE_PAGES; reads++, major_faults++) {
        pager_choose_map(pager, pager->file_pages);
        ck_assert_int_eq(pager->has_huge_pages, reads <= 2 * HUGE_PAGES);
    }
    store_close(store);
    leave_folder();
}
END_TEST

/* Restores a backup without keys, and returns the error. */
static const char *restore_at(uint64_t index, uint64_t term)
{
    static struct error error;
    struct restored restored;
    struct buffer file = {0}, last = {0};
    uint64_t numbers[] = {htole64(index), htole64(term), 0, 0};
    backup_put_header(&file);
    size_t begin = backup_begin_record(&file, BACKUP_BEGIN);
    buffer_append(&file, numbers, sizeof(numbers));
    backup_end_record(&file, begin);
    install_end_encode(&last, &(struct install_end){.index = LIMIT_RAFT_NUMBER_MAX,
                                                    .term = LIMIT_RAFT_NUMBER_MAX});
    begin = backup_begin_record(&file, BACKUP_END);
    buffer_append(&file, last.bytes, last.length);
    backup_end_record(&file, begin);
    ck_assert_int_eq(file_replace("test", "./backup", file.bytes, file.length), 0);
    buffer_free(&file);
    buffer_free(&last);
    return restore_file("backup", TREE_FILE, &restored, &error) ? error.text : "";
}

START_TEST(test_limits_of_the_index_and_term_of_a_backup)
{
    const uint64_t max = LIMIT_RAFT_NUMBER_MAX;
    enter_folder();
    ck_assert_ptr_nonnull(strstr(restore_at(max + 1, max), "invalid: its beginning"));
    ck_assert_ptr_nonnull(strstr(restore_at(max, max + 1), "invalid: its beginning"));
    ck_assert_str_eq(restore_at(max, max), "");
    struct store *store = open_store();
    ck_assert_uint_eq(store_applied_index(store), max);
    store_close(store);
    leave_folder();
}
END_TEST

/* The changed keys are more than the largest overlay holds. */
START_TEST(test_limits_overlays_are_bounded_and_freed_when_idle)
{
    enum { KEYS = OVERLAY_BYTES_MAX / LIMIT_KEY_BYTES_CAP };
    uint8_t key[LIMIT_KEY_BYTES_CAP] = {0};
    struct scan_chunk_head head;
    struct message_list list;
    struct answer other = {0};
    caller_open(&caller);
    struct store *store = caller_store(&caller);
    for (uint32_t i = 0; i < 2 * KEYS; i++) {
        wire_store_u32(key, htobe32(i % KEYS));
        (void)(i < KEYS ? put(store, key, sizeof(key), "", 0) : del(store, key, sizeof(key)));
    }
    caller_send(&caller, PROTO_SCAN_OPEN,
                scan_open_message(&(struct scan_open){.at = KEYS, .flags = SCAN_COUNT_ONLY}));
    harness_call(&caller.harness, caller.client, PROTO_STORE_STATUS,
                 status_request_message(&(struct status_request){0}), &other);
    tick_us = 100;
    HARNESS_UNTIL(&caller.harness, other.is_there);
    ck_assert(!caller.answer.is_there);
    tick_us = 1;
    HARNESS_UNTIL(&caller.harness, caller.answer.is_there);
    struct wire_reader reply = answer_body(&caller.answer, PROTO_SCAN_CHUNK);
    ck_assert_uint_le(caller_overlays(&caller)->bytes, OVERLAY_BYTES_MAX);
    for (uint32_t chunk = 1; !scan_chunk_decode(&reply, &head, &list) && head.scan; chunk++)
        reply =
            caller_call(&caller, PROTO_SCAN_NEXT,
                        scan_next_message(&(struct scan_next){head.scan, chunk}), PROTO_SCAN_CHUNK);
    ck_assert_uint_eq(head.keys, KEYS);
    ck_assert_uint_eq(caller_overlays(&caller)->unused_count, 2);
    pass(SCANS_CACHE_MS_MAX);
    ck_assert_uint_eq(caller_overlays(&caller)->bytes, 0);
    answer_free(&other);
    end();
}
END_TEST

UNIT_MAIN("limits", test_limits_overlays_are_bounded_and_freed_when_idle, test_limits_of_a_chunk,
          test_limits_of_ranges_with_the_longest_keys, test_limits_of_tokens,
          test_limits_of_held_pages_grow_with_the_store, test_limits_of_the_file,
          test_limits_of_a_dump, test_limits_of_waiting_requests,
          test_limits_of_the_time_for_a_snapshot,
          test_limits_of_time_do_not_end_copies_that_make_progress,
          test_limits_of_the_time_for_a_reply, test_limits_of_growth,
          test_limits_of_the_pause_between_useless_compactions,
          test_limits_of_disk_reads_with_huge_pages, test_limits_of_the_index_and_term_of_a_backup)
