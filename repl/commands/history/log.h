#pragma once

#include "repl/client/session.h"

/* The revision of the last change of the key, which may have deleted it. Prints an error if there is
 * none in the history, and returns the exit code. */
int log_find_newest(const struct invocation *invocation, uint64_t *ret_revision);
