#include "raftd/disk/record.h"

#include "common/crc32c.h"

#include <assert.h>

uint32_t record_encode(struct buffer *into, const struct record *record, uint32_t seed)
{
    uint64_t bytes = record_bytes_of(record->data_bytes);
    uint8_t *at = buffer_reserve(into, bytes + RECORD_SPACE_BYTES);
    assert(record->data_bytes <= RECORD_DATA_BYTES_MAX);
    memset(at, 0, RECORD_HEADER_BYTES);
    wire_store_u32(at, record->data_bytes);
    wire_store_u32(at + 8, record->previous_crc);
    at[12] = (uint8_t)record->kind;
    wire_store_u64(at + 16, record->index);
    wire_store_u64(at + 24, record->term);
    wire_store_u64(at + 32, record->synced_index);
    if (record->data_bytes)
        memcpy(at + RECORD_HEADER_BYTES, record->data, record->data_bytes);
    uint64_t end = RECORD_HEADER_BYTES + (uint64_t)record->data_bytes;
    memset(at + end, 0, bytes - end);
    at[13] = record->states_padding ? (uint8_t)(1 + bytes - end) : 0;
    uint32_t crc = crc32c(seed, at + 8, bytes - 8);
    wire_store_u32(at + 4, crc);
    into->length += bytes;
    return crc;
}

/* A wrong length has the same CRC if the record still ends in the same 8 bytes. */
static bool has_padding(const uint8_t *bytes, uint32_t data_bytes)
{
    uint64_t end = RECORD_HEADER_BYTES + (uint64_t)data_bytes,
             padding = record_bytes_of(data_bytes) - end;
    return bytes[13] ? bytes[13] == 1 + padding : !memcmp(bytes + end, &(uint64_t){0}, padding);
}

struct record record_of_bytes(const uint8_t *bytes)
{
    return (struct record){
        .data_bytes = wire_load_u32(bytes),
        .crc = wire_load_u32(bytes + 4),
        .previous_crc = wire_load_u32(bytes + 8),
        .kind = (enum entry_kind)bytes[12],
        .index = wire_load_u64(bytes + 16),
        .term = wire_load_u64(bytes + 24),
        .synced_index = wire_load_u64(bytes + 32),
        .states_padding = bytes[13] != 0,
        .data = bytes + RECORD_HEADER_BYTES,
    };
}

int record_decode(const uint8_t *bytes, uint64_t length, uint32_t seed, struct record *ret_record)
{
    if (length < RECORD_HEADER_BYTES)
        return RECORD_NONE;
    struct record record = record_of_bytes(bytes);
    if (record.data_bytes > RECORD_DATA_BYTES_MAX || record_bytes_of(record.data_bytes) > length ||
        record.index == 0 || record.kind < ENTRY_COMMAND || record.kind > ENTRY_CONFIGURATION)
        return RECORD_NONE;
    if (crc32c(seed, bytes + 8, record_bytes_of(record.data_bytes) - 8) != record.crc ||
        !has_padding(bytes, record.data_bytes))
        return RECORD_NONE;
    *ret_record = record;
    return 0;
}
