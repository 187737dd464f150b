#include "storaged/store/lease_info.h"

#include "common/wire.h"
#include "storaged/store/system.h"

struct lease_info leases_decode(const struct tree_record *record)
{
    uint64_t id = system_id_in(record->key), above_id = record->revision - id;
    return (struct lease_info){.id = id,
                               .ttl_ms = wire_load_u64(record->value.bytes),
                               .keys_count = wire_load_u32(record->value.bytes + 8),
                               .deadline_ms = above_id <= INT64_MAX ? above_id : 0};
}

uint64_t leases_encode(const struct lease_info *lease, uint8_t value[LEASE_HEAD_BYTES])
{
    wire_store_u64(value, lease->ttl_ms);
    wire_store_u32(value + 8, lease->keys_count);
    return lease->id + lease->deadline_ms;
}
