/* The rules of Raft, and the functions that implement them:
 *
 *  - A node votes once in a term, and only for a log that is at least as new as its own (votes.c:
 *    may_grant_vote; paper 5.4.1).
 *  - A node that hears a leader does not vote, except for a transfer (votes.c: raft_hears_leader;
 *    thesis 4.2.3, 9.6).
 *  - An election lasts as long as the disks need for its votes (votes.c: candidate_tick,
 *    raft_note_saved).
 *  - Only durable entries of a member count, also those of the leader itself (commit.c:
 *    commit_advance; invariant 2).
 *  - A leader commits only entries of its own term by counting (commit.c: commit_advance; paper
 *    5.4.2 and figure 8).
 *  - Each term begins with a no-op, so that this happens soon (roles.c: become_leader; thesis 6.4).
 *  - A read waits until that no-op is committed, and until a majority has answered heartbeats that
 *    were sent after the read arrived (reads.c: round_open, round_close; thesis 6.4).
 *  - A configuration is in force as soon as its entry is appended, until the entry is truncated
 *    (members.c: configuration_set, configuration_roll_back; paper 6, thesis 4.1).
 *  - There is one change of at most one voter at a time, and none before the leader has committed
 *    an entry of its own term (members.c: raft_on_propose_members).
 *  - Committed entries are never truncated (follower.c: accept_entries; invariant 6).
 *  - A member that has lost entries which it had acknowledged receives nothing more and does not
 *    count (follower.c: raft_on_heartbeat; replication.c). It votes as if it still had them
 *    (votes.c: is_log_as_new).
 *  - A leader pauses if a majority does not answer, until one does or its election timeout ends
 *    (roles.c: leader_tick, leader_on_reply).
 *  - A leader steps down if its entries do not reach a majority, or if its disk hangs (roles.c:
 *    leader_tick). */
#include "raftd/core/raft_private.h"

#include <assert.h>

static raft_handler *const handlers[] = {
    [RAFT_ON_TICK] = raft_on_tick,
    [RAFT_ON_PERSISTED] = raft_on_persisted,
    [RAFT_ON_PROPOSE] = raft_on_propose,
    [RAFT_ON_PROPOSE_MEMBERS] = raft_on_propose_members,
    [RAFT_ON_READ] = raft_on_read,
    [RAFT_ON_MESSAGE] = raft_on_message,
    [RAFT_ON_SENT] = raft_on_sent,
    [RAFT_ON_SNAPSHOT_SENT] = raft_on_snapshot_sent,
    [RAFT_ON_INSTALLED] = raft_on_installed,
    [RAFT_ON_STORED] = raft_on_stored,
    [RAFT_ON_COMPACTED] = raft_on_compacted,
    [RAFT_ON_TRANSFER] = raft_on_transfer,
    [RAFT_ON_UNREACHABLE] = raft_on_unreachable,
    [RAFT_ON_MEMBER_GONE] = raft_on_member_gone,
    [RAFT_ON_BYTES_ARRIVED] = raft_on_bytes_arrived,
    [RAFT_ON_ENTRIES_LATE] = raft_on_entries_late,
};

void raft_step(struct raft *raft, const struct raft_event *event, struct raft_update *update)
{
    update->outcome = RAFT_DONE;
    update->hard_state_changed = false;
    update->truncate_from = 0;
    update->append.count = 0;
    update->configuration_changed = false;
    update->messages_count = 0;
    update->reads_count = 0;
    update->read_index = 0;
    update->role_changed = false;
    raft->random = event->random;
    handlers[event->type](raft, event, update);
    update->apply_index =
        raft->commit_index < raft->persisted_index ? raft->commit_index : raft->persisted_index;
}

void raft_init(struct raft *raft, const struct raft_start *start)
{
    assert(start->commit_index <= start->terms.last_index);
    *raft = (struct raft){
        .self = start->self,
        .timing = start->timing,
        .hard_state = start->hard_state,
        .role = RAFT_FOLLOWER,
        .terms = start->terms,
        .persisted_index = start->terms.last_index,
        .commit_index = start->commit_index,
        .configuration = start->configuration,
        .configuration_before = start->configuration_before,
        .timeout_base_ms =
            start->is_new ? quick_timeout_ms(start->timing) : start->timing.election_ms,
        .random = start->random,
    };
    reset_election_timer(raft);
}
