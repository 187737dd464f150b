/* Linearizable reads, without leases: thesis 6.4. */
#include "raftd/core/raft_private.h"

static bool answered_round(const struct raft *raft, uint32_t position)
{
    return raft->progress[position].round >= raft->round;
}

static void reads_release(struct raft *raft, uint32_t count, struct raft_update *update)
{
    for (uint32_t i = 0; i < count; i++)
        update->reads[update->reads_count++] = raft->reads[i];
    update->read_index = raft->round_index;
    for (uint32_t i = count; i < raft->reads_count; i++)
        raft->reads[i - count] = raft->reads[i];
    raft->reads_count -= count;
}

/* If a majority answers a round that began after the reads arrived, there was no leader in a newer
 * term at that time. So the commit index of that time covers every write that was acknowledged
 * before the reads. */
void round_close(struct raft *raft, struct raft_update *update)
{
    if (raft->role != RAFT_LEADER || !raft->round_is_open ||
        !members_have_quorum(raft, answered_round))
        return;
    raft->round_is_open = false;
    reads_release(raft, raft->round_reads, update);
}

/* There is one round at a time. Reads that arrive meanwhile share the next one. */
void round_open(struct raft *raft, struct raft_update *update)
{
    if (raft->round_is_open || !raft->reads_count || !raft_has_committed_own_term(raft))
        return;
    raft->round++;
    raft->round_is_open = true;
    raft->round_index = raft->commit_index;
    raft->round_reads = raft->reads_count;
    if (members_have_quorum(raft, answered_round)) /* there is no other voter */
        round_close(raft, update);
    else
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
        raft->reads[raft->reads_count++] = event->read;
        round_open(raft, update);
    }
}
