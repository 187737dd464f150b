/* Degraded modes must end with their cause, at any distance between the nodes. The witnesses in raftd and in
 * the front ends report them. */
#pragma once

#include <stdint.h>

/* When a front end last held a renewal while it waited for a daemon of its node. */
extern uint64_t renewal_held_us;
void degraded_note_held_renewal(void);

/* The running process is in this mode; NULL: in none. */
void degraded_note(const char *mode);
/* All faults must have ended. Moves a follower away, may congest its links for a while, and then
 * requires that no process stays in any mode. */
void degraded_require_end(void);
