#include "proto/reads/scan.h"

#include "common/limits.h"
#include "proto/author.h"
#include "proto/format_table.h"
#include "proto/message.h"

static bool usage_is_valid(const struct scan_open *open)
{
    return open->delimiter_bytes && open->usage.rows_max && !open->search_bytes &&
           !(open->flags & SCAN_REVERSE) && (open->at || !open->usage.is_growth);
}

static bool open_is_valid(const void *value)
{
    const struct scan_open *open = value;
    bool is_list = open->delimiter_bytes || open->search_bytes;
    bool is_of_leases = open->flags & SCAN_LEASES || open->lease;
    if (open->usage.depth ? !usage_is_valid(open) : open->usage.is_growth)
        return false;
    if (!open->with_lineage)
        return !is_of_leases && !open->pins && !(open->flags & SCAN_COUNT_ALL) &&
               !(is_list && open->flags & SCAN_VERSIONS);
    if (is_list || open->is_time || open->flags & SCAN_VERSIONS || (is_of_leases && open->at))
        return false;
    return !open->pins || !(open->flags & SCAN_SHORT || (is_of_leases && open->entry.index));
}

const struct format scan_open_format = {
    sizeof(struct scan_open),
    MEMBERS(MEMBER(scan_open, index_min), MEMBER(scan_open, wait_ms),
            MEMBER_UP_TO(scan_open, flags, SCAN_FLAGS_MAX), MEMBER(scan_open, keys_max),
            MEMBER(scan_open, at), BLOB(scan_open, start, 0, LIMIT_KEY_BYTES_CAP),
            BLOB(scan_open, end, 0, LIMIT_KEY_BYTES_CAP + 1),
            BLOB(scan_open, after, 0, LIMIT_KEY_BYTES_CAP), MEMBER(scan_open, is_time),
            MEMBER(scan_open, with_lineage),
            MEMBER_UP_TO(scan_open, delimiter_from, LIMIT_KEY_BYTES_CAP),
            BLOB(scan_open, delimiter, 0, LIMIT_KEY_BYTES_CAP),
            BLOB(scan_open, search, 0, LIMIT_KEY_BYTES_CAP), MEMBER(scan_open, lease),
            MEMBER(scan_open, pins), MEMBER(scan_open, scan), MEMBER(scan_open, sizes_only),
            MEMBER(scan_open, entry.ticket), MEMBER(scan_open, entry.index),
            MEMBER(scan_open, entry.changes),
            MEMBER_UP_TO(scan_open, usage.depth, LIMIT_USAGE_DEPTH_MAX),
            MEMBER_UP_TO(scan_open, usage.rows_max, LIMIT_USAGE_ROWS_MAX),
            MEMBER(scan_open, usage.is_growth),
            BLOB(scan_open, usage.prefixes, 0, SCAN_PREFIXES_BYTES_MAX),
            MEMBER(scan_open, shows_compacted), MEMBER(scan_open, usage.with_colons),
            MEMBER(scan_open, usage.keeps_folders)),
    .is_valid = open_is_valid};

const struct format scan_next_format = {
    sizeof(struct scan_next),
    MEMBERS(MEMBER(scan_next, scan), MEMBER(scan_next, chunk), MEMBER(scan_next, with_lineage))};

const struct format scan_close_format = {sizeof(uint64_t), MEMBERS(NUMBER_UP_TO(UINT64_MAX))};

static bool record_is_valid(const void *value)
{
    const struct scan_record *record = value;
    return !record->deletion || record->deletion == WATCH_DELETE ||
           record->deletion == WATCH_EXPIRE;
}

UNROLL_MEMBERS(scan_record, MEMBER(scan_record, revision), MEMBER(scan_record, deletion),
               MEMBER(scan_record, time_ms), BLOB(scan_record, key, 1, LIMIT_KEY_BYTES_CAP),
               BLOB(scan_record, value, 0, LIMIT_VALUE_BYTES_CAP), LINEAGE(scan_record, lineage),
               BLOB(scan_record, author, 0, AUTHOR_BYTES_MAX));
static const struct format record_format = {UNROLLED(scan_record), .is_valid = record_is_valid};

const struct format scan_chunk_format = {sizeof(struct scan_chunk_head),
                                         MEMBERS(SCAN_CHUNK_MEMBERS), .record = &record_format};
