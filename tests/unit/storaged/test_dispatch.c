#include "tests/unit/storaged/harness.h"

#include "proto/commands/lease.h"
#include "proto/commands/txn.h"
#include "proto/message.h"
#include "storaged/dispatch.h"
#include "storaged/store/private.h"

/* There is a handler for every message that messages.def addresses to storaged, and for no
 * other. */
START_TEST(test_dispatch_handles_every_message_for_storaged)
{
    for (const struct proto_entry *entry = proto_table(); entry->number; entry++) {
        bool is_for_storaged = entry->to == PROTO_ROLE_STORAGED && entry->kind != PROTO_KIND_REPLY;
        bool is_for_bus = entry->number == PROTO_SLOTS_READ;
        ck_assert_msg(storaged_handles(entry->number) == (is_for_storaged && !is_for_bus), "%s",
                      entry->name);
    }
}
END_TEST

#define LEASES 100u

static struct harness harness;

static uint64_t apply_bytes(const struct buffer *bytes)
{
    struct command_result result;
    struct apply_entry entry = {
        .term = 1, .kind = ENTRY_COMMAND, .data = bytes->bytes, .data_bytes = bytes->length};
    ck_assert_int_eq(store_apply(harness.storaged.store, &entry, &result), 0);
    return result.revision;
}

/* Creates a lease with as many keys as a transaction can write. */
static uint64_t make_lease(uint32_t number)
{
    struct txn_operation puts[LIMIT_TXN_OPERATIONS_MAX];
    uint32_t keys[LIMIT_TXN_OPERATIONS_MAX];
    struct buffer command = {0};
    lease_grant_encode(&command, &(struct lease_grant){60000});
    uint64_t lease = apply_bytes(&command);
    for (uint32_t i = 0; i < LIMIT_TXN_OPERATIONS_MAX; i++) {
        keys[i] = i * LEASES + number;
        puts[i] = (struct txn_operation){.kind = TXN_PUT,
                                         .key = (const uint8_t *)&keys[i],
                                         .key_bytes = sizeof(keys[i]),
                                         .lease = {.id = lease}};
    }
    command.length = 0;
    txn_encode(&command, &(struct txn_lists){.thens = puts,
                                             .thens_count = LIMIT_TXN_OPERATIONS_MAX,
                                             .result_bytes_max = TXN_RESULT_BYTES_MAX});
    (void)apply_bytes(&command);
    buffer_free(&command);
    return lease;
}

static void add_revoke(struct buffer *into, uint64_t lease)
{
    struct buffer command = {0};
    lease_revoke_encode(&command, &(struct lease_revoke){lease, true});
    apply_add(into, &(struct apply_entry){.term = 1,
                                          .kind = ENTRY_COMMAND,
                                          .data = command.bytes,
                                          .data_bytes = command.length});
    buffer_free(&command);
}

/* Many large leases expire at the same time. The reply has fewer results than there are entries,
 * and raftd sends the other entries again. */
START_TEST(test_dispatch_applies_entries_only_for_a_short_time)
{
    uint64_t leases[LEASES];
    struct buffer body = {0};
    struct answer answer;
    struct applied_head head;
    struct message_list results;
    enter_folder();
    harness_open(&harness);
    for (uint32_t i = 0; i < LEASES; i++)
        leases[i] = make_lease(i);
    uint64_t applied_index = store_applied_index(harness.storaged.store);
    apply_begin(&body, &(struct apply_head){applied_index + 1});
    for (uint32_t i = 0; i < LEASES; i++)
        add_revoke(&body, leases[i]);
    harness_request(&harness, PROTO_APPLY, &body, &answer);
    struct wire_reader reader = answer_body(&answer, PROTO_APPLIED);
    ck_assert_int_eq(applied_decode(&reader, &head, &results), 0);
    ck_assert_uint_eq(head.status, PROTO_STATUS_OK);
    ck_assert_uint_eq(head.applied_index, applied_index + results.left);
    ck_assert_uint_ge(results.left, 1);
    ck_assert_uint_lt(results.left, LEASES);
    answer_free(&answer);
    harness_close(&harness);
    leave_folder();
}
END_TEST

enum large_command { LARGE_VALUE, RANGE_DELETE, REVOCATION, ERASURE };

static void encode_large_command(struct buffer *into, enum large_command kind, uint64_t lease)
{
    static uint8_t large[LIMIT_VALUE_BYTES_CAP];
    struct txn_operation range = {
        .kind = TXN_DELETE_RANGE, .key = (const uint8_t *)"\xff\xff", .key_bytes = 2};
    if (kind == RANGE_DELETE)
        txn_encode(into, &(struct txn_lists){.thens = &range,
                                             .thens_count = 1,
                                             .result_bytes_max = TXN_RESULT_BYTES_MAX});
    else if (kind == REVOCATION)
        lease_revoke_encode(into, &(struct lease_revoke){lease, true});
    else if (kind == ERASURE)
        erase_history_encode(into, &(struct erase_history){ERASE_HISTORY_ALL});
    else
        command_encode(into, &(struct command){COMMAND_PUT, .key = large, .key_bytes = 1,
                                               .value = large, .value_bytes = sizeof(large)});
}

static uint16_t status_of_large_command(enum large_command kind, uint64_t lease)
{
    struct buffer command = {}, body = {};
    struct answer answer;
    struct applied_head head;
    struct message_list results;
    encode_large_command(&command, kind, lease);
    apply_begin(&body, &(struct apply_head){store_applied_index(harness.storaged.store) + 1});
    apply_add(&body, &(struct apply_entry){1, ENTRY_COMMAND, command.bytes, command.length});
    harness_request(&harness, PROTO_APPLY, &body, &answer);
    struct wire_reader reader = answer_body(&answer, PROTO_APPLIED);
    ck_assert_int_eq(applied_decode(&reader, &head, &results), 0);
    answer_free(&answer);
    buffer_free(&command);
    return head.status;
}

static uint16_t status_of_put(uint32_t key)
{
    return harness_put(&harness, &key, sizeof(key), value, sizeof(value)).status;
}

/* Begins a checkpoint that exceeds the limit on its own, as after a large delete. */
static void begin_large_checkpoint(struct store *store)
{
    for (uint32_t key = 0; !store_is_full(store); key++) {
        uint64_t own_key = key % 1000; /* the others go to the history */
        (void)put(store, &own_key, sizeof(own_key), value, sizeof(value));
    }
    ck_assert(store_checkpoint_begin(store));
}

START_TEST(test_dispatch_applies_only_small_entries_beside_a_large_checkpoint)
{
    constexpr uint64_t extra_bytes = STORE_FULL_BYTES_MIN / STORE_EXTRA_SHARE;
    constexpr uint64_t range_keys = extra_bytes / PAGE_BYTES;
    enter_folder();
    harness_open(&harness);
    struct store *store = harness.storaged.store;
    uint64_t lease = make_lease(0);
    for (uint32_t i = 0; i < range_keys; i++)
        (void)put(store, (uint32_t[]){UINT32_MAX, i}, 2 * sizeof(i), "", 0);
    begin_large_checkpoint(store);
    uint32_t puts = 0;
    for (enum large_command kind = LARGE_VALUE; kind <= ERASURE; kind++) {
        store->has_postponed_entry = false; /* as if raftd had never sent the previous one */
        ck_assert_uint_eq(status_of_put(puts++), PROTO_STATUS_OK);
        ck_assert_uint_eq(status_of_large_command(kind, lease), PROTO_STATUS_BUSY);
        /* raftd repeats the entry, but its keys are not counted again. */
        ck_assert(kind == LARGE_VALUE || !store_allowance_for(store, 0));
    }
    store->has_postponed_entry = false;
    while (status_of_put(puts) == PROTO_STATUS_OK)
        ck_assert_uint_le(++puts, extra_bytes / sizeof(value));
    ck_assert_uint_gt(puts, extra_bytes / sizeof(value) * 3 / 4);
    ck_assert_uint_eq(status_of_large_command(RANGE_DELETE, 0), PROTO_STATUS_BUSY);

    uint64_t keys = store_keys(store);
    store->has_postponed_entry = true;
    ck_assert_int_eq(store_checkpoint_write(store), 0);
    store_checkpoint_end(store);
    ck_assert_uint_eq(status_of_large_command(RANGE_DELETE, 0), PROTO_STATUS_OK);
    ck_assert_uint_eq(store_keys(store), keys - range_keys);
    checkpoint(store);
    ck_assert(!store->has_postponed_entry);
    harness_close(&harness);
    check_clean();
    leave_folder();
}
END_TEST

/* The end of a checkpoint begins to trim the history, which reports its progress to raftd. */
START_TEST(test_dispatch_stops_during_a_checkpoint_with_history_to_trim)
{
    ck_assert_int_eq(unsetenv("CONURE_COLD"), 0); /* the trimming would wait for its pages */
    enter_folder();
    harness_open(&harness);
    struct store *store = harness.storaged.store;
    for (uint32_t i = 0; i < 1000; i++) {
        fill_value(value, 2000, i);
        (void)put(store, "k", 1, value, 2000);
    }
    uint64_t applied_index = store_applied_index(store);
    checkpointer_check(harness.storaged.checkpointer);
    HARNESS_UNTIL(&harness, store_checkpoint_is_open(store));
    uint64_t history_bytes = recorder_bytes(&store->recorder);
    store_limit_history(store, PAGE_BYTES, 0);
    harness.storaged.applying_ms = 0;
    harness_close(&harness);

    check_clean();
    store = open_store();
    ck_assert_uint_eq(store_applied_index(store), applied_index);
    ck_assert_uint_lt(recorder_bytes(&store->recorder), history_bytes);
    store_close(store);
    leave_folder();
}
END_TEST

UNIT_MAIN("dispatch", test_dispatch_handles_every_message_for_storaged,
          test_dispatch_applies_entries_only_for_a_short_time,
          test_dispatch_applies_only_small_entries_beside_a_large_checkpoint,
          test_dispatch_stops_during_a_checkpoint_with_history_to_trim)
