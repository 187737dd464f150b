#include "raftd/members/quorum_check.h"

#include "common/buffer.h"
#include "common/clock.h"
#include "raftd/core/quorum.h"

#include <stdio.h>

static bool is_reachable(const struct quorum_check *check, uint64_t number, const char *address)
{
    const struct raft *raft = consensus_raft(check->consensus);
    const struct progress *progress = raft_progress(raft, number);
    if (number == raft->self)
        return true;
    return peers_is_connected_at(check->peers, number, address) &&
           !peers_may_have_ended(check->peers, number, check->since_us) && progress &&
           progress->state == PROGRESS_REPLICATE && !progress->has_lost_entries &&
           progress->silence_ms < raft->timing.election_ms;
}

static void explain(struct quorum_check *check, const char *const *missing, uint32_t count,
                    uint32_t voters)
{
    struct buffer names = {0};
    for (uint32_t i = 0; i < count; i++)
        buffer_printf(&names, "%s%s", i ? ", " : "", missing[i]);
    snprintf(check->reason, sizeof(check->reason), sentence_unhealthy, (int)names.length,
             (const char *)names.bytes, count == 1 ? "is" : "are", voters - count, voters,
             quorum_of(voters), count == 1 ? "that member" : "those members");
    buffer_free(&names);
}

enum quorum_verdict quorum_check_run(struct quorum_check *check, const struct membership *changed,
                                     member_set needed)
{
    const char *missing[RAFT_MEMBERS_MAX], *missing_needed = nullptr;
    uint32_t voters = 0, count = 0;
    uint64_t heartbeat_ms = consensus_raft(check->consensus)->timing.heartbeat_ms;
    uint64_t now_us = clock_monotonic_us(), limit_us = QUORUM_CHECK_MS_MAX(heartbeat_ms) * 1000;
    /* The responses are out of date if the check was interrupted, or this process was paused. */
    if (!check->since_us || now_us - check->since_us > 2 * limit_us)
        check->since_us = now_us;
    for (uint32_t i = 0; i < changed->count; i++) {
        const struct raft_server *server = &changed->servers[i];
        bool is_needed = needed & MEMBER_AT(i);
        voters += server->voter;
        if ((!server->voter && !is_needed) ||
            is_reachable(check, changed->numbers[i], server->raft_address) ||
            is_reachable(check, changed->numbers[i], changed->former_addresses[i]))
            continue;
        if (is_needed)
            missing_needed = server->id;
        else
            missing[count++] = server->id;
    }
    bool is_kept = !missing_needed && (!count || voters - count >= quorum_of(voters));
    if (!is_kept && now_us - check->since_us < limit_us)
        return QUORUM_PENDING;
    check->since_us = 0;
    if (is_kept)
        return QUORUM_KEPT;
    if (missing_needed)
        snprintf(check->reason, sizeof(check->reason), "%s does not answer", missing_needed);
    else
        explain(check, missing, count, voters);
    return QUORUM_LOST;
}
