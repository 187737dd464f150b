/* What the leader sends to its members, and how it handles their replies: paper 5.3. */
#include "raftd/core/raft_private.h"

enum raft_send raft_next_send(const struct raft *raft, uint64_t member,
                              struct raft_message *ret_message)
{
    const struct progress *progress = raft_progress(raft, member);
    if (raft->role != RAFT_LEADER || !progress || member == raft->self ||
        progress->has_lost_entries)
        return RAFT_SEND_NOTHING;
    if (!terms_knows(&raft->terms, progress->next - 1))
        return RAFT_SEND_SNAPSHOT;
    uint64_t left = raft->terms.last_index - (progress->next - 1);
    uint64_t commit_known =
        raft->commit_index < progress->match ? raft->commit_index : progress->match;
    bool is_complete = progress->state == PROGRESS_REPLICATE && !left;
    if (!progress_may_send(progress) || (is_complete && progress->commit_sent >= commit_known))
        return RAFT_SEND_NOTHING;
    *ret_message = (struct raft_message){
        .type = RAFT_APPEND,
        .from = raft->self,
        .to = member,
        .term = raft->hard_state.term,
        .index = progress->next - 1,
        .log_term = terms_at(&raft->terms, progress->next - 1),
        .commit = raft->commit_index,
        .count = left < UINT32_MAX ? (uint32_t)left : UINT32_MAX,
    };
    return is_complete ? RAFT_SEND_COMMIT : RAFT_SEND_ENTRIES;
}

void raft_on_sent(struct raft *raft, const struct raft_event *event, struct raft_update *update)
{
    struct progress *progress = members_progress(raft, event->member);
    (void)update;
    if (raft->role != RAFT_LEADER || !progress)
        return;
    progress_on_sent(progress, progress->next - 1 + event->count, event->count);
    progress->commit_sent = raft->commit_index;
}

void raft_on_append_reply(struct raft *raft, const struct raft_event *event,
                          struct raft_update *update)
{
    const struct raft_message *message = event->message;
    struct progress *progress = members_progress(raft, message->from);
    if (!raft_owns_term(raft) || !progress || message->index > raft->terms.last_index) {
        update->outcome = RAFT_IGNORED;
        return;
    }
    leader_on_reply(raft, progress, update);
    if (progress->has_lost_entries)
        return; /* the member sent this before it lost them */
    if (!message->ok) {
        progress_on_reject(progress, message->rejected,
                           terms_last_match(&raft->terms, message->index, message->log_term));
        return;
    }
    if (!progress_on_match(progress, message->index))
        return;
    commit_advance(raft, update);
    if (raft->role == RAFT_LEADER && raft->transfer_to == message->from)
        transfer_now(raft, update);
}

/* If the member has verified less than it had acknowledged, it has restarted, and entries in flight
 * are lost. */
void raft_on_heartbeat_reply(struct raft *raft, const struct raft_event *event,
                             struct raft_update *update)
{
    const struct raft_message *message = event->message;
    struct progress *progress = members_progress(raft, message->from);
    if (!raft_owns_term(raft) || !progress || message->round > raft->round) {
        update->outcome = RAFT_IGNORED;
        return;
    }
    leader_on_reply(raft, progress, update);
    if (!message->ok)
        progress->has_lost_entries = true;
    if (progress->has_lost_entries)
        return; /* it may also have forgotten a vote, so it cannot confirm that this node leads */
    progress_on_verified(progress, message->index);
    if (message->round > progress->round)
        progress->round = message->round;
    if (progress->state == PROGRESS_REPLICATE && message->index < progress->match)
        progress_probe(progress);
    round_close(raft, update);
    round_open(raft, update);
}

void raft_on_snapshot_sent(struct raft *raft, const struct raft_event *event,
                           struct raft_update *update)
{
    struct progress *progress = members_progress(raft, event->member);
    (void)update;
    if (raft->role != RAFT_LEADER || !progress)
        return;
    progress_probe(progress);
    if (event->ok && event->index >= progress->next && event->index <= raft->terms.last_index)
        progress->next = event->index + 1;
}

/* A large entry may take long. While its bytes are arriving, it is not sent again. */
void raft_on_bytes_arrived(struct raft *raft, const struct raft_event *event,
                           struct raft_update *update)
{
    struct progress *progress = members_progress(raft, event->member);
    (void)update;
    if (progress)
        progress->stall_ms = progress->lag_ms = 0;
}

/* Copies would only arrive after them. But they may never arrive, so the member goes on lagging. */
void raft_on_entries_late(struct raft *raft, const struct raft_event *event,
                          struct raft_update *update)
{
    struct progress *progress = members_progress(raft, event->member);
    (void)update;
    if (progress)
        progress->stall_ms = 0;
}

void raft_on_unreachable(struct raft *raft, const struct raft_event *event,
                         struct raft_update *update)
{
    struct progress *progress = members_progress(raft, event->member);
    (void)update;
    if (!raft_owns_term(raft) || !progress)
        return;
    if (progress->state == PROGRESS_REPLICATE)
        progress_probe(progress);
    progress->probe_is_pending = false;
}
