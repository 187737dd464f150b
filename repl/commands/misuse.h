/* Refuses an option that a command would ignore. The options of a whole session are only defaults for the
 * commands that accept them, so most other commands run without them. */
#pragma once

#include "repl/commands/command.h"

/* Prints the error. Returns the exit code; the command may run if it is 0. */
int misuse_check(const struct command *command, const struct invocation *invocation);
