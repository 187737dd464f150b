#include "raftd/handover.h"

#include "common/logger.h"
#include "raftd/raftd.h"

#include <sys/param.h>

/* A member that needs a snapshot would not catch up in time. */
static bool can_take_over(const struct raftd *raftd, uint64_t member)
{
    const struct raft *raft = consensus_raft(raftd->consensus);
    return member && terms_knows(&raft->terms, raft_progress(raft, member)->match);
}

static bool transfer(struct raftd *raftd, uint64_t successor, const char *reason)
{
    if (consensus_transfer(raftd->consensus, successor) != RAFT_DONE)
        return false;
    raftd->handover.next_ms = loop_now_ms(raftd->loop) + HANDOVER_PAUSE_MS;
    logger_warning("leadership_transferred", "reason=\"%s\"", reason);
    return true;
}

/* Those of the conditions with NO_LEAD_IF_LASTING that would have lasted long enough. A disk whose
 * present sync is not late may have recovered. */
static uint32_t lasting(const struct raftd *raftd)
{
    const struct pace *pace = &raftd->health.pace;
    uint64_t late_ms = health_late_ms(&raftd->health), ms = late_ms << raftd->handover.doublings;
    return condition_if(feed_outage_ms(raftd->feed) >= late_ms, IS(storaged_down)) |
           condition_if(feed_silence_ms(raftd->feed) >= ms, IS(storaged_hangs)) |
           condition_if(pace->sync_ms >= PACE_LATE_SYNC_MS &&
                            pace->late_syncs_ms + pace->sync_ms >= PACE_LASTING * ms,
                        IS(disk_slow));
}

/* If this leader accepts no writes at all, any other one is better. */
static void transfer_if_unable(struct raftd *raftd, uint32_t conditions)
{
    struct handover *handover = &raftd->handover;
    uint64_t now_ms = loop_now_ms(raftd->loop);
    if (now_ms >= handover->forget_ms)
        handover->doublings = 0;
    bool is_useless = !feed_is_responsive(raftd->feed) || conditions_with(conditions, NO_DATA);
    uint32_t causes = conditions_with(conditions, NO_LEAD);
    if (!causes)
        causes = conditions_with(is_useless ? conditions : conditions & lasting(raftd),
                                 NO_LEAD_IF_LASTING);
    uint64_t successor = causes ? changes_successor(raftd->changes) : 0;
    if (!can_take_over(raftd, successor))
        return;
    bool is_better = health_is_good(&raftd->health, successor);
    if ((!is_better && (!is_useless || now_ms < handover->next_damaged_ms)) ||
        !transfer(raftd, successor, conditions_first(causes)->text))
        return;
    if (!is_better && (causes & IS(damaged)))
        handover->next_damaged_ms = now_ms + HANDOVER_DAMAGED_PAUSE_MS;
    if (!is_useless && conditions_with(causes, NO_LEAD_IF_LASTING)) {
        handover->doublings = MIN(handover->doublings + 1, HANDOVER_DOUBLINGS_MAX);
        handover->forget_ms = now_ms + HANDOVER_FORGET_MS;
    }
}

/* Followers that do not forward every request send clients to the leader's httpd, so that must work. */
static void transfer_if_without_httpd(struct raftd *raftd)
{
    const struct membership *members = consensus_membership(raftd->consensus);
    if (raftd->config->follower_mode == FOLLOWER_FORWARD ||
        nodes_has_steady_httpd(raftd->nodes, consensus_raft(raftd->consensus)->self))
        return;
    for (uint32_t i = 0; i < members->count; i++) {
        uint64_t member = members->numbers[i];
        if (changes_may_succeed(raftd->changes, i) && can_take_over(raftd, member) &&
            health_is_good(&raftd->health, member) &&
            nodes_has_steady_httpd(raftd->nodes, member) &&
            transfer(raftd, member, "httpd is down, hangs or crashes in a loop"))
            return;
    }
}

void handover_flush(struct raftd *raftd)
{
    if (!consensus_is_leader(raftd->consensus) ||
        loop_now_ms(raftd->loop) < raftd->handover.next_ms)
        return;
    if (raftd->health.own.conditions)
        transfer_if_unable(raftd, raftd->health.own.conditions);
    transfer_if_without_httpd(raftd);
}
