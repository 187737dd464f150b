/* The store of test_scouted_pages.c, and the beginning of each trial. */
#pragma once

#include "tests/unit/storaged/cache_model.h"
#include "tests/unit/storaged/caller.h"

#include "proto/commands/envelope.h"
#include "proto/commands/eval.h"
#include "proto/commands/key_budget.h"
#include "proto/commands/lease.h"
#include "proto/commands/lock.h"
#include "proto/commands/once.h"
#include "proto/commands/token.h"
#include "proto/commands/txn.h"
#include "proto/commands/user.h"
#include "proto/commands/work.h"
#include "proto/reads/backup.h"
#include "proto/reads/evaluate.h"
#include "proto/reads/scan.h"

#include "storaged/store/private.h"
#include "storaged/store/system.h"
#include "storaged/tree/tree_private.h"

#include <sys/param.h>

#define PICK(...)                                                                                  \
    ((const uint64_t[]){__VA_ARGS__}[random_next() % (sizeof((const uint64_t[]){__VA_ARGS__}) /    \
                                                      sizeof(uint64_t))])

enum {
    KEYS = 12000,
    FOLDER_KEYS = 100,
    LEASES = 3000,
    SHARED_LEASES = 40,
    RESULTS = 3000,
    LOCKS = 200,
    ITEMS_MAX = 24,
    ROUNDS = 10
};

static struct caller caller;
static bool memtable_has_waited; /* after the last entry */
static unsigned commands, commands_with_memtable_waits;

static unsigned below(uint64_t end)
{
    return (unsigned)(random_next() % end);
}

/* ---- what is not compared ---- */

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */
/* Only the change of a page shows whether it needs its neighbours. */
WRAP(void, tree_make_space, struct tree *tree, struct tree_path *path, unsigned level,
     struct bytes key, bool may_share)
{
    model.is_sparing = true;
    __real_tree_make_space(tree, path, level, key, may_share);
    model.is_sparing = false;
}

WRAP(int, tree_merge_path, struct tree *tree, struct tree_path *path)
{
    model.is_sparing = true;
    int code = __real_tree_merge_path(tree, path);
    model.is_sparing = false;
    return code;
}

/* These two look ahead for the next entries as well, so their pages are not waste. */
WRAP(void, recorder_scout, const struct recorder *recorder, uint64_t records)
{
    model.is_sparing = true;
    __real_recorder_scout(recorder, records);
    model.is_sparing = false;
}

WRAP(void, memtable_scout, const struct memtable *memtable, uint64_t keys)
{
    model.is_sparing = true;
    __real_memtable_scout(memtable, keys);
    model.is_sparing = false;
}

/* Its scout only estimates how many records will move, so these waits have a bound of their own. */
WRAP(int, store_settle_entry, struct store *store, uint64_t keys)
{
    unsigned waits = model.waits;
    int code = __real_store_settle_entry(store, keys);
    memtable_has_waited = model.waits > waits;
    model.waits = waits;
    return code;
}

/* The checkpoints between the trials need not be durable. */
WRAP(int, fdatasync, int fd)
{
    (void)fd;
    return 0;
}

/* The result must not depend on the machine. */
WRAP(uint64_t, memory_limit_bytes, void)
{
    return (uint64_t)1 << 30;
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */

/* ---- the store ---- */

static uint64_t filled_index; /* all keys existed, and most have changed since */

/* Valid until many other keys have been made. */
static struct bytes key_of(unsigned number)
{
    static char keys[16 * ITEMS_MAX][48];
    static unsigned next;
    char *key = keys[next++ % (sizeof(keys) / sizeof(*keys))];
    int length = snprintf(key, sizeof(*keys), "%03u/some-object-in-the-folder-%02u",
                          number / FOLDER_KEYS, number % FOLDER_KEYS);
    return (struct bytes){(uint8_t *)key, (size_t)length};
}

/* The first thousand keys have values with pages of their own. */
static size_t value_bytes_of(unsigned number)
{
    return number < 1000 ? 3000 + number % 5 * 3000 : 50 + number % 7 * 50;
}

static unsigned random_key(void)
{
    return below(PICK(1000, KEYS + 100));
}

/* It may have ended. */
static uint64_t random_lease(void)
{
    return 1 + below(PICK(SHARED_LEASES, LEASES));
}

static struct command put_of(unsigned number, struct key_lease lease)
{
    struct bytes key = key_of(number);
    return (struct command){.operation = COMMAND_PUT,
                            .key = key.bytes,
                            .key_bytes = key.length,
                            .value = value,
                            .value_bytes = value_bytes_of(number),
                            .lease = lease};
}

static struct buffer *begin_command(void)
{
    static struct buffer command;
    command.length = 0;
    envelope_encode(&command, &(struct envelope){.token = TOKEN_ADMIN});
    return &command;
}

/* Without a message, and so without a scout. Returns the revision. */
static uint64_t prepare(const struct buffer *command)
{
    struct command_result result;
    struct apply_entry entry = {
        .term = 1, .kind = ENTRY_COMMAND, .data = command->bytes, .data_bytes = command->length};
    ck_assert_int_eq(store_apply(model.store, &entry, &result), 0);
    return result.revision;
}

#define PREPARE(encode, ...)                                                                       \
    do {                                                                                           \
        struct buffer *prepared = begin_command();                                                 \
        encode(prepared, __VA_ARGS__);                                                             \
        (void)prepare(prepared);                                                                   \
    } while (0)

static void prepare_key(unsigned number)
{
    struct command command =
        put_of(number, (struct key_lease){.id = number % 4 ? 0 : 1 + number / 4 % SHARED_LEASES});
    PREPARE(command_encode, &command);
}

static void prepare_lease(uint64_t id)
{
    PREPARE(lease_grant_as_encode, &(struct lease_grant_as){.ttl_ms = LIMIT_TTL_MS_MAX, .id = id});
}

/* Replaces what the last trial has deleted. */
static void refill(void)
{
    struct tree_record record;
    for (uint64_t id = 1; id <= SHARED_LEASES; id++)
        prepare_lease(id);
    for (unsigned i = 0; i < KEYS && model.store->keys < KEYS - FOLDER_KEYS; i++)
        if (store_peek(model.store, key_of(i * 7919 % KEYS), &record))
            prepare_key(i * 7919 % KEYS);
}

static void encode_once(struct buffer *into, uint64_t name)
{
    once_encode(into, &(struct once){
                          .is_stored = true, .key = (uint8_t *)&name, .key_bytes = sizeof(name)});
}

static void encode_acquire(struct buffer *into, uint32_t name)
{
    lock_command_encode(into, &(struct lock_command){.operation = COMMAND_ACQUIRE_LOCK,
                                                     .is_waiting = true,
                                                     .ttl_ms = LIMIT_TTL_MS_MAX,
                                                     .name = (uint8_t *)&name,
                                                     .name_bytes = sizeof(name)});
}

static void prepare_results(unsigned count)
{
    while (count--) {
        struct buffer *command = begin_command();
        encode_once(command, random_next());
        count_versions_encode(command, &(struct count_versions){});
        (void)prepare(command);
    }
}

static void set_clock(uint64_t time_ms)
{
    struct command_result result;
    uint8_t time[8];
    wire_store_u64(time, time_ms);
    struct apply_entry entry = {
        .term = 1, .kind = ENTRY_CLOCK, .data = time, .data_bytes = sizeof(time)};
    ck_assert_int_eq(store_apply(model.store, &entry, &result), 0);
}

/* The store is opened again, so that the changes so far are only in its file. */
static void open_world(uint64_t history_bytes)
{
    caller_open(&caller);
    model.store = caller_store(&caller);
    require_version(model.store, MESSAGES_VERSION);
    set_clock(1000);
    prepare_results(RESULTS);
    for (uint64_t id = 1; id <= LEASES; id++)
        prepare_lease(id);
    for (uint32_t name = 0; name < LOCKS; name++)
        PREPARE(encode_acquire, name);
    refill();
    filled_index = store_applied_index(model.store);
    for (unsigned i = 0; i < KEYS / 2; i++) {
        set_clock(2000 + i);
        prepare_key(below(KEYS));
    }
    bus_client_free(caller.client);
    model.store = NULL;
    harness_close(&caller.harness);
    harness_open(&caller.harness);
    caller.client = harness_dial(&caller.harness, PROTO_ROLE_HTTPD);
    model.store = caller_store(&caller);
    checkpointer_pause(caller.harness.storaged.checkpointer); /* its compaction reads pages too */
    store_limit_history(model.store, history_bytes, 0);
    ck_assert_int_eq(fetcher_start(caller.harness.storaged.fetcher, harness_ignore, NULL), 0);
}

/* ---- calls ---- */

static void read_both_sides(const struct tree *tree, struct bytes key)
{
    struct tree_position position = position_in(tree);
    ck_assert_int_ge(position_seek(&position, key, CURSOR_BEFORE), 0);
    ck_assert_int_ge(position_seek(&position, key, CURSOR_AT_OR_AFTER), 0);
}

/* A few leaves are the same for all requests, so they stay cached and need no scout: those with the first
 * and last records of a kind. They have the counters, and new records are added there. */
static void begin_trial(void)
{
    const struct tree *trees = model.store->trees;
    checkpoint(model.store);
    model.store->memtable.bytes_max = STORE_MEMTABLE_BYTES_MIN; /* so that it is full */
    model_evict();
    model.is_sparing = true;
    for (unsigned letter = 'A'; letter <= 'Z'; letter++)
        read_both_sides(&trees[TREE_SYSTEM], (struct bytes){&(uint8_t){(uint8_t)letter}, 1});
    read_both_sides(&trees[TREE_HISTORY], change_blocks_begin());
    for (enum direction edge = BACKWARD; edge <= FORWARD; edge++)
        ck_assert_int_eq(position_edge(&(struct tree_position){.tree = trees[TREE_HISTORY]}, edge),
                         0);
    model.is_sparing = false;
}

static struct wire_reader call(uint16_t type, const struct buffer *body, uint16_t reply_type)
{
    return caller_call(&caller, type, body, reply_type);
}

static bool was_sent[UINT8_MAX + 1];

static struct apply_entry entry_of(const struct buffer *command)
{
    return (struct apply_entry){
        .term = 1, .kind = ENTRY_COMMAND, .data = command->bytes, .data_bytes = command->length};
}

/* Only the leader, which answers, reads the records of an EVAL. Frees the command. */
static void try_command(struct buffer *command)
{
    struct buffer wrapped = {0}, body = {0}, calls = {0};
    struct bus_client *front = caller.client;
    bool is_leader = PICK(0, 1);
    uint64_t index = store_applied_index(model.store) + 1;
    was_sent[command->bytes[0]] = true;
    envelope_encode(&wrapped,
                    &(struct envelope){.work_limit = (uint32_t)PICK(0, WORK_LIGHT_MAX),
                                       .author = (const uint8_t *)"ann",
                                       .author_bytes = PICK(0, 3),
                                       .short_key_budget = (uint32_t)PICK(0, KEY_BUDGET_MAX),
                                       .key_budget = (uint32_t)PICK(0, KEY_BUDGET_MIN),
                                       .token = TOKEN_ADMIN,
                                       .checks_keys = PICK(0, 1)});
    buffer_append(&wrapped, command->bytes, command->length);
    struct apply_entry entry = entry_of(&wrapped);
    waiting_calls_begin(&calls);
    if (is_leader)
        apply_and_answer_begin(&body, &(struct apply_and_answer_head){.first_index = index,
                                                                      .calls = calls.bytes,
                                                                      .calls_bytes = calls.length});
    else
        apply_begin(&body, &(struct apply_head){index});
    (is_leader ? apply_and_answer_add : apply_add)(&body, &entry);
    begin_trial();
    caller.client = caller.harness.client;
    (void)call(is_leader ? PROTO_APPLY_AND_ANSWER : PROTO_APPLY, &body,
               is_leader ? PROTO_APPLIED_AND_ANSWERED : PROTO_APPLIED);
    caller.client = front;
    commands++;
    commands_with_memtable_waits += memtable_has_waited;
    ck_assert_uint_eq(store_applied_index(model.store), index);
    buffer_free(&calls);
    buffer_free(&body);
    buffer_free(&wrapped);
    buffer_free(command);
}

#define TRY(encode, ...)                                                                           \
    do {                                                                                           \
        struct buffer tried = {0};                                                                 \
        encode(&tried, __VA_ARGS__);                                                               \
        try_command(&tried);                                                                       \
    } while (0)
