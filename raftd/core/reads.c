/* Linearizable reads, without leases: thesis 6.4. */
#include "raftd/core/raft_private.h"

#include "raftd/core/quorum.h"

/* The newest round that a majority has answered. */
static uint64_t confirmed_round(const struct raft *raft)
{
    uint64_t answered[RAFT_MEMBERS_MAX];
    uint32_t voters = 0;
    for (uint32_t i = 0; i < raft->configuration.members_count; i++) {
        const struct raft_member *member = &raft->configuration.members[i];
        if (member->voter)
            answered[voters++] =
                member->number == raft->self ? raft->round : raft->progress[i].round;
    }
    return voters ? quorum_index(answered, voters) : 0;
}

/* If a majority answers a round that began after a read arrived, there was no leader in a newer
 * term at that time. So the commit index of that time, or a later one, covers every write that was
 * acknowledged before the read. */
void round_close(struct raft *raft, struct raft_update *update)
{
    if (raft->role != RAFT_LEADER || !raft->reads_count)
        return;
    uint64_t confirmed = confirmed_round(raft);
    uint32_t kept = 0;
    for (uint32_t i = 0; i < raft->reads_count; i++) {
        if (raft->reads[i].round > confirmed) {
            raft->reads[kept++] = raft->reads[i];
        } else {
            update->reads[update->reads_count++] = raft->reads[i].read;
            update->read_index = raft->round_index;
        }
    }
    raft->reads_count = kept;
}

bool round_begin(struct raft *raft)
{
    bool is_wanted = raft->reads_count && raft->reads[raft->reads_count - 1].round > raft->round;
    if (!is_wanted || !raft_has_committed_own_term(raft))
        return false;
    raft->round++;
    raft->round_index = raft->commit_index;
    return true;
}

/* Reads that arrive during a round share the next one. It begins when the previous one has ended, or
 * with the next regular heartbeat, so that a slow network does not cost a read two round trips. */
void round_open(struct raft *raft, struct raft_update *update)
{
    bool is_open = raft->reads_count && raft->reads[0].round <= raft->round;
    if (is_open || !round_begin(raft))
        return;
    round_close(raft, update); /* there may be no other voter */
    if (raft->reads_count)
        heartbeats_send(raft, update);
}

/* A member that forwards a read vouches for this leader: it was in the leader's term when it sent
 * the read, so it had not voted for a later leader when the read began. If the two are a majority,
 * as with three voters, the read needs no round of heartbeats. */
static bool is_confirmed_by_forwarder(struct raft *raft, const struct raft_event *event)
{
    const struct progress *progress = members_progress(raft, event->member);
    bool is_trusted = progress && !progress->has_lost_entries; /* see raft_on_heartbeat_reply */
    return is_trusted && event->term == raft->hard_state.term &&
           members_two_are_majority(raft, event->member) && raft_has_committed_own_term(raft);
}

void raft_on_read(struct raft *raft, const struct raft_event *event, struct raft_update *update)
{
    if (raft->role != RAFT_LEADER) {
        update->outcome = RAFT_NOT_LEADER;
    } else if (is_confirmed_by_forwarder(raft, event)) {
        update->reads[update->reads_count++] = event->read;
        update->read_index = raft->commit_index;
    } else if (raft->reads_count == RAFT_READS_MAX) {
        update->outcome = RAFT_BUSY;
    } else {
        raft->reads[raft->reads_count++] = (struct raft_read){event->read, raft->round + 1};
        round_open(raft, update);
    }
}
