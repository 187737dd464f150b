#include "proto/raft/propose.h"

#include "proto/format_table.h"
#include "proto/message.h"

static const struct format command_record = {
    sizeof(struct propose_record),
    MEMBERS(MEMBER(propose_record, may_use_reserve),
            BLOB(propose_record, command, 0, PROPOSE_BLOB_BYTES_MAX))};

const struct format propose_format = {0, NO_MEMBERS, .record = &command_record};

const struct format propose_since_format = {
    sizeof(struct propose_head),
    MEMBERS(MEMBER_NOT_EMPTY(propose_head, since), MEMBER(propose_head, is_optional)),
    .record = &command_record};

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

static const struct format result_of_command = {
    sizeof(struct result_record),
    MEMBERS(MEMBER_UP_TO(result_record, status, PROTO_STATUS_NO_SPACE),
            MEMBER(result_record, index), BLOB(result_record, result, 0, PROPOSE_BLOB_BYTES_MAX))};

const struct format result_format = {sizeof(struct result_head),
                                     MEMBERS(LEADER_HINT(result_head, leader)),
                                     .record = &result_of_command};

const struct format read_index_ok_format = {
    sizeof(struct read_index_reply),
    MEMBERS(MEMBER_UP_TO(read_index_reply, status, PROTO_STATUS_NO_SPACE),
            MEMBER(read_index_reply, index), LEADER_HINT(read_index_reply, hint))};

void propose_take(struct buffer *into, struct buffer *command, bool may_use_reserve)
{
    propose_add(into, &(struct propose_record){may_use_reserve, command->bytes, command->length});
    buffer_free(command);
}
