#include "storaged/tree/state_hash.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

#define HEAD_BYTES 16u

static void write_head(uint8_t *head, size_t key_bytes, size_t value_bytes, uint64_t revision)
{
    wire_store_u32(head, (uint32_t)key_bytes);
    wire_store_u32(head + 4, (uint32_t)value_bytes);
    wire_store_u64(head + 8, revision);
}

static XXH128_hash_t record_hash(const struct tree_record *record)
{
    uint8_t head[HEAD_BYTES];
    XXH3_state_t state;
    write_head(head, record->key.length, record->value.length, record->revision);
    XXH3_128bits_reset(&state);
    XXH3_128bits_update(&state, head, sizeof(head));
    XXH3_128bits_update(&state, record->key.bytes, record->key.length);
    if (record->is_overflow)
        XXH3_128bits_update(&state, &record->value_hash, sizeof(record->value_hash));
    else
        XXH3_128bits_update(&state, record->value.bytes, record->value.length);
    return XXH3_128bits_digest(&state);
}

static XXH128_hash_t origin_hash(const struct tree_record *record)
{
    uint8_t bytes[HEAD_BYTES + 1 + LIMIT_STORED_KEY_BYTES_MAX + ORIGIN_SYSTEM_VALUE_BYTES];
    size_t key_end = HEAD_BYTES + 1 + record->key.length;
    write_head(bytes, 1 + record->key.length, ORIGIN_SYSTEM_VALUE_BYTES, record->revision);
    bytes[HEAD_BYTES] = ORIGIN_SYSTEM_KEY;
    memcpy(bytes + HEAD_BYTES + 1, record->key.bytes, record->key.length);
    wire_store_u64(bytes + key_end, record->origin.created);
    wire_store_u64(bytes + key_end + 8, record->origin.version);
    return XXH3_128bits(bytes, key_end + ORIGIN_SYSTEM_VALUE_BYTES);
}

static unsigned __int128 number_of(uint64_t high, uint64_t low)
{
    return (unsigned __int128)high << 64 | low;
}

static void change(uint8_t hash[STATE_HASH_BYTES], const struct tree_record *record, bool add)
{
    unsigned __int128 sum = number_of(wire_load_u64(hash + 8), wire_load_u64(hash));
    XXH128_hash_t by = record_hash(record);
    unsigned __int128 value = number_of(by.high64, by.low64);
    if (record->origin.version > 1) {
        by = origin_hash(record);
        value += number_of(by.high64, by.low64);
    }
    sum = add ? sum + value : sum - value;
    wire_store_u64(hash, (uint64_t)sum);
    wire_store_u64(hash + 8, (uint64_t)(sum >> 64));
}

void state_hash_add(uint8_t hash[STATE_HASH_BYTES], const struct tree_record *record)
{
    change(hash, record, true);
}

void state_hash_subtract(uint8_t hash[STATE_HASH_BYTES], const struct tree_record *record)
{
    change(hash, record, false);
}
