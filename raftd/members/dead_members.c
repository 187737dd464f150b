/* Keeps membership.replaces up to date, and removes the dead members that removal.h chooses.
 *
 * The leader keeps these records also without remove_dead_after. So the setting may differ between the
 * nodes for a while, and it also applies to members that were replaced before it was set. */
#include "raftd/members/private.h"

#include "common/logger.h"
#include "raftd/members/removal.h"

#include <string.h>

/* After an election, the silence of each member begins at 0, so only a reply shows that it runs. */
static bool is_answering(const struct changes *changes, uint32_t position)
{
    const struct raft *raft = consensus_raft(changes->options.consensus);
    const struct progress *progress = &raft->progress[position];
    bool has_replied = progress->match || progress->round;
    return progress->member == raft->self ||
           (has_replied && !changes_is_silent(changes, progress) &&
            peers_counters(changes->options.peers, progress->member).is_connected);
}

static bool is_dead(const struct changes *changes, uint32_t position)
{
    const struct progress *progress =
        &consensus_raft(changes->options.consensus)->progress[position];
    return changes->options.remove_dead_after_ms && changes_is_silent(changes, progress) &&
           progress->silence_ms >= changes->options.remove_dead_after_ms;
}

static member_set members_where(const struct changes *changes,
                                bool (*holds)(const struct changes *, uint32_t))
{
    member_set set = 0;
    for (uint32_t i = 0; i < consensus_membership(changes->options.consensus)->count; i++)
        if (holds(changes, i))
            set |= MEMBER_AT(i);
    return set;
}

static bool is_replaceable(const struct changes *changes, uint32_t position)
{
    const struct membership *membership = consensus_membership(changes->options.consensus);
    return membership->version_min >= MEMBERSHIP_REPLACES_SINCE &&
           !membership->servers[position].traits.stays_learner && !is_answering(changes, position);
}

member_set dead_members_replaceable(const struct changes *changes)
{
    return members_where(changes, is_replaceable);
}

/* Returns true if it has proposed a change. */
static bool forget_returned(struct changes *changes)
{
    struct membership changed = *consensus_membership(changes->options.consensus);
    member_set answering = members_where(changes, is_answering), returned = 0;
    for (uint32_t i = 0; i < changed.count; i++) {
        returned |= changed.replaces[i] & answering;
        changed.replaces[i] &= (member_set)~answering;
    }
    return returned && consensus_propose_members(changes->options.consensus, &changed) == RAFT_DONE;
}

bool dead_members_flush(struct changes *changes)
{
    const struct membership *membership = consensus_membership(changes->options.consensus);
    struct removal removal;
    if (forget_returned(changes))
        return true;
    removal_decide_dead(membership, members_where(changes, is_dead), &removal);
    if (removal.step == REMOVAL_WAIT && strcmp(removal.reason, changes->dead.reason) != 0)
        logger_warning("removal_waits", "reason=\"%s\"", removal.reason);
    changes->dead = removal;
    if (removal.step != REMOVAL_REMOVE)
        return false;
    changes_remove_because(changes, membership->servers[removal.position].id, changes->dead.reason);
    return true;
}
