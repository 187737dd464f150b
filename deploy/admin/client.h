/* The commands that are sent to the running launcher (deploy/launch/control.h). */
#pragma once

#include "common/config/config.h"

extern const struct config_program client_status_program, client_start_program, client_stop_program,
    client_restart_program, client_reload_program;

/* Send the command to the launcher in config->data_dir and print the response. They return the exit
 * code: 0, EXIT_CODE_FAILURE if the command failed or no launcher is running, or EXIT_CODE_USAGE if
 * the operands are invalid. */
int client_run(const struct config *config, int words_count, char **words);
int client_run_for_daemon(const struct config *config, int words_count, char **words);

/* Prints that `word` is not among `allowed`, which ends with NULL. Returns EXIT_CODE_USAGE. */
int client_fail_unknown(const char *what, const char *word, const char *const *allowed);
