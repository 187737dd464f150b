/* Both branches of a transaction are scouted, because the choice depends on pages that may be missing.
 * The scout of a command returns how many keys it may change. */
#include "storaged/store/scouts.h"

#include "proto/commands/once.h"
#include "proto/commands/txn.h"
#include "storaged/store/eval_keys.h"
#include "storaged/store/leases.h"
#include "storaged/store/private.h"
#include "storaged/store/system.h"

#include <sys/param.h>

/* A scout can note the leaves of about so many keys. */
#define DELETED_KEYS_MAX (16ull * SCOUT_RUNS_MAX)
/* Of the history, for each changed key: it is trimmed twice as fast as it grows. */
#define TRIMMED_RECORDS 4u

/* ---- keys ---- */

static void scout_system(struct store *store, char kind, const uint64_t *id,
                         const struct bytes *key)
{
    struct system_key own = system_key_of(kind, id, key);
    scout_key(&store->trees[TREE_SYSTEM], system_bytes(&own), true);
}

void scouts_key(struct store *store, struct bytes key, bool with_value)
{
    scout_key(&store->trees[TREE_KEYS], key, with_value);
    if (store->has_leased_keys && key.length <= LIMIT_KEY_BYTES_CAP)
        scout_system(store, 'A', NULL, &key);
}

static struct system_key lease_bound(struct bytes key, bool is_end)
{
    key.length = MIN(key.length, LIMIT_KEY_BYTES_CAP);
    return key.length ? system_key_of('A', NULL, &key)
                      : system_key_of(is_end ? 'B' : 'A', NULL, NULL);
}

void scouts_lineages(const struct tree *system, struct scout_range keys)
{
    struct system_key from = lease_bound(keys.from, keys.direction == BACKWARD);
    struct system_key until = lease_bound(keys.until, keys.direction == FORWARD);
    keys.from = system_bytes(&from);
    keys.until = system_bytes(&until);
    keys.bytes = keys.delimiter.length = 0;
    scout_range(system, keys);
}

static uint64_t scout_keys(struct store *store, struct scout_range keys)
{
    if (store->has_leased_keys)
        scouts_lineages(&store->trees[TREE_SYSTEM], keys);
    return scout_range(&store->trees[TREE_KEYS], keys);
}

/* The keys that are overwritten or deleted leave their leases. */
static void scout_detach(struct store *store, struct bytes start, struct bytes end, unsigned keys)
{
    struct system_key from = lease_bound(start, false), until = lease_bound(end, true);
    struct tree_position at = position_in(&store->trees[TREE_SYSTEM]);
    struct tree_record owner;
    int code = position_seek(&at, system_bytes(&from), CURSOR_AT_OR_AFTER);
    for (; !code && keys && !position_load(&at, &owner); keys--) {
        if (bytes_compare(owner.key, system_bytes(&until)) > 0 ||
            owner.value.length < sizeof(uint64_t))
            return;
        uint64_t lease = wire_load_u64(owner.value.bytes);
        scout_system(store, 'L', &lease, NULL);
        scout_system(store, 'K', &lease,
                     &(struct bytes){owner.key.bytes + 1, owner.key.length - 1});
        code = position_step(&at, FORWARD);
    }
}

static void scout_write(struct store *store, struct bytes key, uint64_t lease, bool with_value)
{
    scouts_key(store, key, with_value);
    if (store->has_leased_keys)
        scout_detach(store, key, key, 1);
    if (!lease || key.length > LIMIT_KEY_BYTES_CAP)
        return;
    scout_system(store, 'L', &lease, NULL);
    scout_system(store, 'K', &lease, &key);
}

/* The changes of one entry share blocks of the history, so its keys count less than single ones. */
static uint64_t scout_delete(struct store *store, struct bytes start, struct bytes end)
{
    struct scout_range keys = {
        .from = start, .until = end, .direction = FORWARD, .records = DELETED_KEYS_MAX};
    if (store->has_leased_keys)
        scout_detach(store, start, end, SCOUT_RUNS_MAX / 2);
    return scout_keys(store, keys) / TRIMMED_RECORDS;
}

/* ---- commands ---- */

typedef uint64_t command_scout(struct store *store, struct bytes command);
static command_scout scout_command;

static uint64_t scout_key_command(struct store *store, struct bytes command)
{
    struct command decoded;
    if (!command_decode(command.bytes, command.length, &decoded))
        scout_write(store, (struct bytes){decoded.key, decoded.key_bytes}, decoded.lease.id, false);
    return 1;
}

static uint64_t scout_operations(struct store *store, struct message_list list)
{
    uint64_t keys = list.left;
    struct txn_operation operation;
    while (txn_operation_next(&list, &operation)) {
        struct bytes key = {operation.key, operation.key_bytes};
        if (operation.kind == TXN_DELETE_RANGE)
            keys +=
                scout_delete(store, key, (struct bytes){operation.value, operation.value_bytes});
        else
            scout_write(store, key, operation.lease.id, operation.kind == TXN_GET);
    }
    return keys;
}

static uint64_t scout_transaction(struct store *store, struct bytes command)
{
    struct txn_compare compare;
    struct txn txn;
    if (txn_decode(command.bytes, command.length, &txn))
        return 0;
    while (txn_compare_next(&txn.compares, &compare))
        scouts_key(store, (struct bytes){compare.key, compare.key_bytes},
                   compare.kind == TXN_VALUE);
    uint64_t thens = scout_operations(store, txn.thens), elses = scout_operations(store, txn.elses);
    return MAX(thens, elses);
}

static bool reads_values(const struct eval_item *item)
{
    if (item->kind == EVAL_RANGE)
        return !(item->flags & (EVAL_KEYS_ONLY | EVAL_COUNT_ONLY));
    return item->kind == EVAL_COMPARE ? item->target == EVAL_VALUE
                                      : item->flags & (EVAL_PREVIOUS | EVAL_KEEP_VALUE);
}

/* A range is counted to its end, but only its first values are read. */
static uint64_t scout_eval_range(struct store *store, const struct eval_item *item,
                                 uint32_t bytes_max)
{
    struct scout_range keys = {.from = eval_key(item),
                               .until = eval_end(item),
                               .direction = FORWARD,
                               .records = LIMIT_SCAN_CHUNK_COUNT_MAX};
    uint64_t writes = 0;
    if (item->kind == EVAL_DELETE)
        writes = scout_delete(store, keys.from, keys.until);
    else
        scout_keys(store, keys);
    keys.bytes = bytes_max;
    keys.records = item->keys_max ? item->keys_max : keys.records;
    if (reads_values(item) && !(item->flags & EVAL_REVERSE))
        scout_range(&store->trees[TREE_KEYS], keys);
    return writes;
}

uint64_t scouts_eval(struct store *store, const struct eval *eval)
{
    struct message_list items = eval->items;
    struct eval_item item;
    uint64_t writes = 0;
    while (eval_next(&items, &item)) {
        writes += eval_is_write(&item);
        if (item.kind == EVAL_BEGIN || (item.kind == EVAL_RANGE && item.number))
            continue;
        if (item.flags & EVAL_HAS_END)
            writes += scout_eval_range(store, &item, eval->head.records_bytes_max);
        else
            scout_write(store, eval_key(&item), item.kind == EVAL_PUT ? item.number : 0,
                        reads_values(&item));
    }
    return writes;
}

static uint64_t scout_eval_command(struct store *store, struct bytes command)
{
    struct eval eval;
    return eval_decode(command.bytes, command.length, &eval) ? 0 : scouts_eval(store, &eval);
}

static void scout_leased_key(void *context, struct bytes key)
{
    scouts_key(context, key, false);
}

static uint64_t scout_revoke(struct store *store, struct bytes command)
{
    struct lease_revoke revoke;
    if (lease_revoke_decode(command.bytes, command.length, &revoke))
        return 0;
    uint64_t next = revoke.id + 1;
    struct system_key from = system_key_of('K', &revoke.id, NULL);
    struct system_key until = system_key_of('K', &next, NULL);
    scout_range(&store->trees[TREE_SYSTEM], (struct scout_range){.from = system_bytes(&from),
                                                                 .until = system_bytes(&until),
                                                                 .direction = FORWARD,
                                                                 .records = DELETED_KEYS_MAX});
    (void)leases_walk_keys(store, revoke.id, SCOUT_RUNS_MAX, scout_leased_key, store);
    return 1;
}

static uint64_t scout_once(struct store *store, struct bytes command)
{
    struct once once;
    if (once_decode(command.bytes, command.length, &once) ||
        (once.command_bytes && once.command[0] == COMMAND_ONCE))
        return 0;
    scout_system(store, 'I', NULL, &(struct bytes){once.key, once.key_bytes});
    return scout_command(store, (struct bytes){once.command, once.command_bytes});
}

static uint64_t scout_command(struct store *store, struct bytes command)
{
    static command_scout *const scouts[UINT8_MAX + 1] = {
        [COMMAND_PUT] = scout_key_command,    [COMMAND_PUT_WITH_LEASE] = scout_key_command,
        [COMMAND_DELETE] = scout_key_command, [COMMAND_TXN] = scout_transaction,
        [COMMAND_EVAL] = scout_eval_command,  [COMMAND_REVOKE_LEASE] = scout_revoke,
        [COMMAND_ONCE] = scout_once,
    };
    command_scout *scout = command.length ? scouts[command.bytes[0]] : NULL;
    return scout ? scout(store, command) : 0;
}

/* ---- entries ---- */

void scouts_entries(struct store *store, struct message_list entries)
{
    struct apply_entry entry;
    uint64_t keys = 0;
    while (apply_next(&entries, &entry))
        if (entry.kind == ENTRY_COMMAND)
            keys +=
                scout_command(store, apply_unwrap(&(struct apply){.store = store},
                                                  (struct bytes){entry.data, entry.data_bytes}));
    if (!keys)
        return;
    recorder_scout(&store->recorder, (keys + MEMTABLE_MOVED_RECORDS) * TRIMMED_RECORDS);
    memtable_scout(&store->memtable, MIN(keys, SCOUT_RUNS_MAX));
}

void scouts_compact_step(struct store *store, unsigned leaves_max)
{
    recorder_scout(&store->recorder, leaves_max * TRIMMED_RECORDS);
    memtable_scout(&store->memtable, leaves_max);
    compact_scout(&store->compact, store->trees, leaves_max);
}
