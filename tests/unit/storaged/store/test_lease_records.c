/* Random commands for leases, locks and their keys. After each few of them, the records about them
 * must agree with each other, with the keys, and with the changes of the keys. */
#include "tests/unit/storaged/fixture.h"

#include "proto/commands/lease.h"
#include "proto/commands/lock.h"
#include "proto/commands/once.h"
#include "proto/commands/txn.h"
#include "proto/reads/watch.h"
#include "storaged/history/change_log.h"
#include "storaged/store/leases.h"
#include "storaged/store/lineage.h"
#include "storaged/store/system.h"
#include "storaged/tree/cursor.h"

#include <stdlib.h>

#define COMMANDS 6000u
#define KEYS 40u
#define NAMES 3u

static struct store *store;

/* ---- random commands ---- */

static uint64_t some_lease(void)
{
    struct lease_info lease;
    uint64_t from = random_next() % (1024 * (store_applied_index(store) + 2));
    if (leases_find(store, from, &lease) && leases_find(store, 0, &lease))
        return 5; /* there is none */
    return lease.id;
}

static struct txn_operation some_operation(uint8_t keys[2])
{
    struct txn_operation operation = {.kind = TXN_PUT, .key = keys, .key_bytes = 1};
    keys[0] = (uint8_t)('a' + random_next() % KEYS);
    keys[1] = (uint8_t)(keys[0] + random_next() % 6);
    switch (random_next() % 8) {
    case 0:
        operation.kind = TXN_DELETE;
        break;
    case 1:
        operation.kind = TXN_DELETE_RANGE;
        operation.value = keys + 1;
        operation.value_bytes = 1;
        break;
    case 2:
    case 3:
    case 4:
        operation.lease.ttl_ms = 5000;
        break;
    case 5:
    case 6:
        operation.lease.id = some_lease();
        break;
    }
    return operation;
}

static void add_txn(struct buffer *into)
{
    uint8_t keys[4][2];
    struct txn_operation operations[4];
    uint32_t count = 1 + random_next() % 4;
    for (uint32_t i = 0; i < count; i++)
        operations[i] = some_operation(keys[i]);
    txn_encode(into, &(struct txn_lists){.thens = operations,
                                         .thens_count = count,
                                         .result_bytes_max = TXN_RESULT_BYTES_MAX});
}

static void add_lock(struct buffer *into, enum command_operation operation)
{
    uint8_t name = (uint8_t)('A' + random_next() % NAMES);
    bool is_acquire = operation == COMMAND_ACQUIRE_LOCK;
    struct lock_command command = {.operation = operation,
                                   .is_waiting = is_acquire,
                                   .ttl_ms = 5000,
                                   .name = &name,
                                   .name_bytes = 1};
    if (!is_acquire)
        command.lease = some_lease();
    lock_command_encode(into, &command);
}

static void add_command(struct buffer *into)
{
    uint64_t dice = random_next() % 11;
    if (dice == 0)
        lease_grant_encode(into, &(struct lease_grant){5000});
    else if (dice == 10) /* often an id that storaged would choose for one of the next entries */
        lease_grant_as_encode(
            into,
            &(struct lease_grant_as){
                .ttl_ms = 5000, .id = 1024 * (store_applied_index(store) + random_next() % 4)});
    else if (dice == 1)
        add_lock(into, COMMAND_ACQUIRE_LOCK);
    else if (dice == 2)
        add_lock(into, COMMAND_RELEASE_LOCK);
    else if (dice == 3)
        lease_revoke_encode(into, &(struct lease_revoke){some_lease(), random_next() % 2});
    else
        add_txn(into);
}

/* ---- how often each key was written (lineage.h) ---- */

/* By the first byte of the key. Nothing but the order of the changes determines these numbers. */
static struct lineage expected[256];
static uint64_t counted_from; /* the entry that made storaged count */

static void check_replaced(const struct change *change, const struct lineage *before)
{
    bool is_stored = counted_from || change->old_lineage.lease;
    ck_assert_uint_eq(change->old_lineage.created, is_stored ? before->created : 0);
    ck_assert_uint_eq(change->old_lineage.version, is_stored ? before->version : 0);
    if (change->old_revision != change->revision) /* otherwise, the same entry has written both */
        ck_assert_uint_eq(change->old_lineage.lease, before->lease);
}

static uint64_t lease_of(uint8_t byte)
{
    struct system_key owner = system_key_of('A', NULL, &(struct bytes){&byte, 1});
    struct tree_record record;
    return system_get(store, system_bytes(&owner), &record) ? 0 : wire_load_u64(record.value.bytes);
}

/* Follows the changes of the last entry. */
static void follow_changes(void)
{
    uint64_t index = store_applied_index(store);
    struct view *view = store_borrow_view(store);
    struct change_cursor cursor;
    struct change change;
    int code = change_cursor_seek(&cursor, view, index, 0);
    while (!code && !(code = change_cursor_next(&cursor, &change))) {
        struct lineage *lineage = &expected[change.key.bytes[0]];
        check_replaced(&change, lineage);
        if (change.kind != WATCH_PUT)
            *lineage = (struct lineage){0};
        else if (lineage->version && counted_from)
            lineage->version++;
        else
            *lineage = (struct lineage){.created = index, .version = 1};
    }
    ck_assert_int_eq(code, CURSOR_END);
    view_close(view);
    for (unsigned i = 0; i < 256; i++)
        if (expected[i].version)
            expected[i].lease = lease_of((uint8_t)i);
}

static uint64_t check_lineages(void)
{
    uint64_t rewritten = 0;
    for (unsigned i = 0; i < 256; i++) {
        uint8_t byte = (uint8_t)i;
        struct bytes key = {&byte, 1};
        struct tree_record record;
        struct lineage lineage;
        int code = store_get(store, key, &record);
        ck_assert_int_eq(code, expected[i].version ? 0 : STORE_NOT_FOUND);
        if (code)
            continue;
        struct lineages lineages = lineages_now(store);
        ck_assert_int_eq(lineage_read(&lineages, &record, &lineage), 0);
        ck_assert_uint_eq(lineage.created, expected[i].created);
        ck_assert_uint_eq(lineage.version, expected[i].version);
        ck_assert_uint_eq(lineage.lease, expected[i].lease);
        rewritten += lineage.version > 1 && !record.origin.version;
    }
    return rewritten;
}

static void apply_command(struct buffer *bytes)
{
    struct command_result result;
    struct apply_entry entry = {
        .term = 1, .kind = ENTRY_COMMAND, .data = bytes->bytes, .data_bytes = bytes->length};
    ck_assert_int_eq(store_apply(store, &entry, &result), 0);
    follow_changes();
    buffer_free(bytes);
}

static void apply_some(void)
{
    struct buffer bytes = {0};
    uint8_t key = (uint8_t)(random_next() % 200);
    if (random_next() % 50 == 0)
        forget_encode(&bytes, &(struct forget){store_applied_index(store) - random_next() % 20});
    else if (random_next() % 4 == 0)
        once_encode(&bytes, &(struct once){.is_stored = true, .key = &key, .key_bytes = 1});
    if (!bytes.length || bytes.bytes[0] == COMMAND_ONCE)
        add_command(&bytes);
    apply_command(&bytes);
}

static void count_versions(void)
{
    struct buffer bytes = {0};
    count_versions_encode(&bytes, &(struct count_versions){});
    apply_command(&bytes);
    counted_from = store_applied_index(store);
}

/* ---- the records ---- */

static int count_origin(void *count, const struct tree_record *record)
{
    *(uint64_t *)count += record->key.bytes[0] == ORIGIN_SYSTEM_KEY;
    return 0;
}

static void check_records(void)
{
    uint64_t origins = 0;
    struct view *view = store_borrow_view(store);
    ck_assert_int_eq(cursor_walk(view, TREE_SYSTEM, count_origin, &origins), 0);
    view_close(view);
    ck_assert_uint_eq(origins, check_lineages());
    check_state(store);
}

static void restart(void)
{
    checkpoint(store);
    store_close(store);
    store = open_store();
}

START_TEST(test_lease_records_agree)
{
    enter_folder();
    store = open_store();
    random_state = 11;
    for (unsigned i = 1; i <= COMMANDS; i++) {
        apply_some();
        if (i == COMMANDS / 3)
            count_versions();
        if (i == COMMANDS / 3 * 2)
            require_version(store, 7);
        if (i % 50 == 0)
            check_records();
        if (i % 1000 == 0)
            restart();
    }
    struct lease_info lease;
    while (!leases_find(store, 0, &lease)) { /* everything disappears with the leases */
        struct buffer bytes = {0};
        lease_revoke_encode(&bytes, &(struct lease_revoke){lease.id, true});
        apply_command(&bytes);
    }
    check_records();
    ck_assert(!system_has(store, 'A') && !system_has(store, 'Q') && !system_has(store, 'N'));
    checkpoint(store);
    store_close(store);
    check_clean();
    leave_folder();
}
END_TEST

UNIT_MAIN("lease_records", test_lease_records_agree)
