#include "storaged/store/locks.h"

#include "proto/commands/lease.h"
#include "proto/message.h"
#include "storaged/store/leases.h"
#include "storaged/store/private.h"
#include "storaged/store/system.h"

#include <string.h>

/* ---- records ---- */

static struct system_key queue_key(struct bytes name, uint64_t lease)
{
    struct system_key key = system_key_of('Q', NULL, NULL);
    uint8_t name_bytes = (uint8_t)name.length;
    system_append(&key, &name_bytes, 1);
    system_append(&key, name.bytes, name.length);
    system_append_id(&key, lease);
    return key;
}

int locks_next(struct store *store, struct bytes name, uint64_t from, uint64_t *ret_lease)
{
    struct system_key key = queue_key(name, from);
    size_t prefix = key.length - sizeof(from);
    struct tree_record record;
    int code = system_find(store, system_bytes(&key), &record);
    if (code)
        return code;
    if (record.key.length != key.length || memcmp(record.key.bytes, key.bytes, prefix))
        return STORE_NOT_FOUND;
    *ret_lease = system_id_in((struct bytes){record.key.bytes + prefix - 1, 0});
    return 0;
}

int locks_client(struct store *store, struct bytes name, uint64_t lease, struct bytes *ret_client)
{
    struct system_key key = queue_key(name, lease);
    struct tree_record record;
    int code = system_get(store, system_bytes(&key), &record);
    *ret_client = code ? (struct bytes){0} : record.value;
    return code < 0 ? code : 0;
}

/* The first record of the names with this length that begin with `prefix`, or follow them. */
static struct system_key first_name_key(size_t length, struct bytes prefix)
{
    struct system_key key = system_key_of('Q', NULL, NULL);
    uint8_t name_bytes = (uint8_t)length;
    system_append(&key, &name_bytes, 1);
    system_append(&key, prefix.bytes, prefix.length);
    return key;
}

/* The names with the prefix are next to each other only among those of the same length, so each length
 * is searched. */
int locks_next_name(struct store *store, struct bytes prefix, struct lock_name *name)
{
    struct system_key at = queue_key((struct bytes){name->bytes, name->length}, UINT64_MAX);
    struct tree_record record;
    int code;
    while (!(code = system_find(store, system_bytes(&at), &record))) {
        if (record.key.bytes[0] != 'Q')
            return STORE_NOT_FOUND;
        size_t length = record.key.bytes[1];
        const uint8_t *found = record.key.bytes + 2;
        int order = length < prefix.length ? 0 : memcmp(found, prefix.bytes, prefix.length);
        if (length >= prefix.length && !order) {
            name->length = length;
            memcpy(name->bytes, found, length);
            return 0;
        }
        if (order > 0 && length == LIMIT_LOCK_NAME_BYTES_MAX)
            return STORE_NOT_FOUND;
        at = first_name_key(length < prefix.length ? prefix.length : length + (order > 0), prefix);
    }
    return code;
}

/* The lock that a lease belongs to. */
struct membership {
    uint64_t fence;
    uint8_t name[LIMIT_LOCK_NAME_BYTES_MAX];
    size_t name_bytes;
};

static struct bytes name_of(const struct membership *membership)
{
    return (struct bytes){membership->name, membership->name_bytes};
}

static int membership_get(struct store *store, uint64_t lease, struct membership *ret_membership)
{
    struct system_key key = system_key_of('W', &lease, NULL);
    struct tree_record record;
    int code = system_get(store, system_bytes(&key), &record);
    if (code)
        return code;
    ret_membership->fence = wire_load_u64(record.value.bytes);
    ret_membership->name_bytes = record.value.length - 8;
    memcpy(ret_membership->name, record.value.bytes + 8, ret_membership->name_bytes);
    return 0;
}

static int membership_put(struct store *store, uint64_t lease, struct bytes name, uint64_t fence,
                          uint64_t index)
{
    struct system_key key = system_key_of('W', &lease, NULL);
    uint8_t value[8 + LIMIT_LOCK_NAME_BYTES_MAX];
    wire_store_u64(value, fence);
    memcpy(value + 8, name.bytes, name.length);
    store->locks_index = index;
    return system_put(store, system_bytes(&key), index, (struct bytes){value, 8 + name.length});
}

int locks_fence(struct store *store, uint64_t lease, uint64_t *ret_fence)
{
    struct membership membership;
    int code = membership_get(store, lease, &membership);
    if (!code)
        *ret_fence = membership.fence;
    return code;
}

/* ---- changes ---- */

/* A cluster of release 0.5 has records 'J' if it was restored from a backup of this release. While it
 * is upgraded, all members must ignore them. */
static bool uses_seeds(const struct store *store)
{
    return store->version_min >= COMMAND_WITH_LEASE_SEED_SINCE;
}

/* The smallest id for a new lease in the queue, as leases_grant takes it. */
static int next_id(const struct apply *apply, struct bytes name, uint64_t *ret_id)
{
    struct system_key key = system_key_of('J', NULL, &name);
    struct tree_record newest;
    uint64_t behind;
    *ret_id = leases_seeded_id(apply);
    if (!apply->result.existed || !uses_seeds(apply->store))
        return 0;
    int code = system_get(apply->store, system_bytes(&key), &newest);
    if (!code)
        *ret_id = newest.revision + 1 + apply->lease_seed % LOCK_ID_STEP_MAX;
    if (code >= 0)
        code = locks_next(apply->store, name, *ret_id, &behind);
    if (!code) /* that id was derived from an index, so this one must be, too */
        *ret_id = 0;
    return code < 0 ? code : 0;
}

static int enqueue(struct apply *apply, struct bytes name, uint64_t ttl_ms, uint64_t id_min)
{
    int code = leases_grant(apply, ttl_ms, id_min);
    if (code || apply->result.status != PROTO_STATUS_OK)
        return code;
    uint64_t lease = apply->result.revision;
    struct system_key key = queue_key(name, lease), newest = system_key_of('J', NULL, &name);
    code = system_put(apply->store, system_bytes(&key), apply->index, apply->client);
    if (!code && id_min)
        code = system_put(apply->store, system_bytes(&newest), lease, (struct bytes){0});
    return code ? code
                : membership_put(apply->store, lease, name,
                                 apply->result.existed ? 0 : apply->index, apply->index);
}

static int acquire(struct apply *apply, const struct lock_command *command)
{
    struct bytes name = {command->name, command->name_bytes};
    uint64_t owner, id_min;
    int code = locks_next(apply->store, name, 0, &owner);
    apply->result.existed = code == 0;
    if (code >= 0)
        code = next_id(apply, name, &id_min);
    if (code)
        return code;
    if (!apply->result.existed || (command->is_waiting && id_min <= LEASE_SEEDED_ID_MAX))
        return enqueue(apply, name, command->ttl_ms, id_min);
    apply->result.status = PROTO_STATUS_CONDITION_FAILED;
    return locks_fence(apply->store, owner, &apply->result.revision);
}

static int release(struct apply *apply, const struct lock_command *command)
{
    struct membership membership;
    int code = membership_get(apply->store, command->lease, &membership);
    if (code < 0)
        return code;
    if (code || membership.name_bytes != command->name_bytes ||
        memcmp(membership.name, command->name, command->name_bytes)) {
        apply->result.status = PROTO_STATUS_NO_LEASE;
        return 0;
    }
    apply->result.existed = true;
    code = leases_revoke(apply, &(struct lease_revoke){.id = command->lease});
    apply->result.status = leases_revoke_status(code);
    return code < 0 ? code : 0;
}

COMMAND_HANDLER(ACQUIRE_LOCK, lock_command, lock_command_decode, acquire,
                NO_SCOUT("locks have few pages"), PUTS_NO_KEY);
COMMAND_HANDLER(RELEASE_LOCK, lock_command, lock_command_decode, release,
                NO_SCOUT("locks have few pages"), PUTS_NO_KEY);

static int apply_with_client(struct apply *apply, const struct with_client *with)
{
    apply->client = (struct bytes){with->client, with->client_bytes};
    return apply_dispatch(apply, (struct bytes){with->command, with->command_bytes});
}

COMMAND_HANDLER(WITH_CLIENT, with_client, with_client_decode, apply_with_client,
                NO_SCOUT("front ends use it only for locks"), PUTS_NO_KEY);

static int promote_next(struct store *store, struct bytes name, uint64_t index)
{
    struct lease_info lease;
    uint64_t next;
    struct system_key newest = system_key_of('J', NULL, &name);
    int code = locks_next(store, name, 0, &next);
    if (code == STORE_NOT_FOUND && uses_seeds(store))
        return system_remove(store, system_bytes(&newest));
    if (code)
        return code;
    code = membership_put(store, next, name, index, index);
    if (!code)
        code = leases_find(store, next, &lease);
    if (!code)
        store_tell_lease(store, next,
                         lease.ttl_ms < LOCK_CLAIM_MS_MAX ? lease.ttl_ms : LOCK_CLAIM_MS_MAX);
    return code;
}

int locks_on_lease_deleted(struct store *store, uint64_t lease, uint64_t index)
{
    struct membership membership;
    int code = membership_get(store, lease, &membership);
    if (code)
        return code < 0 ? code : 0;
    struct system_key key = system_key_of('W', &lease, NULL);
    struct system_key position = queue_key(name_of(&membership), lease);
    store->locks_index = index;
    code = system_remove(store, system_bytes(&key));
    if (!code)
        code = system_remove(store, system_bytes(&position));
    if (!code && membership.fence)
        code = promote_next(store, name_of(&membership), index);
    return code < 0 ? code : 0;
}
