/* The status of raftd, for RAFT_STATUS and NODES. */
#include "raftd/raftd.h"

#include "common/datadir.h"

#include <stdio.h>
#include <string.h>

static void fill_log(const struct raftd *raftd, struct raft_status *status)
{
    const struct log *log = consensus_log(raftd->consensus);
    const struct hard_state *hard_state = consensus_hard_state(raftd->consensus);
    if (!log)
        return;
    status->first_log_index = log_first_index(log);
    status->last_log_index = log_last_index(log);
    status->last_log_term = log_last_term(log);
    status->log_bytes = log_bytes(log);
    status->syncs = log_syncs(log);
    status->metrics.syncs = *log_sync_times(log);
    status->entries_written = log_entries_written(log);
    status->last_snapshot_index = hard_state->compacted_index;
    status->last_snapshot_term = hard_state->compacted_term;
}

static void fill_peer(const struct raftd *raftd, uint64_t number, struct raft_peer *peer)
{
    const struct raft *raft = consensus_raft(raftd->consensus);
    const struct progress *progress = raft_progress(raft, number);
    struct peers_counters counters = peers_counters(raftd->peers, number);
    peer->connected = counters.is_connected;
    peer->encrypted = counters.is_encrypted;
    peer->incompatible = counters.is_incompatible;
    peer->round_trip_us = counters.round_trip_us;
    peer->messages_sent = counters.messages_sent;
    peer->messages_dropped = counters.messages_dropped;
    peer->entries_sent = counters.entries_sent;
    peer->connects = counters.connects;
    peer->bytes_sent = counters.bytes_sent;
    peer->bytes_received = counters.bytes_received;
    peer->round_trips = peers_round_trips(raftd->peers, number);
    if (raft->role == RAFT_LEADER && progress && number != raft->self) {
        peer->match_index = progress->match;
        peer->silence_ms = progress->silence_ms;
    }
}

void raftd_fill_status(const struct raftd *raftd, struct raft_status *status)
{
    const struct raft *raft = consensus_raft(raftd->consensus);
    const struct membership *membership = consensus_membership(raftd->consensus);
    memset(status, 0, sizeof(*status));
    strcpy(status->node_id, raftd->config->node_id);
    identity_format_cluster(consensus_identity(raftd->consensus), status->cluster_id);
    status->state = (uint8_t)(raft->role == RAFT_PRE_CANDIDATE   ? RAFT_CANDIDATE
                              : raft->role == RAFT_PAUSED_LEADER ? RAFT_FOLLOWER
                                                                 : raft->role);
    status->term = consensus_hard_state(raftd->consensus)->raft.term;
    consensus_fill_hint(raftd->consensus, &status->leader);
    status->commit_index = raft->commit_index;
    status->metrics.synced_index = raft->persisted_index;
    fill_log(raftd, status);
    if (raftd->feed) {
        status->applied_index = feed_applied_index(raftd->feed);
        status->durable_index = feed_durable_index(raftd->feed);
        status->storaged_up = feed_is_up(raftd->feed);
    }
    status->last_contact_ms = raft->role == RAFT_LEADER ? 0 : raft->silence_ms;
    status->diverged_index = health_mismatch_index(&raftd->health);
    status->state_differences = raftd->health.differences;
    status->repairs = repair_count();
    status->configuration_index = membership->index;
    status->metrics.leaders = raftd->leaders;
    status->scrubbed_ms = scrub_ended_ms(raftd->scrub);
    status->instance = raftd->instance;
    status->availability = *availability_state(raftd->availability);
    catch_up_explain(&raftd->catch_up, &status->availability);
    snapshot_report_fill(&raftd->snapshot_report, status);
    status->is_empty = consensus_is_empty(raftd->consensus);
    status->servers_count = membership_total(membership);
    memcpy(status->servers, membership->servers, sizeof(status->servers));
    for (uint32_t i = 0; i < membership->count; i++)
        fill_peer(raftd, membership->numbers[i], &status->peers[i]);
}

int raftd_on_status(struct raftd *raftd, struct request *request)
{
    static struct raft_status status;
    struct status_request wanted;
    int code = status_request_decode(&request->body, &wanted);
    if (code)
        return code;
    raftd_fill_status(raftd, &status);
    if (wanted.wants_metrics)
        process_describe(DATADIR_RAFT_PATH, &status.process);
    raft_status_encode(&raftd->reply, &raft_status_format, &status);
    bus_reply(&request->route, PROTO_RAFT_STATUS_OK, &raftd->reply);
    return 0;
}

_Static_assert((int)RAFT_STATE_LEADER == (int)RAFT_LEADER &&
                   (int)RAFT_STATE_FOLLOWER == (int)RAFT_FOLLOWER,
               "the states in messages are the roles of the core");
