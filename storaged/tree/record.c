#include "storaged/tree/record.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

bool record_value_overflows(size_t key_bytes, size_t value_bytes)
{
    return LEAF_RECORD_BYTES + key_bytes + value_bytes > RECORD_BYTES_MAX;
}

uint64_t record_value_hash(struct bytes value)
{
#ifdef __x86_64__
    if (__builtin_cpu_supports("avx2"))
        return record_value_hash_avx2(value);
#endif
    return XXH3_64bits(value.bytes, value.length);
}

struct tree_record record_of(struct bytes key, uint64_t revision, struct bytes value)
{
    struct tree_record record = {.key = key, .revision = revision, .value = value};
    record.is_overflow = record_value_overflows(key.length, value.length);
    if (record.is_overflow)
        record.value_hash = record_value_hash(value);
    return record;
}

void record_write(uint8_t *at, const struct tree_record *record, struct page_ref run)
{
    bool is_overflow = record->is_overflow;
    size_t key_bytes = record->key.length, value_bytes = record->value.length;
    uint8_t *after_key = at + LEAF_RECORD_BYTES + key_bytes;
    uint8_t *payload = after_key + origin_bytes(record->origin);
    wire_store_u16(at, (uint16_t)(key_bytes | (record->origin.version ? LEAF_ORIGIN : 0)));
    wire_store_u16(at + 2, (uint16_t)(record_bytes(record) - LEAF_RECORD_BYTES - key_bytes));
    wire_store_u64(at + 4, record->revision);
    memcpy(at + LEAF_RECORD_BYTES, record->key.bytes, key_bytes);
    if (record->origin.version)
        origin_encode(after_key, record->origin);
    if (is_overflow) {
        record_set_run(at, run, record->is_plain);
        wire_store_u64(payload + 16, record->value_hash);
        wire_store_u32(payload + 24, (uint32_t)value_bytes);
    } else if (value_bytes) {
        memcpy(payload, record->value.bytes, value_bytes);
    }
}
