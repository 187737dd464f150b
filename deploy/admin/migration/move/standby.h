/* `conure-launch standby`: the part of a move that runs on a member (README.md). It carries out the
 * requests of dialog.h. */
#pragma once

#include "common/config/config.h"

extern const struct config_program standby_program;

/* Both return the exit code. The first is the command, which talks on stdin and stdout. */
int standby_run(const struct config *config, int words_count, char **words);
int standby_serve(const struct config *config, int in_fd, int out_fd);
