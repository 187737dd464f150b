#include "proto/previous/reads.h"

#include "proto/commands/eval.h"
#include "proto/format_table.h"
#include "proto/message.h"

/* ---- formats; the current decoders check the values after the conversion ---- */

#define BYTES(type, name) BLOB(type, name, 0, UINT32_MAX)

static const struct format lookup_record_format = {
    sizeof(struct read_record), MEMBERS(MEMBER(read_record, status), MEMBER(read_record, revision),
                                        LINEAGE(read_record, lineage), BYTES(read_record, value))};
const struct format lookup_ok_format = {sizeof(struct read_ok_head),
                                        MEMBERS(MEMBER(read_ok_head, applied_index)),
                                        .record = &lookup_record_format};

const struct format list_open_format = {
    sizeof(struct scan_open),
    MEMBERS(SCAN_OPEN_MEMBERS, MEMBER(scan_open, is_time), MEMBER(scan_open, delimiter_from),
            BYTES(scan_open, delimiter), BYTES(scan_open, search))};
const struct format lease_keys_open_format = {
    sizeof(struct scan_open), MEMBERS(SCAN_OPEN_MEMBERS, MEMBER_NOT_EMPTY(scan_open, lease))};
const struct format records_seek_format = {
    sizeof(struct scan_open),
    MEMBERS(SCAN_OPEN_MEMBERS, MEMBER(scan_open, scan), MEMBER(scan_open, sizes_only),
            MEMBER(scan_open, lease), MEMBER(scan_open, entry.ticket),
            MEMBER(scan_open, entry.index), MEMBER(scan_open, entry.changes))};

const struct format events_format = {sizeof(struct watch),
                                     MEMBERS(WATCH_MEMBERS, BYTES(watch, end))};
static const struct format event_format = {
    sizeof(struct watch_change),
    MEMBERS(WATCH_CHANGE_NUMBERS, LINEAGE(watch_change, lineage),
            LINEAGE(watch_change, replaced_lineage), BYTES(watch_change, key),
            BYTES(watch_change, value), BYTES(watch_change, replaced_value))};
const struct format events_ok_format = {sizeof(struct watch_head), MEMBERS(WATCH_HEAD_MEMBERS),
                                        .record = &event_format};

/* ---- the table ---- */

/* clang-format off */
static const struct previous_read table[] = {
    {PROTO_LOOKUP,          PROTO_READ,       &read_format,            PROTO_LOOKUP_OK,     {.read = {.with_lineage = true}}},
    {PROTO_LOOKUP_OK,       PROTO_READ_OK,    &lookup_ok_format},
    {PROTO_SCAN_OPEN_TIME,  PROTO_SCAN_OPEN,  &scan_open_format,       PROTO_SCAN_CHUNK,    {.open = {.is_time = true}}},
    {PROTO_LIST_OPEN,       PROTO_SCAN_OPEN,  &list_open_format,       PROTO_SCAN_CHUNK},
    {PROTO_RECORDS_OPEN,    PROTO_SCAN_OPEN,  &scan_open_format,       PROTO_RECORDS_CHUNK, {.open = {.with_lineage = true}}},
    {PROTO_LEASE_KEYS_OPEN, PROTO_SCAN_OPEN,  &lease_keys_open_format, PROTO_RECORDS_CHUNK, {.open = {.with_lineage = true}}},
    {PROTO_RECORDS_SEEK,    PROTO_SCAN_OPEN,  &records_seek_format,    PROTO_RECORDS_CHUNK, {.open = {.with_lineage = true, .pins = true}}},
    {PROTO_RECORDS_NEXT,    PROTO_SCAN_NEXT,  &scan_next_format,       PROTO_RECORDS_CHUNK, {.next = {.with_lineage = true}}},
    {PROTO_RECORDS_CHUNK,   PROTO_SCAN_CHUNK, &eval_chunk_format},
    {PROTO_EVENTS,          PROTO_WATCH,      &events_format,          PROTO_EVENTS_OK,     {.watch = {.with_lineage = true, .hides_compacted = true}}},
    {PROTO_FOLLOW,          PROTO_WATCH,      &events_format,          PROTO_EVENTS_OK,     {.watch = {.with_lineage = true}}},
    {PROTO_EVENTS_OK,       PROTO_WATCH_OK,   &events_ok_format},
};
/* clang-format on */

const struct previous_read *previous_read_of(uint16_t type)
{
    for (size_t i = 0; i < sizeof(table) / sizeof(*table); i++)
        if (table[i].type == type)
            return &table[i];
    return NULL;
}

uint16_t previous_read_type(uint16_t type, struct wire_reader body)
{
    struct read_head read;
    struct scan_open open;
    struct scan_next next;
    struct watch watch;
    if (type == PROTO_READ && format_get(&body, &read_format, &read) && read.with_lineage)
        return PROTO_LOOKUP;
    if (type == PROTO_SCAN_NEXT && !scan_next_decode(&body, &next) && next.with_lineage)
        return PROTO_RECORDS_NEXT;
    if (type == PROTO_WATCH && !watch_decode(&body, &watch) && watch.with_lineage)
        return watch.hides_compacted ? PROTO_EVENTS : PROTO_FOLLOW;
    if (type != PROTO_SCAN_OPEN || scan_open_decode(&body, &open))
        return type;
    return open.pins                                   ? PROTO_RECORDS_SEEK
           : open.lease                                ? PROTO_LEASE_KEYS_OPEN
           : open.with_lineage                         ? PROTO_RECORDS_OPEN
           : open.delimiter_bytes || open.search_bytes ? PROTO_LIST_OPEN
           : open.is_time                              ? PROTO_SCAN_OPEN_TIME
                                                       : PROTO_SCAN_OPEN;
}
