#include "proto/raft/snapshot.h"

#include "common/crc32c.h"
#include "proto/format_table.h"
#include "proto/message.h"

#include <errno.h>

/* ---- from the leader's storaged ---- */

const struct format snapshot_open_format = {sizeof(struct snapshot_open),
                                            MEMBERS(MEMBER(snapshot_open, live_ms))};

const struct format snapshot_opened_format = {
    sizeof(struct snapshot_opened),
    MEMBERS(MEMBER_UP_TO(snapshot_opened, status, PROTO_STATUS_UNREACHABLE),
            MEMBER(snapshot_opened, view),
            MEMBER_UP_TO(snapshot_opened, index, LIMIT_RAFT_STORED_MAX),
            MEMBER_UP_TO(snapshot_opened, term, LIMIT_RAFT_STORED_MAX),
            MEMBER(snapshot_opened, keys), MEMBER(snapshot_opened, state_hash),
            BLOB(snapshot_opened, configuration, 0, LIMIT_CONFIGURATION_BYTES_MAX))};

const struct format snapshot_read_format = {
    sizeof(struct snapshot_read),
    MEMBERS(MEMBER(snapshot_read, view), MEMBER(snapshot_read, chunk))};

const struct format snapshot_close_format = {sizeof(uint64_t), MEMBERS(NUMBER_UP_TO(UINT64_MAX))};

const struct format snapshot_part_format = {
    sizeof(struct snapshot_part),
    MEMBERS(MEMBER_UP_TO(snapshot_part, status, PROTO_STATUS_UNREACHABLE),
            MEMBER(snapshot_part, is_last), REST(snapshot_part, chunk, 0))};

/* ---- a chunk ---- */

#define CHUNK_CRC_BYTES 4u
#define CHUNK_AT_COUNT 7u
#define CHUNK_ORIGIN_BYTES 16u

static const struct format record_format = {
    sizeof(struct install_record), MEMBERS(MEMBER(install_record, revision),
                                           BLOB(install_record, key, 1, LIMIT_STORED_KEY_BYTES_MAX),
                                           BLOB(install_record, value, 0, LIMIT_VALUE_BYTES_CAP))};

const struct format snapshot_chunk_format = {
    sizeof(struct snapshot_chunk_head),
    MEMBERS(MEMBER_UP_TO(snapshot_chunk_head, status, PROTO_STATUS_UNREACHABLE),
            MEMBER(snapshot_chunk_head, is_last), MEMBER(snapshot_chunk_head, crc)),
    .record = &record_format};

void snapshot_origins_add(struct buffer *origins, const struct install_record *record)
{
    wire_put_u64(origins, record->created);
    wire_put_u64(origins, record->version);
}

void snapshot_chunk_seal(struct buffer *into, uint16_t status, bool is_last)
{
    uint32_t crc = crc32c(0, into->bytes + CHUNK_AT_COUNT, into->length - CHUNK_AT_COUNT);
    snapshot_chunk_finish(into, &(struct snapshot_chunk_head){status, is_last, crc});
}

uint32_t snapshot_chunk_count(const uint8_t *chunk, size_t chunk_bytes)
{
    return chunk_bytes < CHUNK_CRC_BYTES + 4 ? 0 : wire_load_u32(chunk + CHUNK_CRC_BYTES);
}

int install_records_decode(const uint8_t *chunk, size_t chunk_bytes,
                           struct install_records *ret_records)
{
    struct wire_reader reader = wire_reader_of(chunk, chunk_bytes);
    uint32_t crc = wire_get_u32(&reader);
    if (reader.failed || crc32c(0, reader.at, reader.left) != crc)
        return -EBADMSG;
    if (!format_get_list(&reader, &record_format, UINT32_MAX, &ret_records->list))
        return -EPROTO;
    ret_records->origins = reader;
    size_t origins_bytes = (size_t)ret_records->list.left * CHUNK_ORIGIN_BYTES;
    return !reader.left || reader.left == origins_bytes ? 0 : -EPROTO;
}

bool install_records_next(struct install_records *records, struct install_record *ret_record)
{
    bool has_origin = records->origins.left > 0;
    if (!format_next(&records->list, &record_format, ret_record))
        return false;
    ret_record->created = has_origin ? wire_get_u64(&records->origins) : 0;
    ret_record->version = has_origin ? wire_get_u64(&records->origins) : 0;
    return true;
}

/* ---- to the other storaged ---- */

static bool begin_is_valid(const void *value)
{
    const struct snapshot_begin *begin = value;
    return begin->term <= begin->leader_term;
}

const struct format snapshot_begin_format = {
    sizeof(struct snapshot_begin),
    MEMBERS(MEMBER_UP_TO(snapshot_begin, index, LIMIT_RAFT_NUMBER_MAX),
            MEMBER_UP_TO(snapshot_begin, term, LIMIT_RAFT_NUMBER_MAX),
            MEMBER_UP_TO(snapshot_begin, leader_term, LIMIT_RAFT_NUMBER_MAX)),
    .is_valid = begin_is_valid};

const struct format store_damaged_format = {sizeof(struct store_damaged),
                                            MEMBERS(MEMBER(store_damaged, text))};

const struct format snapshot_wanted_format = {sizeof(uint64_t),
                                              MEMBERS(NUMBER_UP_TO(LIMIT_RAFT_NUMBER_MAX))};

const struct format install_begin_format = {
    sizeof(struct install_begin),
    MEMBERS(MEMBER_UP_TO(install_begin, index, LIMIT_RAFT_NUMBER_MAX),
            MEMBER_UP_TO(install_begin, term, LIMIT_RAFT_NUMBER_MAX))};

const struct format install_chunk_format = {
    sizeof(struct install_chunk),
    MEMBERS(MEMBER(install_chunk, number), REST(install_chunk, chunk, 0))};

const struct format install_end_format = {
    sizeof(struct install_end),
    MEMBERS(MEMBER_UP_TO(install_end, index, LIMIT_RAFT_NUMBER_MAX),
            MEMBER_UP_TO(install_end, term, LIMIT_RAFT_NUMBER_MAX), MEMBER(install_end, keys),
            MEMBER(install_end, state_hash),
            BLOB(install_end, configuration, 0, LIMIT_CONFIGURATION_BYTES_MAX))};

const struct format install_ok_format = {
    sizeof(struct install_reply),
    MEMBERS(MEMBER_UP_TO(install_reply, status, PROTO_STATUS_UNREACHABLE),
            MEMBER(install_reply, reason))};
