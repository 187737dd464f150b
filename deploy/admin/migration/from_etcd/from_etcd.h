/* The command `conure-launch from-etcd`. */
#pragma once

#include "common/config/config.h"

/* Prints a configuration. The words after the first are not flags of ConureDB. Returns the exit code. */
int from_etcd_run(const struct config *config, int words_count, char **words);
