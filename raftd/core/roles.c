/* The roles of a node, and when they end: a follower that hears no leader starts an election
 * (votes.c), and a leader pauses or steps down if a majority or its own disk does not answer. */
#include "raftd/core/raft_private.h"

#include "raftd/core/quorum.h"

#include <assert.h>
#include <sys/param.h>

/* If there is known to be no leader, the election timeout is so many times shorter. */
#define QUICK_ELECTION_DIVISOR 20u
/* A disk is clearly faster only by this factor, because a write can take several syncs. */
#define FASTER_DISK_FACTOR 8u
/* After so many times timing.disk_ms, a leader's disk hangs, whatever it knows of the others. */
#define HUNG_DISK_FACTOR 15u

uint64_t quick_timeout_ms(struct raft_timing timing)
{
    return 1 + timing.election_ms / QUICK_ELECTION_DIVISOR;
}

void reset_election_timer(struct raft *raft)
{
    uint64_t base_ms = raft->timeout_base_ms + raft->grace_ms;
    raft->silence_ms = 0;
    raft->election_timeout_ms = base_ms + raft->random % base_ms;
}

void become_follower(struct raft *raft, uint64_t term, uint64_t leader, struct raft_update *update)
{
    assert(term >= raft->hard_state.term);
    if (term > raft->hard_state.term) {
        raft->hard_state = (struct raft_hard_state){.term = term};
        update->hard_state_changed = true;
        update->role_changed = true;
    }
    if (raft->role != RAFT_FOLLOWER || raft->leader != leader || update->role_changed) {
        update->role_changed = true;
        raft->verified_index = raft->acknowledged_index = 0;
        raft->must_acknowledge = false;
    }
    if (leader || raft->leader)
        raft->grace_ms = 0;
    raft->role = RAFT_FOLLOWER;
    raft->leader = leader;
    if (leader)
        raft->timeout_base_ms = raft->timing.election_ms;
    reset_election_timer(raft);
    raft->transfer = false;
    raft->transfer_to = 0;
    raft->reads_count = 0;
}

void become_leader(struct raft *raft, struct raft_update *update)
{
    raft->role = RAFT_LEADER;
    raft->leader = raft->self;
    raft->timeout_base_ms = raft->timing.election_ms;
    raft->transfer_to = 0;
    raft->disk_ms = 0;
    raft->reads_count = 0;
    update->role_changed = true;
    for (uint32_t i = 0; i < raft->configuration.members_count; i++) {
        raft->progress[i].member = raft->configuration.members[i].number;
        progress_reset(&raft->progress[i], raft->terms.last_index);
    }
    append_own(raft, RAFT_NOOP, 1, update);
    raft->term_first_index = update->append.first_index;
    raft->round++;
    heartbeats_send(raft, update);
}

static bool is_heard(const struct raft *raft, uint32_t position)
{
    return raft->progress[position].silence_ms < raft->timing.election_ms + raft->grace_ms;
}

static bool is_reached(const struct raft *raft, uint32_t position)
{
    return raft->progress[position].lag_ms < raft->timing.disk_ms + raft->grace_ms;
}

/* Stepping down helps only if a majority without this node is clearly faster. */
static bool is_disk_hung(const struct raft *raft)
{
    uint32_t voters = 0, faster = 0;
    for (uint32_t i = 0; i < raft->configuration.members_count; i++) {
        const struct progress *progress = &raft->progress[i];
        uint64_t write_ms = MAX(progress->write_ms, progress->last_write_ms);
        if (!raft->configuration.members[i].voter)
            continue;
        voters++;
        faster += progress->match > raft->persisted_index && is_heard(raft, i) &&
                  FASTER_DISK_FACTOR * write_ms <= raft->disk_ms;
    }
    return raft->disk_ms >=
           raft->timing.disk_ms * (faster >= quorum_of(voters) ? 1 : HUNG_DISK_FACTOR);
}

/* The members receive heartbeats but no entries, for example because the network loses large
 * packets. This node has the newest log, so it would win the next election as well. Therefore it
 * waits longer, so that the others can elect a leader first. */
static void step_down_and_wait(struct raft *raft, struct raft_update *update)
{
    become_follower(raft, raft->hard_state.term, 0, update);
    raft->election_timeout_ms += raft->timing.disk_ms;
}

bool raft_owns_term(const struct raft *raft)
{
    return raft->role == RAFT_LEADER || raft->role == RAFT_PAUSED_LEADER;
}

static void pause_leading(struct raft *raft, struct raft_update *update)
{
    raft->role = RAFT_PAUSED_LEADER;
    raft->leader = raft->transfer_to = raft->grace_ms = 0;
    reset_election_timer(raft);
    update->role_changed = true;
}

void leader_on_reply(struct raft *raft, struct progress *progress, struct raft_update *update)
{
    progress->silence_ms = 0;
    if (raft->role != RAFT_PAUSED_LEADER || !members_have_quorum(raft, is_heard))
        return;
    raft->role = RAFT_LEADER;
    raft->leader = raft->self;
    update->role_changed = true;
    commit_advance(raft, update); /* entries may have become durable meanwhile */
}

static void leader_tick(struct raft *raft, uint64_t elapsed_ms, struct raft_update *update)
{
    transfer_tick(raft, elapsed_ms);
    if (raft_has_committed_own_term(raft)) /* until then, followers may be truncating their logs */
        raft->grace_ms = 0;
    if (!members_have_quorum(raft, is_heard)) {
        pause_leading(raft, update);
        return;
    }
    if (is_disk_hung(raft)) {
        become_follower(raft, raft->hard_state.term, 0, update);
        return;
    }
    if (!members_have_quorum(raft, is_reached)) {
        step_down_and_wait(raft, update);
        return;
    }
    raft->heartbeat_ms += elapsed_ms;
    if (raft->heartbeat_ms >= raft->timing.heartbeat_ms) {
        (void)round_begin(raft);
        heartbeats_send(raft, update);
    }
}

/* A single voter starts an election at once, because nobody else can lead. */
void raft_on_tick(struct raft *raft, const struct raft_event *event, struct raft_update *update)
{
    bool is_waiting = raft->persisted_index < raft->terms.last_index;
    raft->disk_ms = is_waiting ? raft->disk_ms + event->elapsed_ms : 0;
    for (uint32_t i = 0; raft_owns_term(raft) && i < raft->configuration.members_count; i++)
        progress_on_tick(&raft->progress[i], event->elapsed_ms, raft->timing.election_ms,
                         raft->terms.last_index);
    if (raft->role == RAFT_LEADER) {
        leader_tick(raft, event->elapsed_ms, update);
        return;
    }
    raft->silence_ms += event->elapsed_ms;
    if (raft->role == RAFT_CANDIDATE)
        candidate_tick(raft, event->elapsed_ms, update);
    bool is_due = raft->silence_ms >= raft->election_timeout_ms ||
                  (raft_is_only_voter(raft) && !raft->leader);
    if (is_due && raft->role == RAFT_PAUSED_LEADER)
        become_follower(raft, raft->hard_state.term, 0, update);
    if (is_due && raft->disk_ms < raft->timing.disk_ms && raft_may_campaign(raft))
        pre_campaign(raft, update);
}

/* A leader does not wait any longer to transfer leadership to this member.
 *
 * If the member is the leader, this node need not wait for an election timeout. But it is elected
 * only if a majority has lost the leader as well (votes.c: raft_hears_leader), and the others may
 * notice it a little later. So the first attempts follow each other quickly. */
void raft_on_member_gone(struct raft *raft, const struct raft_event *event,
                         struct raft_update *update)
{
    if (raft->role == RAFT_LEADER && raft->transfer_to == event->member) {
        raft->transfer_to = 0;
        return;
    }
    if (raft->role != RAFT_FOLLOWER || !raft->leader || raft->leader != event->member) {
        update->outcome = RAFT_IGNORED;
        return;
    }
    raft->timeout_base_ms = quick_timeout_ms(raft->timing);
    become_follower(raft, raft->hard_state.term, 0, update);
}
