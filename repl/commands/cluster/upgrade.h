/* Checks the result of finish-upgrade. A node can finish only the upgrade to its own release. So a node
 * that is not upgraded yet reports success, and the shell has to compare the versions of the members. */
#pragma once

#include "repl/client/session.h"

/* Asks whether to go on if all members run an older release than the shell. Returns an exit code. */
int upgrade_confirm(const struct invocation *invocation);
/* Takes the exit code of POST /finish-upgrade, names the members that prevent the upgrade from being
 * finished, and returns the exit code of the command. */
int upgrade_check(const struct invocation *invocation, int exit_code);
