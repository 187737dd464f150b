/* WATCH requests over the bus: which changes an answer contains, where the next request continues,
 * and when a request waits. */
#include "tests/unit/storaged/caller.h"

#include "proto/commands/txn.h"
#include "proto/reads/watch.h"

static struct caller caller;
static struct watch_head head; /* of the last answer */
static struct message_list list;

static void send_watch(const struct watch *watch)
{
    struct buffer body = {0};
    watch_encode(&body, watch);
    caller_send(&caller, PROTO_WATCH, &body);
    buffer_free(&body);
}

static void take_answer(void)
{
    HARNESS_UNTIL(&caller.harness, caller.answer.is_there);
    struct wire_reader body = answer_body(&caller.answer, PROTO_WATCH_OK);
    ck_assert_int_eq(watch_ok_decode(&body, &head, &list), 0);
}

static void watch(const struct watch *watch)
{
    send_watch(watch);
    take_answer();
}

static struct watch watch_of(uint64_t from, uint8_t filter, const char *key)
{
    return (struct watch){.from = from,
                          .filter = filter,
                          .bytes_soft = 1 << 20,
                          .key = (const uint8_t *)key,
                          .key_bytes = strlen(key)};
}

static void expect_change(uint64_t index, uint32_t ordinal, uint8_t kind, const char *key,
                          const char *data)
{
    struct watch_change change;
    ck_assert_msg(watch_ok_next(&list, &change), "the change of entry %llu is missing",
                  (unsigned long long)index);
    ck_assert_uint_eq(change.index, index);
    ck_assert_uint_eq(change.ordinal, ordinal);
    ck_assert_uint_eq(change.kind, kind);
    ck_assert_uint_eq(change.key_bytes, strlen(key));
    ck_assert_mem_eq(change.key, key, change.key_bytes);
    ck_assert_uint_eq(change.value_bytes, strlen(data));
    if (change.value_bytes)
        ck_assert_mem_eq(change.value, data, change.value_bytes);
}

static void expect_end(uint64_t next, uint32_t next_skip)
{
    struct watch_change change;
    ck_assert(!watch_ok_next(&list, &change));
    ck_assert_uint_eq(head.status, PROTO_STATUS_OK);
    ck_assert_uint_eq(head.next, next);
    ck_assert_uint_eq(head.next_skip, next_skip);
}

static void put_text(const char *key, const char *data)
{
    (void)put(caller_store(&caller), key, strlen(key), data, strlen(data));
}

static void apply_operations(const struct txn_operation *operations, uint32_t count)
{
    struct txn_lists lists = {
        .thens = operations, .thens_count = count, .result_bytes_max = TXN_RESULT_BYTES_MAX};
    struct command_result ignored;
    struct buffer bytes = {0};
    txn_encode(&bytes, &lists);
    struct apply_entry entry = {
        .term = 1, .kind = ENTRY_COMMAND, .data = bytes.bytes, .data_bytes = bytes.length};
    ck_assert_int_eq(store_apply(caller_store(&caller), &entry, &ignored), 0);
    buffer_free(&bytes);
}

/* Entry 4 is a transaction that changes three keys; entry 5 changes none. */
static void fill(void)
{
    const struct txn_operation operations[] = {
        {.kind = TXN_PUT, .key = (const uint8_t *)"b/1", .key_bytes = 3},
        {.kind = TXN_PUT, .key = (const uint8_t *)"a/1", .key_bytes = 3},
        {.kind = TXN_DELETE, .key = (const uint8_t *)"b/2", .key_bytes = 3},
    };
    put_text("a/1", "one");
    put_text("b/2", "two");
    (void)del(caller_store(&caller), "a/1", 3);
    apply_operations(operations, 3);
    (void)del(caller_store(&caller), "absent", 6);
}

/* ---- tests ---- */

START_TEST(test_watches_answer_with_the_changes_that_pass_the_filter)
{
    struct watch everything = watch_of(1, WATCH_PREFIX, ""),
                 prefix = watch_of(2, WATCH_PREFIX, "b/"), key = watch_of(1, WATCH_KEY, "a/1"),
                 nothing = watch_of(1, WATCH_NOTHING, "");
    caller_open(&caller);
    fill();
    watch(&everything);
    ck_assert_uint_eq(head.oldest, 1);
    ck_assert_uint_eq(head.applied, 5);
    expect_change(1, 0, WATCH_PUT, "a/1", "one");
    expect_change(2, 0, WATCH_PUT, "b/2", "two");
    expect_change(3, 0, WATCH_DELETE, "a/1", "");
    expect_change(4, 1, WATCH_PUT, "b/1", "");
    expect_change(4, 2, WATCH_PUT, "a/1", "");
    expect_change(4, 0, WATCH_DELETE, "b/2", "");
    expect_end(6, 0);
    watch(&prefix);
    expect_change(2, 0, WATCH_PUT, "b/2", "two");
    expect_change(4, 1, WATCH_PUT, "b/1", "");
    expect_change(4, 0, WATCH_DELETE, "b/2", "");
    expect_end(6, 0);
    watch(&key); /* "a/1" is the last of entry 4 that passes this filter, but not the last change */
    expect_change(1, 0, WATCH_PUT, "a/1", "one");
    expect_change(3, 0, WATCH_DELETE, "a/1", "");
    expect_change(4, 0, WATCH_PUT, "a/1", "");
    expect_end(6, 0);
    watch(&nothing);
    expect_end(6, 0);
    caller_close(&caller);
}
END_TEST

/* With the smallest limit, each answer contains one change. Together they contain all of them. */
START_TEST(test_watches_continue_within_an_entry)
{
    static const char *const keys[] = {"a/1", "b/2", "a/1", "b/1", "a/1", "b/2"};
    struct watch request = watch_of(1, WATCH_PREFIX, "");
    struct watch_change change;
    unsigned count = 0;
    request.bytes_soft = 1;
    caller_open(&caller);
    fill();
    while (request.from <= 5) {
        watch(&request);
        ck_assert_uint_eq(head.status, PROTO_STATUS_OK);
        ck_assert(head.next > request.from || head.next_skip > request.skip);
        while (watch_ok_next(&list, &change)) {
            ck_assert_uint_lt(count, 6);
            ck_assert_mem_eq(change.key, keys[count++], 3);
        }
        request.from = head.next;
        request.skip = head.next_skip;
    }
    ck_assert_uint_eq(count, 6);
    caller_close(&caller);
}
END_TEST

START_TEST(test_watches_wait_for_the_next_entry)
{
    struct watch request = watch_of(6, WATCH_KEY, "a/1");
    request.wait_ms = HARNESS_WAIT_MS;
    caller_open(&caller);
    fill();
    send_watch(&request);
    (void)harness_status(
        &caller.harness); /* the request has arrived: messages are handled in order */
    ck_assert(!caller.answer.is_there);
    (void)harness_put(&caller.harness, "a/1", 3, "new", 3);
    take_answer();
    expect_change(6, 0, WATCH_PUT, "a/1", "new");
    expect_end(7, 0);

    request.from = 7;
    request.wait_ms = 1;
    watch(&request); /* nothing happens: the answer is empty, and `next` stays where it is */
    expect_end(7, 0);
    caller_close(&caller);
}
END_TEST

/* Without a history in the file, only the changes in memory are available. */
START_TEST(test_watches_report_what_the_history_has_forgotten)
{
    struct watch old = watch_of(1, WATCH_PREFIX, ""), now = watch_of(0, WATCH_PREFIX, "");
    struct watch_change change;
    caller_open(&caller);
    store_limit_history(caller_store(&caller), 0, 0);
    for (unsigned i = 0; i <= HISTORY_CHANGES_MAX; i++)
        put_text("k", "");
    watch(&old);
    ck_assert_uint_eq(head.status, PROTO_STATUS_GAP);
    ck_assert_uint_eq(head.oldest, 2);
    ck_assert(!watch_ok_next(&list, &change));
    old.from = 2;
    watch(&old);
    expect_change(2, 0, WATCH_PUT, "k", "");
    watch(&now); /* from index 0: only what comes next */
    expect_end(HISTORY_CHANGES_MAX + 2, 0);
    caller_close(&caller);
}
END_TEST

enum { FOLLOWING, BEGINNING };

static void ask_events(unsigned state, const struct watch *watch)
{
    struct watch sent = *watch;
    sent.with_lineage = true;
    sent.hides_compacted = state == BEGINNING;
    struct wire_reader body =
        caller_call(&caller, PROTO_WATCH, watch_message(&sent), PROTO_WATCH_OK);
    ck_assert_int_eq(watch_ok_decode(&body, &head, &list), 0);
}

static void expect_gap(uint64_t oldest)
{
    ck_assert_uint_eq(head.status, PROTO_STATUS_GAP);
    ck_assert_uint_eq(head.oldest, oldest);
    ck_assert_uint_eq(list.left, 0);
}

static void expect_event(uint64_t index, const char *replaced)
{
    struct watch_change change;
    ck_assert(watch_ok_next(&list, &change));
    ck_assert_uint_eq(change.index, index);
    ck_assert_uint_eq(change.replaced_value_bytes, strlen(replaced));
    if (replaced[0])
        ck_assert_mem_eq(change.replaced_value, replaced, strlen(replaced));
}

START_TEST(test_watches_follow_ignores_a_compaction)
{
    struct watch request = watch_of(3, WATCH_KEY, "a/1");
    struct buffer command = {0};
    request.with_replaced = true;
    caller_open(&caller);
    fill();
    compact_encode(&command, &(struct forget_before){4});
    caller_apply(&caller, &command);
    ask_events(BEGINNING, &request);
    expect_gap(4);
    ask_events(FOLLOWING, &request);
    expect_event(3, "one");
    expect_event(4, "");
    expect_end(7, 0);
    request.from = 4;
    ask_events(BEGINNING, &request);
    expect_event(4, "");
    expect_end(7, 0);
    caller_close(&caller);
}
END_TEST

/* Memory has all changes, but the change log begins after "lost" was replaced. */
START_TEST(test_watches_need_only_the_replaced_values_of_their_keys)
{
    struct watch lost = watch_of(1, WATCH_KEY, "lost"), kept = watch_of(1, WATCH_KEY, "kept");
    caller_open(&caller);
    store_limit_history(caller_store(&caller), 0, 0);
    put_text("kept", "one");
    put_text("lost", "two");
    put_text("lost", "three");
    store_limit_history(caller_store(&caller), LIMIT_HISTORY_BYTES_DEFAULT, 0);
    put_text("kept", "four");
    ask_events(BEGINNING, &lost);
    expect_event(2, "");
    expect_event(3, "");
    expect_end(5, 0);
    lost.with_replaced = kept.with_replaced = true;
    ask_events(BEGINNING, &kept);
    expect_event(1, "");
    expect_event(4, "one");
    expect_end(5, 0);
    ask_events(BEGINNING, &lost);
    expect_gap(4);
    ask_events(FOLLOWING, &lost);
    expect_gap(4);
    caller_close(&caller);
}
END_TEST

UNIT_MAIN("watches", test_watches_follow_ignores_a_compaction,
          test_watches_need_only_the_replaced_values_of_their_keys,
          test_watches_answer_with_the_changes_that_pass_the_filter,
          test_watches_continue_within_an_entry, test_watches_wait_for_the_next_entry,
          test_watches_report_what_the_history_has_forgotten)
