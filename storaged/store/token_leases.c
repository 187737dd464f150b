#include "storaged/store/token_leases.h"

#include "storaged/store/private.h"
#include "storaged/store/system.h"
#include "storaged/store/tokens.h"

#include <errno.h>

struct token_lease token_leases_decode(const struct tree_record *record)
{
    return (struct token_lease){.info = leases_decode(record),
                                .number = wire_load_u64(record->value.bytes + LEASE_HEAD_BYTES),
                                .token = {record->value.bytes + TOKEN_LEASE_HEAD_BYTES,
                                          record->value.length - TOKEN_LEASE_HEAD_BYTES}};
}

int token_leases_find(struct store *store, uint64_t id, struct token_lease *ret_lease)
{
    struct system_key key = system_key_of('X', &id, nullptr);
    struct tree_record record;
    int code = system_find(store, system_bytes(&key), &record);
    if (code || record.key.bytes[0] != 'X')
        return code ? code : STORE_NOT_FOUND;
    if (record.value.length <= TOKEN_LEASE_HEAD_BYTES)
        return -EBADMSG;
    *ret_lease = token_leases_decode(&record);
    return 0;
}

int token_leases_get(struct store *store, uint64_t id, struct token_lease *ret_lease)
{
    if (id < TOKEN_LEASE_MIN || !tokens_may_change(store))
        return STORE_NOT_FOUND;
    int code = token_leases_find(store, id, ret_lease);
    return code || ret_lease->info.id == id ? code : STORE_NOT_FOUND;
}

int token_leases_put(struct store *store, const struct token_lease *lease)
{
    struct system_key key = system_key_of('X', &lease->info.id, nullptr);
    struct buffer value = {};
    uint8_t head[LEASE_HEAD_BYTES];
    uint64_t revision = leases_encode(&lease->info, head);
    buffer_append(&value, head, sizeof(head));
    wire_put_u64(&value, lease->number);
    buffer_append(&value, lease->token.bytes, lease->token.length);
    int code = system_put(store, system_bytes(&key), revision, buffer_bytes(&value));
    buffer_free(&value);
    return code;
}

int token_leases_remove(struct store *store, uint64_t id)
{
    struct system_key key = system_key_of('X', &id, nullptr);
    store_tell_lease(store, id, 0);
    return system_remove(store, system_bytes(&key));
}
