/* Commands with an idempotency key: they are applied once, and when their results are deleted. */
#include "tests/unit/storaged/caller.h"

#include "proto/commands/envelope.h"
#include "proto/commands/lease.h"
#include "proto/commands/lock.h"
#include "proto/commands/once.h"
#include "proto/commands/txn.h"
#include "proto/commands/user.h"
#include "storaged/store/once.h"

#define TEXT(text) (const uint8_t *)(text), strlen(text)
#define TEXT_OF(literal) (const uint8_t *)(literal), sizeof(literal) - 1

static struct envelope sender;

/* What the last command with a key returned. */
static struct once_result last;
static uint8_t last_bytes[2 * ONCE_RESULT_BYTES_MAX];

static struct command_result apply_bytes(struct store *store, const struct buffer *bytes)
{
    struct command_result result;
    struct apply_entry entry = {
        .term = 1, .kind = ENTRY_COMMAND, .data = bytes->bytes, .data_bytes = bytes->length};
    ck_assert_int_eq(store_apply(store, &entry, &result), 0);
    return result;
}

static void send_once(struct store *store, const char *key, bool is_stored,
                      const struct buffer *command)
{
    struct buffer bytes = {0};
    envelope_encode(&bytes, &sender);
    once_encode(&bytes, &(struct once){.is_stored = is_stored,
                                       .key = (const uint8_t *)key,
                                       .key_bytes = strlen(key)});
    buffer_append(&bytes, command->bytes, command->length);
    uint16_t status = apply_bytes(store, &bytes).status;
    struct bytes found = store_txn_result(store);
    buffer_free(&bytes);
    last = (struct once_result){.status = status};
    if (status != PROTO_STATUS_OK)
        return;
    ck_assert_uint_le(found.length, sizeof(last_bytes));
    memcpy(last_bytes, found.bytes, found.length);
    ck_assert_int_eq(once_result_decode(last_bytes, found.length, &last), 0);
}

/* Stores the value only if the key does not exist. */
static struct command_result create(struct store *store, const char *once_key, const char *key,
                                    const char *text)
{
    struct command_result result = {0};
    struct buffer command = {0};
    command_encode(&command, &(struct command){.operation = COMMAND_PUT,
                                               .condition = COMMAND_IF_ABSENT,
                                               .key = (const uint8_t *)key,
                                               .key_bytes = strlen(key),
                                               .value = (const uint8_t *)text,
                                               .value_bytes = strlen(text)});
    send_once(store, once_key, true, &command);
    if (last.status == PROTO_STATUS_OK)
        ck_assert_int_eq(command_result_decode(last.result, last.result_bytes, &result), 0);
    buffer_free(&command);
    return result;
}

static void forget(struct store *store, uint64_t index)
{
    struct buffer bytes = {0};
    forget_encode(&bytes, &(struct forget){index});
    ck_assert_uint_eq(apply_bytes(store, &bytes).status, PROTO_STATUS_OK);
    buffer_free(&bytes);
}

/* The command of the key `once_key` is repeated, and was applied by the entry `index`. */
static void expect_first(struct store *store, const char *once_key, uint64_t index)
{
    uint64_t before = store_applied_index(store);
    struct command_result result = create(store, once_key, "key", "value");
    ck_assert_uint_eq(store_applied_index(store), before + 1);
    ck_assert_uint_eq(last.index, index);
    ck_assert_uint_eq(result.status, PROTO_STATUS_OK);
    ck_assert_uint_eq(result.revision, index);
}

/* ---- applying ---- */

START_TEST(test_once_results_belong_to_their_client)
{
    static const struct envelope clients[] = {
        {.author = TEXT_OF("anonymous")},
        {.author = TEXT_OF("cert:a")},
        {.author = TEXT_OF("cert:b")},
        {.author = TEXT_OF("cert:a"), .token = USER_CERTIFIED},
        {.author = TEXT_OF("cert:b"), .token = USER_CERTIFIED},
        {.author = TEXT_OF("admin"), .token = TOKEN_ADMIN}};
    const unsigned count = sizeof(clients) / sizeof(*clients);
    enter_folder();
    struct store *store = open_store();
    (void)create(store, "before", "key", "value");
    require_version(store, ONCE_CLIENTS_SINCE);
    for (unsigned first = 0; first < count; first++) {
        char key[] = {(char)('a' + first), 0};
        sender = clients[first];
        expect_first(store, "before", 1);
        (void)del(store, "key", 3);
        uint64_t index = create(store, key, "key", "value").revision;
        for (unsigned other = 0; other < count; other++) {
            sender = clients[other];
            (void)create(store, key, "key", "value");
            ck_assert_uint_eq(last.status,
                              other == first ? PROTO_STATUS_OK : PROTO_STATUS_KEY_REUSED);
            ck_assert_uint_eq(last.index, other == first ? index : 0);
        }
    }
    sender = (struct envelope){0};
    store_close(store);
    leave_folder();
}
END_TEST

START_TEST(test_once_results_survive_checkpoints_restarts_and_snapshots)
{
    static struct harness harness;
    enter_folder();
    harness_open(&harness);
    struct store *store = harness.storaged.store;
    (void)put(store, "other", 5, "v", 1);
    ck_assert_uint_eq(create(store, "first", "key", "value").revision, 2);
    expect_first(store, "first", 2);
    (void)del(store, "key", 3);
    expect_first(store, "first", 2); /* it is not created again */
    struct tree_record record;
    ck_assert_int_eq(store_get(store, (struct bytes){TEXT("key")}, &record), STORE_NOT_FOUND);
    checkpoint(store);
    expect_first(store, "first", 2);
    harness_close(&harness);
    harness_open(&harness);
    expect_first(harness.storaged.store, "first", 2);
    struct capture *capture = capture_new(&harness);
    harness_close(&harness);
    leave_folder();
    enter_folder();
    harness_open(&harness); /* another node */
    harness_install(&harness, capture);
    harness_check_is(&harness, capture);
    expect_first(harness.storaged.store, "first", 2);
    capture_free(capture);
    harness_close(&harness);
    check_clean();
    leave_folder();
}
END_TEST

START_TEST(test_once_refusals_are_results)
{
    enter_folder();
    struct store *store = open_store();
    (void)put(store, "key", 3, "v", 1);
    ck_assert_uint_eq(create(store, "k", "key", "value").status, PROTO_STATUS_CONDITION_FAILED);
    (void)del(store, "key", 3);
    ck_assert_uint_eq(create(store, "k", "key", "value").status, PROTO_STATUS_CONDITION_FAILED);
    ck_assert_uint_eq(last.index, 2);
    (void)create(store, "k", "key", "other value");
    ck_assert_uint_eq(last.status, PROTO_STATUS_KEY_REUSED);
    ck_assert_uint_eq(create(store, "k2", "key", "value").status, PROTO_STATUS_OK);
    store_close(store);
    leave_folder();
}
END_TEST

/* A transaction that reads `key` and then deletes it. */
static uint16_t read_and_delete(struct store *store, const char *once_key, const char *key)
{
    struct txn_operation operations[] = {
        {.kind = TXN_GET, .key = (const uint8_t *)key, .key_bytes = strlen(key)},
        {.kind = TXN_DELETE, .key = (const uint8_t *)key, .key_bytes = strlen(key)}};
    struct buffer command = {0};
    struct txn_result_head head;
    struct message_list list;
    txn_encode(&command, &(struct txn_lists){.thens = operations,
                                             .thens_count = 2,
                                             .result_bytes_max = TXN_RESULT_BYTES_MAX});
    send_once(store, once_key, true, &command);
    ck_assert_int_eq(txn_result_decode(&(struct wire_reader){last.result, last.result_bytes, false},
                                       &head, &list),
                     0);
    buffer_free(&command);
    return head.status;
}

START_TEST(test_once_transactions_must_have_small_results)
{
    struct tree_record record;
    enter_folder();
    struct store *store = open_store();
    fill_value(value, sizeof(value), 1);
    (void)put(store, "small", 5, value, 50000);
    uint8_t *large = memory_new_zeroed(1, ONCE_RESULT_BYTES_MAX);
    (void)put(store, "large", 5, large, ONCE_RESULT_BYTES_MAX);
    for (unsigned i = 0; i < 2; i++) {
        ck_assert_uint_eq(read_and_delete(store, "k1", "small"), PROTO_STATUS_OK);
        ck_assert_uint_gt(last.result_bytes, 50000);
        ck_assert_ptr_nonnull(memmem(last.result, last.result_bytes, value, 50000));
        ck_assert_uint_eq(read_and_delete(store, "k2", "large"), PROTO_STATUS_TOO_LARGE);
    }
    ck_assert_int_eq(store_get(store, (struct bytes){TEXT("large")}, &record), 0);
    free(large);
    store_close(store);
    leave_folder();
}
END_TEST

START_TEST(test_once_commands_inside_are_checked)
{
    struct once once = {.key = (const uint8_t *)"k", .key_bytes = 1};
    struct buffer inner = {0}, outer = {0};
    enter_folder();
    struct store *store = open_store();
    forget_encode(&inner, &(struct forget){5});
    send_once(store, "k", true, &inner);
    ck_assert_uint_eq(last.status, PROTO_STATUS_BAD_REQUEST);
    for (unsigned i = 0; i < 1000000; i++) /* must not use up the stack */
        once_encode(&outer, &once);
    send_once(store, "k", true, &outer);
    ck_assert_uint_eq(last.status, PROTO_STATUS_BAD_REQUEST);
    inner.length = 0;
    send_once(store, "k", true, &inner);
    ck_assert_uint_eq(last.status, PROTO_STATUS_BAD_REQUEST);
    buffer_free(&inner);
    buffer_free(&outer);
    store_close(store);
    leave_folder();
}
END_TEST

/* ---- forgetting ---- */

START_TEST(test_once_results_are_deleted_in_steps)
{
    uint8_t before[16];
    char key[32];
    struct store_status status;
    enter_folder();
    struct store *store = open_store();
    (void)put(store, "key", 3, "v", 1);
    store_fill_status(store, &status);
    memcpy(before, status.state_hash, sizeof(before));
    for (unsigned i = 0; i < 2 * ONCE_FORGET_MAX + 10; i++) {
        snprintf(key, sizeof(key), "%u", i * 7919);
        (void)create(store, key, "key", "value"); /* refused, but with a result */
    }
    uint64_t end = store_applied_index(store);
    forget(store, end - 5);
    ck_assert(once_has_older(store, 1 + ONCE_FORGET_MAX + 1));
    ck_assert(!once_has_older(store, 1 + ONCE_FORGET_MAX));
    forget(store, end - 5);
    ck_assert(once_has_older(store, end - 5));
    forget(store, end - 5);
    ck_assert(!once_has_older(store, end - 5));
    ck_assert(once_has_older(store, end - 4));
    (void)create(store, key, "key", "value");
    ck_assert_uint_eq(last.index, end); /* the newest result is still there */
    forget(store, end);
    store_fill_status(store, &status);
    ck_assert_mem_eq(status.state_hash, before, sizeof(before)); /* nothing is left */
    store_close(store);
    leave_folder();
}
END_TEST

START_TEST(test_once_results_on_a_full_disk_are_not_stored)
{
    struct buffer command = {0};
    enter_folder();
    struct store *store = open_store();
    command_encode(&command, &(struct command){.operation = COMMAND_DELETE,
                                               .key = (const uint8_t *)"key",
                                               .key_bytes = 3});
    send_once(store, "k", false, &command);
    ck_assert_uint_eq(last.status, PROTO_STATUS_OK);
    ck_assert(!once_has_older(store, UINT64_MAX));
    send_once(store, "k", true, &command);
    ck_assert_uint_eq(last.index, 2);
    send_once(store, "k", false, &command); /* but a stored one is found */
    ck_assert_uint_eq(last.index, 2);
    buffer_free(&command);
    store_close(store);
    leave_folder();
}
END_TEST

static struct caller caller;

static void begin_leadership(uint64_t leadership)
{
    struct buffer body = {0};
    lease_poll_encode(&body, &(struct lease_poll){.leadership = leadership});
    caller_send(&caller, PROTO_LEASE_POLL, &body);
    buffer_free(&body);
    /* LEASE_POLL has no reply yet, but calls are served in order. */
    struct answer status;
    harness_call(&caller.harness, caller.client, PROTO_STORE_STATUS,
                 status_request_message(&(struct status_request){0}), &status);
    loop_again(caller.harness.storaged.loop);
    HARNESS_UNTIL(&caller.harness, status.is_there);
    answer_free(&status);
}

static void pass_minutes(unsigned minutes)
{
    for (unsigned i = 0; i < minutes; i++) {
        ck_assert(!caller.answer.is_there);
        expiry_on_minute(caller.harness.storaged.expiry);
        loop_turn(caller.harness.storaged.loop, 5);
    }
}

START_TEST(test_once_results_are_reported_when_they_are_old)
{
    struct message_list list;
    struct propose_record record;
    struct forget forget;
    caller_open_as(&caller, PROTO_ROLE_RAFTD);
    (void)create(caller_store(&caller), "k", "key", "value");
    begin_leadership(1);
    (void)create(caller_store(&caller), "k2", "key", "value");
    pass_minutes(EXPIRY_RESULT_MINUTES - 1);
    begin_leadership(2); /* the new leader does not know how old the results are */
    struct wire_reader to_first = answer_body(&caller.answer, PROTO_LEASE_POLLED);
    ck_assert_int_eq(propose_decode(&to_first, &list), 0);
    ck_assert_uint_eq(list.left, 0);
    answer_free(&caller.answer);
    caller.answer.is_there = false;
    pass_minutes(EXPIRY_RESULT_MINUTES);
    HARNESS_UNTIL(&caller.harness, caller.answer.is_there);
    struct wire_reader reply = answer_body(&caller.answer, PROTO_LEASE_POLLED);
    ck_assert_int_eq(propose_decode(&reply, &list), 0);
    ck_assert(propose_next(&list, &record));
    ck_assert_int_eq(forget_decode(record.command, record.command_bytes, &forget), 0);
    ck_assert_uint_eq(forget.index, 2);
    ck_assert(record.may_use_reserve);
    caller_close(&caller);
}
END_TEST

/* Returns whether the ACQUIRE within so many pairs of ONCE and WITH_CLIENT was applied. */
static bool acquires_within(struct store *store, unsigned depth)
{
    struct buffer bytes = {0};
    for (unsigned i = 0; i < depth; i++) {
        once_encode(&bytes, &(struct once){.key = (const uint8_t *)"k", .key_bytes = 1});
        with_client_encode(&bytes, &(struct with_client){TEXT("ann")});
    }
    lock_command_encode(&bytes,
                        &(struct lock_command){COMMAND_ACQUIRE_LOCK, true, {5000}, TEXT("l")});
    (void)apply_bytes(store, &bytes);
    buffer_free(&bytes);
    struct bytes answer = store_txn_result(store);
    uint16_t status = wire_load_u16(answer.bytes + answer.length - COMMAND_RESULT_BYTES);
    bool has_acquired = store_locks_index(store) == store_applied_index(store);
    ck_assert_uint_eq(status, has_acquired ? PROTO_STATUS_OK : PROTO_STATUS_BAD_REQUEST);
    return has_acquired;
}

START_TEST(test_once_nesting_cannot_overflow_the_stack)
{
    enum { PAIR_BYTES = 15 };
    enter_folder();
    struct store *store = open_store();
    ck_assert(!acquires_within(store, LIMIT_VALUE_BYTES_CAP / PAIR_BYTES));
    ck_assert(!acquires_within(store, ONCE_DEPTH_MAX + 1));
    ck_assert(acquires_within(store, ONCE_DEPTH_MAX));
    store_close(store);
    leave_folder();
}
END_TEST

UNIT_MAIN("once", test_once_results_belong_to_their_client,
          test_once_nesting_cannot_overflow_the_stack,
          test_once_results_survive_checkpoints_restarts_and_snapshots,
          test_once_refusals_are_results, test_once_transactions_must_have_small_results,
          test_once_commands_inside_are_checked, test_once_results_are_deleted_in_steps,
          test_once_results_on_a_full_disk_are_not_stored,
          test_once_results_are_reported_when_they_are_old)
