#include "raftd/health/pace.h"

#include "proto/status/conditions.h"

#include <sys/param.h>

uint64_t pace_sync_ms(const struct pace *pace)
{
    return MAX(pace->sync_ms, pace->last_sync_ms);
}

/* Returns whether syncs are late. */
static bool follow_disk(struct pace *pace, const struct pace_facts *facts)
{
    if (facts->persisted_index != pace->persisted_index) {
        pace->persisted_index = facts->persisted_index;
        pace->last_sync_ms = pace->sync_ms;
        if (pace->sync_ms >= PACE_LATE_SYNC_MS)
            pace->late_syncs_ms += pace->sync_ms;
        else if (pace->sync_ms >= PACE_LATE_SYNC_MS / 2) /* barely in time is no recovery */
            pace->late_syncs_ms -= MIN(pace->late_syncs_ms, pace->sync_ms / 2);
        else
            pace->late_syncs_ms = 0;
    }
    pace->sync_ms = facts->sync_ms;
    if (pace->sync_ms >= PACE_LATE_SYNC_MS)
        pace->late_until_ms = facts->now_ms + PACE_LASTING * facts->late_ms;
    return pace_sync_ms(pace) >= PACE_LATE_SYNC_MS && facts->now_ms < pace->late_until_ms;
}

/* Returns whether reads time out. A target stays until it is reached, or the others report less. */
static bool follow_others(struct pace *pace, const struct pace_facts *facts)
{
    if (facts->now_ms - pace->updated_ms >=
        facts->late_ms) /* raftd has hung, perhaps to save a vote */
        pace->punctual_ms = pace->target_ms = facts->now_ms;
    pace->updated_ms = facts->now_ms;
    if (!facts->newest_index && facts->applied_index < pace->target_index)
        return false; /* a saturated link also delays the reports, but the lag goes on */
    if (facts->applied_index >= pace->target_index || facts->newest_index < pace->target_index) {
        if (facts->applied_index >= facts->newest_index ||
            facts->now_ms - pace->target_ms < facts->read_ms)
            pace->punctual_ms = facts->now_ms;
        pace->target_index = facts->newest_index;
        pace->target_ms = facts->now_ms;
    }
    return facts->now_ms - pace->punctual_ms >= facts->read_ms + facts->late_ms;
}

uint32_t pace_update(struct pace *pace, const struct pace_facts *facts)
{
    bool is_late = follow_disk(pace, facts), is_behind = follow_others(pace, facts);
    if (facts->is_disk_full)
        return condition_if(is_behind, IS(disk_stalled));
    if (!is_late)
        return condition_if(is_behind, facts->persisted_index >= pace->target_index
                                           ? IS(store_stalled)
                                           : IS(lagging));
    if (pace->late_syncs_ms + pace->sync_ms < PACE_LASTING * facts->late_ms ||
        facts->quorum_sync_ms > pace_sync_ms(pace) / PACE_FASTER)
        return 0;
    /* With shorter syncs, some reads are in time. */
    return IS(disk_slow) |
           condition_if(is_behind && pace_sync_ms(pace) >= facts->read_ms, IS(disk_stalled));
}
