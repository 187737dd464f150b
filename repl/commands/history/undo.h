/* revert --prefix: restores all keys below a prefix, as they were at a moment. */
#pragma once

#include "repl/client/session.h"

int undo_prefix(const struct invocation *invocation, const char *at);
