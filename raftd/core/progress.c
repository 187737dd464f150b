#include "raftd/core/progress.h"

void progress_reset(struct progress *progress, uint64_t last_index)
{
    *progress = (struct progress){
        .member = progress->member,
        .state = PROGRESS_PROBE,
        .next = last_index + 1,
    };
}

void progress_probe(struct progress *progress)
{
    progress->state = PROGRESS_PROBE;
    progress->next = progress->arrived + 1;
    progress->probe_is_pending = false;
    progress->sent_count = 0;
    progress->stall_ms = 0;
    progress->commit_sent = 0;
}

bool progress_may_send(const struct progress *progress)
{
    return progress->state == PROGRESS_PROBE ? !progress->probe_is_pending
                                             : progress->sent_count < PROGRESS_WINDOW;
}

void progress_on_sent(struct progress *progress, uint64_t last_index, uint32_t count)
{
    if (progress->state == PROGRESS_PROBE) {
        progress->probe_is_pending = true;
        progress->stall_ms = 0;
    } else if (count) {
        if (!progress->sent_count)
            progress->stall_ms = 0;
        progress->next = last_index + 1;
        progress
            ->sent_last_index[(progress->sent_first + progress->sent_count++) % PROGRESS_WINDOW] =
            last_index;
    }
}

static void progress_on_arrival(struct progress *progress, uint64_t index)
{
    if (index <= progress->arrived)
        return;
    progress->arrived = index;
    progress->stall_ms = progress->lag_ms = 0;
}

/* A member that has restarted may have lost the entries that were not durable. */
void progress_on_verified(struct progress *progress, uint64_t index)
{
    if (index < progress->arrived)
        progress->arrived = index > progress->match ? index : progress->match;
    progress_on_arrival(progress, index);
}

bool progress_on_match(struct progress *progress, uint64_t index)
{
    bool is_new = index > progress->match;
    progress_on_arrival(progress, index);
    if (is_new) {
        progress->match = index;
        progress->last_write_ms = progress->write_ms;
        progress->write_ms = 0;
        progress->stall_ms = 0;
    }
    if (progress->next <= progress->match)
        progress->next = progress->match + 1;
    if (progress->state == PROGRESS_PROBE && (is_new || progress->probe_is_pending)) {
        progress->state = PROGRESS_REPLICATE;
        progress->next = progress->match + 1;
        progress->sent_count = 0;
    }
    while (progress->sent_count &&
           progress->sent_last_index[progress->sent_first] <= progress->match) {
        progress->sent_first = (progress->sent_first + 1) % PROGRESS_WINDOW;
        progress->sent_count--;
    }
    return is_new;
}

void progress_on_reject(struct progress *progress, uint64_t rejected, uint64_t index)
{
    if (rejected <= progress->match)
        return;
    if (progress->state == PROGRESS_REPLICATE) {
        progress_probe(progress);
        return;
    }
    if (rejected != progress->next - 1)
        return;
    uint64_t next = (index < rejected ? index : rejected - 1) + 1;
    progress->next = next > progress->match ? next : progress->match + 1;
    progress->arrived = progress->next - 1; /* entries that were not durable may be lost */
    progress->probe_is_pending = false;
}

void progress_on_tick(struct progress *progress, uint64_t elapsed_ms, uint64_t stall_ms_max,
                      uint64_t last_index)
{
    progress->silence_ms += elapsed_ms;
    progress->lag_ms = progress->arrived < last_index ? progress->lag_ms + elapsed_ms : 0;
    if (progress->match < progress->arrived && progress->silence_ms < stall_ms_max)
        progress->write_ms += elapsed_ms;
    bool waits =
        progress->state == PROGRESS_PROBE ? progress->probe_is_pending : progress->sent_count > 0;
    progress->stall_ms = waits ? progress->stall_ms + elapsed_ms : 0;
    if (progress->stall_ms < stall_ms_max)
        return;
    uint64_t next = progress->next;
    bool probing = progress->state == PROGRESS_PROBE;
    progress_probe(progress);
    if (probing && next > progress->next)
        progress->next = next;
}
