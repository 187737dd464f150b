/* The command `conure-launch restore FILE`. */
#pragma once

#include "common/config/config.h"

extern const struct config_program restore_program;

/* Creates a cluster with this node as its only member from a backup. Returns the exit code. */
int restore_run(const struct config *config, int words_count, char **words);
