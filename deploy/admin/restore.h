/* The commands that give a node without data a new cluster: `conure-launch restore FILE`, and
 * `conure-launch bootstrap`, which does the same without a backup. */
#pragma once

#include "common/config/config.h"

extern const struct config_program restore_program, bootstrap_program;

/* Creates a cluster with this node as its only member from a backup. Returns the exit code. */
int restore_run(const struct config *config, int words_count, char **words);
int bootstrap_run(const struct config *config, int words_count, char **words);
