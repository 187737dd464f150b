/* `delete --prefix`: one request if the server accepts it, otherwise one range after the other. */
#pragma once

#include "repl/client/session.h"

/* Returns the exit code. */
int delete_prefix(const struct invocation *invocation);
