#include "raftd/replication/backlog.h"

#include "proto/commands/envelope.h"

static bool admits_light(const struct backlog *backlog, const struct backlog_batch *batch,
                         uint32_t declared)
{
    if (declared > BACKLOG_CHEAP_STEPS)
        return backlog->steps.light < BACKLOG_EXPENSIVE_STEPS && batch->behind_ms < BACKLOG_LATE_MS;
    return backlog->steps.light <
           (batch->behind_ms < BACKLOG_SLOW_MS ? BACKLOG_STEPS_MAX : BACKLOG_SLOW_STEPS);
}

static bool admit_heavy(struct backlog *backlog, const struct backlog_batch *batch,
                        uint32_t declared)
{
    bool was_last = batch->route->server == backlog->last_heavy.server &&
                    batch->route->link == backlog->last_heavy.link;
    if (was_last && !batch->steps.heavy && batch->now_ms < backlog->yield_until_ms)
        return false;
    if (backlog->steps.heavy >= BACKLOG_HEAVY_STEPS || !admits_light(backlog, batch, declared)) {
        if (!was_last)
            backlog->yield_until_ms = batch->now_ms + BACKLOG_YIELD_MS;
        return false;
    }
    backlog->last_heavy = *batch->route;
    backlog->yield_until_ms = 0;
    return true;
}

bool backlog_admit(struct backlog *backlog, struct backlog_batch *batch, struct bytes command)
{
    uint32_t declared = envelope_work_limit(command);
    uint64_t steps = (declared ? declared : WORK_PLAIN) + command.length / WORK_COPIED_BYTES;
    bool is_heavy = declared > WORK_LIGHT_MAX;
    if (is_heavy ? !admit_heavy(backlog, batch, declared) : !admits_light(backlog, batch, declared))
        return false;
    *(is_heavy ? &backlog->steps.heavy : &backlog->steps.light) += steps;
    *(is_heavy ? &batch->steps.heavy : &batch->steps.light) += steps;
    return true;
}

void backlog_remove(struct backlog *backlog, struct backlog_steps steps)
{
    backlog->steps.light -= steps.light;
    backlog->steps.heavy -= steps.heavy;
}
