#include "storaged/store/mirror.h"

#include "proto/commands/key_budget.h"
#include "proto/commands/token.h"
#include "proto/message.h"
#include "storaged/store/leases.h"
#include "storaged/store/lineage.h"
#include "storaged/store/private.h"

#include <sys/param.h>

/* etcd has already checked the permissions. */
static struct apply context_of(struct store *store)
{
    return (struct apply){.store = store,
                          .index = store->applied_index + 1,
                          .key_budget = KEY_BUDGET_MAX,
                          .token = TOKEN_ADMIN};
}

/* On a full disk, a node gives up its history, but watches must be able to resume from this one. */
static int reserve(struct store *store, uint64_t bytes)
{
    store_next_round(store);
    int code = store_reserve(store, bytes, 1);
    return code || !pager_is_short_of_space(store->pager) ? code : -ENOSPC;
}

/* The node would have to read the log of a memtable before it serves. */
void mirror_open(struct store *store)
{
    store->avoids_memtable = true;
    store_limit_memtable(store);
}

void mirror_begin(struct store *store, uint64_t now_ms)
{
    store->recorder.clock_ms = MAX(store->recorder.clock_ms, now_ms);
}

int mirror_change(struct store *store, const struct command *command,
                  struct command_result *ret_result, struct origin *ret_origin)
{
    struct apply apply = context_of(store);
    struct tree_record record;
    int code = reserve(store, command->key_bytes + command->value_bytes);
    if (!code)
        code = recorder_begin_entry(&store->recorder, apply.index, true);
    if (!code)
        code = apply_key_command(&apply, command, ret_result);
    if (code || command->operation != COMMAND_PUT || ret_result->status != PROTO_STATUS_OK)
        return code;
    struct lineages lineages = lineages_now(store);
    code = store_peek(store, (struct bytes){command->key, command->key_bytes}, &record);
    return code ? -EBADMSG : lineage_read_origin(&lineages, &record, ret_origin);
}

void mirror_commit(struct store *store)
{
    store->applied_index++;
}

int mirror_set_lease(struct store *store, uint64_t id, uint64_t ttl_ms)
{
    struct apply apply = context_of(store);
    store->moved = true; /* a checkpoint has something to write */
    int code = reserve(store, 0);
    if (!code)
        code = leases_restart(store, id, ttl_ms);
    if (code != STORE_NOT_FOUND)
        return code;
    code = leases_grant(&apply, ttl_ms, id);
    return code || apply.result.status == PROTO_STATUS_OK ? code : STORE_OVER_BUDGET;
}

int mirror_remove_lease(struct store *store, uint64_t id)
{
    struct apply apply = context_of(store);
    store->moved = true;
    return leases_revoke(&apply, &(struct lease_revoke){.id = id, .is_expired = true});
}
