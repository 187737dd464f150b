#include "proto/reads/scan.h"

#include "common/limits.h"
#include "proto/format_table.h"
#include "proto/message.h"

#define OPEN_MEMBERS(flags_max)                                                                    \
    MEMBER(scan_open, index_min), MEMBER(scan_open, wait_ms),                                      \
        MEMBER_UP_TO(scan_open, flags, flags_max), MEMBER(scan_open, keys_max),                    \
        MEMBER(scan_open, at), BLOB(scan_open, start, 0, LIMIT_KEY_BYTES_CAP),                     \
        BLOB(scan_open, end, 0, LIMIT_KEY_BYTES_CAP + 1),                                          \
        BLOB(scan_open, after, 0, LIMIT_KEY_BYTES_CAP)

const struct format scan_open_format = {sizeof(struct scan_open),
                                        MEMBERS(OPEN_MEMBERS(SCAN_FLAGS_MAX))};

const struct format list_open_format = {
    sizeof(struct scan_open), MEMBERS(OPEN_MEMBERS(LIST_FLAGS_MAX), MEMBER(scan_open, is_time),
                                      MEMBER_UP_TO(scan_open, delimiter_from, LIMIT_KEY_BYTES_CAP),
                                      BLOB(scan_open, delimiter, 0, LIMIT_KEY_BYTES_CAP),
                                      BLOB(scan_open, search, 0, LIMIT_KEY_BYTES_CAP))};

static bool records_open_is_valid(const void *value)
{
    const struct scan_open *open = value;
    return !(open->flags & SCAN_VERSIONS) &&
           !((open->flags & SCAN_LEASES || open->lease) && open->at);
}

const struct format records_open_format = {sizeof(struct scan_open),
                                           MEMBERS(OPEN_MEMBERS(RECORDS_FLAGS_MAX)),
                                           .is_valid = records_open_is_valid};

const struct format lease_keys_open_format = {
    sizeof(struct scan_open),
    MEMBERS(OPEN_MEMBERS(RECORDS_FLAGS_MAX), MEMBER_NOT_EMPTY(scan_open, lease)),
    .is_valid = records_open_is_valid};

static bool records_seek_is_valid(const void *value)
{
    const struct scan_open *open = value;
    return records_open_is_valid(open) && !(open->flags & SCAN_SHORT) &&
           !((open->flags & SCAN_LEASES || open->lease) && open->entry.index);
}

const struct format records_seek_format = {
    sizeof(struct scan_open),
    MEMBERS(OPEN_MEMBERS(RECORDS_FLAGS_MAX), MEMBER(scan_open, scan), MEMBER(scan_open, sizes_only),
            MEMBER(scan_open, lease), MEMBER(scan_open, entry.ticket),
            MEMBER(scan_open, entry.index), MEMBER(scan_open, entry.changes)),
    .is_valid = records_seek_is_valid};

const struct format scan_next_format = {sizeof(struct scan_next),
                                        MEMBERS(MEMBER(scan_next, scan), MEMBER(scan_next, chunk))};

const struct format scan_close_format = {sizeof(uint64_t), MEMBERS(NUMBER_UP_TO(UINT64_MAX))};

static bool record_is_valid(const void *value)
{
    const struct scan_record *record = value;
    return !record->deletion || record->deletion == WATCH_DELETE ||
           record->deletion == WATCH_EXPIRE;
}

static const struct format record_format = {
    sizeof(struct scan_record),
    MEMBERS(MEMBER(scan_record, revision), MEMBER(scan_record, deletion),
            MEMBER(scan_record, time_ms), BLOB(scan_record, key, 1, LIMIT_KEY_BYTES_CAP),
            BLOB(scan_record, value, 0, LIMIT_VALUE_BYTES_CAP)),
    .is_valid = record_is_valid};

#define CHUNK_MEMBERS                                                                              \
    MEMBERS(MEMBER_UP_TO(scan_chunk_head, status, PROTO_STATUS_UNREACHABLE),                       \
            MEMBER(scan_chunk_head, scan), MEMBER(scan_chunk_head, index),                         \
            MEMBER(scan_chunk_head, oldest), MEMBER(scan_chunk_head, keys),                        \
            MEMBER(scan_chunk_head, more))

const struct format scan_chunk_format = {sizeof(struct scan_chunk_head), CHUNK_MEMBERS,
                                         .record = &record_format};

static const struct format lineage_record_format = {
    sizeof(struct scan_record),
    MEMBERS(MEMBER(scan_record, revision), LINEAGE(scan_record, lineage),
            BLOB(scan_record, key, 1, LIMIT_KEY_BYTES_CAP),
            BLOB(scan_record, value, 0, LIMIT_VALUE_BYTES_CAP))};

const struct format records_chunk_format = {sizeof(struct scan_chunk_head), CHUNK_MEMBERS,
                                            .record = &lineage_record_format};
