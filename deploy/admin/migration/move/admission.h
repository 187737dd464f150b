/* Has the standbys check their machines and each other, and compares what they report. */
#pragma once

#include "deploy/admin/migration/move/crew.h"
#include "deploy/admin/migration/move/move.h"

/* Prints the findings, and returns the number of problems. Sets the founders of the plan. */
unsigned admission_check(struct crew *crew, struct move_plan *plan, const struct config *config,
                         const struct move_options *options, const struct source *source);
