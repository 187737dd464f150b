/* Changes the wall clocks of all daemons by hours, as an administrator or NTP could. A container or
 * a test machine usually may not set its clock, and other tests would notice it. So a preloaded
 * library returns another time to the daemons. */
#pragma once

#include "tests/support/harness/node.h"

/* Call this before the nodes start. */
void wall_clock_prepare(void);
/* Every daemon reads another time from now on, between 12 hours ago and in 12 hours. */
void wall_clock_change(void);
/* The clock of this node is wrong by so many seconds from now on. It must have been started. */
void wall_clock_set(const struct node *node, int error_s);
/* Processes that start from now on have the correct time again. */
void wall_clock_spare_others(void);
/* How wrong the time in the last line of the node's log is. */
long long wall_clock_error_s(const struct node *node);
