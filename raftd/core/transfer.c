/* Transferring leadership: thesis 3.10. */
#include "raftd/core/raft_private.h"

#include <sys/param.h>

#define VOTE_WRITES 3u /* a vote takes two syncs; one is to spare */

void transfer_now(struct raft *raft, struct raft_update *update)
{
    const struct progress *progress = raft_progress(raft, raft->transfer_to);
    if (!progress || progress->match != raft->terms.last_index)
        return;
    (void)message_add(raft, update, RAFT_TIMEOUT_NOW, raft->transfer_to);
    raft->transfer_ms = 0;
}

/* A successor that has all entries is saving its vote, and will end this term. With a further entry,
 * it would lose its election. */
void transfer_tick(struct raft *raft, uint64_t elapsed_ms)
{
    const struct progress *progress = raft_progress(raft, raft->transfer_to);
    uint64_t limit_ms = raft->timing.election_ms;
    if (progress && progress->match == raft->terms.last_index)
        limit_ms += VOTE_WRITES * MIN(progress->last_write_ms, raft->timing.disk_ms);
    raft->transfer_ms += elapsed_ms;
    if (raft->transfer_ms >= limit_ms)
        raft->transfer_to = 0;
}

void raft_on_transfer(struct raft *raft, const struct raft_event *event, struct raft_update *update)
{
    if (raft->role != RAFT_LEADER) {
        update->outcome = RAFT_NOT_LEADER;
    } else if (raft->transfer_to) {
        update->outcome = RAFT_BUSY;
    } else if (event->member == raft->self || !raft_is_voter(&raft->configuration, event->member) ||
               raft_progress(raft, event->member)->has_lost_entries) {
        update->outcome = RAFT_REFUSED;
    } else {
        raft->transfer_to = event->member;
        raft->transfer_ms = 0;
        transfer_now(raft, update);
    }
}
