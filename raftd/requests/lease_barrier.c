#include "raftd/requests/lease_barrier.h"

#include "common/timeouts.h"
#include "proto/message.h"

#include <assert.h>
#include <stdlib.h>

#define FRONTS_MAX (2 * LIMIT_BUS_PEERS_MAX) /* each connection may have been replaced */

/* A front end or a member. */
struct party {
    uint64_t name;       /* on the bus, or the number of the member; 0: none */
    unsigned unanswered; /* questions in a row, also of earlier barriers */
    bool is_awaited;
};

struct lease_barrier {
    struct lease_barrier_options options;
    struct party fronts[FRONTS_MAX];
    struct party members[RAFT_MEMBERS_MAX]; /* in the order of the configuration */
    uint64_t members_term;

    uint64_t number; /* of the last barrier */
    uint64_t leader; /* that has begun it; 0: this node */
    bool is_open;
    unsigned asks;
    uint64_t ask_ms;
    uint64_t hold_ms; /* until then, a barrier of this node does not advance */
    struct loop_timer timer;

    uint64_t numbers;           /* that this process has chosen */
    uint64_t due_ms, passed_ms; /* times of storaged: for the open barrier, and for the last one */
    bool is_calling;
    uint64_t call_ms;    /* no LEASE_DUE is sent before */
    uint64_t call_epoch; /* of the storaged that got the last one */
};

/* ---- one barrier ---- */

static void begin(struct lease_barrier *barrier, uint64_t number, uint64_t leader)
{
    const struct raft *raft = consensus_raft(barrier->options.consensus);
    barrier->number = number;
    barrier->leader = leader;
    barrier->is_open = true;
    barrier->asks = 0;
    barrier->ask_ms = 0;
    for (unsigned i = 0; i < FRONTS_MAX; i++)
        barrier->fronts[i].is_awaited = barrier->fronts[i].name != 0;
    for (unsigned i = 0; i < RAFT_MEMBERS_MAX; i++) {
        uint64_t name =
            i < raft->configuration.members_count ? raft->configuration.members[i].number : 0;
        if (barrier->members[i].name != name || barrier->members_term != raft->hard_state.term)
            barrier->members[i] = (struct party){.name = name};
        barrier->members[i].is_awaited = !leader && name && name != raft->self;
    }
    barrier->members_term = raft->hard_state.term;
}

static void note_question(struct party *party, uint64_t unanswered_max)
{
    if (party->unanswered < unanswered_max)
        party->unanswered++;
    else
        party->is_awaited = false;
}

static void note_answer(const struct lease_barrier *barrier, struct party *parties, unsigned count,
                        uint64_t name, const struct barrier *answer)
{
    for (struct party *party = parties; party < parties + count; party++) {
        if (party->name != name)
            continue;
        party->unanswered = 0;
        if (answer->number == barrier->number && answer->state == BARRIER_PASSED)
            party->is_awaited = false;
    }
}

static uint64_t member_silence_ms(const struct lease_barrier_options *options)
{
    return timeouts_silence_ms(consensus_raft(options->consensus)->timing.election_ms);
}

/* Heartbeats often show a failure before the first question does. */
static bool can_answer(const struct lease_barrier_options *options, uint64_t member)
{
    const struct progress *progress = raft_progress(consensus_raft(options->consensus), member);
    return progress && progress->silence_ms < member_silence_ms(options) &&
           peers_version(options->peers, member) != 0;
}

static void ask(struct lease_barrier *barrier)
{
    const struct lease_barrier_options *options = &barrier->options;
    const struct barrier question = {barrier->number, BARRIER_ASKED};
    for (struct party *front = barrier->fronts; front < barrier->fronts + FRONTS_MAX; front++) {
        if (!front->is_awaited)
            continue;
        note_question(front, BARRIER_UNANSWERED_MAX);
        if (!bus_server_cast(*options->server, front->name, PROTO_BARRIER,
                             barrier_message(&question)))
            *front = (struct party){0};
    }
    for (unsigned i = 0; i < RAFT_MEMBERS_MAX; i++) {
        struct party *member = &barrier->members[i];
        member->is_awaited = member->is_awaited && can_answer(options, member->name);
        if (!member->is_awaited)
            continue;
        note_question(member, member_silence_ms(options) / BARRIER_ASK_MS);
        peers_send_barrier(options->peers, member->name, &question);
    }
    barrier->asks++;
    barrier->ask_ms = loop_now_ms(options->loop) + BARRIER_ASK_MS;
    loop_again_at(options->loop, &barrier->timer, barrier->ask_ms);
}

static bool awaits(const struct party *parties, unsigned count)
{
    for (unsigned i = 0; i < count; i++)
        if (parties[i].is_awaited)
            return true;
    return false;
}

static void answer_leader(const struct lease_barrier *barrier)
{
    struct barrier answer = {barrier->number, barrier->is_open ? BARRIER_WAITING : BARRIER_PASSED};
    peers_send_barrier(barrier->options.peers, barrier->leader, &answer);
}

/* Then the barrier ends in any case. A front end has answered each renewal by then, if only with an error. */
static uint64_t asks_max(const struct lease_barrier_options *options)
{
    uint64_t election_ms = consensus_raft(options->consensus)->timing.election_ms;
    return timeouts_with_stall_ms(election_ms, LIMIT_ETCD_WAIT_MS) / BARRIER_ASK_MS +
           BARRIER_UNANSWERED_MAX;
}

static void advance(struct lease_barrier *barrier)
{
    if (loop_now_ms(barrier->options.loop) >= barrier->ask_ms)
        ask(barrier);
    if (barrier->asks <= asks_max(&barrier->options) &&
        (awaits(barrier->fronts, FRONTS_MAX) || awaits(barrier->members, RAFT_MEMBERS_MAX)))
        return;
    barrier->is_open = false;
    loop_timer_cancel(barrier->options.loop, &barrier->timer);
    if (barrier->leader)
        answer_leader(barrier);
    else
        barrier->passed_ms = barrier->due_ms;
}

/* ---- messages ---- */

void lease_barrier_on_hello(struct lease_barrier *barrier, const struct hello *peer)
{
    struct party *place = NULL;
    if (peer->role != PROTO_ROLE_HTTPD)
        return;
    for (struct party *front = barrier->fronts; front < barrier->fronts + FRONTS_MAX; front++)
        if (!front->name || front->name == peer->boot_epoch ||
            !bus_server_has_client(*barrier->options.server, front->name)) {
            *front = (struct party){0};
            place = place ? place : front;
        }
    if (place)
        place->name = peer->boot_epoch;
}

void lease_barrier_on_front(struct lease_barrier *barrier, uint64_t name,
                            const struct barrier *message)
{
    note_answer(barrier, barrier->fronts, FRONTS_MAX, name, message);
}

void lease_barrier_on_member(struct lease_barrier *barrier, uint64_t from,
                             const struct barrier *message)
{
    if (message->state != BARRIER_ASKED) {
        note_answer(barrier, barrier->members, RAFT_MEMBERS_MAX, from, message);
    } else if (!consensus_is_leader(barrier->options.consensus)) {
        if (message->number != barrier->number || from != barrier->leader)
            begin(barrier, message->number, from);
        answer_leader(barrier);
    }
}

/* ---- the leader's storaged ---- */

static void on_due(void *context, enum bus_end end, uint16_t type, struct wire_reader *body)
{
    struct lease_barrier *barrier = context;
    const struct lease_barrier_options *options = &barrier->options;
    assert(barrier->is_calling);
    barrier->is_calling = false;
    if (end == BUS_TIMED_OUT || !consensus_is_leader(options->consensus))
        return;
    if (end == BUS_REPLIED && type == PROTO_LEASE_DUE_OK &&
        !lease_due_decode(body, &barrier->due_ms))
        begin(barrier, options->first_number + ++barrier->numbers, 0);
    else if (end == BUS_REPLIED)
        barrier->call_ms = loop_now_ms(options->loop) + BARRIER_ASK_MS;
}

/* A restart of storaged cancels the barrier: the new process asks for one of its own. */
void lease_barrier_flush(struct lease_barrier *barrier)
{
    const struct lease_barrier_options *options = &barrier->options;
    const struct hello *storaged = feed_storaged_hello(options->feed);
    uint64_t now_ms = loop_now_ms(options->loop);
    if (storaged->boot_epoch != barrier->call_epoch) {
        barrier->is_open = barrier->is_open && barrier->leader;
        barrier->passed_ms = 0; /* each process has its own clock for leases */
    }
    if (consensus_raft(options->consensus)->role == RAFT_PAUSED_LEADER)
        barrier->hold_ms = now_ms + member_silence_ms(options);
    if (barrier->is_open && (barrier->leader || now_ms >= barrier->hold_ms))
        advance(barrier);
    if (barrier->is_calling || (barrier->is_open && !barrier->leader) ||
        now_ms < barrier->call_ms || !consensus_is_leader(options->consensus) ||
        !feed_is_up(options->feed))
        return;
    barrier->call_epoch = storaged->boot_epoch;
    barrier->is_calling = !bus_call(feed_storaged(options->feed), PROTO_LEASE_DUE,
                                    lease_due_message(barrier->passed_ms),
                                    now_ms + BARRIER_POLL_MS_MAX, on_due, barrier);
}

/* ---- life ---- */

struct lease_barrier *lease_barrier_new(const struct lease_barrier_options *options)
{
    struct lease_barrier *barrier = memory_new_zeroed(1, sizeof(*barrier));
    barrier->options = *options;
    return barrier;
}

void lease_barrier_free(struct lease_barrier *barrier)
{
    if (barrier)
        loop_timer_cancel(barrier->options.loop, &barrier->timer);
    free(barrier);
}
