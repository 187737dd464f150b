/* The memory of large commands: the pages that they keep, and the key budget. */
#include "tests/unit/storaged/fixture.h"

#include "proto/commands/envelope.h"
#include "proto/commands/eval.h"
#include "proto/commands/key_budget.h"
#include "proto/commands/lease.h"
#include "proto/commands/txn.h"
#include "storaged/store/leases.h"

#include <sys/param.h>

#define KEYS (4 * PAGER_VERIFIED_PAGES_SOFT) /* two fill a leaf */
#define RANGES 16u                           /* none has enough pages to release them by itself */
#define LEASE 7u

static struct store *store;
static struct buffer command;
static struct envelope envelope = {.key_budget = KEY_BUDGET_MAX};
static uint16_t expected_status;
static uint64_t peak_pages;
static uint32_t bounds[RANGES + 1];

static void note_pages(void *context)
{
    (void)context;
    peak_pages = MAX(peak_pages, pager_verified_pages(store_pager(store)));
}

static void run(void)
{
    struct buffer bytes = {0};
    struct command_result result;
    envelope_encode(&bytes, &envelope);
    buffer_append(&bytes, command.bytes, command.length);
    struct apply_entry entry = {1, ENTRY_COMMAND, bytes.bytes, bytes.length};
    ck_assert_int_eq(store_apply(store, &entry, &result), 0);
    struct bytes answer = store_txn_result(store);
    ck_assert_uint_eq(answer.length ? wire_load_u16(answer.bytes) : result.status, expected_status);
    buffer_free(&bytes);
    buffer_free(&command);
}

/* All keys have the lease, and all pages are in the file. */
static void begin(size_t key_bytes, size_t value_bytes)
{
    static uint8_t key[LIMIT_KEY_BYTES_CAP];
    enter_folder();
    store = open_store_without_history();
    lease_grant_as_encode(&command, &(struct lease_grant_as){.ttl_ms = 5000, .id = LEASE});
    run();
    for (uint32_t i = 0; i < KEYS; i++) {
        wire_store_u32(key, __builtin_bswap32(i));
        command_encode(&command, &(struct command){COMMAND_PUT, .key = key, .key_bytes = key_bytes,
                                                   .value = value, .value_bytes = value_bytes,
                                                   .lease.id = LEASE});
        run();
    }
    for (uint32_t i = 0; i <= RANGES; i++)
        bounds[i] = __builtin_bswap32(i * (KEYS / RANGES));
    checkpoint(store);
    store_on_progress(store, note_pages, NULL);
    peak_pages = 0;
}

static void end(uint64_t keys)
{
    note_pages(NULL);
    ck_assert_uint_gt(peak_pages, PAGER_VERIFIED_PAGES_SOFT / 2);
    ck_assert_uint_lt(peak_pages, PAGER_VERIFIED_PAGES_SOFT + 200);
    ck_assert_uint_eq(store_keys(store), keys);
    store_close(store);
    leave_folder();
}

static void run_on_ranges(struct eval_item item)
{
    eval_put_head(&command, &(struct eval_head){0}, 1 + RANGES);
    eval_put_item(&command, &(struct eval_item){.kind = EVAL_BEGIN});
    item.flags = EVAL_HAS_END;
    item.branch = eval_then(0);
    item.key_bytes = item.end_bytes = sizeof(*bounds);
    for (uint32_t i = 0; i < RANGES; i++) {
        item.key = (const uint8_t *)&bounds[i];
        item.end = (const uint8_t *)&bounds[i + 1];
        eval_put_item(&command, &item);
    }
    run();
}

START_TEST(test_memory_of_a_lease_end)
{
    begin(LIMIT_KEY_BYTES_CAP, 0);
    lease_revoke_encode(&command, &(struct lease_revoke){.id = LEASE});
    run();
    end(0);
}
END_TEST

static void note_key(void *context, struct bytes key)
{
    (void)key;
    note_pages(context);
}

START_TEST(test_memory_of_a_walk_over_a_lease)
{
    begin(LIMIT_KEY_BYTES_CAP, 0);
    ck_assert_int_eq(leases_walk_keys(store, LEASE, UINT32_MAX, note_key, NULL), 0);
    end(KEYS);
}
END_TEST

START_TEST(test_memory_of_a_range_with_short_keys)
{
    begin(4, 1900);
    txn_encode(&command,
               &(struct txn_lists){.thens = &(struct txn_operation){.kind = TXN_DELETE_RANGE},
                                   .thens_count = 1,
                                   .result_bytes_max = TXN_RESULT_BYTES_MAX});
    run();
    end(0);
}
END_TEST

START_TEST(test_memory_of_many_small_ranges)
{
    begin(4, 1900);
    run_on_ranges((struct eval_item){EVAL_COMPARE, .target = EVAL_VALUE, .orders = EVAL_ANY_ORDER});
    run_on_ranges((struct eval_item){EVAL_DELETE});
    end(0);
}
END_TEST

START_TEST(test_memory_lowers_the_key_budget)
{
    static const struct {
        uint64_t memory_mib, file_mib;
        uint32_t budget;
    } rows[] = {{0, 9000, 262144}, {1, 1, 1024},        {128, 1, 1024},    {256, 0, 12288},
                {256, 24, 262144}, {256, 25, 12288},    {512, 72, 262144}, {512, 73, 36864},
                {810, 900, 65472}, {811, 9000, 262144}, {2048, 0, 262144}};
    for (unsigned i = 0; i < sizeof(rows) / sizeof(*rows); i++)
        ck_assert_uint_eq(key_budget_of_memory(rows[i].memory_mib << 20, rows[i].file_mib << 20),
                          rows[i].budget);
}
END_TEST

/* Spreads leased keys over the ranges of run_on_ranges. The first one is `more` bytes longer. */
static void put_keys(uint32_t count, size_t key_bytes, size_t more)
{
    static uint8_t key[LIMIT_KEY_BYTES_CAP];
    for (uint32_t i = 0; i < count; i++) {
        wire_store_u32(key, __builtin_bswap32(i % (KEYS / RANGES * RANGES)));
        wire_store_u32(key + 4, i);
        command_encode(&command, &(struct command){COMMAND_PUT, .key = key,
                                                   .key_bytes = key_bytes + (i ? 0 : more),
                                                   .lease.id = LEASE});
        run();
    }
}

static void revoke_lease(bool is_expired)
{
    lease_revoke_encode(&command, &(struct lease_revoke){.id = LEASE, .is_expired = is_expired});
    run();
}

/* These are results of commands, so they never change. */
START_TEST(test_short_keys_may_take_the_memory_of_the_longest)
{
    enum { COUNT = 18432, KEY_BYTES = 896 }; /* (896 + 128) * 18,432 = (1,024 + 128) * 16,384 */
    begin(4, 0);
    run_on_ranges((struct eval_item){EVAL_DELETE});
    envelope = (struct envelope){.key_budget = KEY_BUDGET_MIN, .short_key_budget = COUNT};
    put_keys(COUNT, KEY_BYTES, 0);
    envelope.short_key_budget = COUNT - 1;
    expected_status = PROTO_STATUS_TOO_LARGE;
    revoke_lease(false);
    run_on_ranges((struct eval_item){EVAL_DELETE});
    envelope.short_key_budget = COUNT;
    expected_status = PROTO_STATUS_OK;
    run_on_ranges((struct eval_item){EVAL_DELETE});
    put_keys(COUNT, KEY_BYTES, 1);
    expected_status = PROTO_STATUS_TOO_LARGE;
    revoke_lease(false);
    run_on_ranges((struct eval_item){EVAL_DELETE});
    expected_status = PROTO_STATUS_OK;
    revoke_lease(true);
    revoke_lease(true);
    ck_assert_uint_eq(store_keys(store), COUNT - 2 * KEY_BUDGET_MIN);
    store_close(store);
    leave_folder();
}
END_TEST

UNIT_MAIN("large_commands", test_memory_of_a_lease_end, test_memory_of_a_walk_over_a_lease,
          test_memory_of_a_range_with_short_keys, test_memory_of_many_small_ranges,
          test_memory_lowers_the_key_budget, test_short_keys_may_take_the_memory_of_the_longest)
