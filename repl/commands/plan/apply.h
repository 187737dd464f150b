/* Checks, lists and writes the changes of a plan. They are one transaction if they fit. Writing stops at the first
 * batch that fails, and then the keys are listed with their outcomes. Only a revert of many keys skips those that
 * another client has just changed, and goes on. */
#pragma once

#include "repl/commands/plan/plan.h"

/* With --dry-run, it writes nothing. Returns the exit code of the command. */
int plan_run(struct plan *plan);
