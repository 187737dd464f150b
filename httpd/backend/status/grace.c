#include "httpd/backend/status/grace.h"

#include "common/logger.h"
#include "common/process/inherit.h"
#include "httpd/http/share.h"

#include <string.h>
#include <sys/param.h>

static constexpr uint64_t MARKS_POLL_MS = 50; /* the launcher does not announce a change */

uint64_t grace_period_ms(const struct front *front)
{
    return TIMEOUTS_DAEMON_MS + front->config->election_timeout_ms / 2;
}

static void wake_at(struct front *front, uint64_t at_ms)
{
    struct loop_timer *timer = &front->grace.timer;
    if (!loop_timer_is_set(timer) || at_ms < timer->due_ms)
        loop_again_at(front->loop, timer, at_ms);
}

bool grace_has_failed_start(uint32_t conditions)
{
    return ((conditions & IS(raftd_down)) &&
            inherit_has_mark(INHERIT_FAILURE_OF(INHERIT_RESTART_RAFTD))) ||
           ((conditions & IS(storaged_down)) &&
            inherit_has_mark(INHERIT_FAILURE_OF(INHERIT_RESTART_STORAGED)));
}

/* Runs the cycle for the conditions that the node has now, and returns whether it is ON. */
static bool has_lasted(struct front *front, struct grace_sum *sum, uint32_t troubles)
{
    uint64_t now_ms = loop_now_ms(front->loop), period_ms = grace_period_ms(front);
    if (sum->is_growing)
        sum->ms += now_ms - sum->seen_ms;
    else if (now_ms >= sum->seen_ms + TIMEOUTS_STABLE_MS)
        *sum = (struct grace_sum){0};
    if (sum->is_growing || troubles)
        sum->seen_ms = now_ms;
    sum->is_growing = troubles != 0;
    sum->must_heal = sum->must_heal || conditions_with(troubles, MAY_RECUR);
    if (!troubles && !sum->must_heal)
        sum->ms = 0;
    if (sum->ms < period_ms && grace_has_failed_start(troubles))
        sum->ms = period_ms;
    bool is_on = sum->ms >= period_ms;
    if (troubles && !is_on)
        wake_at(front, now_ms + period_ms - sum->ms);
    else if (!troubles && is_on)
        wake_at(front, sum->seen_ms + TIMEOUTS_STABLE_MS);
    return is_on;
}

/* ---- the level ---- */

/* The conditions that count. Without raftd, nothing is known of the others except that they exist. */
static uint32_t find_troubles(const struct front *front, uint32_t conditions)
{
    uint8_t others = front->availability.others;
    if (conditions & IS(not_member))
        return condition_if(!availability_may_be_member(front), IS(not_member));
    bool has_choice =
        conditions & WITHOUT_RAFTD ? others != OTHERS_NONE : others == OTHERS_MAY_SERVE;
    return condition_if(has_choice, conditions);
}

/* raftd knows why there is no leader. */
static void explain(struct front *front, const struct condition *cause)
{
    const struct reason *known = &front->availability.state.reason;
    bool is_known = cause->bit == IS(no_leader) && known->code[0];
    reason_set(&front->grace.reason, is_known ? known->code : cause->code,
               "clients are sent to other members: %.420s", is_known ? known->text : cause->text);
}

/* No process of a crash loop lives as long as the grace period, so each begins without one. */
static void inherit_crash_loop(struct front *front)
{
    const struct condition *cause = conditions_first(IS(front_end_fails));
    if (!share_is_crash_loop() || front->availability.others != OTHERS_MAY_SERVE)
        return;
    front->grace.sums[cause->clients] =
        (struct grace_sum){grace_period_ms(front), loop_now_ms(front->loop), .must_heal = true};
    explain(front, cause);
}

static void set_level(struct front *front, enum clients level, uint32_t troubles)
{
    static const char *const names[CLIENTS_LEVELS] = {NULL, "steered", "reads_drained", "drained",
                                                      "shut_out"};
    struct grace *grace = &front->grace;
    char quoted[sizeof(grace->reason.text) + 64];
    if (level != CLIENTS_STAY && conditions_at(troubles, level))
        explain(front, conditions_first(conditions_at(troubles, level)));
    if (level > grace->level)
        logger_warning("clients_sent_away", "code=%s reason=%s clients=%s", grace->reason.code,
                       logger_quoted(quoted, sizeof(quoted), grace->reason.text), names[level]);
    else if (level == CLIENTS_STAY && grace->level != CLIENTS_STAY &&
             availability_may_be_member(front))
        logger_info("clients_taken_back", "%s", "");
    if (level != grace->level)
        grace->changed_ms = loop_now_ms(front->loop);
    grace->level = level;
}

static void update_level(struct front *front, uint32_t conditions)
{
    struct grace *grace = &front->grace;
    uint8_t kind = front->availability.state.kind;
    uint32_t troubles = find_troubles(front, conditions);
    enum clients level = CLIENTS_STAY;
    if (!troubles && grace->level == CLIENTS_STAY && kind == grace->kind &&
        !grace->sums[CLIENTS_STEERED].is_growing)
        return; /* as in nearly every turn */
    if (kind != grace->kind)
        memset(grace->sums, 0, sizeof(grace->sums));
    if (kind == AVAILABILITY_MEMBER && grace->kind == AVAILABILITY_UNKNOWN)
        inherit_crash_loop(front);
    grace->kind = kind;
    for (unsigned each = CLIENTS_STEERED; each < CLIENTS_LEVELS; each++)
        if (has_lasted(front, &grace->sums[each], conditions_at(troubles, each)) &&
            availability_may_be_member(front))
            level = each;
    set_level(front, level, troubles);
}

uint64_t grace_read_ms(const struct front *front, uint64_t ms)
{
    const struct grace_sum *sum = &front->grace.sums[CLIENTS_READS_DRAINED];
    bool is_drained = front->grace.level >= CLIENTS_READS_DRAINED;
    if (!sum->is_growing && !is_drained)
        return ms;
    uint64_t left_ms =
        is_drained ? 0 : grace_period_ms(front) - MIN(grace_period_ms(front), sum->ms);
    return MIN(ms, left_ms + front->config->election_timeout_ms / 4);
}

/* ---- the daemons ---- */

static const struct {
    enum inherit_mark restart;
    uint32_t conditions;
    enum clients gives_up; /* from this level on, no request waits for it */
} daemons[UPSTREAMS_COUNT] = {
    [UPSTREAM_RAFTD] = {INHERIT_RESTART_RAFTD, WITHOUT_RAFTD, CLIENTS_DRAINED},
    [UPSTREAM_STORAGED] = {INHERIT_RESTART_STORAGED, IS(storaged_down), CLIENTS_READS_DRAINED},
};

/* Of a connected daemon. A new raftd needs a leader, and a new storaged a connection from raftd. */
static bool is_in_transition(const struct front *front, enum upstream_peer peer)
{
    const struct availability_reply *known = &front->availability;
    bool was_expected = front->drain.daemons[peer] == UPSTREAM_EXPECTED;
    if (peer == UPSTREAM_STORAGED)
        return (known->conditions & IS(storaged_down)) &&
               upstream_is_connected(front, UPSTREAM_RAFTD);
    if (known->conditions & IS(raftd_stopped))
        return true;
    return (!known->version ||
            (known->state.kind == AVAILABILITY_MEMBER && known->state.reason.code[0])) &&
           ((was_expected && front->upstreams[peer].connections > 1) ||
            inherit_has_mark(INHERIT_RESTART_RAFTD));
}

/* A daemon is awaited for the grace period, and then only while the launcher marks its restart. Nothing
 * waits for a stopped daemon. */
static bool is_awaited(const struct front *front, enum upstream_peer peer)
{
    enum inherit_mark restart = daemons[peer].restart;
    if (!front->upstreams[peer].client || front->grace.level >= daemons[peer].gives_up)
        return false;
    return front->grace.outages[peer].ms >= grace_period_ms(front)
               ? inherit_has_mark(restart)
               : !inherit_has_mark(INHERIT_STOP_OF(restart));
}

enum upstream_state grace_state_of(const struct front *front, enum upstream_peer peer)
{
    if (!upstream_is_connected(front, peer))
        return is_awaited(front, peer) ? UPSTREAM_EXPECTED : UPSTREAM_DOWN;
    if (peer == UPSTREAM_RAFTD && front->pulse.is_lost)
        return is_awaited(front, peer) ? UPSTREAM_HUNG : UPSTREAM_DOWN;
    return is_in_transition(front, peer) && is_awaited(front, peer) ? UPSTREAM_EXPECTED
                                                                    : UPSTREAM_UP;
}

void grace_at_turn_end(struct front *front, uint32_t conditions)
{
    update_level(front, conditions);
    for (enum upstream_peer peer = 0; peer < UPSTREAMS_COUNT; peer++) {
        uint32_t troubles = conditions & daemons[peer].conditions;
        if (grace_state_of(front, peer) == UPSTREAM_EXPECTED)
            troubles |= IS(no_leader); /* the transition counts, too */
        (void)has_lasted(front, &front->grace.outages[peer], troubles);
        if (troubles && front->upstreams[peer].client)
            wake_at(front, loop_now_ms(front->loop) + MARKS_POLL_MS);
    }
}
