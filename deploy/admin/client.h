/* The commands `conure-launch status | start D | stop D | restart D`, which are sent to the running
 * launcher. */
#pragma once

#include "common/config/config.h"

extern const struct config_program client_program;

/* Sends the command to the launcher in config->data_dir and prints the answer. Returns the exit
 * code: 0, EXIT_CODE_FAILURE if the command failed or no launcher is running, or EXIT_CODE_USAGE if
 * the command is invalid. */
int client_run(const struct config *config, int words_count, char **words);
