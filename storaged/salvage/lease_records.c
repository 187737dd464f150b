#include "storaged/salvage/lease_records.h"

#include "storaged/store/leases.h"
#include "storaged/store/system.h"
#include "storaged/store/token_leases.h"

#define ID_END 9u /* in the key of a record */

bool lease_records_have(struct store *store, uint64_t id)
{
    struct lease_info lease;
    return !leases_find(store, id, &lease) && lease.id == id;
}

static bool has_key(const struct lease_records *leases, struct bytes key)
{
    return !losses_concern(leases->losses, span_of_key(key)) ||
           !store_get(leases->store, key, &(struct tree_record){0});
}

static int put_if_absent(struct store *store, struct system_key name, struct bytes value)
{
    int code = system_get(store, system_bytes(&name), &(struct tree_record){0});
    return code == STORE_NOT_FOUND
               ? system_put(store, system_bytes(&name), store_applied_index(store), value)
               : code;
}

/* The record `name` says that the key has this lease. */
static int mend_link(struct lease_records *leases, struct bytes name, struct bytes key, uint64_t id)
{
    struct store *store = leases->store;
    uint8_t value[8];
    if (!has_key(leases, key))
        return system_remove(store, name);
    if (!lease_records_have(store, id)) {
        ranges_add(&leases->losses->unleased, span_of_key(key));
        return system_remove(store, name);
    }
    wire_store_u64(value, id);
    int code =
        put_if_absent(store, system_key_of('A', NULL, &key), (struct bytes){value, sizeof(value)});
    struct bytes own_key;
    if (!code)
        code = leases_own_key(store, id, &own_key);
    if (code || own_key.length)
        return code;
    return put_if_absent(store, system_key_of('K', &id, &key), (struct bytes){0});
}

static void count_key(void *count, struct bytes key)
{
    (void)key;
    ++*(uint32_t *)count;
}

/* A deadline means nothing without the lease clock. */
static int mend_lease(struct lease_records *leases, const struct tree_record *record)
{
    uint8_t value[LEASE_HEAD_BYTES + LIMIT_KEY_BYTES_CAP];
    struct bytes own_key = {value + LEASE_HEAD_BYTES, record->value.length - LEASE_HEAD_BYTES};
    struct lease_info lease = leases_decode(record);
    memcpy(value, record->value.bytes, record->value.length);
    int code = own_key.length ? mend_link(leases, record->key, own_key, lease.id) : 0;
    if (code || !lease_records_have(leases->store, lease.id))
        return code;
    leases->count++;
    lease.keys_count = 0;
    if (!system_has(leases->store, 'E'))
        lease.deadline_ms = 0;
    code = leases_walk_keys(leases->store, lease.id, UINT32_MAX, count_key, &lease.keys_count);
    uint64_t revision = leases_encode(&lease, value);
    return code ? code
                : system_put(leases->store, record->key, revision,
                             (struct bytes){value, record->value.length});
}

static int forget_token_deadline(struct store *store, const struct tree_record *record)
{
    struct token_lease lease = token_leases_decode(record);
    lease.info.deadline_ms = 0;
    return token_leases_put(store, &lease);
}

int lease_records_mend(struct lease_records *leases, const struct tree_record *record)
{
    struct bytes name = record->key;
    uint8_t kind = name.bytes[0];
    if (kind == 'A')
        return mend_link(leases, name, (struct bytes){name.bytes + 1, name.length - 1},
                         wire_load_u64(record->value.bytes));
    if (kind == 'K')
        return mend_link(leases, name, (struct bytes){name.bytes + ID_END, name.length - ID_END},
                         system_id_in(name));
    if (kind == 'N' || (kind == 'O' && !lease_records_have(leases->store, system_id_in(name))))
        return system_remove(leases->store, name);
    if (kind == 'X' && !system_has(leases->store, 'E'))
        return forget_token_deadline(leases->store, record);
    return kind == 'L' ? mend_lease(leases, record) : 0;
}

int lease_records_finish(struct lease_records *leases)
{
    uint8_t count[8];
    wire_store_u64(count, leases->count);
    return leases->count ? system_put(leases->store, bytes_of_text("N"), 0,
                                      (struct bytes){count, sizeof(count)})
                         : 0;
}
