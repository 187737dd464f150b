/* revert for many keys: those that the first `patterns_count` operands select. */
#pragma once

#include "repl/client/session.h"

int undo_run(const struct invocation *invocation, unsigned patterns_count, const char *at);
