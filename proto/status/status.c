#include "proto/status/status.h"

#include "proto/format_table.h"
#include "proto/message.h"

#include <errno.h>
#include <string.h>

#define PROCESS(type)                                                                              \
    MEMBER(type, process.restarts), MEMBER(type, process.memory_bytes),                            \
        MEMBER(type, process.cpu_us), MEMBER(type, process.disk_free_bytes),                       \
        MEMBER(type, process.disk_bytes), MEMBER(type, process.log_lines_lost)

const struct format status_request_format = {
    sizeof(struct status_request),
    MEMBERS(MEMBER(status_request, wants_metrics), MEMBER(status_request, omits_hash))};

const struct format store_status_format = {
    sizeof(struct store_status),
    MEMBERS(MEMBER_UP_TO(store_status, health, PROTO_STATUS_NO_SPACE),
            MEMBER(store_status, health_text), MEMBER(store_status, applied_index),
            MEMBER(store_status, applied_term), MEMBER(store_status, clock_ms),
            MEMBER(store_status, durable_index), MEMBER(store_status, keys),
            MEMBER(store_status, file_bytes), MEMBER(store_status, dirty_bytes),
            MEMBER(store_status, checkpoints), MEMBER(store_status, history_bytes),
            MEMBER(store_status, oldest_revision), MEMBER(store_status, state_hash),
            MEMBER(store_status, archive.is_healthy), MEMBER(store_status, archive.index),
            MEMBER(store_status, archive.time_ms), MEMBER(store_status, archive.reason),
            MEMBER(store_status, history.compacted_revision),
            MEMBER(store_status, history.limit_bytes), MEMBER(store_status, history.dropped_bytes),
            PROCESS(store_status), MEMBER(store_status, free_bytes),
            MEMBER(store_status, quota.bytes), MEMBER(store_status, quota.used_bytes),
            MEMBER(store_status, quota.is_counted), MEMBER(store_status, quota.needs_checks),
            MEMBER(store_status, oldest_ms), MEMBER(store_status, history.kept_bytes),
            MEMBER(store_status, scrub_percent))};

bool store_status_has_hash(const struct store_status *status)
{
    static constexpr uint8_t zeros[sizeof(status->state_hash)] = {};
    return status->health != PROTO_STATUS_DAMAGED ||
           memcmp(status->state_hash, zeros, sizeof(zeros)) != 0;
}

/* ---- raftd ---- */

_Static_assert(sizeof(struct status_member) <= FORMAT_RECORD_BYTES_MAX, "format_get_list");

/* These two are frozen. */
#define SUMMARY_HEAD                                                                               \
    MEMBER(raft_status, node_id), MEMBER(raft_status, cluster_id),                                 \
        MEMBER_FROM_TO(raft_status, state, RAFT_STATE_FOLLOWER, RAFT_STATE_LEADER),                \
        MEMBER(raft_status, term), LEADER_HINT(raft_status, leader),                               \
        MEMBER(raft_status, first_log_index), MEMBER(raft_status, last_log_index),                 \
        MEMBER(raft_status, last_log_term), MEMBER(raft_status, commit_index),                     \
        MEMBER(raft_status, applied_index), MEMBER(raft_status, durable_index),                    \
        MEMBER(raft_status, last_snapshot_index), MEMBER(raft_status, last_snapshot_term),         \
        MEMBER(raft_status, last_contact_ms), MEMBER(raft_status, configuration_index),            \
        MEMBER(raft_status, log_bytes), MEMBER(raft_status, syncs),                                \
        MEMBER(raft_status, entries_written), MEMBER(raft_status, diverged_index),                 \
        MEMBER(raft_status, state_differences), MEMBER(raft_status, storaged_up),                  \
        MEMBER(raft_status, instance),                                                             \
        MEMBER_UP_TO(raft_status, availability.kind, AVAILABILITY_KIND_MAX),                       \
        MEMBER(raft_status, availability.reason.text), MEMBER(raft_status, is_empty)
#define SUMMARY_MEMBER                                                                             \
    MEMBER(status_member, server.id), MEMBER(status_member, server.raft_address),                  \
        MEMBER(status_member, server.http_url), MEMBER(status_member, server.voter),               \
        MEMBER(status_member, peer.connected), MEMBER(status_member, peer.encrypted),              \
        MEMBER(status_member, peer.match_index), MEMBER(status_member, peer.silence_ms),           \
        MEMBER(status_member, peer.round_trip_us), MEMBER(status_member, peer.messages_sent),      \
        MEMBER(status_member, peer.messages_dropped), MEMBER(status_member, peer.entries_sent),    \
        MEMBER(status_member, peer.connects)

static const struct format member_format = {
    sizeof(struct status_member),
    MEMBERS(SUMMARY_MEMBER, MEMBER(status_member, server.traits.member_id),
            MEMBER(status_member, server.traits.etcd_port),
            MEMBER(status_member, server.traits.stays_learner),
            MEMBER(status_member, server.traits.is_https), MEMBER(status_member, peer.bytes_sent),
            MEMBER(status_member, peer.bytes_received), HISTOGRAM(status_member, peer.round_trips),
            MEMBER(status_member, peer.incompatible))};

const struct format raft_status_format = {
    sizeof(struct raft_status),
    MEMBERS(
        SUMMARY_HEAD, MEMBER(raft_status, metrics.leaders), HISTOGRAM(raft_status, metrics.syncs),
        PROCESS(raft_status), MEMBER(raft_status, metrics.synced_index),
        MEMBER(raft_status, availability.reason.code), MEMBER(raft_status, availability.has_doubt),
        MEMBER(raft_status, availability.is_behind), MEMBER(raft_status, scrubbed_ms),
        MEMBER(raft_status, repairs), SNAPSHOT_PROGRESS_ROWS(raft_status, snapshot.)),
    &member_format};

static const struct format summary_member_format = {sizeof(struct status_member),
                                                    MEMBERS(SUMMARY_MEMBER)};
const struct format raft_summary_format = {sizeof(struct raft_status), MEMBERS(SUMMARY_HEAD),
                                           &summary_member_format};

void raft_status_encode(struct buffer *into, const struct format *format,
                        const struct raft_status *status)
{
    format_begin(into, format, status);
    for (uint32_t i = 0; i < status->servers_count; i++)
        format_add(into, format, &(struct status_member){status->servers[i], status->peers[i]});
}

int raft_status_decode(struct wire_reader *body, const struct format *format,
                       struct raft_status *ret_status)
{
    struct message_list members;
    struct status_member member = {0};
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

uint32_t raft_status_find(const struct raft_status *status, const char *id)
{
    uint32_t i = 0;
    while (i < status->servers_count && strcmp(status->servers[i].id, id) != 0)
        i++;
    return i;
}

bool raft_status_is_voter(const struct raft_status *status)
{
    uint32_t own = raft_status_find(status, status->node_id);
    return own < status->servers_count && status->servers[own].voter;
}

bool raft_status_is_peer(const struct raft_status *status, uint32_t index)
{
    const struct raft_server *server = &status->servers[index];
    return raft_server_is_started(server) && strcmp(server->id, status->node_id) != 0;
}
