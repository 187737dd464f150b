#include "proto/raft/peer.h"

#include "proto/format_table.h"
#include "proto/message.h"

#include <errno.h>

/* ---- HELLO and invitations ---- */

/* Without the hello, which is a blob because it has a format of its own. */
static const struct format hello_rest_format = {
    sizeof(struct peer_hello),
    MEMBERS(MEMBER(peer_hello, cluster_id), MEMBER(peer_hello, number),
            MEMBER(peer_hello, expected_number),
            KIND(peer_hello, channel, PEER_INVITATION, PEER_BULK), MEMBER(peer_hello, is_listed),
            MEMBER(peer_hello, raft_address), MEMBER(peer_hello, http_url))};

void peer_hello_encode(struct buffer *into, const struct peer_hello *hello)
{
    struct buffer first = {0};
    hello_encode(&first, &hello->hello);
    wire_put_blob(into, first.bytes, first.length);
    buffer_free(&first);
    format_put(into, &hello_rest_format, hello);
}

static bool peer_hello_is_sane(const struct peer_hello *hello)
{
    bool is_invitation = hello->channel == PEER_INVITATION;
    return hello->hello.node_id[0] &&
           hello->hello.role == (is_invitation ? PROTO_ROLE_INVITER : PROTO_ROLE_MEMBER);
}

int peer_hello_decode(struct wire_reader *body, struct peer_hello *ret_hello)
{
    size_t length;
    const uint8_t *bytes = wire_get_blob(body, LIMIT_GREETING_BYTES_MAX, &length);
    struct wire_reader first = wire_reader_of(bytes, length);
    struct hello hello;
    if (!bytes || hello_decode(&first, &hello) ||
        format_decode(body, &hello_rest_format, ret_hello))
        return -EPROTO;
    ret_hello->hello = hello;
    return peer_hello_is_sane(ret_hello) ? 0 : -EPROTO;
}

const struct format invite_format = {
    sizeof(struct invite),
    MEMBERS(MEMBER(invite, cluster_id), MEMBER(invite, number), MEMBER(invite, may_replace),
            MEMBER_UP_TO(invite, lost_index, LIMIT_RAFT_NUMBER_MAX),
            MEMBER_NOT_EMPTY(invite, node_id))};

static bool invited_is_valid(const void *value)
{
    const struct invited *invited = value;
    return invited->status != PROTO_STATUS_OK || invited->number;
}

const struct format invited_format = {
    sizeof(struct invited),
    MEMBERS(MEMBER_UP_TO(invited, status, PROTO_STATUS_UNREACHABLE), MEMBER(invited, reason),
            MEMBER(invited, number), MEMBER(invited, node_id), MEMBER(invited, http_url)),
    .is_valid = invited_is_valid};

/* ---- messages of the core ---- */

#define MESSAGE_AT_COUNT 65u

#define RAFT_NUMBER(name) MEMBER_UP_TO(raft_message, name, LIMIT_RAFT_NUMBER_MAX)
#define RAFT_MESSAGE                                                                               \
    MEMBERS(KIND(raft_message, type, RAFT_PREVOTE, RAFT_TIMEOUT_NOW),                              \
            MEMBER_NOT_EMPTY(raft_message, from), MEMBER_NOT_EMPTY(raft_message, to),              \
            RAFT_NUMBER(term), RAFT_NUMBER(index), RAFT_NUMBER(log_term), RAFT_NUMBER(rejected),   \
            RAFT_NUMBER(commit), RAFT_NUMBER(round), MEMBER(raft_message, count),                  \
            MEMBER(raft_message, ok), MEMBER(raft_message, transfer))

static bool has_no_entries(const void *value)
{
    return ((const struct raft_message *)value)->count == 0;
}

static const struct format message_format = {sizeof(struct raft_message), RAFT_MESSAGE,
                                             .is_valid = has_no_entries};

const struct format peer_raft_format = {0, NO_MEMBERS, .record = &message_format};

const struct format peer_entries_format = {sizeof(struct raft_message), RAFT_MESSAGE,
                                           .record = &apply_entry_format};

void peer_entries_begin(struct buffer *into, const struct raft_message *message)
{
    struct raft_message empty = *message;
    empty.count = 0;
    format_begin(into, &peer_entries_format, &empty);
}

void peer_entries_add(struct buffer *into, const struct apply_entry *entry)
{
    uint8_t *count = into->bytes + MESSAGE_AT_COUNT;
    wire_store_u32(count, wire_load_u32(count) + 1);
    format_add(into, &peer_entries_format, entry);
}

int peer_entries_decode(struct wire_reader *body, struct raft_message *ret_message,
                        struct message_list *ret_list)
{
    int code = format_decode_list(body, &peer_entries_format, ret_message, ret_list);
    return code || ret_message->count != ret_list->left ? -EPROTO : 0;
}

bool peer_entries_next(struct message_list *list, struct apply_entry *ret_entry)
{
    return format_next(list, &apply_entry_format, ret_entry);
}

uint32_t peer_entries_count(const struct buffer *entries)
{
    return format_count(entries, &peer_entries_format);
}

/* ---- the others ---- */

const struct format peer_report_format = {
    sizeof(struct peer_state),
    MEMBERS(MEMBER(peer_state, health),
            MEMBER_UP_TO(peer_state, applied_index, LIMIT_RAFT_NUMBER_MAX),
            MEMBER(peer_state, hash), MEMBER_UP_TO(peer_state, mark_index, LIMIT_RAFT_NUMBER_MAX),
            MEMBER(peer_state, mark_hash), MEMBER(peer_state, conditions),
            MEMBER(peer_state, sync_ms))};

const struct format peer_diverged_format = {sizeof(uint64_t),
                                            MEMBERS(NUMBER_UP_TO(LIMIT_RAFT_NUMBER_MAX))};

const struct format peer_forward_format = {
    sizeof(struct peer_forward),
    MEMBERS(MEMBER(peer_forward, type), MEMBER(peer_forward, term), REST(peer_forward, body, 0))};

const struct format peer_clock_format = {sizeof(uint64_t), MEMBERS(NUMBER_UP_TO(UINT64_MAX))};

const struct format peer_removed_format = {
    sizeof(struct peer_removed),
    MEMBERS(MEMBER_UP_TO(peer_removed, term, LIMIT_RAFT_NUMBER_MAX),
            MEMBER_UP_TO(peer_removed, configuration_index, LIMIT_RAFT_NUMBER_MAX))};

const struct format peer_moved_format = {
    sizeof(struct peer_moved),
    MEMBERS(MEMBER_NOT_EMPTY(peer_moved, node_id), MEMBER_NOT_EMPTY(peer_moved, raft_address))};

const struct format peer_etcd_port_format = {sizeof(uint64_t), MEMBERS(NUMBER_UP_TO(UINT16_MAX))};

const struct format member_list_ok_format = {sizeof(struct member_list),
                                             MEMBERS(MEMBER(member_list, ids))};
