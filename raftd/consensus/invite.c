/* Entering a cluster on the invitation of its leader, and being removed from it. */
#include "raftd/consensus/private.h"

#include "common/file.h"
#include "common/logger.h"
#include "proto/status/status.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

/* ---- being removed ---- */

void consensus_on_removed(struct consensus *consensus, const struct peer_removed *removed)
{
    bool is_current = removed->configuration_index >= consensus->membership.index;
    /* Otherwise it comes from an old leader. */
    if (is_current && removed->term >= consensus->hard_state.raft.term)
        consensus->removed_index = removed->configuration_index;
}

/* The newest configuration is committed and does not contain this node, but the one before did. The node
 * may have missed the commit, and learn of it from the leader's report. */
static bool saw_own_removal(const struct consensus *consensus)
{
    const struct raft *raft = &consensus->raft;
    uint64_t index = raft->configuration.index;
    return raft->configuration.members_count &&
           (index <= raft->commit_index || index == consensus->removed_index) &&
           !raft_progress(raft, raft->self) &&
           raft_is_voter(&raft->configuration_before, raft->self);
}

bool consensus_is_removed(const struct consensus *consensus)
{
    return consensus->phase == PHASE_RUNNING && !consensus_has_leader(consensus) &&
           (consensus->removed_index > consensus->membership.index || saw_own_removal(consensus));
}

/* ---- an invitation ---- */

#define NAME_IS_TAKEN                                                                              \
    "a member of this name is running; give each node its own node_id, or stop the one that is "   \
    "replaced"

static int refuse(struct invited *invited, uint16_t status, const char *reason)
{
    invited->status = status;
    snprintf(invited->reason, sizeof(invited->reason), "%s", reason);
    return -EPERM;
}

bool consensus_is_empty(const struct consensus *consensus)
{
    const struct membership *membership = &consensus->membership;
    return consensus->phase == PHASE_RUNNING && membership_total(membership) == 1 &&
           membership->numbers[0] == consensus->hard_state.identity.number &&
           consensus->hard_state.compacted_index == 0 && !log_has_commands(consensus->log);
}

/* The node accepted an invitation, but that cluster has never contacted it since. The cluster may
 * not exist any more, and the node has promised nothing to it. */
static bool was_never_contacted(const struct consensus *consensus)
{
    return consensus->phase == PHASE_RUNNING && consensus->membership.count == 0 &&
           consensus->hard_state.compacted_index == 0 && log_last_index(consensus->log) == 0;
}

/* Stops the core. It starts again when storaged reports its status (consensus_on_store_status). */
static void stop_running(struct consensus *consensus)
{
    static const struct membership no_members;
    consensus->phase = PHASE_WAITING;
    consensus->membership = no_members;
    consensus->members_changed = true;
    consensus->raft.role = RAFT_FOLLOWER;
    consensus->raft.leader = 0;
    events_on_role(consensus->options.raftd);
}

/* Leaves the node's own cluster. Then the store is emptied and the log is removed
 * (consensus_on_store_status). */
static int change_cluster(struct consensus *consensus, const uint8_t cluster_id[16])
{
    struct install *install = &consensus->hard_state.install;
    struct identity renewed; /* clusters that invited this node before know its old number */
    *install = (struct install){.is_pending = true};
    memcpy(install->cluster_id, cluster_id, sizeof(install->cluster_id));
    int code = identity_create(&renewed, consensus->options.config->node_id);
    consensus->hard_state.identity.number = renewed.number;
    if (!code)
        code = consensus_save(consensus, &consensus->hard_state);
    if (code)
        return code;
    stop_running(consensus);
    logger_info("cluster_left", "reason=\"the node was invited to another cluster\"");
    return 0;
}

void consensus_expire_invitation(struct consensus *consensus)
{
    if (!was_never_contacted(consensus) ||
        consensus->raft.silence_ms < CONSENSUS_INVITATION_MS(consensus->raft.timing.election_ms))
        return;
    log_close(consensus->log);
    consensus->log = NULL;
    int code = log_remove_files(); /* the next cluster replaces raft/hard_state */
    if (code) {
        consensus_fail(code, "log");
        return;
    }
    logger_warning("invitation_expired",
                   "reason=\"the cluster that invited this node has not contacted it since\"");
    consensus->hard_state = (struct hard_state){0};
    stop_running(consensus);
    consensus->phase = PHASE_NO_CLUSTER;
    events_on_cluster_left(consensus->options.raftd);
}

static int enter_cluster(struct consensus *consensus, const uint8_t cluster_id[16])
{
    struct hard_state *state = &consensus->hard_state;
    struct error error = {""};
    int code = identity_create(&state->identity, consensus->options.config->node_id);
    memcpy(state->identity.cluster_id, cluster_id, sizeof(state->identity.cluster_id));
    if (!code)
        code = file_sync_directory("raft.create", ".");
    if (!code)
        code = consensus_save(consensus, state);
    if (!code)
        code = consensus_open_log(consensus, &error);
    if (!code)
        consensus->phase = PHASE_WAITING;
    consensus->members_changed = true; /* the leader may connect before storaged has answered */
    return code;
}

/* The node becomes a new member of its cluster, and keeps its log and its store. */
static int renew_identity(struct consensus *consensus)
{
    struct identity *identity = &consensus->hard_state.identity, renewed;
    struct error error = {""};
    int code = identity_create(&renewed, identity->node_id);
    memcpy(renewed.cluster_id, identity->cluster_id, sizeof(renewed.cluster_id));
    *identity = renewed;
    consensus->hard_state.raft.vote = 0;
    consensus->removed_index = 0;
    if (!code)
        code = consensus_save(consensus, &consensus->hard_state);
    if (code)
        return code;
    log_close(consensus->log); /* the core starts again with the durable entries */
    consensus->log = NULL;
    stop_running(consensus);
    return consensus_open_log(consensus, &error);
}

/* Everybody can send an invitation, but only members know the number of a node that has data.
 * Others do not learn the number, and cannot change anything here. */
static int answer_own_cluster(struct consensus *consensus, const struct invite *invite,
                              struct invited *invited)
{
    const struct install *install = &consensus->hard_state.install;
    /* Its log still belongs to the old cluster. */
    bool is_entering = install->is_pending && !install->index;
    bool has_log =
        !is_entering && (consensus->hard_state.compacted_index > 0 || consensus->damaged_path[0] ||
                         (consensus->log && log_last_index(consensus->log) > 0));
    if (invite->number != consensus->hard_state.identity.number && has_log)
        return refuse(invited, PROTO_STATUS_REFUSED,
                      "its data directory belongs to a member that was removed or replaced; move "
                      "it aside to add the node again");
    if (!invite->lost_index || consensus->phase != PHASE_RUNNING)
        return 0;
    /* It may also have forgotten a vote. Under its old number, it could help to elect a leader
     * without the lost entries. */
    logger_error("acknowledged_entries_lost",
                 "last_index=%llu acknowledged_index=%llu reason=\"the data directory was restored "
                 "from an older copy; the node joins again as a new member\"",
                 (unsigned long long)log_last_index(consensus->log),
                 (unsigned long long)invite->lost_index);
    int code = renew_identity(consensus);
    if (code)
        consensus_fail(code, "hard state");
    return 0;
}

/* A member that only lacks a connection, or a copy of its disk, must not change the member's address. */
static int answer_return(struct consensus *consensus, const struct invite *invite,
                         struct invited *invited)
{
    if (invite->number == consensus->hard_state.identity.number)
        return refuse(invited, PROTO_STATUS_REFUSED, "the node is still a member");
    if (invite->number && !invite->may_replace)
        return refuse(invited, PROTO_STATUS_REFUSED, NAME_IS_TAKEN);
    logger_info("returning", "reason=\"members_file lists this node, so it joins again as a new "
                             "member\"");
    int code = renew_identity(consensus);
    if (code)
        consensus_fail(code, "hard state");
    return 0;
}

static int answer_invite(struct consensus *consensus, const struct invite *invite,
                         bool is_returning, struct invited *invited)
{
    const struct hard_state *state = &consensus->hard_state;
    if (strcmp(invite->node_id, consensus->options.config->node_id))
        return refuse(invited, PROTO_STATUS_REFUSED,
                      "the node at this address has a different node_id");
    if (state->identity.number &&
        !memcmp(consensus_cluster_id(consensus), invite->cluster_id, sizeof(invite->cluster_id)))
        return is_returning && consensus->phase == PHASE_RUNNING
                   ? answer_return(consensus, invite, invited)
                   : answer_own_cluster(consensus, invite, invited);
    if (invite->number && !invite->may_replace)
        return refuse(invited, PROTO_STATUS_REFUSED, NAME_IS_TAKEN);
    bool may_enter = consensus->phase == PHASE_NO_CLUSTER;
    bool may_change = consensus_is_empty(consensus) || was_never_contacted(consensus);
    if (!may_enter && !may_change && consensus->phase != PHASE_RUNNING)
        return refuse(invited, PROTO_STATUS_UNAVAILABLE, "the node is starting");
    if (!may_enter && !may_change)
        return refuse(invited, PROTO_STATUS_REFUSED,
                      consensus->membership.count > 1
                          ? "the node is a member of another cluster"
                          : "the node has a cluster of its own, with data in it");
    int code = may_enter ? enter_cluster(consensus, invite->cluster_id)
                         : change_cluster(consensus, invite->cluster_id);
    if (code)
        consensus_fail(code, "hard state");
    return 0;
}

void consensus_invited(struct consensus *consensus, const struct invite *invite, bool is_returning,
                       struct invited *ret_invited)
{
    struct raft_server own;
    struct invited invited = {.status = PROTO_STATUS_OK};
    consensus_own_server(consensus->options.config, &own);
    strcpy(invited.node_id, own.id);
    strcpy(invited.http_url, own.http_url);
    if (answer_invite(consensus, invite, is_returning, &invited) == 0)
        invited.number = consensus->hard_state.identity.number;
    *ret_invited = invited;
}
