#include "raftd/fitness.h"

#include "proto/message.h"
#include "raftd/raftd.h"

#include <sys/param.h>

/* ---- the other members ---- */

void fitness_on_state(struct raftd *raftd, uint64_t from, const struct peer_state *state)
{
    const struct membership *members = consensus_membership(raftd->consensus);
    uint32_t position = membership_find(members, from);
    if (position < members->count)
        raftd->fitness.reports[position] = (struct fitness_report){
            from, loop_now_ms(raftd->loop), state->applied_index, state->health == PROTO_STATUS_OK};
}

/* NULL: there is no recent one. */
static const struct fitness_report *report_of(const struct raftd *raftd, uint32_t position)
{
    const struct fitness_report *report = &raftd->fitness.reports[position];
    bool is_valid = report->member == consensus_membership(raftd->consensus)->numbers[position] &&
                    loop_now_ms(raftd->loop) - report->arrived_ms <= FITNESS_REPORT_MS_MAX;
    return is_valid ? report : NULL;
}

/* A node cannot tell silent machines from a partition, behind which they may have a leader. */
static enum availability_others judge_others(const struct raftd *raftd)
{
    const struct membership *members = consensus_membership(raftd->consensus);
    uint32_t voters = 0, silent_voters = 0;
    if (members->count < 2)
        return OTHERS_NONE;
    for (uint32_t i = 0; i < members->count; i++) {
        voters += members->servers[i].voter;
        if (members->numbers[i] == consensus_raft(raftd->consensus)->self)
            continue;
        struct peers_counters peer = peers_counters(raftd->peers, members->numbers[i]);
        const struct fitness_report *report = report_of(raftd, i);
        if (peer.is_connected && (!report || report->is_healthy))
            return OTHERS_MAY_SERVE;
        silent_voters +=
            members->servers[i].voter && !peer.is_connected && !peer.is_down && !peer.is_empty;
    }
    return 2 * silent_voters > voters ? OTHERS_MAY_SERVE : OTHERS_UNABLE;
}

/* ---- this member ---- */

static uint64_t late_ms(const struct raftd *raftd)
{
    return MAX(raftd->config->election_timeout_ms, FITNESS_LATE_MS_MIN);
}

/* A storaged that hangs or crashes in a loop is replaced as soon as a hung raftd would be. */
bool fitness_is_storaged_late(const struct raftd *raftd)
{
    return MAX(feed_silence_ms(raftd->feed), feed_outage_ms(raftd->feed)) >= late_ms(raftd);
}

bool fitness_is_disk_late(const struct raftd *raftd)
{
    const struct raft *raft = consensus_raft(raftd->consensus);
    return raft->disk_ms >= late_ms(raftd) && raft->commit_index > raft->persisted_index;
}

/* A target stays until it is reached, unless no member reports it any more. */
static void update_target(struct raftd *raftd)
{
    struct fitness *fitness = &raftd->fitness;
    uint64_t newest = 0;
    for (uint32_t i = 0; i < consensus_membership(raftd->consensus)->count; i++) {
        const struct fitness_report *report = report_of(raftd, i);
        if (report)
            newest = MAX(newest, report->applied_index);
    }
    if (feed_applied_index(raftd->feed) < fitness->target_index && fitness->target_index <= newest)
        return;
    fitness->target_index = newest;
    fitness->target_ms = loop_now_ms(raftd->loop);
}

static void find_ailment(const struct raftd *raftd, uint16_t health, struct reason *ailment)
{
    if (health == PROTO_STATUS_NO_SPACE)
        reason_set(ailment, BECAUSE(store_unhealthy), "the disk is full");
    else if (health != PROTO_STATUS_OK)
        reason_set(ailment, BECAUSE(store_unhealthy), "the store is damaged");
    else if (!feed_is_up(raftd->feed) || fitness_is_storaged_late(raftd))
        reason_set(ailment, BECAUSE(storaged_down));
    else if (state_check_diverged_index(raftd->state_check))
        reason_set(ailment, BECAUSE(state_differs));
    else if (fitness_is_disk_late(raftd))
        reason_set(ailment, BECAUSE(disk_slow));
    else if (loop_now_ms(raftd->loop) - raftd->fitness.target_ms >= late_ms(raftd))
        reason_set(ailment, BECAUSE(lagging));
    else
        ailment->code[0] = ailment->text[0] = '\0';
}

/* Without the probe, a hung storaged would be noticed only with the next write. */
static void report(struct raftd *raftd)
{
    state_check_tell_all(raftd->state_check);
    feed_probe(raftd->feed);
    loop_again_at(raftd->loop, &raftd->fitness.timer, loop_now_ms(raftd->loop) + FITNESS_REPORT_MS);
}

void fitness_flush(struct raftd *raftd, uint16_t health)
{
    struct fitness *fitness = &raftd->fitness;
    uint16_t before = fitness->health;
    /* Near the limit, space is freed and used up several times a second. */
    if (health == PROTO_STATUS_OK && raftd->disk_space.is_full)
        health = PROTO_STATUS_NO_SPACE;
    update_target(raftd);
    find_ailment(raftd, health, &fitness->current.ailment);
    fitness->current.others = judge_others(raftd);
    bool serves = !fitness->current.ailment.code[0] && consensus_has_leader(raftd->consensus);
    fitness->health = serves || health != PROTO_STATUS_OK ? health : PROTO_STATUS_UNAVAILABLE;
    state_check_flush(raftd->state_check, fitness->health);
    if (fitness->current.others != OTHERS_NONE &&
        (fitness->health != before || !loop_timer_is_set(&fitness->timer)))
        report(raftd);
}
