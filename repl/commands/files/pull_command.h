/* Runs the two commands of pull, and reports when one fails, takes long, or exceeds --command-timeout.
 * The functions return the exit code for pull. */
#pragma once

#include "repl/client/session.h"

#define PULL_COMMAND_WORD 3u               /* the first word of the command after "--" */
#define PULL_COMMAND_VARIABLE "CONURE_NEW" /* tells the check where the new files are */

/* Runs --check with the shell. `preview` is the folder with the new files. */
int pull_command_check(const struct invocation *invocation, const char *preview);
/* Runs the command after "--", if there is one. */
int pull_command_run(const struct invocation *invocation);
