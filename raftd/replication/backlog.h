/* The work that the leader has accepted and storaged has not done yet (invariant 24), in the steps that
 * commands declare (proto/commands/work.h). The more a command declares, the earlier it is refused:
 *
 *   command     declares                  is refused while
 *   heavy       more than WORK_LIGHT_MAX  as the next one, or heavy ones have BACKLOG_HEAVY_STEPS
 *   expensive   more than CHEAP_STEPS     light ones have EXPENSIVE_STEPS, or storaged is LATE_MS behind
 *   cheap                                 light ones have STEPS_MAX, or SLOW_STEPS after SLOW_MS
 *
 * Steps bound a burst, which arrives before anything can be measured. The times bound the backlog of a
 * storaged that is slower than the steps assume, for example with a cold disk. */
#pragma once

#include "common/bus/bus.h"
#include "common/limits.h"
#include "common/wire.h"
#include "proto/commands/work.h"

#define BACKLOG_CHEAP_STEPS 1024u
#define BACKLOG_STEPS_MAX (1u << 21) /* 65,536 plain commands */
#define BACKLOG_EXPENSIVE_STEPS (1u << 19)
#define BACKLOG_HEAVY_STEPS (1u << 19)
#define BACKLOG_LATE_MS 1000u
#define BACKLOG_SLOW_MS (LIMIT_WRITE_MS_MAX / 2)
/* So few are accepted even then, because the time may be that of a single heavy command. */
#define BACKLOG_SLOW_STEPS (LIMIT_BATCH_RECORDS_MAX * WORK_PLAIN)
/* After a heavy command was refused, the caller whose turn it was last waits so long. A front end tries
 * again earlier. Otherwise, the one that learns first that its command has ended would always win. */
#define BACKLOG_YIELD_MS 50u

struct backlog_steps {
    uint64_t light, heavy;
};

/* Zero-initialised, it is empty. */
struct backlog {
    struct backlog_steps steps;
    struct bus_route last_heavy;
    uint64_t yield_until_ms;
};

/* A batch of commands. */
struct backlog_batch {
    const struct bus_route *route;
    uint64_t now_ms;
    uint64_t
        behind_ms; /* for how long storaged has had the oldest batch that it has not finished */
    struct backlog_steps steps; /* of the commands that were admitted */
};

/* Returns false if the command is refused. Otherwise it counts until backlog_remove. */
bool backlog_admit(struct backlog *backlog, struct backlog_batch *batch, struct bytes command);
void backlog_remove(struct backlog *backlog, struct backlog_steps steps);
