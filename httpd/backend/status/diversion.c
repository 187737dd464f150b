#include "httpd/backend/status/diversion.h"

#include "common/logger.h"
#include "httpd/backend/daemons/upstreams.h"
#include "httpd/http/share.h"

#include <stdio.h>
#include <string.h>
#include <sys/param.h>

static const struct reason no_raftd = {"raftd_down", "raftd is down or hangs on this node"},
                           no_storaged = {"storaged_down",
                                          "storaged is down or hangs on this node"},
                           crashing = {"front_end_fails", "this front end crashes in a loop"};

/* Requests wait for a daemon as long as HTTPD_RECONNECT_MS_MAX, and then begin to fail. */
static uint64_t patience_ms(const struct front *front)
{
    return HTTPD_RECONNECT_MS_MAX + front->config->election_timeout_ms / 2;
}

/* Without raftd, nothing is known of the others except that they exist. */
static const struct reason *find_trouble(const struct front *front)
{
    const struct availability_reply *known = &front->availability;
    if (!upstream_is_up(front, UPSTREAM_RAFTD))
        return known->fitness.others == OTHERS_NONE ? NULL : &no_raftd;
    if (known->fitness.others != OTHERS_MAY_SERVE)
        return NULL;
    if (!upstream_is_up(front, UPSTREAM_STORAGED))
        return &no_storaged;
    if (known->fitness.ailment.text[0])
        return &known->fitness.ailment;
    return known->state.reason.text[0] ? &known->state.reason : NULL;
}

/* Returns whether the trouble has lasted. */
static bool add_up(struct front *front, const struct reason *trouble)
{
    struct diversion *diversion = &front->diversion;
    uint64_t now_ms = loop_now_ms(front->loop), patience = patience_ms(front);
    if (diversion->has_trouble) {
        diversion->trouble_ms += now_ms - diversion->seen_ms;
        diversion->seen_ms = now_ms;
    } else if (now_ms >= diversion->seen_ms + DIVERSION_HEAL_MS) {
        diversion->trouble_ms = 0;
    }
    diversion->has_trouble = trouble != NULL;
    if (trouble)
        diversion->seen_ms = now_ms;
    bool has_lasted = diversion->trouble_ms >= patience;
    if (trouble && !has_lasted)
        loop_again_at(front->loop, &diversion->timer, now_ms + patience - diversion->trouble_ms);
    else if (!trouble && has_lasted)
        loop_again_at(front->loop, &diversion->timer, diversion->seen_ms + DIVERSION_HEAL_MS);
    return has_lasted;
}

/* Whether this node has only been waiting for a leader, and now learns that the others have none either.
 * It must not keep clients away when the cluster comes back. */
static bool shares_election(const struct front *front)
{
    const struct availability_reply *known = &front->availability;
    return known->fitness.others != OTHERS_MAY_SERVE && upstreams_are_up(front) &&
           known->state.reason.text[0] && !known->fitness.ailment.text[0];
}

static void explain(struct reason *reason, const struct reason *trouble)
{
    memcpy(reason->code, trouble->code, sizeof(reason->code));
    snprintf(reason->text, sizeof(reason->text), "clients are sent to other members: %.420s",
             trouble->text);
}

/* No process of a crash loop lives long enough to lose its patience, so each begins without any. */
static void inherit_crash_loop(struct front *front)
{
    struct diversion *diversion = &front->diversion;
    if (!share_is_crash_loop() || front->availability.fitness.others != OTHERS_MAY_SERVE)
        return;
    diversion->trouble_ms = patience_ms(front);
    diversion->seen_ms = loop_now_ms(front->loop);
    explain(&diversion->reason, &crashing);
}

static void log_change(const struct reason *reason)
{
    char quoted[sizeof(reason->text) + 64];
    if (reason)
        logger_warning("clients_sent_away", "code=%s reason=%s", reason->code,
                       logger_quoted(quoted, sizeof(quoted), reason->text));
    else
        logger_info("clients_taken_back", "%s", "");
}

bool diversion_at_turn_end(struct front *front)
{
    struct diversion *diversion = &front->diversion;
    const struct availability_state *state = &front->availability.state;
    bool is_member = state->kind == AVAILABILITY_MEMBER, was_sick = diversion->is_sick;
    const struct reason *trouble = is_member ? find_trouble(front) : diversion_reason(front);
    bool has_begun = is_member && diversion->kind == AVAILABILITY_UNKNOWN;
    if (state->kind != diversion->kind || (is_member && shares_election(front))) {
        diversion->kind = state->kind;
        diversion->trouble_ms = 0;
        diversion->has_trouble = false;
    }
    if (has_begun)
        inherit_crash_loop(front);
    diversion->is_sick = add_up(front, trouble) && is_member;
    if (trouble && is_member)
        explain(&diversion->reason, trouble);
    if (diversion->is_sick != was_sick && is_member)
        log_change(diversion_reason(front));
    server_set_diverting(&front->server, diversion_reason(front) != NULL);
    return diversion->is_sick && !was_sick;
}

uint64_t diversion_wait_ms(const struct front *front, uint64_t ms)
{
    const struct diversion *diversion = &front->diversion;
    if (!diversion->has_trouble && !diversion->is_sick)
        return ms;
    uint64_t left_ms = patience_ms(front) - MIN(patience_ms(front), diversion->trouble_ms);
    return MIN(ms, left_ms + front->config->election_timeout_ms / 4);
}

const struct reason *diversion_reason(const struct front *front)
{
    const struct availability_state *state = &front->availability.state;
    if (state->kind != AVAILABILITY_MEMBER && state->kind != AVAILABILITY_UNKNOWN)
        return &state->reason;
    return front->diversion.is_sick ? &front->diversion.reason : NULL;
}
