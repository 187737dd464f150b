/* A list of all changes, and random entries that are added to it and to a store. */
#pragma once

#include "tests/unit/storaged/caller.h"

#include "proto/commands/lease.h"
#include "proto/commands/txn.h"
#include "proto/reads/watch.h"
#include "storaged/history/range.h"

#define KEYS_MAX 120000u
#define CHANGES_MAX 400000

static struct caller caller;

/* ck_assert makes a system call each time, which is slow for so many records. */
#define REQUIRE(condition)                                                                         \
    do {                                                                                           \
        if (!(condition))                                                                          \
            ck_abort_msg("%s", #condition);                                                        \
    } while (0)

/* ---- the model ---- */

struct model_change {
    uint64_t revision;
    uint32_t ordinal;
    unsigned key;
    uint8_t kind;
    uint64_t time_ms;
    uint32_t value_bytes; /* the position of the change determines the content */
    int before;           /* the previous change of the key; -1: none */
    struct lineage lineage;
};

static struct model_change changes[CHANGES_MAX];
static int changes_count;
static int newest[KEYS_MAX]; /* the last change of each key */
static unsigned keys_count;

/* Keys have the order of their numbers. */
static size_t key_of(unsigned number, uint8_t key[LIMIT_KEY_BYTES_CAP])
{
    size_t length = number % 101 == 100 ? LIMIT_KEY_BYTES_CAP : 4 + number % 9;
    memset(key, (int)number, length);
    wire_store_u32(key, __builtin_bswap32(number + 1));
    return length;
}

static void forget_everything(unsigned keys)
{
    changes_count = 0;
    keys_count = keys;
    for (unsigned i = 0; i < keys; i++)
        newest[i] = -1;
}

static bool exists(unsigned key)
{
    return newest[key] >= 0 && changes[newest[key]].kind == WATCH_PUT;
}

/* Adds a change to the entry that is applied next. Returns its value. */
static const uint8_t *model_add(unsigned key, uint8_t kind, size_t value_bytes)
{
    uint64_t revision = store_applied_index(caller_store(&caller)) + 1;
    const struct model_change *last = changes_count ? &changes[changes_count - 1] : NULL;
    struct lineage lineage = {0};
    if (kind == WATCH_PUT && exists(key))
        lineage = changes[newest[key]].lineage;
    else if (kind == WATCH_PUT)
        lineage.created = revision;
    lineage.version += kind == WATCH_PUT;
    lineage.lease = 0;
    REQUIRE(changes_count < CHANGES_MAX);
    changes[changes_count] =
        (struct model_change){.revision = revision,
                              .ordinal = last && last->revision == revision ? last->ordinal + 1 : 1,
                              .key = key,
                              .kind = kind,
                              .time_ms = store_clock_ms(caller_store(&caller)),
                              .value_bytes = (uint32_t)value_bytes,
                              .before = newest[key],
                              .lineage = lineage};
    newest[key] = changes_count;
    fill_value(value, value_bytes, (uint32_t)changes_count++);
    return value;
}

/* The last change of the key until `revision`, or NULL if the key did not exist then. */
static const struct model_change *record_at(unsigned key, uint64_t revision)
{
    int i = newest[key];
    while (i >= 0 && changes[i].revision > revision)
        i = changes[i].before;
    return i >= 0 && changes[i].kind == WATCH_PUT ? &changes[i] : NULL;
}

static void assert_value(const struct model_change *change, const uint8_t *bytes, size_t length)
{
    REQUIRE(length == change->value_bytes);
    fill_value(value, length, (uint32_t)(change - changes));
    if (length)
        REQUIRE(!memcmp(bytes, value, length));
}

/* ---- random entries ---- */

static size_t random_value_bytes(void)
{
    uint64_t size = random_next() % 200;
    return size == 0 ? sizeof(value) : size < 4 ? 3000 : size / 2;
}

static void put_random(unsigned number)
{
    uint8_t key[LIMIT_KEY_BYTES_CAP];
    size_t bytes = random_value_bytes();
    (void)put(caller_store(&caller), key, key_of(number, key), model_add(number, WATCH_PUT, bytes),
              bytes);
}

static void delete_key(unsigned number)
{
    uint8_t key[LIMIT_KEY_BYTES_CAP];
    if (exists(number))
        (void)model_add(number, WATCH_DELETE, 0);
    (void)del(caller_store(&caller), key, key_of(number, key));
}

static struct command_result apply_bytes(struct buffer *bytes)
{
    struct command_result result;
    struct apply_entry entry = {
        .term = 1, .kind = ENTRY_COMMAND, .data = bytes->bytes, .data_bytes = bytes->length};
    ck_assert_int_eq(store_apply(caller_store(&caller), &entry, &result), 0);
    buffer_free(bytes);
    return result;
}

/* Must be called before the first change: the model always counts. */
static void count_versions(void)
{
    struct buffer bytes = {0};
    count_versions_encode(&bytes, &(struct count_versions){});
    ck_assert_uint_eq(apply_bytes(&bytes).status, PROTO_STATUS_OK);
}

/* The key gets a lease, which often expires. */
static void expire_key(unsigned number)
{
    struct buffer bytes = {0};
    uint8_t key[LIMIT_KEY_BYTES_CAP];
    struct command command = {
        .operation = COMMAND_PUT, .key = key, .key_bytes = key_of(number, key)};
    lease_grant_encode(&bytes, &(struct lease_grant){5000});
    command.lease.id = apply_bytes(&bytes).revision;
    command.value = model_add(number, WATCH_PUT, 5);
    command.value_bytes = 5;
    changes[newest[number]].lineage.lease = command.lease.id;
    (void)apply(caller_store(&caller), &command);
    if (random_next() % 3 == 0)
        return;
    (void)model_add(number, WATCH_EXPIRE, 0);
    lease_revoke_encode(&bytes, &(struct lease_revoke){command.lease.id, true});
    (void)apply_bytes(&bytes);
}

#define OPERATIONS 8u

static struct txn_operation random_operation(uint8_t key[LIMIT_KEY_BYTES_CAP],
                                             uint8_t end[LIMIT_KEY_BYTES_CAP])
{
    static const uint8_t kinds[] = {TXN_PUT, TXN_PUT, TXN_PUT, TXN_DELETE, TXN_DELETE_RANGE};
    unsigned number = (unsigned)(random_next() % keys_count);
    struct txn_operation operation = {.kind = kinds[random_next() % sizeof(kinds)], .key = key};
    operation.key_bytes = key_of(number, key);
    if (operation.kind == TXN_PUT) {
        operation.value_bytes = random_next() % 50;
        operation.value = memory_new(operation.value_bytes + 1);
        memcpy((uint8_t *)(uintptr_t)operation.value,
               model_add(number, WATCH_PUT, operation.value_bytes), operation.value_bytes);
    } else if (operation.kind == TXN_DELETE && exists(number)) {
        (void)model_add(number, WATCH_DELETE, 0);
    } else if (operation.kind == TXN_DELETE_RANGE) {
        unsigned until = number + (unsigned)(random_next() % 20);
        until = until < keys_count ? until : keys_count - 1;
        operation.value = end;
        operation.value_bytes = key_of(until, end);
        for (unsigned i = number; i < until; i++)
            if (exists(i))
                (void)model_add(i, WATCH_DELETE, 0);
    }
    return operation;
}

/* Later changes have this time. */
static void apply_clock(void)
{
    struct command_result ignored;
    uint8_t time[8];
    struct apply_entry entry = {
        .term = 1, .kind = ENTRY_CLOCK, .data = time, .data_bytes = sizeof(time)};
    wire_store_u64(time, random_next() >> 20);
    ck_assert_int_eq(store_apply(caller_store(&caller), &entry, &ignored), 0);
}

/* Several operations can change the same key. */
static void apply_transaction(void)
{
    struct txn_operation operations[OPERATIONS];
    uint8_t keys[OPERATIONS][LIMIT_KEY_BYTES_CAP], ends[OPERATIONS][LIMIT_KEY_BYTES_CAP];
    struct txn_lists lists = {.thens = operations,
                              .thens_count = 1 + (uint32_t)(random_next() % OPERATIONS),
                              .result_bytes_max = TXN_RESULT_BYTES_MAX};
    struct buffer bytes = {0};
    for (unsigned i = 0; i < lists.thens_count; i++)
        operations[i] = random_operation(keys[i], ends[i]);
    txn_encode(&bytes, &lists);
    (void)apply_bytes(&bytes);
    for (unsigned i = 0; i < lists.thens_count; i++)
        if (operations[i].kind == TXN_PUT)
            free((void *)(uintptr_t)operations[i].value);
}

static void apply_random(unsigned entries)
{
    for (unsigned i = 0; i < entries; i++) {
        unsigned number = (unsigned)(random_next() % keys_count);
        uint64_t kind = random_next() % 20;
        if (kind == 0)
            apply_transaction();
        else if (kind == 1)
            expire_key(number);
        else if (kind == 2)
            apply_clock();
        else if (kind < 7)
            delete_key(number);
        else
            put_random(number);
        if (random_next() % 300 == 0)
            checkpoint(caller_store(&caller));
        while (store_compact_step(caller_store(&caller), 8))
            continue; /* deletes changes that exceed the limit of the history */
    }
}

/* The oldest revision that can be read. */
static uint64_t oldest_revision(void)
{
    struct view *view = store_borrow_view(caller_store(&caller));
    uint64_t oldest = range_oldest(view);
    view_close(view);
    return oldest;
}
