/* Responds to clients in place of a front end that cannot run. All requests get 503 with the reason.
 * Clients that begin with TLS get an alert, because a missing certificate is a common reason. */
#pragma once

#include "common/config/config.h"

/* The supervisor runs this command (deploy/launch/plan.h). */
int refuse_run(const struct config *unused, int words_count, char **words);
