/* conure-launch without a command. */
#pragma once

#include "deploy/admin/node/kinds.h"

/* Prepares the node, and replaces this process with the supervisor, which gets `argv`. Returns the
 * exit code if that fails. */
int start_run(const struct config *config, char **argv);
/* Whether the token, the cluster key and members_file are valid. Errors: a negative errno with a text. */
int start_check_files(const struct config *config, struct error *error);
/* Fills in the kinds and the texts of the plan. `fds` are the sockets for clients. */
void start_describe(const struct config *config, const int fds[KINDS_COUNT], struct plan *plan);
