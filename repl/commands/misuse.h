/* Decides what happens to an option that a command would ignore. It is an error, unless release 0.3
 * ignored it without harm: scripts may contain those, so they only cause a warning. The options of a
 * whole session are defaults for the commands that accept them. */
#pragma once

#include "repl/commands/command.h"

/* Prints the warnings or the error. Returns the exit code; the command may run if it is 0. */
int misuse_check(const struct command *command, const struct invocation *invocation);
