/* Elections: paper 5.2 and 5.4.1. Because of pre-votes (thesis 9.6), a node that hears no leader
 * does not disturb a cluster that has one (thesis 4.2.3). README.md explains the rules for slow disks. */
#include "raftd/core/raft_private.h"

static void ask_for_votes(struct raft *raft, enum raft_message_type type, uint64_t term,
                          struct raft_update *update)
{
    raft->heartbeat_ms = 0;
    for (uint32_t i = 0; i < raft->configuration.members_count; i++) {
        const struct raft_member *member = &raft->configuration.members[i];
        if (!member->voter || member->number == raft->self || raft->progress[i].vote != VOTE_NONE)
            continue;
        struct raft_message *message = message_add(raft, update, type, member->number);
        message->term = term;
        message->index = raft->terms.last_index;
        message->log_term = terms_last(&raft->terms);
        message->transfer = raft->transfer;
    }
}

/* After the quick elections that follow the end of a leader, timeouts become normal again step by
 * step. */
static void lengthen_timeout(struct raft *raft)
{
    raft->timeout_base_ms *= 2;
    if (raft->timeout_base_ms > raft->timing.election_ms)
        raft->timeout_base_ms = raft->timing.election_ms;
    reset_election_timer(raft);
}

static void begin_candidacy(struct raft *raft, enum raft_role role, struct raft_update *update)
{
    raft->role = role;
    raft->leader = 0;
    raft->grace_ms = 0;
    reset_election_timer(raft);
    raft->verified_index = raft->acknowledged_index = 0;
    raft->must_acknowledge = false;
    update->role_changed = true;
    for (uint32_t i = 0; i < raft->configuration.members_count; i++)
        raft->progress[i].vote = VOTE_NONE;
}

/* Begins a new term and votes for itself. Both are durable before the messages are sent
 * (raft.h). */
static void campaign(struct raft *raft, struct raft_update *update)
{
    begin_candidacy(raft, RAFT_CANDIDATE, update);
    raft->hard_state = (struct raft_hard_state){raft->hard_state.term + 1, raft->self};
    update->hard_state_changed = true;
    if (raft_is_only_voter(raft))
        become_leader(raft, update);
    else
        ask_for_votes(raft, RAFT_VOTE, raft->hard_state.term, update);
}

void pre_campaign(struct raft *raft, struct raft_update *update)
{
    raft->transfer = false;
    if (raft_is_only_voter(raft)) {
        campaign(raft, update);
        return;
    }
    lengthen_timeout(raft);
    begin_candidacy(raft, RAFT_PRE_CANDIDATE, update);
    ask_for_votes(raft, RAFT_PREVOTE, raft->hard_state.term + 1, update);
}

/* Whether this node may start an election. Its log must contain all entries that it acknowledged,
 * and there must be space for the next term. */
bool raft_may_campaign(const struct raft *raft)
{
    return raft_is_electable(raft) && !raft_lacks_entries(raft) &&
           raft->hard_state.term < RAFT_NUMBER_MAX &&
           terms_have_space(&raft->terms, raft->terms.last_index, 1, raft->commit_index);
}

static bool granted_vote(const struct raft *raft, uint32_t position)
{
    return raft->progress[position].vote == VOTE_GRANTED;
}

static bool may_still_grant_vote(const struct raft *raft, uint32_t position)
{
    return raft->progress[position].vote != VOTE_REFUSED;
}

static bool has_answered(const struct raft *raft, uint32_t position)
{
    return raft->progress[position].vote != VOTE_NONE;
}

void candidate_tick(struct raft *raft, uint64_t elapsed_ms, struct raft_update *update)
{
    raft->heartbeat_ms += elapsed_ms;
    if (raft->heartbeat_ms >= raft->timing.heartbeat_ms)
        ask_for_votes(raft, RAFT_VOTE, raft->hard_state.term, update);
    if (!members_have_quorum(raft, has_answered))
        raft->election_timeout_ms += elapsed_ms;
}

void raft_note_saved(struct raft *raft, uint64_t elapsed_ms)
{
    raft->grace_ms = raft->hard_state.vote ? 2 * elapsed_ms : 0;
    reset_election_timer(raft);
}

static void count_votes(struct raft *raft, struct raft_update *update)
{
    if (members_have_quorum(raft, granted_vote)) {
        if (raft->role == RAFT_PRE_CANDIDATE)
            campaign(raft, update);
        else
            become_leader(raft, update);
    } else if (!members_have_quorum(raft, may_still_grant_vote)) {
        become_follower(raft, raft->hard_state.term, 0, update);
    }
}

/* Nodes for which this is true refuse to vote. So a node that was removed or partitioned cannot
 * disturb the cluster. A leader that does not hear a majority pauses (roles.c). */
bool raft_hears_leader(const struct raft *raft)
{
    return raft->role == RAFT_LEADER ||
           (raft->leader && raft->silence_ms < raft->timing.election_ms);
}

/* Whether a log that ends with `index` and `term` is at least as new as one that ends with
 * `than`. */
static bool is_as_new(uint64_t index, uint64_t term, uint64_t than_index, uint64_t than_term)
{
    return term > than_term || (term == than_term && index >= than_index);
}

bool raft_lacks_entries(const struct raft *raft)
{
    return !is_as_new(raft->terms.last_index, terms_last(&raft->terms), raft->lost_index,
                      raft->lost_term);
}

/* A node that has lost entries votes as if it still had them, because a leader may have counted
 * them. */
static bool is_log_as_new(const struct raft *raft, const struct raft_message *message)
{
    return is_as_new(message->index, message->log_term, raft->terms.last_index,
                     terms_last(&raft->terms)) &&
           is_as_new(message->index, message->log_term, raft->lost_index, raft->lost_term);
}

static bool may_grant_vote(const struct raft *raft, const struct raft_message *message)
{
    bool is_free =
        raft->hard_state.vote == message->from || (raft->hard_state.vote == 0 && raft->leader == 0);
    return is_free && is_log_as_new(raft, message);
}

/* The candidate may not have received the vote yet. */
static bool has_just_voted(const struct raft *raft)
{
    return raft->silence_ms < raft->grace_ms && raft->silence_ms < raft->timing.election_ms;
}

void raft_on_prevote(struct raft *raft, const struct raft_event *event, struct raft_update *update)
{
    const struct raft_message *message = event->message;
    bool ok = message->term > raft->hard_state.term && !raft_hears_leader(raft) &&
              is_log_as_new(raft, message) && !has_just_voted(raft);
    struct raft_message *reply = message_add(raft, update, RAFT_PREVOTE_REPLY, message->from);
    reply->ok = ok;
    reply->term = ok ? message->term : raft->hard_state.term;
}

void raft_on_vote(struct raft *raft, const struct raft_event *event, struct raft_update *update)
{
    const struct raft_message *message = event->message;
    struct raft_message *reply = message_add(raft, update, RAFT_VOTE_REPLY, message->from);
    reply->ok = may_grant_vote(raft, message);
    if (!reply->ok || raft->hard_state.vote == message->from)
        return; /* a candidate that receives nothing must not delay the others forever */
    lengthen_timeout(raft);
    update->hard_state_changed = true;
    raft->hard_state.vote = message->from;
}

void raft_on_vote_reply(struct raft *raft, const struct raft_event *event,
                        struct raft_update *update)
{
    const struct raft_message *message = event->message;
    bool is_pre = message->type == RAFT_PREVOTE_REPLY;
    bool is_expected = is_pre ? raft->role == RAFT_PRE_CANDIDATE &&
                                    (!message->ok || message->term == raft->hard_state.term + 1)
                              : raft->role == RAFT_CANDIDATE;
    struct progress *progress = members_progress(raft, message->from);
    if (!is_expected || !progress) {
        update->outcome = RAFT_IGNORED;
        return;
    }
    progress->vote = message->ok ? VOTE_GRANTED : VOTE_REFUSED;
    count_votes(raft, update);
}

void raft_on_timeout_now(struct raft *raft, const struct raft_event *event,
                         struct raft_update *update)
{
    (void)event;
    if (!raft_may_campaign(raft) || raft->role == RAFT_LEADER) {
        update->outcome = RAFT_IGNORED;
        return;
    }
    raft->transfer = true;
    campaign(raft, update);
}
