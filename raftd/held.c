#include "raftd/held.h"

#include "common/buffer.h"
#include "common/clock.h"
#include "proto/message.h"
#include "raftd/raftd.h"

#include <stdlib.h>
#include <sys/queue.h>

struct held_request {
    STAILQ_ENTRY(held_request) link;
    struct bus_request request; /* its body is `body` */
    struct buffer body;
    uint64_t arrived_us;
    uint64_t repeat_ms; /* not to be handled before */
};

struct held {
    struct raftd *raftd;
    uint64_t leader;  /* 0: it is not known */
    uint64_t lost_ms; /* when the last leader was lost, or this process has started */
    struct loop_timer timer;
    unsigned count;
    STAILQ_HEAD(, held_request) requests;
};

struct held *held_new(struct raftd *raftd)
{
    struct held *held = memory_new_zeroed(1, sizeof(*held));
    held->raftd = raftd;
    held->lost_ms = loop_now_ms(raftd->loop);
    STAILQ_INIT(&held->requests);
    return held;
}

static void push(struct held *held, struct held_request *kept)
{
    STAILQ_INSERT_TAIL(&held->requests, kept, link);
    held->count++;
}

static struct held_request *pop(struct held *held)
{
    struct held_request *kept = STAILQ_FIRST(&held->requests);
    STAILQ_REMOVE_HEAD(&held->requests, link);
    held->count--;
    return kept;
}

static void request_free(struct held_request *kept)
{
    buffer_free(&kept->body);
    free(kept);
}

void held_free(struct held *held)
{
    if (!held)
        return;
    loop_timer_cancel(held->raftd->loop, &held->timer);
    while (held->count)
        request_free(pop(held));
    free(held);
}

bool held_is_empty(const struct held *held)
{
    return !held->count;
}

void held_on_role(struct held *held)
{
    const struct raft *raft = consensus_raft(held->raftd->consensus);
    if (!raft->leader && held->leader)
        held->lost_ms = loop_now_ms(held->raftd->loop);
    held->leader = raft->leader;
}

/* After a leader has disappeared, the others wait for once to twice the election timeout before
 * they elect the next one. */
static uint64_t election_ms_max(const struct held *held)
{
    return 2 * held->raftd->config->election_timeout_ms;
}

static bool has_waited_long(const struct held *held, uint64_t arrived_us)
{
    uint64_t waited_ms = (clock_monotonic_us() - arrived_us) / 1000;
    return waited_ms > election_ms_max(held) || waited_ms > HELD_MS_MAX;
}

/* Whether a request must wait: either the leader was lost or this process was started a moment ago, so
 * a leader will be known soon; or the leader has not answered a PING since the request arrived, so its
 * process may have ended, and the request may not be repeated; or this node is transferring
 * leadership, so it accepts no commands now. */
static bool has_to_wait(const struct held *held, const struct bus_request *request,
                        uint64_t arrived_us)
{
    const struct raftd *raftd = held->raftd;
    const struct raft *raft = consensus_raft(raftd->consensus);
    bool expects_leader = loop_now_ms(raftd->loop) - held->lost_ms < election_ms_max(held);
    if (raftd->draining || has_waited_long(held, arrived_us))
        return false;
    if (!consensus_is_running(raftd->consensus))
        return consensus_is_starting(raftd->consensus) && expects_leader;
    if (raft->leader == raft->self)
        return raft->transfer_to && propose_is(request->type);
    if (raft->leader)
        return (!forward_may_repeat(raftd->forward, request) &&
                peers_may_have_ended(raftd->peers, raft->leader, arrived_us)) ||
               (forward_is_wanted(raftd->forward, request) &&
                !peers_counters(raftd->peers, raft->leader).is_connected);
    return expects_leader;
}

/* The event loop calls held_flush at the end of each turn. */
static void held_check_later(struct held *held)
{
    struct loop *loop = held->raftd->loop;
    loop_again_at(loop, &held->timer, loop_now_ms(loop) + HELD_POLL_MS);
}

static void held_add(struct held *held, const struct bus_request *request, uint64_t arrived_us,
                     uint64_t repeat_ms)
{
    struct held_request *kept = memory_new(sizeof(*kept));
    *kept = (struct held_request){
        .request = *request, .arrived_us = arrived_us, .repeat_ms = repeat_ms};
    buffer_append(&kept->body, request->body.at, request->body.left);
    push(held, kept);
    held_check_later(held);
}

bool held_keep(struct held *held, const struct bus_request *request, uint64_t arrived_us)
{
    if (!forward_is_for_leader(request->type) || held->count == HELD_COUNT_MAX ||
        !has_to_wait(held, request, arrived_us))
        return false;
    held_add(held, request, arrived_us, 0);
    return true;
}

bool held_repeat(struct held *held, const struct bus_request *request, uint64_t arrived_us)
{
    if (held->count == HELD_COUNT_MAX || has_waited_long(held, arrived_us))
        return false;
    held_add(held, request, arrived_us, loop_now_ms(held->raftd->loop) + HELD_POLL_MS);
    return true;
}

/* A request frees its slot before it is served, because it may be held again. */
void held_flush(struct held *held)
{
    for (unsigned left = held->count; left > 0; left--) {
        struct held_request *kept = pop(held);
        if (loop_now_ms(held->raftd->loop) < kept->repeat_ms ||
            has_to_wait(held, &kept->request, kept->arrived_us)) {
            push(held, kept);
            continue;
        }
        kept->request.body = wire_reader_of(kept->body.bytes, kept->body.length);
        raftd_serve(held->raftd, &kept->request, kept->arrived_us);
        request_free(kept);
    }
    if (held->count)
        held_check_later(held);
}
