#include "httpd/backend/status/liveness.h"

#include "httpd/backend/daemons/upstreams.h"
#include "httpd/backend/drain.h"
#include "httpd/backend/status/availability_watch.h"
#include "httpd/backend/status/collector.h"
#include "proto/message.h"

#include <stdlib.h>

/* A log that has no space, or receives no entries, does not learn of commits either. */
#define MISSES_COMMITS (IS(disk_stalled) | IS(lagging))

struct liveness {
    struct front *front;
    unsigned streams;
    uint64_t due_ms[LIVENESS_FAULTS_COUNT]; /* when the fault counts; 0: it is absent */
    unsigned faults;                        /* a bit for each one that counts */
    struct loop_timer due_timer, probe_timer;

    bool is_probing;
    uint64_t committed, applied, oldest; /* at the last probe */
    bool is_store_silent, is_store_stuck;
};

/* A fault counts after `ms` and so many election timeouts. */
static const struct {
    unsigned ms, elections;
    const char *reason;
} rows[LIVENESS_FAULTS_COUNT] = {
    [LIVENESS_REMOVED] = {0, 0, "this node was removed from its cluster"},
    [LIVENESS_JOINING] = {0, 0, "this node has not caught up with a cluster yet"},
    [LIVENESS_NO_DATA] = {0, 0, sentence_state_differs},
    [LIVENESS_NO_STORAGED] = {LIVENESS_RESTART_MS, 0, "storaged is down or hangs on this node"},
    [LIVENESS_NO_RAFTD] = {LIVENESS_RESTART_MS, 0, "raftd is down or hangs on this node"},
    [LIVENESS_NOT_APPLYING] = {LIVENESS_RESTART_MS, 0, "this node does not apply committed writes"},
    [LIVENESS_CUT_OFF] = {LIVENESS_RESTART_MS, 3, "this node has no leader"},
    [LIVENESS_DIVERTED] = {0, 0, NULL},
    [LIVENESS_NO_LEADER] = {0, 3, NULL},
};

/* ---- probes ---- */

/* If raftd does not reply, pulse.c notices it. */
static void on_status(void *context, const struct node_status *status)
{
    struct liveness *liveness = context;
    unsigned error = status->errors[UPSTREAM_STORAGED];
    uint64_t applied = status->store.applied_index;
    bool is_behind = applied < liveness->committed ||
                     (liveness->front->availability.conditions & MISSES_COMMITS);
    liveness->is_probing = false;
    liveness->is_store_silent = error == PROTO_STATUS_TIMEOUT || error == PROTO_STATUS_BUSY;
    liveness->is_store_stuck = status->storaged_up && applied == liveness->applied && is_behind;
    if (status->storaged_up) {
        liveness->applied = applied;
        liveness->oldest =
            MAX(status->store.oldest_revision, status->store.history.compacted_revision);
    }
    if (status->raftd_up)
        liveness->committed = status->raft.commit_index;
}

static void probe(void *context)
{
    struct liveness *liveness = context;
    if (!liveness->is_probing)
        collector_ask(liveness->front, COLLECT_BOTH, on_status, liveness);
    liveness->is_probing = true;
    if (liveness->faults)
        liveness->front->check_streams(liveness->front);
}

/* ---- faults ---- */

static uint64_t grace_ms(const struct front *front, unsigned fault)
{
    return rows[fault].ms + rows[fault].elections * (uint64_t)front->config->election_timeout_ms;
}

static bool counts(struct liveness *liveness, unsigned fault, bool is_present)
{
    struct loop *loop = liveness->front->loop;
    struct loop_timer *timer = &liveness->due_timer;
    uint64_t *due_ms = &liveness->due_ms[fault];
    if (!is_present) {
        *due_ms = 0;
        return false;
    }
    if (!*due_ms)
        *due_ms = loop_now_ms(loop) + grace_ms(liveness->front, fault);
    if (loop_now_ms(loop) >= *due_ms)
        return true;
    if (!loop_timer_is_set(timer) || *due_ms < timer->due_ms)
        loop_again_at(loop, timer, *due_ms);
    return false;
}

void liveness_at_turn_end(struct liveness *liveness, uint32_t conditions)
{
    struct front *front = liveness->front;
    const struct availability_state *state = &front->availability.state;
    bool has_raftd = !(conditions & WITHOUT_RAFTD),
         has_leader = has_raftd && !(conditions & (IS(no_leader) | IS(not_member)));
    const bool is_present[LIVENESS_FAULTS_COUNT] = {
        [LIVENESS_REMOVED] = state->kind == AVAILABILITY_REMOVED,
        [LIVENESS_JOINING] = availability_is_joining(front),
        [LIVENESS_NO_DATA] = conditions_with(conditions, NO_DATA),
        [LIVENESS_NO_STORAGED] = (conditions & IS(storaged_down)) || liveness->is_store_silent,
        [LIVENESS_NO_RAFTD] = !has_raftd,
        [LIVENESS_NOT_APPLYING] = liveness->is_store_stuck,
        [LIVENESS_CUT_OFF] = !has_leader,
        [LIVENESS_DIVERTED] = drain_ends_watches(front, conditions),
        [LIVENESS_NO_LEADER] = !has_leader && state->kind != AVAILABILITY_REMOVED &&
                               front->drain.daemons[UPSTREAM_RAFTD] != UPSTREAM_EXPECTED,
    };
    unsigned before = liveness->faults;
    liveness->faults = 0;
    for (unsigned fault = 0; fault < LIVENESS_FAULTS_COUNT; fault++)
        if (counts(liveness, fault, is_present[fault]))
            liveness->faults |= 1u << fault;
    if (liveness->faults & ~before)
        front->check_streams(front);
    if ((liveness->streams || liveness->is_store_silent || liveness->is_store_stuck ||
         (conditions & MISSES_COMMITS)) &&
        !loop_timer_is_set(&liveness->probe_timer))
        loop_timer_set(front->loop, &liveness->probe_timer,
                       loop_now_ms(front->loop) + LIVENESS_PROBE_MS, probe, liveness);
}

bool liveness_has(const struct liveness *liveness, enum liveness_fault fault)
{
    return liveness->faults & (1u << fault);
}

bool liveness_reports_no_leader(const struct request *request)
{
    return drain_reports_partition(request) ||
           (request->head.has_leader && liveness_has(request->front->liveness, LIVENESS_NO_LEADER));
}

/* The node may have become a member again in this turn. */
static const char *drain_text(const struct front *front)
{
    const struct reason *reason = drain_reason(front);
    return reason ? reason->text : NULL;
}

const char *liveness_reason(const struct liveness *liveness)
{
    for (unsigned fault = 0; fault < LIVENESS_FAULTS_COUNT; fault++)
        if (liveness_has(liveness, fault))
            return fault == LIVENESS_DIVERTED ? drain_text(liveness->front) : rows[fault].reason;
    return NULL;
}

uint64_t liveness_applied(const struct liveness *liveness)
{
    return liveness->applied;
}

uint64_t liveness_oldest(const struct liveness *liveness)
{
    return liveness->oldest;
}

/* ---- life ---- */

/* The end of this turn may have passed, and the first probe needs one. */
void liveness_add_stream(struct liveness *liveness)
{
    if (!liveness->streams++)
        loop_again(liveness->front->loop);
}

void liveness_remove_stream(struct liveness *liveness)
{
    liveness->streams--;
}

struct liveness *liveness_new(struct front *front)
{
    struct liveness *liveness = memory_new_zeroed(1, sizeof(*liveness));
    liveness->front = front;
    return liveness;
}

void liveness_free(struct liveness *liveness)
{
    loop_timer_cancel(liveness->front->loop, &liveness->due_timer);
    loop_timer_cancel(liveness->front->loop, &liveness->probe_timer);
    free(liveness);
}
