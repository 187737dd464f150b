/* `conure-launch help TOPIC`: the help that belongs to no single command. main.c turns
 * `help COMMAND` into `COMMAND --help`. */
#pragma once

#include "common/config/config.h"

int help_run(const struct config *unused, int words_count, char **words);
