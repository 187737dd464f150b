/* `conure-launch self-test` shows whether the sandboxes of the daemons (common/process/sandbox.h) work on this
 * machine: a process in the sandbox of each daemon tries what the daemon must not do. */
#pragma once

#include "common/config/config.h"

/* Prints one line for each attempt. Returns EXIT_CODE_OK if all were refused, otherwise
 * EXIT_CODE_FAILURE. */
int self_test_run(const struct config *config, int words_count, char **words);
