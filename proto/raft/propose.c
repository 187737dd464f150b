#include "proto/raft/propose.h"

#include "proto/format_table.h"
#include "proto/message.h"

const struct format propose_record_format = {
    sizeof(struct propose_record),
    MEMBERS(MEMBER(propose_record, may_use_reserve),
            BLOB(propose_record, command, 0, PROPOSE_BLOB_BYTES_MAX))};

const struct format propose_format = {0, NO_MEMBERS, .record = &propose_record_format};

const struct format propose_since_format = {
    sizeof(struct propose_head),
    MEMBERS(MEMBER_NOT_EMPTY(propose_head, since), MEMBER(propose_head, is_optional)),
    .record = &propose_record_format};

bool propose_is(uint16_t type)
{
    return type == PROTO_PROPOSE || type == PROTO_PROPOSE_SINCE;
}

int propose_decode_any(uint16_t type, struct wire_reader *body, struct propose_head *ret_head,
                       struct message_list *ret_list)
{
    *ret_head = (struct propose_head){0};
    return type == PROTO_PROPOSE ? propose_decode(body, ret_list)
                                 : propose_since_decode(body, ret_head, ret_list);
}

UNROLL_MEMBERS(result_record, MEMBER_UP_TO(result_record, status, PROTO_STATUS_NO_SPACE),
               MEMBER(result_record, index),
               BLOB(result_record, result, 0, PROPOSE_BLOB_BYTES_MAX));
static const struct format result_of_command = {UNROLLED(result_record)};

const struct format result_format = {sizeof(struct result_head),
                                     MEMBERS(LEADER_HINT(result_head, leader)),
                                     .record = &result_of_command};

void result_add_refusal(struct buffer *into, uint16_t status)
{
    static const uint8_t reason = PROTO_STATUS_OVER_QUOTA;
    static const struct result_record over_quota = {PROTO_STATUS_NO_SPACE, 0, &reason, 1};
    result_add(into, status == reason ? &over_quota : &(struct result_record){.status = status});
}

uint16_t result_refusal(const struct result_record *record)
{
    bool is_over_quota = record->status == PROTO_STATUS_NO_SPACE && record->result_bytes &&
                         record->result[0] == PROTO_STATUS_OVER_QUOTA;
    return is_over_quota ? PROTO_STATUS_OVER_QUOTA : record->status;
}

const struct format read_index_ok_format = {
    sizeof(struct read_index_reply),
    MEMBERS(MEMBER_UP_TO(read_index_reply, status, PROTO_STATUS_NO_SPACE),
            MEMBER(read_index_reply, index), LEADER_HINT(read_index_reply, hint))};

void propose_take(struct buffer *into, struct buffer *command, bool may_use_reserve)
{
    propose_add(into, &(struct propose_record){may_use_reserve, command->bytes, command->length});
    buffer_free(command);
}
