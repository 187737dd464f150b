#include "proto/status/status.h"

#include "proto/format_table.h"
#include "proto/message.h"

#include <errno.h>

const struct format store_status_format = {
    sizeof(struct store_status),
    MEMBERS(MEMBER_UP_TO(store_status, health, PROTO_STATUS_NO_SPACE),
            MEMBER(store_status, health_text), MEMBER(store_status, applied_index),
            MEMBER(store_status, applied_term), MEMBER(store_status, clock_ms),
            MEMBER(store_status, durable_index), MEMBER(store_status, keys),
            MEMBER(store_status, file_bytes), MEMBER(store_status, dirty_bytes),
            MEMBER(store_status, checkpoints), MEMBER(store_status, history_bytes),
            MEMBER(store_status, oldest_revision), MEMBER(store_status, state_hash))};

const struct format history_status_format = {sizeof(struct history_status),
                                             MEMBERS(MEMBER(history_status, compacted_revision),
                                                     MEMBER(history_status, limit_bytes),
                                                     MEMBER(history_status, dropped_bytes))};

/* The list in RAFT_STATUS_OK. */
struct member {
    struct raft_server server;
    struct raft_peer peer;
};
_Static_assert(sizeof(struct member) <= FORMAT_RECORD_BYTES_MAX, "format_get_list");

static const struct format member_format = {
    sizeof(struct member),
    MEMBERS(MEMBER(member, server.id), MEMBER(member, server.raft_address),
            MEMBER(member, server.http_url), MEMBER(member, server.voter),
            MEMBER(member, peer.connected), MEMBER(member, peer.encrypted),
            MEMBER(member, peer.match_index), MEMBER(member, peer.silence_ms),
            MEMBER(member, peer.round_trip_us), MEMBER(member, peer.messages_sent),
            MEMBER(member, peer.messages_dropped), MEMBER(member, peer.entries_sent),
            MEMBER(member, peer.connects))};

static const struct format member_with_traits_format = {
    sizeof(struct member),
    MEMBERS(MEMBER(member, server.id), MEMBER(member, server.raft_address),
            MEMBER(member, server.http_url), MEMBER(member, server.voter),
            MEMBER(member, server.traits.member_id), MEMBER(member, server.traits.etcd_port),
            MEMBER(member, server.traits.stays_learner), MEMBER(member, server.traits.is_https))};

static const struct format_member status_head[] = {
    MEMBER(raft_status, node_id),
    MEMBER(raft_status, cluster_id),
    MEMBER_FROM_TO(raft_status, state, RAFT_STATE_FOLLOWER, RAFT_STATE_LEADER),
    MEMBER(raft_status, term),
    LEADER_HINT(raft_status, leader),
    MEMBER(raft_status, first_log_index),
    MEMBER(raft_status, last_log_index),
    MEMBER(raft_status, last_log_term),
    MEMBER(raft_status, commit_index),
    MEMBER(raft_status, applied_index),
    MEMBER(raft_status, durable_index),
    MEMBER(raft_status, last_snapshot_index),
    MEMBER(raft_status, last_snapshot_term),
    MEMBER(raft_status, last_contact_ms),
    MEMBER(raft_status, configuration_index),
    MEMBER(raft_status, log_bytes),
    MEMBER(raft_status, syncs),
    MEMBER(raft_status, entries_written),
    MEMBER(raft_status, diverged_index),
    MEMBER(raft_status, state_differences),
    MEMBER(raft_status, storaged_up),
    MEMBER(raft_status, instance),
    MEMBER_UP_TO(raft_status, availability.kind, AVAILABILITY_KIND_MAX),
    MEMBER(raft_status, availability.reason),
    MEMBER(raft_status, is_empty),
    {.size = 0}};

const struct format raft_status_format = {sizeof(struct raft_status), status_head, &member_format};
const struct format member_status_format = {sizeof(struct raft_status), status_head,
                                            &member_with_traits_format};

static void encode(struct buffer *into, const struct format *format,
                   const struct raft_status *status)
{
    format_begin(into, format, status);
    for (uint32_t i = 0; i < status->servers_count; i++)
        format_add(into, format, &(struct member){status->servers[i], status->peers[i]});
}

static int decode(struct wire_reader *body, const struct format *format,
                  struct raft_status *ret_status)
{
    struct message_list members;
    struct member member = {0};
    int code = format_decode_list(body, format, ret_status, &members);
    if (code || members.left > STATUS_SERVERS_MAX)
        return -EPROTO;
    for (uint32_t *i = &ret_status->servers_count; format_next(&members, format->record, &member);
         ++*i) {
        ret_status->servers[*i] = member.server;
        ret_status->peers[*i] = member.peer;
    }
    return 0;
}

void raft_status_encode(struct buffer *into, const struct raft_status *status)
{
    encode(into, &raft_status_format, status);
}

int raft_status_decode(struct wire_reader *body, struct raft_status *ret_status)
{
    return decode(body, &raft_status_format, ret_status);
}

void member_status_encode(struct buffer *into, const struct raft_status *status)
{
    encode(into, &member_status_format, status);
}

int member_status_decode(struct wire_reader *body, struct raft_status *ret_status)
{
    return decode(body, &member_status_format, ret_status);
}
