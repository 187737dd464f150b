/* Checks, before the first write of a command, whether the history can keep what the command replaces
 * or deletes. If not, it prints a warning, and asks whether to go on (question.h). --yes skips the check.
 * httpd/console/core/undoable.js has the same rule for the warning.
 *
 * The functions return an exit code after an error was printed. Nothing must be written then. */
#pragma once

#include "repl/client/session.h"

struct replaced {
    uint64_t keys, bytes; /* the length of these keys and of their present values */
};

int undoable_check(const struct invocation *invocation, struct replaced replaced);
/* The same estimate without any output. True if the size of the history is not known. */
bool undoable_fits(const struct invocation *invocation, struct replaced replaced);
/* For the deletion of all keys below a prefix. */
int undoable_check_prefix(const struct invocation *invocation, struct word prefix);
