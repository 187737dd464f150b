/* Applies entries to the store: commands, which change keys and system records, and the
 * configuration of the cluster. */
#include "storaged/store/growth.h"
#include "storaged/store/private.h"

#include "common/limits.h"
#include "proto/commands/envelope.h"
#include "proto/message.h"
#include "proto/reads/watch.h"
#include "storaged/store/leases.h"
#include "storaged/store/lineage.h"
#include "storaged/store/live_size.h"
#include "storaged/store/scouts.h"
#include "storaged/store/tokens.h"

#include <assert.h>
#include <errno.h>
#include <string.h>

#define TXN_RESULT_KEEP_BYTES_MAX (64u << 10)

/* ---- one key ---- */

static bool condition_holds(const struct command *command, bool exists, uint64_t revision)
{
    switch (command->condition) {
    case COMMAND_ALWAYS:
        return true;
    case COMMAND_IF_REVISION:
        return exists && revision == command->revision;
    case COMMAND_IF_ABSENT:
        return !exists;
    case COMMAND_IF_PRESENT:
        return exists;
    }
    return false;
}

static int apply_put(struct store *store, struct memtable_path *path, const struct command *command,
                     uint64_t revision, struct origin origin)
{
    struct bytes key = {command->key, command->key_bytes};
    struct bytes value = {command->value, command->value_bytes};
    struct tree_record record = record_of(key, revision, value);
    record.origin = origin;
    int code = memtable_put(&store->memtable, path, &record);
    if (!code)
        state_hash_add(store->state_hash, &record);
    return code;
}

static bool has_lease(const struct command *command)
{
    return command->lease.id || command->lease.ttl_ms;
}

/* Also checks the lease, so that nothing is changed if it does not exist. */
static int check_command(struct apply *apply, const struct command *command,
                         const struct command_result *before, uint16_t *ret_status)
{
    struct bytes key = {command->key, command->key_bytes};
    struct lease_check check = {.status = PROTO_STATUS_OK};
    int code = 0;
    if (!condition_holds(command, before->existed, before->revision))
        check.status = PROTO_STATUS_CONDITION_FAILED;
    else if (has_lease(command))
        code = leases_check(apply, key, &command->lease, 0, &check);
    *ret_status = check.status;
    return code;
}

static int change_lease(struct apply *apply, const struct command *command, struct change *change)
{
    uint64_t old = change->old_lineage.lease;
    if (command->keeps_lease) {
        change->lease = old;
        return 0;
    }
    int code = old ? leases_detach(apply, change->key, old) : 0;
    if (code || !has_lease(command))
        return code;
    return leases_attach(apply, change->key, &command->lease, &change->lease);
}

/* Must be called before the record is replaced. */
static int record_change(struct store *store, struct memtable_path *path, struct tree_record *old,
                         const struct change *change, size_t value_bytes)
{
    int code = 0;
    if (!store->recorder.is_on)
        return 0;
    old->origin = (struct origin){0}; /* the change contains it */
    if (old->is_overflow)
        code = tree_take_run(&store->trees[TREE_KEYS], &path->tree, &old->run);
    return code ? code : recorder_add(&store->recorder, change, old, value_bytes);
}

int apply_key_command(struct apply *apply, const struct command *command,
                      struct command_result *result)
{
    struct store *store = apply->store;
    struct memtable *memtable = &store->memtable;
    struct memtable_path path;
    struct tree_record old = {0};
    struct bytes key = {command->key, command->key_bytes};
    store_note_progress(store);
    int code = memtable_search(memtable, key, &path);
    if (!code && path.found)
        code = memtable_peek(memtable, &path, &old);
    if (code)
        return code;
    bool existed = path.found;
    *result = (struct command_result){.revision = existed ? old.revision : 0, .existed = existed};
    code = check_command(apply, command, result, &result->status);
    if (code || result->status != PROTO_STATUS_OK)
        return code;
    bool put = command->operation == COMMAND_PUT;
    if (!put && !existed)
        return 0;
    if (existed)
        state_hash_subtract(store->state_hash, &old); /* before its page changes */
    struct change change = {.revision = apply->index,
                            .kind = put                  ? WATCH_PUT
                                    : apply->is_expiring ? WATCH_EXPIRE
                                                         : WATCH_DELETE,
                            .time_ms = store->recorder.clock_ms,
                            .key = key,
                            .old_revision = old.revision};
    change_set_author(&change, apply->author);
    struct origin origin;
    code = lineage_count(store, &old, &change, &origin);
    if (!code)
        code = record_change(store, &path, &old, &change, command->value_bytes);
    if (!code)
        code = put ? apply_put(store, &path, command, apply->index, origin)
                   : memtable_remove(memtable, &path, key);
    if (code)
        return code;
    store->keys = store->keys - existed + put;
    live_size_on_change(store, key, existed ? key.length + old.value.length : 0,
                        put ? key.length + command->value_bytes : 0);
    result->revision = put ? apply->index : 0;
    code = change_lease(apply, command, &change);
    history_add(store->history, &change, (struct bytes){command->value, command->value_bytes});
    return code;
}

uint64_t scout_key_command(struct store *store, struct bytes key, uint64_t lease)
{
    scout_key(&store->trees[TREE_KEYS], key, false);
    leases_scout_detach(store, key, key, 1);
    if (lease)
        leases_scout_attach(store, key, lease);
    return 1;
}

/* A put that names the lease of the key's own TTL keeps that lease. */
static int apply_key(struct apply *apply, const struct command *command)
{
    struct bytes own_key = {};
    int code = command->lease.id && apply->store->version_min >= COMMAND_OWN_LEASE_SINCE
                   ? leases_own_key(apply->store, command->lease.id, &own_key)
                   : 0;
    if (code)
        return code;
    if (!own_key.length || bytes_compare(own_key, (struct bytes){command->key, command->key_bytes}))
        return apply_key_command(apply, command, &apply->result);
    struct command put = *command;
    put.lease = (struct key_lease){};
    put.keeps_lease = true;
    return apply_key_command(apply, &put, &apply->result);
}

static uint64_t scout_key_of(struct apply *apply, const struct command *command)
{
    return scout_key_command(apply->store, (struct bytes){command->key, command->key_bytes},
                             command->lease.id);
}

static void measure_put(struct store *store, const struct command *put, struct growth *growth)
{
    growth_add_put(store, (struct bytes){put->key, put->key_bytes}, put->value_bytes, growth);
}

static void measure_delete(struct store *store, const struct command *delete, struct growth *growth)
{
    struct bytes key = {delete->key, delete->key_bytes};
    struct tree_record old;
    if (growth->unfreed_bytes && !store_peek(store, key, &old) &&
        condition_holds(delete, true, old.revision))
        growth_add_delete(store, key, growth);
}

COMMAND_HANDLER(PUT, command, command_decode, apply_key, scout_key_of, measure_put);
COMMAND_HANDLER(PUT_WITH_LEASE, command, command_decode, apply_key, scout_key_of, measure_put);
COMMAND_HANDLER(DELETE, command, command_decode, apply_key, scout_key_of, measure_delete);

/* ---- commands ---- */

#define COMMAND(name, ...) extern const struct handler handler_of_##name;
#define WRAPPER(...)
#include "proto/commands/commands.def"

static const struct handler *const handlers[UINT8_MAX + 1] = {
#define COMMAND(name, ...) [COMMAND_##name] = &handler_of_##name,
#define WRAPPER(...)
#include "proto/commands/commands.def"
};

const struct handler *apply_handler_of(struct bytes command)
{
    return handlers[command_operation_of(command)];
}

int apply_dispatch(struct apply *apply, struct bytes command)
{
    const struct handler *handler = apply_handler_of(command);
    return handler ? handler->apply(apply, command) : apply_invalid(apply);
}

uint64_t scout_dispatch(struct apply *apply, struct bytes command)
{
    const struct handler *handler = apply_handler_of(command);
    assert(scout_is_running(apply->store->pager));
    return handler ? handler->scout(apply, command) : 0;
}

uint64_t scout_nothing(struct apply *apply, const void *command)
{
    (void)apply;
    (void)command;
    return 0;
}

/* Returns the contained command. An invalid or misplaced wrapper remains, and has no handler. */
static struct bytes apply_unwrap(struct apply *apply, struct bytes entry)
{
    struct envelope envelope;
    struct bytes command = envelope_decode(entry, &envelope);
    apply->work.limit = envelope.work_limit;
    apply->author = (struct bytes){envelope.author, envelope.author_bytes};
    apply->key_budget = envelope.key_budget;
    apply->short_key_budget = envelope.short_key_budget;
    apply->token = envelope.token;
    apply->checks_keys = envelope.checks_keys;
    apply->lease_seed = envelope.lease_seed;
    return command;
}

/* ---- entries ---- */

static int apply_configuration(struct store *store, const struct apply_entry *entry)
{
    if (entry->data_bytes > LIMIT_CONFIGURATION_BYTES_MAX)
        return -EMSGSIZE;
    memcpy(store->configuration, entry->data, entry->data_bytes);
    store->configuration_bytes = (uint32_t)entry->data_bytes;
    bool could_change = tokens_may_change(store);
    store_choose_format(store);
    if (store->has_tokens && could_change != tokens_may_change(store))
        tokens_on_change(store, store->applied_index + 1);
    return 0;
}

static int apply_command(struct store *store, const struct apply_entry *entry, uint64_t index,
                         struct command_result *result)
{
    struct apply apply = {.store = store, .index = index, .answer = &store->txn_result};
    struct bytes command = apply_unwrap(&apply, (struct bytes){entry->data, entry->data_bytes});
    int code = tokens_admit(&apply, command);
    if (!code && apply.result.status == PROTO_STATUS_OK)
        code = apply_dispatch(&apply, command);
    *result = apply.result;
    if (code != -E2BIG)
        return code;
    *result = (struct command_result){.status = PROTO_STATUS_AGAIN};
    store->txn_result.length = 0;
    return 0;
}

static int apply_clock(struct store *store, uint64_t time_ms, uint64_t index)
{
    if (time_ms < store->recorder.clock_ms || !store->recorder.bound.revision)
        store->recorder.bound = (struct time_bound){index, time_ms};
    return recorder_set_clock(&store->recorder, index, time_ms);
}

static int apply_entry(struct store *store, const struct apply_entry *entry, uint64_t index,
                       struct command_result *result)
{
    int code =
        recorder_begin_entry(&store->recorder, index, !pager_is_short_of_space(store->pager));
    if (code)
        return code;
    if (entry->kind == ENTRY_CLOCK && entry->data_bytes == sizeof(uint64_t))
        code = apply_clock(store, wire_load_u64(entry->data), index);
    else if (entry->kind == ENTRY_CONFIGURATION)
        code = apply_configuration(store, entry);
    else if (entry->kind == ENTRY_COMMAND)
        code = apply_command(store, entry, index, result);
    return code;
}

int store_apply(struct store *store, const struct apply_entry *entry,
                struct command_result *ret_result)
{
    uint64_t index = store->applied_index + 1;
    struct command_result result = {0};
    buffer_clear(&store->txn_result, TXN_RESULT_KEEP_BYTES_MAX);
    pager_trim_verified(store->pager, 0);
    store->spill_bytes = pager_unspilled_bytes(store->pager) + store->entry_bytes_max;
    uint64_t changes = store->memtable.changes;
    struct pager_task task = pager_begin_task(store->pager);
    int code = store->has_failed ? -EBADMSG : apply_entry(store, entry, index, &result);
    if (!code)
        code = store_settle_entry(store, store->memtable.changes - changes);
    code = store_end_change(store, task, code);
    if (code)
        return code;
    store->applied_index = index;
    store->applied_term = entry->term;
    if (index % STORE_MARK_ENTRIES == 0) {
        store->mark_index = index;
        memcpy(store->mark_hash, store->state_hash, sizeof(store->mark_hash));
    }
    *ret_result = result;
    return 0;
}

void store_scout_entries(struct store *store, struct message_list entries)
{
    struct apply_entry entry;
    uint64_t keys = 0;
    while (apply_next(&entries, &entry)) {
        struct apply apply = {.store = store};
        if (entry.kind == ENTRY_COMMAND)
            keys += scout_dispatch(
                &apply, apply_unwrap(&apply, (struct bytes){entry.data, entry.data_bytes}));
    }
    if (!keys)
        return;
    recorder_scout(&store->recorder, (keys + MEMTABLE_MOVED_RECORDS) * SCOUTS_TRIMMED_RECORDS);
    memtable_scout(&store->memtable, keys);
}
