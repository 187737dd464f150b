/* The command `conure-launch recover`. */
#pragma once

#include "common/config/config.h"

extern const struct config_program recover_program;

/* Lets a new cluster begin with the data of this node, if most members of the old one are lost. First
 * shows what the node has, and asks. Returns the exit code. */
int recover_run(const struct config *config, int words_count, char **words);
