/* Reports regularly to the parent process that this process still works (sd_watchdog_enabled(3)).
 * If the messages stop for $WATCHDOG_USEC, the parent kills the process. conure-launch sets the
 * variable for the daemons, and systemd sets it for services with WatchdogSec=. Without it, nothing
 * is sent.
 *
 * The event loop sends the messages. Operations that keep one turn busy for long, such as reading
 * thousands of keys from a slow disk, must call watchdog_pulse regularly.
 *
 * The end of a sync counts as well, in any thread, because the event loop may be waiting for several
 * in a row. This hides no loop that hangs: the other threads get their work from it. */
#pragma once

#include "common/loop.h"

/* Starts sending messages. Must be called once, after READY=1. The loop must exist until the
 * process exits. */
void watchdog_start(struct loop *loop);

/* Sends a message if it is due. Fast enough to be called for every key. */
void watchdog_pulse(void);
