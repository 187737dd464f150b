/* After a warning, a command goes on only with the user's consent: the option --yes, or a yes on the
 * terminal. A dry run needs none. */
#pragma once

#include "repl/client/session.h"

/* Whether the command would go on without a question. */
bool question_is_settled(const struct invocation *invocation);
/* Returns an exit code after an error was printed; the command must stop then. */
int question_ask(const struct invocation *invocation);
