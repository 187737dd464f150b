/* Applies entries to the store: commands, which change keys and system records, and the
 * configuration of the cluster. */
#include "storaged/store/private.h"

#include "common/limits.h"
#include "proto/commands/key_budget.h"
#include "proto/commands/txn.h"
#include "proto/commands/work.h"
#include "proto/message.h"
#include "proto/reads/watch.h"
#include "storaged/store/eval.h"
#include "storaged/store/leases.h"
#include "storaged/store/lineage.h"
#include "storaged/store/locks.h"
#include "storaged/store/once.h"
#include "storaged/store/tokens.h"
#include "storaged/store/transaction.h"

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
static int check_command(struct store *store, const struct command *command,
                         const struct command_result *before, uint16_t *ret_status)
{
    struct bytes key = {command->key, command->key_bytes};
    struct lease_check check = {.status = PROTO_STATUS_OK};
    int code = 0;
    if (!condition_holds(command, before->existed, before->revision))
        check.status = PROTO_STATUS_CONDITION_FAILED;
    else if (has_lease(command))
        code = leases_check(store, key, &command->lease, 0, &check);
    *ret_status = check.status;
    return code;
}

static int change_lease(struct store *store, const struct command *command, struct change *change)
{
    uint64_t old = change->old_lineage.lease;
    if (command->keeps_lease) {
        change->lease = old;
        return 0;
    }
    int code = old ? leases_detach(store, change->key, old) : 0;
    if (code || !has_lease(command))
        return code;
    return leases_attach(store, change->key, &command->lease, change->revision, &change->lease);
}

/* Must be called before the record is replaced. */
static int record_change(struct store *store, struct memtable_path *path, struct tree_record *old,
                         const struct change *change)
{
    int code = 0;
    if (!store->recorder.is_on)
        return 0;
    old->origin = (struct origin){0}; /* the change contains it */
    if (old->is_overflow)
        code = tree_take_run(&store->trees[TREE_KEYS], &path->tree, &old->run);
    return code ? code : recorder_add(&store->recorder, change, old);
}

int store_apply_command(struct store *store, const struct command *command, uint64_t index,
                        struct command_result *result)
{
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
    code = check_command(store, command, result, &result->status);
    if (code || result->status != PROTO_STATUS_OK)
        return code;
    bool put = command->operation == COMMAND_PUT;
    if (!put && !existed)
        return 0;
    if (existed)
        state_hash_subtract(store->state_hash, &old); /* before its page changes */
    struct change change = {.revision = index,
                            .kind = put                  ? WATCH_PUT
                                    : store->is_expiring ? WATCH_EXPIRE
                                                         : WATCH_DELETE,
                            .time_ms = store->clock_ms,
                            .key = key,
                            .old_revision = old.revision};
    struct origin origin;
    code = lineage_count(store, &old, &change, &origin);
    if (!code)
        code = record_change(store, &path, &old, &change);
    if (!code)
        code = put ? apply_put(store, &path, command, index, origin)
                   : memtable_remove(memtable, &path, key);
    if (code)
        return code;
    store->keys = store->keys - existed + put;
    result->revision = put ? index : 0;
    code = change_lease(store, command, &change);
    history_add(store->history, &change, (struct bytes){command->value, command->value_bytes});
    return code;
}

/* ---- commands ---- */

static int apply_revoke(struct store *store, const struct lease_revoke *revoke, uint64_t index,
                        struct command_result *result)
{
    int code = leases_revoke(store, revoke, index);
    result->existed = code != STORE_NOT_FOUND;
    result->status = leases_revoke_status(code);
    return code < 0 ? code : 0;
}

static int apply_auth(struct store *store, const struct auth_change *change, uint64_t index,
                      struct command_result *result)
{
    int code = users_change(store, change, index);
    if (code > 0)
        *result = (struct command_result){.status = PROTO_STATUS_CONDITION_FAILED,
                                          .revision = (uint64_t)code};
    return code < 0 ? code : 0;
}

static int apply_with_client(struct store *store, const struct with_client *with,
                             uint32_t result_bytes_max, uint64_t index,
                             struct command_result *result, struct buffer *ret_answer)
{
    store->client = (struct bytes){with->client, with->client_bytes};
    int code = store_apply_bytes(store, (struct bytes){with->command, with->command_bytes},
                                 result_bytes_max, index, result, ret_answer);
    store->client = (struct bytes){0};
    return code;
}

int store_apply_bytes(struct store *store, struct bytes bytes, uint32_t result_bytes_max,
                      uint64_t index, struct command_result *result, struct buffer *ret_answer)
{
    struct command command;
    struct lease_revoke revoke;
    struct eval eval;
    struct once once;
    struct lock_command lock;
    struct with_client with;
    struct token token;
    struct auth_change auth;
    struct lease_grant grant;
    struct lease_grant_as grant_as;
    struct forget forget;
    struct forget_before compact;
    struct save_deadlines save;
    struct clear_deadline clear;
    if (command_is_txn(bytes.bytes, bytes.length))
        return transaction_apply(store, index, bytes, result_bytes_max, ret_answer);
    if (!command_decode(bytes.bytes, bytes.length, &command))
        return store_apply_command(store, &command, index, result);
    if (!eval_decode(bytes.bytes, bytes.length, &eval))
        return eval_apply(store, &eval, result_bytes_max, ret_answer);
    if (!once_decode(bytes.bytes, bytes.length, &once))
        return once_apply(store, &once, index, ret_answer);
    if (!lease_grant_decode(bytes.bytes, bytes.length, &grant))
        return leases_grant(store, &(struct lease_grant_as){.ttl_ms = grant.ttl_ms}, index, result);
    if (!lease_grant_as_decode(bytes.bytes, bytes.length, &grant_as))
        return leases_grant(store, &grant_as, index, result);
    if (!lease_revoke_decode(bytes.bytes, bytes.length, &revoke))
        return apply_revoke(store, &revoke, index, result);
    if (!lock_command_decode(bytes.bytes, bytes.length, &lock))
        return locks_apply(store, &lock, index, result);
    if (!with_client_decode(bytes.bytes, bytes.length, &with))
        return apply_with_client(store, &with, result_bytes_max, index, result, ret_answer);
    if (!forget_decode(bytes.bytes, bytes.length, &forget))
        return once_forget(store, forget.index);
    if (!token_create_decode(bytes.bytes, bytes.length, &token))
        return tokens_create(store, &token, index, result);
    if (!token_delete_decode(bytes.bytes, bytes.length, &token))
        return tokens_delete(store, token.id, index, result);
    if (!auth_change_decode(bytes.bytes, bytes.length, &auth))
        return apply_auth(store, &auth, index, result);
    if (!count_versions_decode(bytes.bytes, bytes.length))
        return lineage_begin(store, index, result);
    if (!compact_decode(bytes.bytes, bytes.length, &compact))
        return lineage_compact(store, compact.revision, index, result);
    if (!save_deadlines_decode(bytes.bytes, bytes.length, &save))
        return leases_save_deadlines(store, &save, index);
    if (!clear_deadline_decode(bytes.bytes, bytes.length, &clear))
        return leases_clear_deadline(store, clear.id);
    /* Every node must treat invalid bytes in the same way (invariant 4), so the entry is applied
     * without effect. */
    result->status = PROTO_STATUS_BAD_REQUEST;
    return 0;
}

/* ---- entries ---- */

static int apply_configuration(struct store *store, const struct apply_entry *entry)
{
    if (entry->data_bytes > LIMIT_CONFIGURATION_BYTES_MAX)
        return -EMSGSIZE;
    memcpy(store->configuration, entry->data, entry->data_bytes);
    store->configuration_bytes = (uint32_t)entry->data_bytes;
    store_choose_format(store);
    return 0;
}

static uint32_t take_key_budget(struct bytes *command)
{
    struct with_key_budget with;
    if (with_key_budget_decode(command->bytes, command->length, &with))
        return 0;
    *command = (struct bytes){with.command, with.command_bytes};
    return with.budget;
}

static int apply_command(struct store *store, const struct apply_entry *entry, uint64_t index,
                         struct command_result *result)
{
    struct bytes command = {entry->data, entry->data_bytes};
    store->work = (struct store_work){.limit = work_limit_take(&command.bytes, &command.length)};
    store->key_budget = take_key_budget(&command);
    int code = tokens_admit(store, &command, &result->status);
    if (!code && result->status == PROTO_STATUS_OK)
        code = store_apply_bytes(store, command, TXN_RESULT_BYTES_MAX, index, result,
                                 &store->txn_result);
    store->work.limit = 0;
    if (code != -E2BIG)
        return code;
    *result = (struct command_result){.status = PROTO_STATUS_AGAIN};
    store->txn_result.length = 0;
    return 0;
}

static int apply_entry(struct store *store, const struct apply_entry *entry, uint64_t index,
                       struct command_result *result)
{
    int code =
        recorder_begin_entry(&store->recorder, index, !pager_is_short_of_space(store->pager));
    if (code)
        return code;
    if (entry->kind == ENTRY_CLOCK && entry->data_bytes == sizeof(store->clock_ms))
        store->clock_ms = wire_load_u64(entry->data);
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
    store->new_leases = 0;
    uint64_t changes = store->memtable.changes;
    int code = apply_entry(store, entry, index, &result);
    store->is_half_applied = store->is_half_applied || code == -EBADMSG;
    if (code)
        return code;
    if (store_settle_entry(store, store->memtable.changes - changes)) {
        store->is_half_applied = true;
        return -EBADMSG;
    }
    store->applied_index = index;
    store->applied_term = entry->term;
    if (index % STORE_MARK_ENTRIES == 0) {
        store->mark_index = index;
        memcpy(store->mark_hash, store->state_hash, sizeof(store->mark_hash));
    }
    *ret_result = result;
    return 0;
}
