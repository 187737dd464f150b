/* `conure-launch reload` and SIGHUP: reads the configuration again, and tells the supervisor which
 * daemons to replace. If all daemons must agree on a changed setting, nothing is applied, and the
 * command fails, so that `reload || restart` applies the file.
 *
 * The supervisor runs these commands (deploy/launch/plan.h), so they see the flags, variables and
 * working directory with which the node was started. */
#pragma once

#include "common/config/config.h"

/* Remembers the settings of a node that starts. Returns a descriptor or a negative errno. */
int reload_open(const struct config *config);
int reload_run(const struct config *unused, int words_count, char **words);
int reload_note_restart(const struct config *unused, int words_count, char **words);
/* Whether a daemon would start with the current files, and fit the others (common/process/replaced.h). */
int reload_check_files(const struct config *unused, int words_count, char **words);
