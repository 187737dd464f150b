/* Invariant 25 for reads that search much of the history: each call ends after a limited number of
 * steps, the next call continues the search, and nothing is read for a caller that has left. */
#include "tests/unit/storaged/caller.h"

#include "proto/commands/txn.h"
#include "proto/reads/backup.h"
#include "proto/reads/scan.h"
#include "tests/unit/injected_clock.h"

enum { ENTRY_KEYS = 1000, LONG_ENTRIES = 150, CALLS_MAX = 1000 };

static struct caller caller;
static uint64_t all_changes;

static struct storaged *storaged(void)
{
    return &caller.harness.storaged;
}

static struct lookaheads *lookaheads(void)
{
    return old_changes_lookaheads(storaged()->old_changes);
}

static struct wire_reader call(uint16_t type, struct buffer *body, uint16_t reply_type)
{
    uint64_t before = steps_done(storaged()->steps);
    struct wire_reader reply = caller_call(&caller, type, body, reply_type);
    ck_assert_uint_le(steps_done(storaged()->steps) - before, STEPS_OF_CALL_MAX);
    return reply;
}

static void expect_no_work(void)
{
    uint64_t before = steps_done(storaged()->steps);
    for (unsigned i = 0; i < 10; i++)
        loop_turn(storaged()->loop, 0);
    ck_assert_uint_eq(steps_done(storaged()->steps), before);
}

/* ---- the history ---- */

static size_t job_key(unsigned number, char key[16])
{
    return (size_t)snprintf(key, 16, "job/%05u", number);
}

static void set_clock(uint64_t time_ms)
{
    struct command_result ignored;
    uint8_t time[8];
    wire_store_u64(time, time_ms);
    struct apply_entry entry = {
        .term = 1, .kind = ENTRY_CLOCK, .data = time, .data_bytes = sizeof(time)};
    ck_assert_int_eq(store_apply(caller_store(&caller), &entry, &ignored), 0);
}

static void put_others(unsigned entries)
{
    static struct txn_operation puts[ENTRY_KEYS];
    static uint32_t keys[ENTRY_KEYS];
    for (unsigned i = 0; i < ENTRY_KEYS; i++) {
        keys[i] = i;
        puts[i] = (struct txn_operation){
            .kind = TXN_PUT, .key = (uint8_t *)&keys[i], .key_bytes = sizeof(*keys)};
    }
    for (unsigned i = 0; i < entries; i++) {
        struct buffer command = {0};
        puts[0].value = value;
        puts[0].value_bytes = i % 2;
        txn_encode(&command, &(struct txn_lists){.thens = puts,
                                                 .thens_count = ENTRY_KEYS,
                                                 .result_bytes_max = TXN_RESULT_BYTES_MAX});
        (void)caller_apply(&caller, &command);
    }
    all_changes += (uint64_t)entries * ENTRY_KEYS;
}

/* Job N is written at revision N + 2 and time 1000, with its key as its value. It is deleted after many
 * other changes. */
static void open_with_jobs(unsigned jobs, unsigned entries)
{
    char key[16];
    caller_open(&caller);
    struct store *store = caller_store(&caller);
    set_clock(1000);
    for (unsigned i = 0; i < jobs; i++) {
        size_t bytes = job_key(i, key);
        (void)put(store, key, bytes, key, bytes);
    }
    set_clock(2000);
    all_changes = 2 * (uint64_t)jobs;
    put_others(entries);
    for (unsigned i = 0; i < jobs; i++)
        (void)del(store, key, job_key(i, key));
}

/* ---- watches ---- */

enum watcher_kind { NATIVE, BEGINNING, FOLLOWING };

struct watcher {
    char key[16];
    struct watch watch;
    unsigned first, jobs, events;
};

/* It watches one job, or all. */
static void watcher_init(struct watcher *watcher, enum watcher_kind kind, unsigned first,
                         unsigned jobs)
{
    *watcher = (struct watcher){.first = first, .jobs = jobs};
    size_t bytes = job_key(first, watcher->key);
    watcher->watch = (struct watch){.from = 2,
                                    .filter = jobs > 1 ? WATCH_PREFIX : WATCH_KEY,
                                    .with_lineage = kind != NATIVE,
                                    .hides_compacted = kind == BEGINNING,
                                    .bytes_soft = 16u << 10,
                                    .key = (uint8_t *)watcher->key,
                                    .key_bytes = jobs > 1 ? strlen("job/") : bytes};
}

static void check_event(struct watcher *watcher, const struct watch_change *change)
{
    char key[16];
    size_t bytes = job_key(watcher->first + watcher->events % watcher->jobs, key);
    bool is_put = watcher->events++ < watcher->jobs;
    ck_assert_uint_eq(change->kind, is_put ? WATCH_PUT : WATCH_DELETE);
    ck_assert(change->key_bytes == bytes && !memcmp(change->key, key, bytes));
    ck_assert(!is_put || (change->value_bytes == bytes && !memcmp(change->value, key, bytes)));
}

/* One call. Returns false if the watcher has all its events. */
static bool watcher_ask(struct watcher *watcher)
{
    struct watch_head head;
    struct message_list list;
    struct watch_change change;
    if (watcher->events == 2 * watcher->jobs)
        return false;
    struct wire_reader reply = call(PROTO_WATCH, watch_message(&watcher->watch), PROTO_WATCH_OK);
    ck_assert_int_eq(watch_ok_decode(&reply, &head, &list), 0);
    ck_assert_uint_eq(head.status, PROTO_STATUS_OK);
    while (watch_ok_next(&list, &change))
        check_event(watcher, &change);
    watcher->watch.from = head.next;
    watcher->watch.skip = head.next_skip;
    return true;
}

/* They take turns, as in a front end. */
static void ask_all(struct watcher *watchers, unsigned count)
{
    for (unsigned round = 0, asked = 1; asked; round++) {
        ck_assert_uint_lt(round, CALLS_MAX);
        asked = 0;
        for (unsigned i = 0; i < count; i++)
            asked += watcher_ask(&watchers[i]);
        ck_assert_uint_le(lookaheads()->bytes, lookaheads()->all_bytes_max);
    }
}

START_TEST(test_long_watches_share_one_search_that_rests_between_calls)
{
    static const enum watcher_kind kinds[] = {NATIVE, BEGINNING, FOLLOWING};
    struct watcher watchers[64];
    open_with_jobs(1, LONG_ENTRIES);
    for (unsigned i = 0; i < 64; i++)
        watcher_init(&watchers[i], kinds[i % 3], 0, 1);
    ck_assert(watcher_ask(&watchers[0]));
    ck_assert_uint_eq(watchers[0].events, 0);
    ck_assert_uint_le(steps_done(storaged()->steps), STEPS_OF_FIRST_CALL_MAX);
    ck_assert(watcher_ask(&watchers[1]));
    ck_assert_uint_le(steps_done(storaged()->steps), 2 * (uint64_t)STEPS_OF_FIRST_CALL_MAX);
    expect_no_work();
    ask_all(watchers, 64);
    ck_assert_uint_eq(lookaheads()->changes_read, all_changes);
    clock_advance_us((uint64_t)OLD_CHANGES_KEPT_MS * 1000);
    HARNESS_UNTIL(&caller.harness, !lookaheads()->bytes);
    caller_close(&caller);
}
END_TEST

START_TEST(test_long_watch_finds_the_values_of_many_replies_in_one_pass)
{
    struct watcher watcher;
    open_with_jobs(10000, LONG_ENTRIES);
    watcher_init(&watcher, NATIVE, 0, 10000);
    ask_all(&watcher, 1);
    ck_assert_uint_le(lookaheads()->changes_read, all_changes);
    caller_close(&caller);
}
END_TEST

/* No value needs a search, and each reply has fewer changes than one step reads ahead. */
START_TEST(test_long_watch_keeps_what_it_has_read_for_the_next_reply)
{
    enum { JOBS = 5000 };
    char key[16];
    struct watcher watcher;
    open_with_jobs(0, 0);
    for (unsigned i = 0; i < JOBS; i++) {
        size_t bytes = job_key(i, key);
        (void)put(caller_store(&caller), key, bytes, key, bytes);
    }
    put_others(LONG_ENTRIES);
    watcher_init(&watcher, NATIVE, 0, JOBS);
    watcher.watch.bytes_soft = 4u << 10;
    while (watcher.events < JOBS / 2)
        ck_assert(watcher_ask(&watcher));
    ck_assert_uint_ge(lookaheads()->changes_read, watcher.events);
    ck_assert_uint_le(lookaheads()->changes_read, watcher.events + 2 * LOOKAHEAD_READ_CHANGES);
    caller_close(&caller);
}
END_TEST

/* The watch of all jobs wants more memory than there is, and must not displace the other searches. */
START_TEST(test_long_watches_make_progress_with_little_memory)
{
    enum { JOBS = 2000, WATCHERS = 40 };
    struct watcher watchers[WATCHERS];
    open_with_jobs(JOBS, LONG_ENTRIES);
    lookaheads()->all_bytes_max = 64u << 10;
    for (unsigned i = 0; i < WATCHERS; i++)
        watcher_init(&watchers[i], FOLLOWING, i, i ? 1 : JOBS);
    ask_all(watchers, WATCHERS);
    ck_assert_uint_le(lookaheads()->changes_read, (WATCHERS + JOBS / 100) * all_changes);
    caller_close(&caller);
}
END_TEST

START_TEST(test_long_search_does_not_divide_a_revision)
{
    static const uint8_t keys[][10] = {"job/00000", "job/00001"};
    const struct txn_operation puts[] = {{TXN_PUT, keys[0], keys[0], 9, 9},
                                         {TXN_PUT, keys[1], keys[1], 9, 9}};
    struct buffer command = {0};
    struct watcher watcher;
    open_with_jobs(0, 0);
    txn_encode(&command, &(struct txn_lists){.thens = puts,
                                             .thens_count = 2,
                                             .result_bytes_max = TXN_RESULT_BYTES_MAX});
    (void)caller_apply(&caller, &command);
    watcher_init(&watcher, FOLLOWING, 0, 2);
    watcher.watch.from = store_applied_index(caller_store(&caller));
    put_others(LONG_ENTRIES);
    (void)del(caller_store(&caller), keys[1], 9);
    watcher.watch.bytes_soft = 200; /* the second event ends the reply */
    for (unsigned calls = 0; !watcher.events; calls++)
        ck_assert(calls < CALLS_MAX && watcher_ask(&watcher));
    ck_assert_uint_eq(watcher.events, 2);
    caller_close(&caller);
}
END_TEST

/* Its revisions may have another meaning afterwards. */
START_TEST(test_long_watch_searches_again_in_a_replaced_store)
{
    struct watcher watcher;
    open_with_jobs(1, LONG_ENTRIES);
    struct capture *capture = capture_new(&caller.harness);
    watcher_init(&watcher, NATIVE, 0, 1);
    ck_assert(watcher_ask(&watcher));
    uint64_t before = lookaheads()->changes_read;
    harness_install(&caller.harness, capture);
    ask_all(&watcher, 1);
    ck_assert_uint_eq(lookaheads()->changes_read - before, all_changes);
    capture_free(capture);
    caller_close(&caller);
}
END_TEST

/* With so many calls, each gets few steps before its caller would give up. */
START_TEST(test_long_call_is_answered_in_time_on_a_busy_node)
{
    struct watcher watcher;
    open_with_jobs(1, LONG_ENTRIES);
    watcher_init(&watcher, NATIVE, 0, 1);
    struct buffer *body = watch_message(&watcher.watch);
    struct bus_request request = {.type = PROTO_WATCH,
                                  .route = {.server = storaged()->server, .link = UINT64_MAX},
                                  .body = wire_reader_of(body->bytes, body->length)};
    clock_stop_after_ms(0);
    loop_turn(storaged()->loop, 0);
    ck_assert_int_eq(watches_on_request(storaged()->watches, &request), 0);
    clock_advance_us((uint64_t)STEPS_CALL_MS_SOFT * 1000);
    HARNESS_UNTIL(&caller.harness, steps_done(storaged()->steps) > 1);
    expect_no_work();
    ck_assert_uint_eq(steps_done(storaged()->steps), 2);
    clock_resume();
    caller_close(&caller);
}
END_TEST

/* ---- scans ---- */

static struct scan_chunk_head chunk;
static struct message_list records;

static void call_scans(uint16_t type, struct buffer *body)
{
    struct wire_reader reply = call(type, body, PROTO_SCAN_CHUNK);
    ck_assert_int_eq(scan_chunk_decode(&reply, &chunk, &records), 0);
}

static struct scan_open first_job(uint8_t flags, uint64_t at)
{
    static const uint8_t key[] = "job/00000";
    return (struct scan_open){.flags = flags,
                              .at = at,
                              .start = key,
                              .start_bytes = sizeof(key) - 1,
                              .end = key,
                              .end_bytes = sizeof(key)};
}

static struct scan_open first_job_at_time(uint8_t flags, uint64_t time_ms)
{
    struct scan_open open = first_job(flags, time_ms);
    open.is_time = true;
    return open;
}

/* Asks until there is a record, which must be the value of the first job. Returns the number of calls. */
static unsigned read_first_job(struct scan_open open)
{
    struct scan_record record;
    unsigned calls = 1;
    for (call_scans(PROTO_SCAN_OPEN, scan_open_message(&open)); !scan_chunk_next(&records, &record);
         calls++) {
        ck_assert_uint_eq(chunk.status,
                          open.flags & SCAN_SHORT ? PROTO_STATUS_BUSY : PROTO_STATUS_OK);
        ck_assert_uint_lt(calls, CALLS_MAX);
        expect_no_work();
        if (chunk.scan)
            call_scans(PROTO_SCAN_NEXT, scan_next_message(&(struct scan_next){chunk.scan, calls}));
        else
            call_scans(PROTO_SCAN_OPEN, scan_open_message(&open));
    }
    ck_assert_uint_eq(record.revision, 2);
    ck_assert_uint_eq(record.value_bytes, open.start_bytes);
    ck_assert_mem_eq(record.value, open.start, open.start_bytes);
    return calls;
}

/* A front end without a free view repeats its call after BUSY. */
START_TEST(test_long_scans_continue_their_search)
{
    open_with_jobs(1, LONG_ENTRIES);
    for (unsigned flags = 0; flags <= SCAN_SHORT; flags += SCAN_SHORT) {
        overlays_forget(caller_overlays(&caller));
        caller_overlays(&caller)->changes_read = 0;
        ck_assert_uint_gt(read_first_job(first_job((uint8_t)flags, 2)), 2);
        ck_assert_uint_eq(caller_overlays(&caller)->changes_read, all_changes - 1);
    }
    ck_assert_uint_gt(read_first_job(first_job(SCAN_VERSIONS, 0)), 2);
    caller_close(&caller);
}
END_TEST

START_TEST(test_long_scans_continue_to_search_their_time)
{
    open_with_jobs(1, 0);
    for (unsigned i = 0; i < 6000; i++) {
        fill_value(value, 1000, i);
        (void)put(caller_store(&caller), "other", 5, value, 1000);
    }
    unsigned calls = read_first_job(first_job_at_time(0, 1500));
    ck_assert_uint_gt(calls, 2);
    ck_assert_uint_gt(read_first_job(first_job_at_time(SCAN_SHORT, 1500)), 2);
    caller_close(&caller);
}
END_TEST

/* ---- callers that leave ---- */

/* etcdd closes the scan of a client that has cancelled. Until the call for its chunk has a reply, that
 * call delays the ranges of other clients. */
START_TEST(test_long_call_is_answered_if_its_scan_is_closed)
{
    struct answer answers[2];
    struct buffer body = {0};
    struct scan_open open = first_job(0, 2);
    open_with_jobs(1, LONG_ENTRIES);
    struct bus_client *front = harness_dial_as(&caller.harness, PROTO_ROLE_HTTPD, 9, NULL, NULL);
    scan_open_encode(&body, &open);
    harness_call(&caller.harness, front, PROTO_SCAN_OPEN, &body, &answers[0]);
    HARNESS_UNTIL(&caller.harness, answers[0].is_there);
    struct wire_reader reply = answer_body(&answers[0], PROTO_SCAN_CHUNK);
    ck_assert_int_eq(scan_chunk_decode(&reply, &chunk, &records), 0);
    answer_free(&answers[0]);

    scan_next_encode(&body, &(struct scan_next){chunk.scan, 1});
    harness_call(&caller.harness, front, PROTO_SCAN_NEXT, &body, &answers[0]);
    scan_close_encode(&body, chunk.scan);
    harness_call(&caller.harness, front, PROTO_SCAN_CLOSE, &body, &answers[1]);
    HARNESS_UNTIL(&caller.harness, answers[1].is_there);
    ck_assert(answers[0].is_there);
    reply = answer_body(&answers[0], PROTO_SCAN_CHUNK);
    ck_assert_int_eq(scan_chunk_decode(&reply, &chunk, &records), 0);
    ck_assert_uint_eq(chunk.status, PROTO_STATUS_NOT_FOUND);
    expect_no_work();
    answer_free(&answers[0]);
    answer_free(&answers[1]);
    bus_client_free(front);
    caller_close(&caller);
}
END_TEST

/* A call that waits for its index would open a view that nobody closes. */
START_TEST(test_long_calls_end_with_their_connection)
{
    struct answer answers[2];
    struct watcher watcher;
    struct buffer body = {0};
    open_with_jobs(1, LONG_ENTRIES);
    struct bus_client *leaving = harness_dial_as(&caller.harness, PROTO_ROLE_HTTPD, 9, NULL, NULL);
    uint64_t next = store_applied_index(caller_store(&caller)) + 1;
    scan_open_encode(&body, &(struct scan_open){.with_lineage = true,
                                                .pins = true,
                                                .index_min = next,
                                                .wait_ms = WAIT_QUEUE_MS_MAX});
    harness_call(&caller.harness, leaving, PROTO_SCAN_OPEN, &body, &answers[0]);
    watcher_init(&watcher, NATIVE, 0, 1);
    watch_encode(&body, &watcher.watch);
    harness_call(&caller.harness, leaving, PROTO_WATCH, &body, &answers[1]);
    loop_again(storaged()->loop);
    HARNESS_UNTIL(&caller.harness, steps_done(storaged()->steps));
    bus_client_free(leaving);
    HARNESS_UNTIL(&caller.harness, !bus_server_has_client(storaged()->server, 9));
    expect_no_work();
    ck_assert_uint_eq(harness_put(&caller.harness, "k", 1, "v", 1).applied_index, next);
    expect_no_work();
    ck_assert_uint_eq(views_open(store_pager(caller_store(&caller))), 0);
    answer_free(&answers[1]);
    caller_close(&caller);
}
END_TEST

static uint16_t begin_backup(void)
{
    struct backup_part part;
    struct wire_reader reply =
        call(PROTO_BACKUP, backup_message(&(struct backup_request){0}), PROTO_BACKUP_PART);
    ck_assert_int_eq(backup_part_decode(&reply, &part), 0);
    return part.status;
}

START_TEST(test_long_backups_that_were_forgotten_make_room)
{
    open_with_jobs(1, 1);
    for (unsigned i = 0; i < DOWNLOADS_MAX; i++)
        ck_assert_uint_eq(begin_backup(), PROTO_STATUS_OK);
    ck_assert_uint_eq(begin_backup(), PROTO_STATUS_BUSY);
    views_expire(store_pager(caller_store(&caller)),
                 clock_monotonic_ms() + DOWNLOADS_IDLE_MS_MAX + 1);
    ck_assert_uint_eq(begin_backup(), PROTO_STATUS_OK);
    caller_close(&caller);
}
END_TEST

UNIT_MAIN("long_reads", test_long_watches_share_one_search_that_rests_between_calls,
          test_long_watch_finds_the_values_of_many_replies_in_one_pass,
          test_long_watch_keeps_what_it_has_read_for_the_next_reply,
          test_long_watches_make_progress_with_little_memory,
          test_long_search_does_not_divide_a_revision,
          test_long_watch_searches_again_in_a_replaced_store,
          test_long_call_is_answered_in_time_on_a_busy_node, test_long_scans_continue_their_search,
          test_long_scans_continue_to_search_their_time, test_long_calls_end_with_their_connection,
          test_long_call_is_answered_if_its_scan_is_closed,
          test_long_backups_that_were_forgotten_make_room)
