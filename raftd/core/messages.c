/* Creating messages, and checking messages and their terms before a handler receives them. */
#include "raftd/core/raft_private.h"

#include <assert.h>

struct raft_message *message_add(struct raft *raft, struct raft_update *update,
                                 enum raft_message_type type, uint64_t to)
{
    assert(update->messages_count < RAFT_MESSAGES_MAX);
    struct raft_message *message = &update->messages[update->messages_count++];
    *message = (struct raft_message){
        .type = type, .from = raft->self, .to = to, .term = raft->hard_state.term};
    return message;
}

static void heartbeat_add(struct raft *raft, const struct progress *progress,
                          struct raft_update *update)
{
    struct raft_message *message = message_add(raft, update, RAFT_HEARTBEAT, progress->member);
    message->commit = raft->commit_index;
    message->round = raft->round;
    if (!terms_knows(&raft->terms, progress->match))
        return;
    message->index = progress->match;
    message->log_term = terms_at(&raft->terms, progress->match);
}

void heartbeats_send(struct raft *raft, struct raft_update *update)
{
    raft->heartbeat_ms = 0;
    for (uint32_t i = 0; i < raft->configuration.members_count; i++)
        if (raft->configuration.members[i].number != raft->self)
            heartbeat_add(raft, &raft->progress[i], update);
}

static const struct {
    raft_handler *handler;
    bool is_from_leader; /* only a leader sends this type */
} messages[] = {
    [RAFT_PREVOTE] = {raft_on_prevote, false},
    [RAFT_PREVOTE_REPLY] = {raft_on_vote_reply, false},
    [RAFT_VOTE] = {raft_on_vote, false},
    [RAFT_VOTE_REPLY] = {raft_on_vote_reply, false},
    [RAFT_APPEND] = {raft_on_append, true},
    [RAFT_APPEND_REPLY] = {raft_on_append_reply, false},
    [RAFT_HEARTBEAT] = {raft_on_heartbeat, true},
    [RAFT_HEARTBEAT_REPLY] = {raft_on_heartbeat_reply, false},
    [RAFT_SNAPSHOT] = {raft_on_snapshot, true},
    [RAFT_TIMEOUT_NOW] = {raft_on_timeout_now, true},
};

/* The term of a pre-vote, and of a granted pre-vote, has not begun yet. */
static bool has_current_term(const struct raft_message *message)
{
    return message->type != RAFT_PREVOTE && !(message->type == RAFT_PREVOTE_REPLY && message->ok);
}

/* The answer informs an old leader or candidate about the new term. Otherwise a node that returns
 * with an old term, and receives nothing newer, would wait forever. */
static void answer_old_message(struct raft *raft, const struct raft_message *message,
                               struct raft_update *update)
{
    update->outcome = RAFT_IGNORED;
    if (messages[message->type].is_from_leader)
        (void)message_add(raft, update, RAFT_APPEND_REPLY, message->from);
    else if (message->type == RAFT_VOTE)
        (void)message_add(raft, update, RAFT_VOTE_REPLY, message->from);
}

/* Returns false if no handler needs the message. */
static bool check_term(struct raft *raft, const struct raft_message *message,
                       struct raft_update *update)
{
    if (!has_current_term(message))
        return true;
    if (message->term < raft->hard_state.term) {
        answer_old_message(raft, message, update);
        return false;
    }
    if (message->type == RAFT_VOTE && message->term > raft->hard_state.term &&
        raft_hears_leader(raft) && !message->transfer) {
        update->outcome = RAFT_IGNORED;
        return false;
    }
    bool is_from_leader = messages[message->type].is_from_leader;
    if (is_from_leader && message->term == raft->hard_state.term && raft_owns_term(raft)) {
        update->outcome = RAFT_REFUSED; /* there cannot be a second leader in this term */
        return false;
    }
    if (message->term > raft->hard_state.term || is_from_leader)
        become_follower(raft, message->term, is_from_leader ? message->from : 0, update);
    return true;
}

/* The terms of a log never decrease, and none is larger than the term of the leader. */
static bool entries_are_valid(const struct raft_event *event)
{
    uint64_t term = event->message->log_term;
    for (uint32_t i = 0; i < event->message->count; i++) {
        if (event->entries[i].term < term || event->entries[i].term > event->message->term)
            return false;
        term = event->entries[i].term;
    }
    return true;
}

/* Whether a correct member can send this message to this node. Everything is checked here, before
 * the message changes any state. The handlers and terms.c rely on this. */
static bool is_valid(const struct raft *raft, const struct raft_event *event)
{
    const struct raft_message *message = event->message;
    return message->to == raft->self && message->from != raft->self && message->from &&
           message->type >= RAFT_PREVOTE && message->type <= RAFT_TIMEOUT_NOW &&
           message->term <= RAFT_NUMBER_MAX && message->index <= RAFT_NUMBER_MAX &&
           message->rejected <= RAFT_NUMBER_MAX && message->commit <= RAFT_NUMBER_MAX &&
           message->round <= RAFT_NUMBER_MAX && message->log_term <= message->term &&
           (message->type != RAFT_APPEND || entries_are_valid(event));
}

void raft_on_message(struct raft *raft, const struct raft_event *event, struct raft_update *update)
{
    const struct raft_message *message = event->message;
    if (!is_valid(raft, event)) {
        update->outcome = RAFT_REFUSED;
        return;
    }
    if (check_term(raft, message, update))
        messages[message->type].handler(raft, event, update);
}
