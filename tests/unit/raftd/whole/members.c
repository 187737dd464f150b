/* The other members. The linker redirects the calls of raftd/peers here. */
#include "tests/unit/raftd/whole/world.h"

#include <stdio.h>
#include <string.h>

struct members members = {.stored_max = UINT64_MAX};

static struct buffer replies; /* of struct raft_message */
static uint64_t arrived[4 * RAFT_MEMBERS_MAX];
static struct invited invited;
static peers_invited_fn *on_invited;
static void *inviter;

static bool is_silent(uint64_t number)
{
    return members.are_silent || (members.down >> number & 1);
}

static void reply(const struct raft_message *to, enum raft_message_type type, uint64_t index)
{
    struct raft_message message = {.type = type,
                                   .from = to->to,
                                   .to = to->from,
                                   .term = to->term,
                                   .index = index,
                                   .round = to->round,
                                   .ok = true};
    if (!is_silent(to->to))
        buffer_append(&replies, &message, sizeof(message));
}

static void acknowledge(const struct raft_message *message)
{
    reply(message, RAFT_APPEND_REPLY, MIN(arrived[message->to], members.stored_max));
}

bool members_reply(void)
{
    struct buffer taken = replies;
    peers_invited_fn *fn = on_invited;
    bool has_any = taken.length || fn;
    replies = (struct buffer){0};
    on_invited = NULL;
    if (fn)
        fn(inviter, &invited);
    for (size_t at = 0; at < taken.length; at += sizeof(struct raft_message)) {
        struct raft_message message;
        memcpy(&message, taken.bytes + at, sizeof(message));
        events_on_message(&raftd, &message);
    }
    buffer_free(&taken);
    return has_any;
}

void members_lead(uint64_t term)
{
    events_on_message(&raftd,
                      &(struct raft_message){
                          .type = RAFT_HEARTBEAT, .from = OTHER, .to = core()->self, .term = term});
    ck_assert_uint_eq(core()->leader, OTHER);
}

REPLACE(void, peers_send, struct peers *peers, const struct raft_message *message)
{
    if (message->type == RAFT_PREVOTE || message->type == RAFT_VOTE)
        reply(message, message->type == RAFT_VOTE ? RAFT_VOTE_REPLY : RAFT_PREVOTE_REPLY, 0);
    if (message->type != RAFT_HEARTBEAT)
        return;
    reply(message, RAFT_HEARTBEAT_REPLY, arrived[message->to]);
    acknowledge(message);
}

REPLACE(bool, peers_send_entries, struct peers *peers, uint64_t number, struct buffer *entries)
{
    struct wire_reader body = wire_reader_of(entries->bytes, entries->length);
    struct raft_message message;
    struct message_list list;
    ck_assert_int_eq(peer_entries_decode(&body, &message, &list), 0);
    members.appends += list.left > 0;
    members.batch_records_max = MAX(members.batch_records_max, list.left);
    members.batch_bytes_max = MAX(members.batch_bytes_max, entries->length);
    if (message.index + list.left > arrived[number]) {
        arrived[number] = message.index + list.left;
        acknowledge(&message);
    }
    return true;
}

REPLACE(int, peers_invite, struct peers *peers, const char *address, const struct invite *invite,
        uint64_t deadline_ms, peers_invited_fn *fn, void *context)
{
    invited = (struct invited){.number = strtoull(invite->node_id + 1, NULL, 10)};
    if (members.new_disk)
        invited.number = members.new_disk;
    memcpy(invited.node_id, invite->node_id, sizeof(invited.node_id));
    snprintf(invited.http_url, sizeof(invited.http_url), "http://h%0*d:1", (int)members.url_bytes,
             0);
    on_invited = members.ignores_invitations ? NULL : fn;
    inviter = context;
    members.is_inviting = members.ignores_invitations;
    return 0;
}

REPLACE(void, peers_invite_free, struct peers *peers)
{
    members.is_inviting = false;
}

REPLACE(int, peers_call, struct peers *peers, uint64_t number, uint16_t type,
        const struct buffer *body, uint64_t deadline_ms, bus_reply_fn *fn, void *context)
{
    if (members.is_full)
        return BUS_FULL;
    members.forwards++;
    members.on_reply = fn;
    members.context = context;
    return 0;
}

REPLACE(int, peers_call_small, struct peers *peers, uint64_t number, uint16_t type,
        const struct buffer *body, uint64_t deadline_ms, bus_reply_fn *fn, void *context)
{
    if (context == &raftd.catch_up) /* not a request of a front end */
        return BUS_DOWN;
    return __wrap_peers_call(peers, number, type, body, deadline_ms, fn, context);
}

REPLACE(bool, peers_is_blocked, const struct peers *peers, uint64_t number)
{
    return members.is_blocked;
}

REPLACE(void, peers_abandon, struct peers *peers, uint64_t number)
{
    members.abandoned = number;
}

REPLACE(void, peers_send_removed, struct peers *peers, uint64_t number,
        const struct peer_removed *removed)
{
    members.told_of_removal |= 1u << number;
}

/* So raftd connects to no node. */
REPLACE(void, peers_set_members, struct peers *peers, const struct membership *membership)
{
}

REPLACE(bool, peers_may_send, const struct peers *peers, uint64_t number)
{
    return true;
}

REPLACE(bool, peers_is_connected_at, const struct peers *peers, uint64_t number,
        const char *raft_address)
{
    return number != members.disconnected;
}

REPLACE(bool, peers_may_have_ended, struct peers *peers, uint64_t number, uint64_t since_us)
{
    return is_silent(number);
}

REPLACE(uint16_t, peers_version, const struct peers *peers, uint64_t number)
{
    return MESSAGES_VERSION;
}

REPLACE(struct peers_counters, peers_counters, const struct peers *peers, uint64_t number)
{
    return (struct peers_counters){.is_connected = true};
}
