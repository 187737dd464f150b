#include "raftd/health/health.h"

#include "common/datadir.h"
#include "common/file.h"
#include "common/logger.h"
#include "common/timeouts.h"
#include "proto/message.h"
#include "raftd/core/quorum.h"

#include <errno.h>
#include <string.h>

#define REPORTS_PER_LINE (60000 / HEALTH_REPORT_MS) /* in the log, of a member that differs */

static uint64_t self_of(const struct health *health)
{
    return consensus_raft(health->consensus)->self;
}

uint64_t health_late_ms(const struct health *health)
{
    return timeouts_silence_ms(health->config->election_timeout_ms);
}

/* ---- the other members ---- */

/* NULL: there is none. */
static const struct peer_state *recent_state(const struct health *health, uint64_t member)
{
    const struct report *report = reports_of(&health->reports, member);
    bool is_recent = report->arrived_ms && member != self_of(health) &&
                     loop_now_ms(health->loop) - report->arrived_ms <= HEALTH_REPORT_MS_MAX;
    return is_recent ? &report->state : NULL;
}

uint32_t health_of(const struct health *health, uint64_t member)
{
    const struct peer_state *state = recent_state(health, member);
    if (member == self_of(health))
        return health->own.conditions;
    return (state ? state->conditions : 0) |
           condition_if(reports_of(&health->reports, member)->differs, IS(state_differs));
}

bool health_is_good(const struct health *health, uint64_t member)
{
    const struct peer_state *state = recent_state(health, member);
    return state && state->health == PROTO_STATUS_OK &&
           !reports_of(&health->reports, member)->differs;
}

static void remember_leader(struct health *health)
{
    const struct raft *raft = consensus_raft(health->consensus);
    if (raft->leader)
        health->last_leader =
            (struct health_leader){raft->leader, raft->hard_state.term, loop_now_ms(health->loop)};
}

/* After a leader has stepped down, its followers report good health until their own timeouts, and a slow network
 * prolongs that. If the member had a leader of a later term, its replies to pre-votes would tell that term. */
static bool follows_former_leader(const struct health *health, uint64_t member)
{
    return consensus_raft(health->consensus)->hard_state.term == health->last_leader.term &&
           (health_of(health, health->last_leader.member) & IS(no_leader)) &&
           reports_of(&health->reports, member)->arrived_ms > health->last_leader.seen_ms;
}

static bool may_serve(const struct health *health, uint64_t member)
{
    return !recent_state(health, member) ||
           (health_is_good(health, member) && !follows_former_leader(health, member));
}

/* A node cannot tell silent machines from a partition, behind which they may have a leader. */
static enum availability_others judge_others(const struct health *health)
{
    const struct membership *members = consensus_membership(health->consensus);
    uint32_t voters = 0, silent_voters = 0;
    if (members->count < 2)
        return OTHERS_NONE;
    for (uint32_t i = 0; i < members->count; i++) {
        uint64_t member = members->numbers[i];
        voters += members->servers[i].voter;
        if (member == self_of(health))
            continue;
        struct peers_counters peer = peers_counters(health->peers, member);
        if (peer.is_connected && may_serve(health, member))
            return OTHERS_MAY_SERVE;
        silent_voters +=
            members->servers[i].voter && !peer.is_connected && !peer.is_down && !peer.is_empty;
    }
    return 2 * silent_voters > voters ? OTHERS_MAY_SERVE : OTHERS_UNABLE;
}

static void measure_others(struct health *health)
{
    const struct membership *members = consensus_membership(health->consensus);
    uint64_t speeds[RAFT_MEMBERS_MAX];
    uint32_t voters = 0;
    health->newest_index = 0;
    for (uint32_t i = 0; i < members->count; i++) {
        const struct peer_state *state = recent_state(health, members->numbers[i]);
        if (members->servers[i].voter)
            speeds[voters++] = state ? UINT64_MAX - state->sync_ms : 0;
        if (state)
            health->newest_index = MAX(health->newest_index, state->applied_index);
    }
    health->quorum_sync_ms = UINT64_MAX - (voters ? quorum_index(speeds, voters) : 0);
}

/* A member finds no verdict itself if it does not hear a whole quorum. */
void health_on_report(struct health *health, uint64_t from, const struct peer_state *state)
{
    reports_add(&health->reports, consensus_membership(health->consensus), from, state,
                loop_now_ms(health->loop));
    measure_others(health);
    const struct report *report = reports_of(&health->reports, from);
    if (!report->verdict_index)
        return;
    const struct raft_server *server =
        membership_server(consensus_membership(health->consensus), from);
    if (health->differences++ % REPORTS_PER_LINE == 0 && server)
        logger_error("state_differs", "node_id=%s index=%llu", server->id,
                     (unsigned long long)report->verdict_index);
    if (!reports_admits(state))
        peers_send_diverged(health->peers, from, report->verdict_index);
}

/* ---- the state of this member ---- */

/* The sender keeps even an outdated verdict until this node has admitted it. */
void health_on_diverged(struct health *health, uint64_t from, uint64_t index)
{
    if (index <= health->replaced_index)
        peers_send_state(health->peers, from,
                         &(struct peer_state){.conditions = IS(state_differs)});
    else
        reports_add_verdict(&health->reports, consensus_membership(health->consensus),
                            self_of(health), index);
}

void health_on_replaced(struct health *health)
{
    reports_forget(&health->reports, self_of(health));
    health->replaced_index = MAX(health->own.applied_index, feed_applied_index(health->feed));
    health->own.applied_index = health->own.mark_index = 0;
    health->differs = false;
}

/* Busy members never report at the same applied index. So each also reports the index with the most
 * trailing zero bits that it has passed since its last report, which the others are likely to choose, too. */
static void offer_mark(struct peer_state *own, uint64_t index, const uint8_t *hash)
{
    if (index <= own->applied_index || (index & -index) < (own->mark_index & -own->mark_index))
        return;
    own->mark_index = index;
    memcpy(own->mark_hash, hash, sizeof(own->mark_hash));
}

void health_on_applied(struct health *health, const struct peer_state *state)
{
    if (!consensus_is_running(health->consensus))
        return; /* it is the state of a cluster that this node has left */
    offer_mark(&health->own, state->mark_index, state->mark_hash);
    offer_mark(&health->own, state->applied_index, state->hash);
    health->own.applied_index = state->applied_index;
    memcpy(health->own.hash, state->hash, sizeof(state->hash));
}

void health_on_contradiction(struct health *health, uint64_t index, uint64_t own_term,
                             uint64_t leader_term)
{
    if (health->lost_index != index)
        logger_error("data_lost",
                     "index=%llu own_term=%llu leader_term=%llu reason=\"the leader contradicts an "
                     "entry that is committed on this node: save its data\"",
                     (unsigned long long)index, (unsigned long long)own_term,
                     (unsigned long long)leader_term);
    health->lost_index = index;
    int code = file_is_present(DATADIR_LOST_PATH)
                   ? 0
                   : file_replace("raft.lost", DATADIR_LOST_PATH, "", 0);
    if (code)
        logger_error("verdict_not_stored", "reason=\"" DATADIR_LOST_PATH ": %s\"", strerror(-code));
}

void health_on_cluster_left(struct health *health)
{
    memset(&health->reports, 0, sizeof(health->reports));
    health->own.applied_index = health->own.mark_index = health->lost_index = 0;
    health->replaced_index = 0;
    health->last_leader = (struct health_leader){0};
    health->differs = false;
}

uint64_t health_mismatch_index(const struct health *health)
{
    const struct report *own = reports_of(&health->reports, self_of(health));
    if (health->own.conditions & IS(state_differs))
        return MAX(own->verdict_index, 1);
    return health->own.conditions & IS(state_disputed) ? own->dispute_index : health->lost_index;
}

/* ---- its conditions ---- */

#define MISMATCH (IS(state_differs) | IS(state_disputed))

void health_open(struct health *health)
{
    health->differs = health->is_marked = file_is_present(DATADIR_DIFFERS_PATH);
}

/* An operator decides a dispute by stopping the wrong member. */
static uint32_t check_state(const struct health *health, const struct report *own)
{
    if (health->lost_index)
        return IS(data_lost);
    if (health->differs)
        return IS(state_differs);
    if (!own->dispute_index)
        return 0;
    const struct report *opponent = reports_of(&health->reports, own->opponent);
    return condition_if(!opponent->differs &&
                            loop_now_ms(health->loop) <= opponent->arrived_ms + HEALTH_DISPUTE_MS,
                        IS(state_disputed));
}

static void log_state(const struct health *health, uint32_t changed)
{
    const struct condition *found = conditions_first(health->own.conditions & MISMATCH);
    if (found)
        logger_error("state_differs", "index=%llu code=%s reason=\"%s\"",
                     (unsigned long long)health_mismatch_index(health), found->code, found->text);
    else if ((changed & IS(state_differs)) && !health->lost_index)
        logger_info("state_agrees", "%s", "");
}

static int remove_mark(void)
{
    int code = file_unlink("raft.differs", DATADIR_DIFFERS_PATH);
    return code && code != -ENOENT ? code : file_sync_name("raft.differs", DATADIR_DIFFERS_PATH);
}

/* The mark is removed after the new store is durable, so a crash between the two keeps the verdict. */
static void update_mark(struct health *health)
{
    uint64_t now_ms = loop_now_ms(health->loop);
    if (health->is_marked == health->differs || now_ms < health->mark_after_ms)
        return;
    int code =
        health->differs ? file_replace("raft.differs", DATADIR_DIFFERS_PATH, "", 0) : remove_mark();
    if (!code) {
        health->is_marked = health->differs;
        return;
    }
    logger_error("verdict_not_stored", "reason=\"" DATADIR_DIFFERS_PATH ": %s\"", strerror(-code));
    health->mark_after_ms = now_ms + HEALTH_MARK_RETRY_MS;
}

static uint32_t check_storaged(const struct health *health)
{
    uint64_t late_ms = MIN(health_late_ms(health), FEED_SILENCE_MS_MAX);
    return condition_if(!feed_is_up(health->feed), IS(storaged_down)) |
           condition_if(feed_silence_ms(health->feed) >= late_ms, IS(storaged_hangs)) |
           condition_if(feed_is_at_quota(health->feed), IS(quota_reached));
}

/* A node that has just started has no clients to lose, so it gets no time for its reads. */
static uint32_t check_pace(struct health *health, bool is_disk_full, bool has_caught_up)
{
    const struct raft *raft = consensus_raft(health->consensus);
    uint64_t late_ms = health_late_ms(health);
    const struct pace_facts facts = {
        .now_ms = loop_now_ms(health->loop),
        .late_ms = late_ms,
        .read_ms =
            has_caught_up ? MAX(health->config->barrier_timeout_ms, PACE_LASTING * late_ms) : 0,
        .persisted_index = raft->persisted_index,
        .applied_index = feed_applied_index(health->feed),
        .sync_ms = raft->disk_ms,
        .is_disk_full = is_disk_full,
        .quorum_sync_ms = health->quorum_sync_ms,
        .newest_index = health->newest_index,
    };
    return pace_update(&health->pace, &facts);
}

/* Without the calls to storaged, only the next write would show that it hangs, or has started with a
 * wrong state. */
static void report(struct health *health)
{
    const struct membership *members = consensus_membership(health->consensus);
    struct peer_state *own = &health->own;
    uint64_t now_ms = loop_now_ms(health->loop);
    own->health = conditions_at(own->conditions, CLIENTS_STEERED) ? PROTO_STATUS_UNAVAILABLE
                                                                  : PROTO_STATUS_OK;
    own->sync_ms = pace_sync_ms(&health->pace);
    for (uint32_t i = 0; i < members->count; i++)
        if (members->numbers[i] != self_of(health))
            peers_send_state(health->peers, members->numbers[i], own);
    reports_add(&health->reports, members, self_of(health), own, now_ms);
    own->mark_index = 0;
    measure_others(health);
    feed_ask_for_hash(health->feed);
    feed_probe(health->feed);
    loop_again_at(health->loop, &health->timer, now_ms + HEALTH_REPORT_MS);
}

void health_flush(struct health *health, uint32_t found, bool has_caught_up)
{
    const struct report *own = reports_of(&health->reports, self_of(health));
    health->differs = health->differs || own->differs;
    update_mark(health);
    found |= check_state(health, own) | check_storaged(health) |
             check_pace(health, found & IS(disk_full), has_caught_up) |
             condition_if(!consensus_has_leader(health->consensus), IS(no_leader));
    health->suspected = found;
    if (loop_now_ms(health->loop) < own->dispute_ms + HEALTH_DISPUTE_MS)
        found &= ~IS(state_disputed);
    uint32_t changed = found ^ health->own.conditions;
    health->own.conditions = found;
    remember_leader(health);
    health->others = judge_others(health);
    if (changed & MISMATCH)
        log_state(health, changed);
    /* A node that is left alone is its own quorum. */
    bool must_report = health->others != OTHERS_NONE || health->newest_index || (found & MISMATCH);
    if (must_report && (changed || !loop_timer_is_set(&health->timer)))
        report(health);
}
