/* Adds and replaces members (changes.h). */
#include "raftd/members/private.h"

#include "proto/message.h"

#include <stdio.h>
#include <string.h>

static bool is_unreachable(const struct changes *changes, uint32_t position)
{
    return changes_is_silent(changes,
                             &consensus_raft(changes->options.consensus)->progress[position]);
}

/* Another node may take over the id of a member if the member does not answer, or has lost
 * entries. */
static bool may_replace(const struct changes *changes, uint32_t position)
{
    return is_unreachable(changes, position) ||
           consensus_raft(changes->options.consensus)->progress[position].has_lost_entries;
}

enum raft_outcome joins_propose(struct changes *changes)
{
    struct membership changed = *consensus_membership(changes->options.consensus);
    uint32_t position = changes_position_of_id(&changed, changes->server.id);
    bool is_same = position < changed.count && changed.numbers[position] == changes->number;
    if ((position < changed.count && !is_same && !may_replace(changes, position)) ||
        !edits_join(&changed, position, changes->number, &changes->server))
        return RAFT_REFUSED;
    if (membership_is_same(&changed, consensus_membership(changes->options.consensus)))
        return RAFT_DONE; /* nothing has changed */
    if (is_same) /* it has just answered at its new address, and the voters stay the same */
        return consensus_propose_members(changes->options.consensus, &changed);
    return changes_propose_checked(changes, &changed, 0);
}

static void changes_on_invited(void *context, const struct invited *invited)
{
    struct changes *changes = context;
    const struct membership *membership = consensus_membership(changes->options.consensus);
    if (changes->stage != STAGE_INVITING)
        return; /* the change has ended meanwhile */
    if (invited->status != PROTO_STATUS_OK) {
        changes_end(changes, invited->status, "%s at %s: %s", changes->server.id,
                    changes->server.raft_address, invited->reason);
    } else if (strcmp(invited->node_id, changes->server.id)) {
        changes_end(changes, PROTO_STATUS_REFUSED, "the node at %s is %s, not %s",
                    changes->server.raft_address, invited->node_id, changes->server.id);
    } else if (!changes->has_caller && membership_server(membership, invited->number)) {
        changes_end(changes, PROTO_STATUS_REFUSED, "the node at %s is still this member",
                    changes->server.raft_address);
    } else {
        changes->number = invited->number;
        memcpy(changes->server.http_url, invited->http_url, sizeof(changes->server.http_url));
        changes->stage = STAGE_WANTED;
        loop_again(changes->options.loop); /* changes_flush may have run in this turn already */
    }
}

/* Invites the node in changes->server. */
static void send_invitation(struct changes *changes)
{
    const struct membership *membership = consensus_membership(changes->options.consensus);
    const struct raft *raft = consensus_raft(changes->options.consensus);
    uint32_t position = changes_position_of_id(membership, changes->server.id);
    struct invite invite = {0};
    memcpy(invite.cluster_id, consensus_identity(changes->options.consensus)->cluster_id,
           sizeof(invite.cluster_id));
    memcpy(invite.node_id, changes->server.id, sizeof(invite.node_id));
    if (position < membership->count) {
        invite.number = membership->numbers[position];
        invite.may_replace = may_replace(changes, position);
        invite.lost_index =
            raft->progress[position].has_lost_entries ? raft->progress[position].match : 0;
    }
    changes->stage = STAGE_INVITING;
    int code = peers_invite(changes->options.peers, changes->server.raft_address, &invite,
                            loop_now_ms(changes->options.loop) +
                                CHANGES_INVITE_MS_MAX(raft->timing.heartbeat_ms),
                            changes_on_invited, changes);
    if (code)
        changes_end(changes, PROTO_STATUS_UNREACHABLE, "%s cannot be contacted now",
                    changes->server.raft_address);
}

/* The request asks a node to add itself. Either this is already done, or it was meant for a node of
 * another cluster, or another node has the same name by mistake. */
static void answer_own_join(struct changes *changes, const char *own_address)
{
    if (strcmp(changes->server.raft_address, own_address) != 0)
        changes_end(changes, PROTO_STATUS_REFUSED,
                    "%s at %s: the leader at %s has this name; give each node its own node_id, or "
                    "stop the one that is replaced",
                    changes->server.id, changes->server.raft_address, own_address);
    else if (consensus_membership(changes->options.consensus)->count > 1)
        changes_end(changes, PROTO_STATUS_OK, "%s", "");
    else
        changes_end(changes, PROTO_STATUS_REFUSED,
                    "%s is this node itself; send the request to a member of the cluster that it "
                    "should join",
                    changes->server.id);
}

/* If the leader is already replacing this node, the request waits for the result. */
static bool adopt_replacement(struct changes *changes, const struct bus_route *route,
                              const struct join *join)
{
    if (changes->stage == STAGE_IDLE || changes->has_caller || changes->kind != CHANGE_JOIN ||
        strcmp(changes->server.id, join->id) != 0 ||
        strcmp(changes->server.raft_address, join->raft_address) != 0)
        return false;
    changes->has_caller = true;
    changes->route = *route;
    return true;
}

/* Such a node asks again and again, so it must not interrupt another change. */
static bool refuse_unlisted(struct changes *changes, const struct bus_route *route, const char *id)
{
    const struct membership *membership = consensus_membership(changes->options.consensus);
    char reason[MEMBERS_REASON_BYTES_MAX];
    if (!changes->options.listed || !consensus_is_leader(changes->options.consensus) ||
        member_list_contains(changes->options.listed, id) ||
        changes_position_of_id(membership, id) < membership->count)
        return false;
    snprintf(reason, sizeof(reason), sentence_not_listed, id);
    changes_answer(changes, route, PROTO_STATUS_REFUSED, reason);
    return true;
}

void changes_join(struct changes *changes, const struct bus_route *route, const struct join *join)
{
    const struct membership *membership = consensus_membership(changes->options.consensus);
    if (refuse_unlisted(changes, route, join->id) || adopt_replacement(changes, route, join) ||
        !changes_begin(changes, route, CHANGE_JOIN))
        return;
    uint32_t position = changes_position_of_id(membership, join->id);
    /* A new machine may get the address of the dead one that it replaces. */
    member_set gone = dead_members_gone(changes);
    const char *problem = edits_join_error(membership, position, join->raft_address, gone);
    changes->number = 0;
    changes->server = (struct raft_server){.voter = false};
    memcpy(changes->server.id, join->id, sizeof(changes->server.id));
    memcpy(changes->server.raft_address, join->raft_address, sizeof(changes->server.raft_address));
    if (problem)
        changes_end(changes, PROTO_STATUS_REFUSED, "%s at %s: %s", join->id, join->raft_address,
                    problem);
    else if (position < membership->count &&
             membership->numbers[position] ==
                 consensus_identity(changes->options.consensus)->number)
        answer_own_join(changes, membership->servers[position].raft_address);
    else
        send_invitation(changes);
}

void joins_replace_member(struct changes *changes)
{
    const struct raft *raft = consensus_raft(changes->options.consensus);
    const struct membership *membership = consensus_membership(changes->options.consensus);
    for (uint32_t i = 0; i < membership->count; i++) {
        uint32_t position = (changes->replace_next + i) % membership->count;
        bool is_other_disk =
            is_unreachable(changes, position) &&
            peers_counters(changes->options.peers, membership->numbers[position]).is_refused &&
            !edits_is_address_reused(membership, position);
        if (!is_other_disk && !raft->progress[position].has_lost_entries)
            continue;
        changes->replace_next = position + 1;
        if (!changes_begin(changes, NULL, CHANGE_JOIN))
            return;
        changes->server = membership->servers[position];
        send_invitation(changes);
        return;
    }
}

bool changes_is_inviting(const struct changes *changes)
{
    return changes->stage == STAGE_INVITING ||
           (changes->stage == STAGE_WANTED && changes->kind == CHANGE_JOIN);
}

bool joins_is_done(const struct changes *changes)
{
    const struct membership *membership = consensus_membership(changes->options.consensus);
    uint32_t position = membership_find(membership, changes->number);
    if (position == membership->count || !changes_is_committed(changes))
        return false;
    const struct raft_server *server = &membership->servers[position];
    const struct progress *progress =
        &consensus_raft(changes->options.consensus)->progress[position];
    return server->voter || server->traits.stays_learner ||
           (consensus_is_leader(changes->options.consensus) &&
            changes_has_caught_up(changes, progress) && dead_members_delay_vote(changes, position));
}
