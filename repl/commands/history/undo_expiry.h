/* A version that would have expired returns with an expiry, or not at all. It gets its old lease if that still lives.
 * The TTL of a single key ends with its version, so such a version takes over the expiry that the key has now.
 * Otherwise it needs --assume-ttl. */
#pragma once

#include "repl/commands/history/undo.h"

/* Completes the verdicts. With `is_key`, the user has named the key, so it may return although it has expired.
 * Returns an exit code after an error was printed. */
int undo_judge_expiries(const struct undo *undo, bool is_key);
