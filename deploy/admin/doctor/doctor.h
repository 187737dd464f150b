/* The command `conure-launch doctor`. It changes nothing, whether the node runs or not. */
#pragma once

#include "common/config/config.h"

extern const struct config_program doctor_program;

/* Prints the findings of all checks. Returns the exit code. */
int doctor_run(const struct config *config, int words_count, char **words);
