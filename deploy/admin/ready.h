/* The command `conure-launch ready`, for health checks. */
#pragma once

#include "common/config/config.h"

extern const struct config_program ready_program;

/* Requests /readyz through the admin socket, which needs neither a token nor TLS. Returns 0 if the node is
 * ready; otherwise prints the reason and returns EXIT_CODE_FAILURE. */
int ready_run(const struct config *config, int words_count, char **words);
