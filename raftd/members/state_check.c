#include "raftd/members/state_check.h"

#include "common/buffer.h"
#include "common/logger.h"
#include "proto/message.h"

#include <stdlib.h>
#include <string.h>

struct mark {
    uint64_t index; /* 0: none */
    uint8_t hash[16];
};

struct state_check {
    struct loop *loop;
    struct consensus *consensus;
    struct peers **peers;
    struct mark marks[STATE_CHECK_REMEMBERED];
    unsigned marks_next;
    struct peer_state state; /* as storaged reported it last */
    struct loop_timer timer;
    uint64_t differences, diverged_index;
    uint64_t informed_leader; /* the leader that knows state.health */
    /* On the leader: the numbers of the members that can store keys; 0: free. */
    uint64_t healthy[RAFT_MEMBERS_MAX];
};

static void remember(struct state_check *check, uint64_t index, const uint8_t hash[16])
{
    unsigned newest = (check->marks_next + STATE_CHECK_REMEMBERED - 1) % STATE_CHECK_REMEMBERED;
    if (index == 0 || check->marks[newest].index == index)
        return;
    struct mark *known = &check->marks[check->marks_next];
    check->marks_next = (check->marks_next + 1) % STATE_CHECK_REMEMBERED;
    known->index = index;
    memcpy(known->hash, hash, sizeof(known->hash));
}

static void state_check_send(void *context)
{
    struct state_check *check = context;
    const struct raft *raft = consensus_raft(check->consensus);
    if (!consensus_is_leader(check->consensus) && raft->leader && check->state.applied_index)
        peers_send_state(*check->peers, raft->leader, &check->state);
}

void state_check_on_applied(struct state_check *check, const struct peer_state *state)
{
    uint16_t health = check->state.health;
    check->state = *state;
    check->state.health = health;
    remember(check, state->mark_index, state->mark_hash);
    if (loop_timer_is_set(&check->timer) || consensus_membership(check->consensus)->count < 2)
        return;
    loop_timer_set(check->loop, &check->timer, loop_now_ms(check->loop) + STATE_CHECK_PERIOD_MS,
                   state_check_send, check);
}

static const uint8_t *hash_at(const struct state_check *check, uint64_t index)
{
    if (index == check->state.applied_index)
        return check->state.hash;
    for (unsigned i = 0; i < STATE_CHECK_REMEMBERED; i++)
        if (check->marks[i].index == index)
            return check->marks[i].hash;
    return NULL;
}

static void compare(struct state_check *check, uint64_t from, uint64_t index,
                    const uint8_t hash[16])
{
    const struct raft_server *server =
        membership_server(consensus_membership(check->consensus), from);
    const uint8_t *own = index ? hash_at(check, index) : NULL;
    if (!own || !memcmp(own, hash, 16))
        return;
    check->differences++;
    logger_error("state_differs", "node_id=%s index=%llu", server ? server->id : "\"\"",
                 (unsigned long long)index);
    peers_send_diverged(*check->peers, from, index);
}

/* ---- health ---- */

void state_check_flush(struct state_check *check, uint16_t health)
{
    const struct raft *raft = consensus_raft(check->consensus);
    bool is_known = check->informed_leader == raft->leader && check->state.health == health;
    check->state.health = health;
    if (raft->leader == raft->self) {
        if (check->informed_leader != raft->self) /* what members reported earlier is out of date */
            memset(check->healthy, 0, sizeof(check->healthy));
        check->informed_leader = raft->self;
    } else if (!is_known && peers_counters(*check->peers, raft->leader).is_connected) {
        peers_send_state(*check->peers, raft->leader, &check->state);
        check->informed_leader = raft->leader;
    }
}

/* The leader gets no index, or it would compare the same hashes, and log a difference, each time. */
void state_check_tell_all(struct state_check *check)
{
    const struct raft *raft = consensus_raft(check->consensus);
    const struct membership *members = consensus_membership(check->consensus);
    const struct peer_state only_health = {.health = check->state.health};
    for (uint32_t i = 0; i < members->count; i++)
        if (members->numbers[i] != raft->self)
            peers_send_state(*check->peers, members->numbers[i],
                             members->numbers[i] == raft->leader ? &only_health : &check->state);
}

static uint64_t *healthy_slot(struct state_check *check, uint64_t number)
{
    for (unsigned i = 0; i < RAFT_MEMBERS_MAX; i++)
        if (check->healthy[i] == number)
            return &check->healthy[i];
    return NULL;
}

static void note_health(struct state_check *check, uint64_t member, bool is_healthy)
{
    uint64_t *slot = healthy_slot(check, member);
    for (unsigned i = 0; !slot && is_healthy && i < RAFT_MEMBERS_MAX; i++)
        if (!membership_server(consensus_membership(check->consensus), check->healthy[i]))
            slot = &check->healthy[i];
    if (slot)
        *slot = is_healthy ? member : 0;
}

bool state_check_is_healthy(const struct state_check *check, uint64_t member)
{
    return healthy_slot((struct state_check *)(uintptr_t)check, member) != NULL;
}

void state_check_on_state(struct state_check *check, uint64_t from, const struct peer_state *state)
{
    if (!consensus_is_leader(check->consensus))
        return;
    note_health(check, from, state->health == PROTO_STATUS_OK);
    compare(check, from, state->applied_index, state->hash);
    compare(check, from, state->mark_index, state->mark_hash);
}

void state_check_on_diverged(struct state_check *check, uint64_t index)
{
    if (!check->diverged_index)
        logger_error("state_differs", "index=%llu reason=\"the leader has a different state hash\"",
                     (unsigned long long)index);
    check->diverged_index = index;
}

void state_check_on_contradiction(struct state_check *check, uint64_t index, uint64_t own_term,
                                  uint64_t leader_term)
{
    if (check->diverged_index != index)
        logger_error("data_lost",
                     "index=%llu own_term=%llu leader_term=%llu reason=\"the leader contradicts an "
                     "entry that is committed on this node\"",
                     (unsigned long long)index, (unsigned long long)own_term,
                     (unsigned long long)leader_term);
    check->diverged_index = index;
}

uint64_t state_check_diverged_index(const struct state_check *check)
{
    return check->diverged_index;
}

uint64_t state_check_differences(const struct state_check *check)
{
    return check->differences;
}

struct state_check *state_check_new(struct loop *loop, struct consensus *consensus,
                                    struct peers **peers)
{
    struct state_check *check = memory_new_zeroed(1, sizeof(*check));
    check->loop = loop;
    check->consensus = consensus;
    check->peers = peers;
    return check;
}

void state_check_free(struct state_check *check)
{
    if (!check)
        return;
    loop_timer_cancel(check->loop, &check->timer);
    free(check);
}
