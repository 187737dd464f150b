/* The memtable keeps its limit whatever the entries are, and however many views are open. */
#include "tests/unit/storaged/fixture.h"

#include "proto/commands/lease.h"
#include "proto/commands/txn.h"
#include "storaged/store/private.h"

#include <endian.h>

#define BATCH LIMIT_TXN_OPERATIONS_MAX
#define TABLE_BYTES (2u << 20)
#define SPLIT_BYTES (8 * PAGE_BYTES) /* the last record that fits may copy and split its path */

static struct store *store;
static uint64_t peak_bytes;

/* With the old pages that views hold. */
static uint64_t memory_bytes(void)
{
    return pager_dirty_bytes(pager_memory(store->pager));
}

static void begin(uint64_t table_bytes)
{
    enter_folder();
    store = open_store_without_history();
    store_use_memtable(store);
    store->memtable.bytes_max = table_bytes; /* until the next checkpoint */
    peak_bytes = 0;
}

static void end(void)
{
    checkpoint(store);
    store_close(store);
    check_clean();
    leave_folder();
}

/* Frees the command. */
static uint64_t apply_and_measure(struct buffer *command)
{
    struct command_result result;
    struct apply_entry entry = {
        .term = 1, .kind = ENTRY_COMMAND, .data = command->bytes, .data_bytes = command->length};
    ck_assert_int_eq(store_apply(store, &entry, &result), 0);
    buffer_free(command);
    peak_bytes = memory_bytes() > peak_bytes ? memory_bytes() : peak_bytes;
    return result.revision;
}

static void transact(const struct txn_operation *operations, uint32_t count)
{
    struct buffer command = {0};
    txn_encode(&command, &(struct txn_lists){.thens = operations,
                                             .thens_count = count,
                                             .result_bytes_max = TXN_RESULT_BYTES_MAX});
    (void)apply_and_measure(&command);
}

/* The keys of each batch are scattered over the whole tree. */
static void put_batch(uint32_t batch, size_t value_bytes, uint64_t lease)
{
    static struct txn_operation puts[BATCH];
    static uint32_t keys[BATCH];
    for (uint32_t i = 0; i < BATCH; i++) {
        keys[i] = htobe32((batch * BATCH + i) * 2654435761u);
        puts[i] = (struct txn_operation){.kind = TXN_PUT,
                                         .key = (uint8_t *)&keys[i],
                                         .key_bytes = sizeof(*keys),
                                         .value = value,
                                         .value_bytes = value_bytes,
                                         .lease.id = lease};
    }
    transact(puts, BATCH);
}

/* Moving small records frees less memory than large ones need. */
START_TEST(test_memory_is_limited_in_transactions_and_after_a_restart)
{
    begin(TABLE_BYTES);
    for (uint32_t i = 0; i < 100; i++) {
        put_batch(i, 1, 0);
        ck_assert_uint_lt(memory_bytes(), TABLE_BYTES); /* the next entry finds space */
    }
    ck_assert_uint_gt(peak_bytes, TABLE_BYTES * 9 / 10);
    for (uint32_t i = 100; i < 105; i++)
        put_batch(i, 1900, 0);
    ck_assert_uint_le(peak_bytes, TABLE_BYTES + SPLIT_BYTES);
    checkpoint(store);
    store_close(store);
    store = open_store();
    ck_assert_uint_eq(store_keys(store), 105 * BATCH);
    ck_assert_uint_gt(memory_bytes(), 0);
    ck_assert_uint_le(memory_bytes(), TABLE_BYTES * 9 / 8); /* the leaves are split differently */
    end();
}
END_TEST

enum { BATCHES = 32 };
static uint64_t leases[BATCHES];

static void overwrite(uint8_t step)
{
    put_batch(step, 100, 0);
}

static void revoke_lease(uint8_t step)
{
    struct buffer command = {0};
    lease_revoke_encode(&command, &(struct lease_revoke){.id = leases[step]});
    (void)apply_and_measure(&command);
}

static void delete_range(uint8_t step)
{
    uint8_t from = (uint8_t)(step * 7), until = (uint8_t)(from + 7);
    transact(&(struct txn_operation){TXN_DELETE_RANGE, &from, &until, 1, 1, {0}}, 1);
}

/* Each entry has to copy the pages that it changes, because another view has begun. */
static void check_with_views(void (*change)(uint8_t step))
{
    struct view *views[BATCHES];
    begin(TABLE_BYTES);
    for (unsigned i = 0; i < BATCHES; i++) {
        struct buffer command = {0};
        lease_grant_encode(&command, &(struct lease_grant){LIMIT_TTL_MS_MAX});
        leases[i] = apply_and_measure(&command);
        put_batch(i, 100, leases[i]);
    }
    for (unsigned i = 0; i < BATCHES; i++) {
        ck_assert_int_eq(store_view(store, UINT64_MAX, &views[i]), 0);
        change((uint8_t)(BATCHES - 1 - i));
        ck_assert(memcmp(view_state(views[i])->state_hash, store->state_hash, 16) != 0);
    }
    ck_assert_uint_le(peak_bytes, 2 * TABLE_BYTES);
    for (unsigned i = 0; i < BATCHES; i++)
        view_close(views[i]);
    for (unsigned i = 0; i < BATCHES; i++)
        (void)del(store, "none", 4);
    ck_assert_uint_lt(memory_bytes(), TABLE_BYTES / 2);
    (void)put(store, "a", 1, "", 0);
    ck_assert(memtable_has_records(&store->memtable));
    end();
}

START_TEST(test_memory_is_limited_while_views_are_open)
{
    check_with_views(overwrite);
    check_with_views(revoke_lease);
    check_with_views(delete_range);
}
END_TEST

/* The limit of the table is never reached here, so only that of the views helps. */
START_TEST(test_memory_of_views_ends_scans_first_and_snapshots_last)
{
    struct view *views[40];
    begin(STORE_MEMTABLE_BYTES_MAX);
    put_batch(0, 1900, 0);
    uint64_t table_bytes = memory_bytes();
    for (unsigned i = 0; i < 40; i++) {
        ck_assert_int_eq(store_view(store, UINT64_MAX, &views[i]), 0);
        if (i != 25)
            view_allow_all(views[i], i ? VIEW_OF_BACKUP : VIEW_OF_CLUSTER);
        put_batch(0, 1900, 0);
    }
    ck_assert_uint_le(peak_bytes,
                      2 * table_bytes + LIMIT_VIEWS_HELD_PAGES_MIN * PAGE_BYTES + SPLIT_BYTES);
    ck_assert(view_is_expired(views[25]) && view_is_expired(views[1]));
    ck_assert(!view_is_expired(views[0]) && !view_is_expired(views[24]));
    ck_assert_uint_eq(views_open(store->pager), views_open(pager_memory(store->pager)));
    for (unsigned i = 0; i < 40; i++)
        view_close(views[i]);
    end();
}
END_TEST

START_TEST(test_memory_suffices_for_one_view_of_a_large_table)
{
    struct view *view;
    begin(STORE_MEMTABLE_BYTES_MAX);
    for (unsigned i = 0; memory_bytes() < LIMIT_VIEWS_HELD_PAGES_MIN * PAGE_BYTES * 9 / 8; i++)
        put_batch(i, 1400, 0);
    ck_assert_int_eq(store_view(store, UINT64_MAX, &view), 0);
    store->memtable.bytes_max = memory_bytes();
    while (memtable_has_records(&store->memtable) && !view_is_expired(view))
        (void)del(store, "none", 4);
    ck_assert(!view_is_expired(view));
    view_close(view);
    end();
}
END_TEST

UNIT_MAIN("memory", test_memory_is_limited_in_transactions_and_after_a_restart,
          test_memory_is_limited_while_views_are_open,
          test_memory_of_views_ends_scans_first_and_snapshots_last,
          test_memory_suffices_for_one_view_of_a_large_table)
