/* Carries out the rule of remove_dead_after, which removal.h explains. */
#include "raftd/members/private.h"

#include "common/logger.h"
#include "raftd/members/removal.h"

#include <string.h>

typedef bool member_test(const struct changes *changes, const struct progress *progress);

static member_set members_where(const struct changes *changes, member_test *holds)
{
    member_set set = 0;
    for (uint32_t i = 0; i < consensus_membership(changes->options.consensus)->count; i++)
        if (holds(changes, &consensus_raft(changes->options.consensus)->progress[i]))
            set |= MEMBER_AT(i);
    return set;
}

/* After an election, the silence of each member begins at 0, so only a reply shows that it runs. */
static bool is_answering(const struct changes *changes, const struct progress *progress)
{
    bool has_replied = progress->match || progress->round;
    return progress->member == consensus_raft(changes->options.consensus)->self ||
           (has_replied && !changes_is_silent(changes, progress) &&
            peers_counters(changes->options.peers, progress->member).is_connected);
}

static bool is_dead(const struct changes *changes, const struct progress *progress)
{
    return changes_is_silent(changes, progress) &&
           progress->silence_ms >= changes->options.remove_dead_after_ms;
}

/* A silent member may still return, so it is worth more than a spare with a full or damaged disk. */
static bool is_fit(const struct changes *changes, const struct progress *progress)
{
    return changes_has_caught_up(changes, progress) &&
           !conditions_with(health_of(changes->options.health, progress->member), NO_LEAD);
}

member_set dead_members_gone(const struct changes *changes)
{
    const struct membership *membership = consensus_membership(changes->options.consensus);
    member_set gone = 0;
    for (uint32_t i = 0; i < membership->count && changes->options.remove_dead_after_ms; i++)
        if (!membership->servers[i].traits.stays_learner &&
            !is_answering(changes, &consensus_raft(changes->options.consensus)->progress[i]))
            gone |= MEMBER_AT(i);
    return gone;
}

member_set dead_members_needed_for_vote(const struct changes *changes, uint32_t position)
{
    const struct membership *membership = consensus_membership(changes->options.consensus);
    return changes->options.remove_dead_after_ms && membership->servers[position].traits.is_spare
               ? removal_holders(membership)
               : 0;
}

bool dead_members_delay_vote(const struct changes *changes, uint32_t position)
{
    return dead_members_needed_for_vote(changes, position) &
           members_where(changes, changes_is_silent);
}

bool dead_members_flush(struct changes *changes)
{
    const struct membership *membership = consensus_membership(changes->options.consensus);
    if (!changes->options.remove_dead_after_ms)
        return false;
    struct contacts contacts = {.dead = members_where(changes, is_dead),
                                .fit = members_where(changes, is_fit)};
    for (uint32_t i = 0; i < membership->count; i++)
        contacts.reached_ms[i] =
            peers_counters(changes->options.peers, membership->numbers[i]).reached_ms;
    struct removal removal;
    removal_decide_dead(membership, &contacts, &removal);
    if (removal.step == REMOVAL_WAIT && strcmp(removal.reason, changes->dead.reason) != 0)
        logger_warning("removal_waits", "reason=\"%s\"", removal.reason);
    changes->dead = removal;
    if (removal.step != REMOVAL_REMOVE)
        return false;
    changes_remove_decided(changes, &changes->dead);
    return true;
}
