/* Creates the modules of httpd, runs them in each turn of the event loop, and ends them. */
#pragma once

#include "httpd/backend/front_state.h"

/* `front` is part of a struct httpd, and has its loop and config set. Serves connections of
 * `listen_fd` and `admin_fd` (run/admin.sock) as soon as raftd and storaged are connected. Errors:
 * negative errno with a line. */
int lifecycle_start(struct front *front, int listen_fd, int admin_fd, struct error *error);
/* Frees all modules, but not the loop. */
void lifecycle_end(struct front *front);
