#include "httpd/backend/daemons/outage.h"

#include "common/process/inherit.h"
#include "httpd/backend/status/diversion.h"

#include <sys/param.h>

#define MARKS_POLL_MS 50u /* the launcher does not announce a change */

/* ---- the state of a daemon ---- */

static const struct {
    enum inherit_mark restart;
    uint32_t conditions;
    enum clients gives_up; /* at this level of the diversion, no request waits for it */
} daemons[UPSTREAMS_COUNT] = {
    [UPSTREAM_RAFTD] = {INHERIT_RESTART_RAFTD, WITHOUT_RAFTD, CLIENTS_DRAINED},
    [UPSTREAM_STORAGED] = {INHERIT_RESTART_STORAGED, IS(storaged_down), CLIENTS_READS_DRAINED},
};

/* Of a connected daemon. A new raftd needs a leader, and a new storaged a connection from raftd. */
static bool is_in_transition(const struct front *front, enum upstream_peer peer)
{
    const struct availability_reply *known = &front->availability;
    const struct upstream *upstream = &front->upstreams[peer];
    if (peer == UPSTREAM_STORAGED)
        return (known->conditions & IS(storaged_down)) &&
               upstream_is_connected(front, UPSTREAM_RAFTD);
    if (known->conditions & IS(raftd_stopped))
        return true;
    return (!known->version ||
            (known->state.kind == AVAILABILITY_MEMBER && known->state.reason.code[0])) &&
           ((upstream->state == UPSTREAM_EXPECTED && upstream->connections > 1) ||
            inherit_has_mark(INHERIT_RESTART_RAFTD));
}

static bool is_awaited(const struct front *front, enum upstream_peer peer)
{
    enum inherit_mark restart = daemons[peer].restart;
    if (!front->upstreams[peer].client || front->diversion.level >= daemons[peer].gives_up)
        return false;
    return front->upstreams[peer].is_overdue ? inherit_has_mark(restart)
                                             : !inherit_has_mark(INHERIT_STOP_OF(restart));
}

enum upstream_state outage_state(const struct front *front, enum upstream_peer peer)
{
    if (!upstream_is_connected(front, peer))
        return is_awaited(front, peer) ? UPSTREAM_EXPECTED : UPSTREAM_DOWN;
    if (peer == UPSTREAM_RAFTD && front->pulse.is_lost)
        return is_awaited(front, peer) ? UPSTREAM_HUNG : UPSTREAM_DOWN;
    return is_in_transition(front, peer) && is_awaited(front, peer) ? UPSTREAM_EXPECTED
                                                                    : UPSTREAM_UP;
}

bool outage_at_turn_end(struct front *front, uint32_t conditions)
{
    bool has_changed = false;
    for (enum upstream_peer peer = 0; peer < UPSTREAMS_COUNT; peer++) {
        struct upstream *upstream = &front->upstreams[peer];
        uint32_t troubles = conditions & daemons[peer].conditions;
        if (outage_state(front, peer) == UPSTREAM_EXPECTED)
            troubles |= IS(no_leader); /* the transition counts, too */
        upstream->is_overdue = diversion_has_lasted(front, &upstream->outages, troubles);
        enum upstream_state state = troubles ? outage_state(front, peer) : UPSTREAM_UP;
        if (state == UPSTREAM_EXPECTED || state == UPSTREAM_HUNG)
            loop_again_at(front->loop, &upstream->timer, loop_now_ms(front->loop) + MARKS_POLL_MS);
        has_changed |= state != upstream->state;
        upstream->state = state;
    }
    return has_changed;
}

/* ---- what requests do ---- */

/* For each daemon that a request needs. A hang seldom ends soon, so the client of a renewal keeps the
 * time to try another member. */
/* clang-format off */
static const struct {
    bool needs_raftd, reads_store;
    enum outage_action actions[UPSTREAM_STATES];
} rules[] = {
    /*                                    up              expected     hung           down */
    [OUTAGE_LOCAL_READ] = {false, true,  {OUTAGE_PROCEED, OUTAGE_WAIT, OUTAGE_WAIT,   OUTAGE_REFUSE}},
    [OUTAGE_READ]       = {true,  true,  {OUTAGE_PROCEED, OUTAGE_WAIT, OUTAGE_WAIT,   OUTAGE_REFUSE}},
    [OUTAGE_WRITE]      = {true,  false, {OUTAGE_PROCEED, OUTAGE_WAIT, OUTAGE_WAIT,   OUTAGE_REFUSE}},
    [OUTAGE_RENEWAL]    = {true,  false, {OUTAGE_PROCEED, OUTAGE_WAIT, OUTAGE_REFUSE, OUTAGE_REFUSE}},
};
/* clang-format on */

/* In a cluster, another leader can do without this storaged. So a write waits for it only if raftd
 * would refuse the write. */
enum outage_action outage_action(const struct front *front, enum outage_request kind)
{
    const struct availability_reply *known = &front->availability;
    enum upstream_state raftd = outage_state(front, UPSTREAM_RAFTD),
                        storaged = outage_state(front, UPSTREAM_STORAGED);
    bool needs_storaged = rules[kind].reads_store || known->others == OTHERS_NONE ||
                          (known->state.reason.code[0] && storaged == UPSTREAM_EXPECTED);
    return MAX(rules[kind].actions[rules[kind].needs_raftd ? raftd : UPSTREAM_UP],
               rules[kind].actions[needs_storaged ? storaged : UPSTREAM_UP]);
}
