#include "proto/raft/members.h"

#include "proto/format_table.h"
#include "proto/message.h"

const struct format join_format = {
    sizeof(struct join), MEMBERS(MEMBER_NOT_EMPTY(join, id), MEMBER_NOT_EMPTY(join, raft_address))};

const struct format remove_format = {sizeof(struct member_name),
                                     MEMBERS(MEMBER_NOT_EMPTY(member_name, id))};

const struct format transfer_format = {sizeof(struct member_name),
                                       MEMBERS(MEMBER(member_name, id))};

static bool is_valid_edit(const void *value)
{
    const struct member_edit *edit = value;
    if (edit->kind == MEMBER_ADD)
        return edit->member_id && edit->raft_address[0];
    return edit->kind != MEMBER_UPDATE || edit->raft_address[0];
}

const struct format member_edit_format = {
    sizeof(struct member_edit),
    MEMBERS(KIND(member_edit, kind, MEMBER_ADD, MEMBER_REMOVE), MEMBER(member_edit, member_id),
            MEMBER(member_edit, id), MEMBER(member_edit, raft_address),
            MEMBER(member_edit, is_https), MEMBER(member_edit, stays_learner)),
    .is_valid = is_valid_edit};

const struct format members_ok_format = {
    sizeof(struct members_reply),
    MEMBERS(MEMBER_UP_TO(members_reply, status, PROTO_STATUS_UNREACHABLE),
            LEADER_HINT(members_reply, hint), MEMBER(members_reply, reason))};
