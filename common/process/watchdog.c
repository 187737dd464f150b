#include "common/process/watchdog.h"

#include "common/clock.h"
#include "common/file.h"
#include "common/process/inherit.h"

#include <stdlib.h>
#include <unistd.h>

#define WATCHDOG_SHARE 4u /* messages in the allowed time, because some may be late or lost */

static struct {
    struct loop *loop;
    struct loop_timer timer; /* for the next message; not set if no watchdog is active */
    uint64_t interval_ms;
    _Atomic uint64_t due_ms; /* of the timer, for other threads */
} watchdog;

static void watchdog_send(void *context)
{
    (void)context;
    uint64_t delay_ms = inherit_notify("WATCHDOG=1") ? INHERIT_RETRY_MS : watchdog.interval_ms;
    watchdog.due_ms = clock_monotonic_ms() + delay_ms;
    loop_timer_set(watchdog.loop, &watchdog.timer, watchdog.due_ms, watchdog_send, NULL);
}

static void watchdog_on_synced(void)
{
    if (clock_monotonic_ms() >= watchdog.due_ms)
        (void)inherit_notify("WATCHDOG=1");
}

void watchdog_start(struct loop *loop)
{
    const char *allowed_us = getenv("WATCHDOG_USEC");
    const char *pid = getenv(
        "WATCHDOG_PID"); /* if it is another process, the variables are not meant for this one */
    if (!allowed_us || (pid && strtol(pid, NULL, 10) != (long)getpid()))
        return;
    watchdog.loop = loop;
    watchdog.interval_ms = strtoull(allowed_us, NULL, 10) / 1000u / WATCHDOG_SHARE;
    if (!watchdog.interval_ms)
        return;
    watchdog_send(NULL);
    file_on_synced = watchdog_on_synced;
}

void watchdog_pulse(void)
{
    if (loop_timer_is_set(&watchdog.timer) && clock_monotonic_ms() >= watchdog.timer.due_ms)
        watchdog_send(NULL);
}
