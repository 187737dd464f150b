#include "proto/reads/backup.h"

#include "common/limits.h"
#include "proto/format_table.h"
#include "proto/message.h"

const struct format backup_format = {
    sizeof(struct backup_request),
    MEMBERS(MEMBER(backup_request, view), MEMBER(backup_request, part))};

const struct format backup_part_format = {
    sizeof(struct backup_part), MEMBERS(MEMBER_UP_TO(backup_part, status, PROTO_STATUS_UNREACHABLE),
                                        MEMBER(backup_part, is_last), MEMBER(backup_part, view),
                                        BLOB(backup_part, part, 0, LIMIT_FRAME_BODY_BYTES_MAX))};

#define HEAD_BYTES 15u

void backup_part_begin(struct buffer *into)
{
    backup_part_encode(into, &(struct backup_part){0});
}

void backup_part_finish(struct buffer *into, const struct backup_part *head)
{
    struct buffer start = {.bytes = into->bytes, .capacity = into->capacity};
    backup_part_encode(&start, head);
    wire_store_u32(into->bytes + HEAD_BYTES - 4, (uint32_t)(into->length - HEAD_BYTES));
}

const struct format backup_close_format = {sizeof(uint64_t), MEMBERS(NUMBER_UP_TO(UINT64_MAX))};

const struct format export_part_format = {
    sizeof(struct export_part), MEMBERS(MEMBER_UP_TO(export_part, status, PROTO_STATUS_UNREACHABLE),
                                        MEMBER(export_part, view), MEMBER(export_part, remaining),
                                        BLOB(export_part, part, 0, LIMIT_FRAME_BODY_BYTES_MAX))};
