/* What the seeds must reach together. A search that no longer gets there would still pass. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

extern uint64_t goals_reached; /* in this run; a bit for each row of the table in goals.c */

void goal_reach(const char *name);
bool goal_is_reached(const char *name);
/* Some goals are events in the log of a daemon. */
void goals_note_event(const char *event);
/* Counts a run that has passed. */
void goals_add_run(uint64_t reached);
/* Prints how many runs have reached each goal. False: one was never reached. */
bool goals_report(void);
