/* Fails a test if one of its nodes has reached a limit that the test does not expect.
 * tests/support/lib/README.md has the rule. */
#pragma once

/* Reads the log of a node that has ended. `expected` has names of limits, separated by spaces. */
void limit_check(const char *node_id, const char *log_path, const char *expected);
