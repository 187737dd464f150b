/* Leases: what happens to their keys, and when they expire. */
#include "tests/unit/storaged/caller.h"

#include "proto/commands/envelope.h"
#include "proto/commands/key_budget.h"
#include "proto/commands/lease.h"
#include "proto/commands/lock.h"
#include "proto/commands/txn.h"
#include "proto/reads/watch.h"
#include "storaged/store/leases.h"
#include "storaged/store/locks.h"
#include "storaged/store/system.h"
#include "tests/unit/injected_clock.h"

static uint32_t key_budget; /* of the next commands of apply_bytes */

static struct command_result apply_bytes(struct store *store, const struct buffer *command)
{
    struct command_result result;
    struct buffer bytes = {0};
    if (key_budget)
        envelope_encode(&bytes, &(struct envelope){.key_budget = key_budget});
    buffer_append(&bytes, command->bytes, command->length);
    struct apply_entry entry = {
        .term = 1, .kind = ENTRY_COMMAND, .data = bytes.bytes, .data_bytes = bytes.length};
    ck_assert_int_eq(store_apply(store, &entry, &result), 0);
    buffer_free(&bytes);
    return result;
}

static uint64_t grant(struct store *store, uint64_t ttl_ms)
{
    struct buffer bytes = {0};
    lease_grant_encode(&bytes, &(struct lease_grant){ttl_ms});
    uint64_t id = apply_bytes(store, &bytes).revision;
    buffer_free(&bytes);
    ck_assert_uint_gt(id, 0);
    return id;
}

static uint16_t revoke_lease(struct store *store, uint64_t id, bool is_expired)
{
    struct buffer bytes = {0};
    lease_revoke_encode(&bytes, &(struct lease_revoke){id, is_expired});
    uint16_t status = apply_bytes(store, &bytes).status;
    buffer_free(&bytes);
    return status;
}

static uint16_t put_with(struct store *store, const char *key, uint64_t lease, uint64_t ttl_ms)
{
    struct command command = {.operation = COMMAND_PUT,
                              .key = (const uint8_t *)key,
                              .key_bytes = strlen(key),
                              .value = (const uint8_t *)"v",
                              .value_bytes = 1,
                              .lease = {lease, ttl_ms}};
    return apply(store, &command).status;
}

static bool exists(struct store *store, const char *key)
{
    struct tree_record record;
    return !store_get(store, (struct bytes){(const uint8_t *)key, strlen(key)}, &record);
}

static uint32_t keys_of(struct store *store, uint64_t id)
{
    struct lease_info lease;
    ck_assert_int_eq(leases_find(store, id, &lease), 0);
    ck_assert_uint_eq(lease.id, id);
    return lease.keys_count;
}

/* ---- keys ---- */

START_TEST(test_leases_delete_their_keys)
{
    uint8_t before[16];
    struct store_status status;
    enter_folder();
    struct store *store = open_store();
    (void)put(store, "other", 5, "v", 1);
    store_fill_status(store, &status);
    memcpy(before, status.state_hash, sizeof(before));
    uint64_t id = grant(store, 5000), second = grant(store, 5000);
    ck_assert_uint_eq(put_with(store, "a", id, 0), PROTO_STATUS_OK);
    ck_assert_uint_eq(put_with(store, "b", id, 0), PROTO_STATUS_OK);
    ck_assert_uint_eq(put_with(store, "c", second, 0), PROTO_STATUS_OK);
    ck_assert_uint_eq(put_with(store, "d", id + 1, 0), PROTO_STATUS_NO_LEASE);
    ck_assert(!exists(store, "d"));
    ck_assert_uint_eq(keys_of(store, id), 2);
    ck_assert_uint_eq(revoke_lease(store, id, true), PROTO_STATUS_OK);
    ck_assert_uint_eq(revoke_lease(store, id, true),
                      PROTO_STATUS_NO_LEASE); /* a repeated command */
    ck_assert(!exists(store, "a") && !exists(store, "b") && exists(store, "c"));
    const struct history *history = store_history(store);
    const struct history_change *last =
        history_at(history, history_find(history, UINT64_MAX, 0) - 1);
    ck_assert_uint_eq(last->change.kind, WATCH_EXPIRE);
    ck_assert_uint_eq(last->change.ordinal, 2); /* both keys in one entry */
    ck_assert_uint_eq(revoke_lease(store, second, false), PROTO_STATUS_OK);
    store_fill_status(store, &status);
    ck_assert_mem_eq(status.state_hash, before, sizeof(before)); /* nothing is left */
    store_close(store);
    leave_folder();
}
END_TEST

START_TEST(test_leases_lose_keys_that_are_written_again_or_deleted)
{
    enter_folder();
    struct store *store = open_store();
    uint64_t id = grant(store, 5000), second = grant(store, 5000);
    for (unsigned i = 0; i < 4; i++)
        ck_assert_uint_eq(put_with(store, (const char *const[]){"a", "b", "c", "d"}[i], id, 0),
                          PROTO_STATUS_OK);
    (void)put(store, "a", 1, "v", 1); /* has no lease any more */
    (void)del(store, "b", 1);
    ck_assert_uint_eq(put_with(store, "c", second, 0), PROTO_STATUS_OK);
    ck_assert_uint_eq(keys_of(store, id), 1);
    ck_assert_uint_eq(revoke_lease(store, id, false), PROTO_STATUS_OK);
    ck_assert(exists(store, "a") && exists(store, "c") && !exists(store, "d"));
    store_close(store);
    leave_folder();
}
END_TEST

START_TEST(test_leases_of_single_keys_end_with_them)
{
    struct lease_info lease;
    enter_folder();
    struct store *store = open_store();
    ck_assert_uint_eq(put_with(store, "a", 0, 5000), PROTO_STATUS_OK);
    ck_assert_int_eq(leases_find(store, 0, &lease), 0);
    uint64_t first = lease.id;
    ck_assert_uint_eq(put_with(store, "b", first, 0), PROTO_STATUS_NO_LEASE); /* it belongs to a */
    ck_assert_uint_eq(put_with(store, "a", 0, 7000), PROTO_STATUS_OK);
    ck_assert_int_eq(leases_find(store, 0, &lease), 0);
    ck_assert_uint_gt(lease.id, first);
    ck_assert_uint_eq(lease.ttl_ms, 7000);
    ck_assert_uint_eq(revoke_lease(store, first, true),
                      PROTO_STATUS_NO_LEASE); /* expired too late */
    ck_assert(exists(store, "a"));
    ck_assert_uint_eq(revoke_lease(store, lease.id, true), PROTO_STATUS_OK);
    ck_assert(!exists(store, "a"));
    ck_assert_uint_eq(put_with(store, "a", 0, 5000), PROTO_STATUS_OK);
    (void)del(store, "a", 1);
    ck_assert_int_eq(leases_find(store, 0, &lease), STORE_NOT_FOUND);
    store_close(store);
    leave_folder();
}
END_TEST

/* ---- limits ---- */

/* Writes keys FIRST to FIRST + COUNT - 1 with this lease in one transaction, whose status is
 * returned. */
static uint16_t put_many(struct store *store, uint32_t first, uint32_t count,
                         struct key_lease lease)
{
    struct txn_operation puts[LIMIT_TXN_OPERATIONS_MAX];
    uint32_t keys[LIMIT_TXN_OPERATIONS_MAX];
    struct txn_result_head head;
    struct message_list list;
    struct buffer bytes = {0};
    for (uint32_t i = 0; i < count; i++) {
        keys[i] = __builtin_bswap32(first + i);
        puts[i] = (struct txn_operation){.kind = TXN_PUT,
                                         .key = (const uint8_t *)&keys[i],
                                         .key_bytes = sizeof(keys[i]),
                                         .lease = lease};
    }
    txn_encode(&bytes, &(struct txn_lists){.thens = puts,
                                           .thens_count = count,
                                           .result_bytes_max = TXN_RESULT_BYTES_MAX});
    (void)apply_bytes(store, &bytes);
    buffer_free(&bytes);
    struct bytes result = store_txn_result(store);
    ck_assert_int_eq(
        txn_result_decode(&(struct wire_reader){result.bytes, result.length, false}, &head, &list),
        0);
    return head.status;
}

static uint16_t delete_all(struct store *store)
{
    struct txn_operation range = {.kind = TXN_DELETE_RANGE};
    struct txn_result_head head;
    struct message_list list;
    struct buffer bytes = {0};
    txn_encode(&bytes, &(struct txn_lists){.thens = &range,
                                           .thens_count = 1,
                                           .result_bytes_max = TXN_RESULT_BYTES_MAX});
    (void)apply_bytes(store, &bytes);
    buffer_free(&bytes);
    struct bytes result = store_txn_result(store);
    ck_assert_int_eq(
        txn_result_decode(&(struct wire_reader){result.bytes, result.length, false}, &head, &list),
        0);
    return head.status;
}

START_TEST(test_leases_have_a_limited_number_of_keys)
{
    enum { MAX = LIMIT_LEASE_KEYS_MAX, HALF = MAX / 2 };
    enter_folder();
    struct store *store = open_store();
    uint64_t first = grant(store, 5000), second = grant(store, 5000);
    ck_assert_uint_eq(put_many(store, 0, MAX, (struct key_lease){.id = first}), PROTO_STATUS_OK);
    ck_assert_uint_eq(put_with(store, "a", first, 0), PROTO_STATUS_NO_LEASE);
    ck_assert(!exists(store, "a"));
    /* The lease is full, but has these keys already. */
    ck_assert_uint_eq(put_many(store, HALF, HALF, (struct key_lease){.id = first}),
                      PROTO_STATUS_OK);
    /* One more than the other lease can have; nothing is changed. */
    ck_assert_uint_eq(put_with(store, "a", second, 0), PROTO_STATUS_OK);
    ck_assert_uint_eq(put_many(store, 0, MAX, (struct key_lease){.id = second}),
                      PROTO_STATUS_NO_LEASE);
    ck_assert_uint_eq(keys_of(store, first), MAX);
    ck_assert_uint_eq(keys_of(store, second), 1);
    ck_assert_uint_eq(delete_all(store), PROTO_STATUS_TOO_LARGE); /* too many keys with a lease */
    (void)del(store, "a", 1);
    ck_assert_uint_eq(delete_all(store), PROTO_STATUS_OK);
    ck_assert_uint_eq(keys_of(store, first), 0);
    store_close(store);
    check_clean();
    leave_folder();
}
END_TEST

START_TEST(test_leases_have_a_limited_number)
{
    struct bytes number = {(const uint8_t *)"N", 1}; /* leases.h */
    uint8_t bytes[8];
    uint64_t count;
    enter_folder();
    struct store *store = open_store();
    uint64_t id = grant(store, 5000);
    wire_store_u64(bytes, LIMIT_LEASES_MAX - 2);
    ck_assert_int_eq(system_put(store, number, 0, (struct bytes){bytes, 8}), 0);
    ck_assert_uint_eq(put_many(store, 0, 3, (struct key_lease){.ttl_ms = 5000}),
                      PROTO_STATUS_LEASES_FULL);
    ck_assert_uint_eq(put_many(store, 0, 2, (struct key_lease){.ttl_ms = 5000}), PROTO_STATUS_OK);
    ck_assert_uint_eq(put_with(store, "a", 0, 5000), PROTO_STATUS_LEASES_FULL);
    struct buffer command = {0};
    lease_grant_encode(&command, &(struct lease_grant){5000});
    ck_assert_uint_eq(apply_bytes(store, &command).status, PROTO_STATUS_LEASES_FULL);
    buffer_free(&command);
    ck_assert_uint_eq(revoke_lease(store, id, false), PROTO_STATUS_OK);
    ck_assert_uint_eq(put_with(store, "a", 0, 5000), PROTO_STATUS_OK);
    ck_assert_int_eq(leases_count(store, &count), 0);
    ck_assert_uint_eq(count, LIMIT_LEASES_MAX);
    store_close(store);
    leave_folder();
}
END_TEST

/* ---- time ---- */

static struct caller caller;

static void send_use(uint64_t leadership, uint64_t id, enum lease_action action)
{
    struct lease_use use = {leadership, 0, {action, id}};
    struct buffer body = {0};
    lease_use_encode(&body, &use);
    caller_send(&caller, PROTO_LEASE_USE, &body);
    buffer_free(&body);
}

static struct lease_reply use(uint64_t leadership, uint64_t id, enum lease_action action)
{
    struct lease_reply reply;
    struct message_list keys;
    send_use(leadership, id, action);
    HARNESS_UNTIL(&caller.harness, caller.answer.is_there);
    struct wire_reader body = answer_body(&caller.answer, PROTO_LEASE_USED);
    ck_assert_int_eq(lease_ok_decode(&body, &reply, &keys), 0);
    return reply;
}

/* Waits until storaged reports an expired lease, and returns the id. */
static uint64_t wait_expired(uint64_t leadership)
{
    struct message_list list = caller_await_report(&caller, leadership);
    struct propose_record record;
    struct lease_revoke found;
    ck_assert(propose_next(&list, &record));
    ck_assert_int_eq(lease_revoke_decode(record.command, record.command_bytes, &found), 0);
    ck_assert(found.is_expired);
    return found.id;
}

START_TEST(test_leases_expire_after_their_time_and_not_before)
{
    caller_open_as(&caller, PROTO_ROLE_RAFTD);
    struct store *store = caller_store(&caller);
    uint64_t long_id = grant(store, 600000), id = grant(store, 1000);
    ck_assert_uint_eq(put_with(store, "a", id, 0), PROTO_STATUS_OK);
    uint64_t renewed_ms = clock_monotonic_ms();
    ck_assert_uint_eq(use(7, id, LEASE_RENEW).status, PROTO_STATUS_OK);
    ck_assert_uint_eq(wait_expired(7), id);
    ck_assert_uint_ge(clock_monotonic_ms(), renewed_ms + 1000 - 1);
    ck_assert_uint_eq(use(7, id, LEASE_RENEW).status, PROTO_STATUS_NOT_FOUND); /* it is too late */
    ck_assert_uint_eq(wait_expired(7), id); /* reported again, because it was not revoked */
    ck_assert_uint_eq(revoke_lease(store, id, true), PROTO_STATUS_OK);
    struct lease_reply shown = use(7, long_id, LEASE_SHOW);
    ck_assert_uint_eq(shown.status, PROTO_STATUS_OK);
    ck_assert_uint_eq(shown.ttl_ms, 600000);
    ck_assert_uint_lt(shown.remaining_ms, 600000);
    caller_close(&caller);
}
END_TEST

/* A new leader does not know when a short lease was renewed last. */
START_TEST(test_leases_get_their_full_time_with_each_leadership)
{
    caller_open_as(&caller, PROTO_ROLE_RAFTD);
    clock_stop_after_ms(0);
    struct store *store = caller_store(&caller);
    uint64_t id = grant(store, 1000);
    ck_assert_uint_eq(use(1, id, LEASE_SHOW).status, PROTO_STATUS_OK);
    caller_count_leases(&caller, 1);
    clock_advance_us(501000);
    ck_assert_uint_le(use(1, id, LEASE_SHOW).remaining_ms, 500);
    ck_assert_uint_gt(use(2, id, LEASE_SHOW).remaining_ms, 900);
    clock_advance_us(201000);
    ck_assert_uint_le(use(1, id, LEASE_SHOW).remaining_ms,
                      800); /* a late request changes nothing */
    clock_resume();
    caller_close(&caller);
}
END_TEST

static uint64_t wait_for_lock(struct store *store)
{
    struct buffer bytes = {0};
    lock_command_encode(&bytes, &(struct lock_command){.operation = COMMAND_ACQUIRE_LOCK,
                                                       .is_waiting = true,
                                                       .ttl_ms = 600000,
                                                       .name = (const uint8_t *)"job",
                                                       .name_bytes = 3});
    uint64_t id = apply_bytes(store, &bytes).revision;
    buffer_free(&bytes);
    return id;
}

START_TEST(test_leases_above_the_key_budget_expire_in_steps)
{
    enum { STEP = KEY_BUDGET_MIN };
    caller_open_as(&caller, PROTO_ROLE_RAFTD);
    struct store *store = caller_store(&caller);
    uint64_t id = wait_for_lock(store), next = wait_for_lock(store);
    struct key_lease lease = {.id = id};
    key_budget = STEP;
    for (uint32_t i = 0; i < 3; i++)
        ck_assert_uint_eq(put_many(store, i * STEP, STEP, lease), PROTO_STATUS_OK);
    ck_assert_uint_eq(revoke_lease(store, id, false), PROTO_STATUS_TOO_LARGE);
    for (uint32_t step = 1; step < 3; step++) { /* each one under a new leader */
        ck_assert_uint_eq(revoke_lease(store, id, true), PROTO_STATUS_OK);
        ck_assert_uint_eq(keys_of(store, id), (3 - step) * STEP);
        ck_assert_uint_eq(store_keys(store), (3 - step) * STEP);
        ck_assert_uint_eq(use(step, id, LEASE_RENEW).status, PROTO_STATUS_NOT_FOUND);
        ck_assert_uint_eq(put_many(store, 0, 1, lease), PROTO_STATUS_NO_LEASE);
        ck_assert_uint_eq(revoke_lease(store, id, false), PROTO_STATUS_NO_LEASE);
        ck_assert_uint_eq(use(step, next, LEASE_SHOW).fence, 0);
        ck_assert_uint_eq(wait_expired(step), id);
    }
    ck_assert_uint_eq(revoke_lease(store, id, true), PROTO_STATUS_OK);
    ck_assert_uint_eq(store_keys(store), 0);
    ck_assert_uint_ne(use(3, next, LEASE_SHOW).fence, 0);
    key_budget = 0;
    caller_close(&caller);
}
END_TEST

START_TEST(test_leases_lose_ranges_up_to_the_key_budget)
{
    struct lease_info own;
    enter_folder();
    struct store *store = open_store();
    uint64_t first = grant(store, 5000), second = grant(store, 5000);
    const struct key_lease leases[] = {{first}, {second}, {.ttl_ms = 5000}, {first}};
    for (uint32_t i = 0; i < 4; i++)
        ck_assert_uint_eq(put_many(store, i * 500, 500, leases[i]), PROTO_STATUS_OK);
    key_budget = 1999;
    ck_assert_uint_eq(delete_all(store), PROTO_STATUS_TOO_LARGE);
    key_budget = 2000;
    ck_assert_uint_eq(delete_all(store), PROTO_STATUS_OK);
    ck_assert_uint_eq(keys_of(store, first), 0);
    ck_assert_uint_eq(keys_of(store, second), 0);
    ck_assert_int_eq(leases_find(store, second + 1, &own), STORE_NOT_FOUND);
    key_budget = 0;
    store_close(store);
    leave_folder();
}
END_TEST

START_TEST(test_leases_key_budget_follows_the_free_space)
{
    static const struct {
        uint64_t free_mib, file_mib;
        uint32_t budget;
    } rows[] = {{0, 1, 1024},   {64, 1, 1024},         {264, 100, 262144},   {263, 100, 8192},
                {263, 0, 8192}, {4159, 90000, 131072}, {4160, 90000, 262144}};
    for (unsigned i = 0; i < sizeof(rows) / sizeof(*rows); i++)
        ck_assert_uint_eq(key_budget_of_disk(rows[i].free_mib << 20, rows[i].file_mib << 20),
                          rows[i].budget);
    ck_assert_uint_eq(key_budget_limits(4096, 0).deleted, 16384);
    ck_assert_uint_eq(key_budget_limits(8192, 0).deleted, 32768);
}
END_TEST

/* The client may have left while it waited. If it has not, its node renews the lease. */
START_TEST(test_leases_that_get_a_lock_must_be_renewed_at_once)
{
    caller_open_as(&caller, PROTO_ROLE_RAFTD);
    struct store *store = caller_store(&caller);
    uint64_t owner = wait_for_lock(store), next = wait_for_lock(store);
    ck_assert_uint_gt(use(1, next, LEASE_RENEW).remaining_ms, 590000);
    ck_assert_uint_eq(revoke_lease(store, owner, false), PROTO_STATUS_OK);
    ck_assert_uint_le(use(1, next, LEASE_SHOW).remaining_ms, LOCK_CLAIM_MS_MAX);
    ck_assert_uint_gt(use(1, next, LEASE_RENEW).remaining_ms, 590000);
    caller_close(&caller);
}
END_TEST

/* The event loop takes its time at the beginning of a turn, which may last long. */
START_TEST(test_leases_get_their_time_from_the_moment_of_the_request)
{
    caller_open_as(&caller, PROTO_ROLE_RAFTD);
    clock_stop_after_ms(0);
    struct store *store = caller_store(&caller);
    (void)use(1, 1, LEASE_SHOW); /* begins the leadership */
    clock_advance_us(400000);
    uint64_t id = grant(store, 1000);
    ck_assert_uint_gt(use(1, id, LEASE_SHOW).remaining_ms, 800);
    clock_resume();
    caller_close(&caller);
}
END_TEST

/* More than get their countdown in one turn of the event loop, and more than fit one report. */
START_TEST(test_leases_of_a_new_leadership_expire_all)
{
    enum { LEASES = 3000 };
    unsigned reported = 0;
    caller_open_as(&caller, PROTO_ROLE_RAFTD);
    struct store *store = caller_store(&caller);
    uint64_t last = 0;
    for (unsigned i = 0; i < LEASES; i++)
        last = grant(store, 1000);
    uint64_t began_ms = clock_monotonic_ms();
    ck_assert_uint_eq(use(1, last, LEASE_RENEW).status, PROTO_STATUS_OK);
    while (reported < LEASES) {
        reported += caller_await_report(&caller, 1).left;
        ck_assert_uint_ge(clock_monotonic_ms(), began_ms + 1000);
    }
    ck_assert_uint_eq(reported, LEASES);
    caller_close(&caller);
}
END_TEST

/* A former leader frees its countdowns. Only that revives a lease whose time has ended. */
START_TEST(test_leases_lose_their_countdowns_after_a_minute_without_polls)
{
    caller_open_as(&caller, PROTO_ROLE_RAFTD);
    clock_stop_after_ms(0);
    uint64_t id = grant(caller_store(&caller), 1000);
    ck_assert_uint_eq(use(1, id, LEASE_END).status, PROTO_STATUS_OK);
    for (unsigned is_late = 0; is_late < 2; is_late++) {
        clock_advance_us(is_late ? 1000 : 60000000);
        expiry_on_minute(caller.harness.storaged.expiry);
        ck_assert_uint_eq(use(1, id, LEASE_SHOW).remaining_ms, is_late ? 1000 : 0);
    }
    clock_resume();
    caller_close(&caller);
}
END_TEST

UNIT_MAIN("leases", test_leases_delete_their_keys,
          test_leases_lose_keys_that_are_written_again_or_deleted,
          test_leases_of_single_keys_end_with_them, test_leases_have_a_limited_number_of_keys,
          test_leases_have_a_limited_number, test_leases_expire_after_their_time_and_not_before,
          test_leases_get_their_full_time_with_each_leadership,
          test_leases_that_get_a_lock_must_be_renewed_at_once,
          test_leases_get_their_time_from_the_moment_of_the_request,
          test_leases_above_the_key_budget_expire_in_steps,
          test_leases_lose_ranges_up_to_the_key_budget,
          test_leases_key_budget_follows_the_free_space, test_leases_of_a_new_leadership_expire_all,
          test_leases_lose_their_countdowns_after_a_minute_without_polls)
