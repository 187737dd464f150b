/* After a warning, asks on a terminal whether to go on. Released scripts must not hang, so only a
 * command that was typed at the shell's prompt waits for the answer without a limit; others go on
 * without one. */
#pragma once

#include "repl/client/session.h"

/* Returns an exit code after an error was printed; nothing must be changed then. *ret_is_confirmed:
 * the user has answered yes, or has given --yes. */
int question_ask(const struct invocation *invocation, bool *ret_is_confirmed);
