/* What all front ends have in common: their two servers, the modules of this folder, and the turns
 * of the event loop. A front end adds its routes and the modules that only it has. */
#pragma once

#include "httpd/backend/front_state.h"

/* Serves connections of `listen_fd` and `admin_fd` (run/admin.sock; -1: there is none) as soon as raftd and storaged
 * are connected. The first members of `front` are set. Errors: negative errno with a line. */
int front_open(struct front *front, int listen_fd, int admin_fd, struct error *error);
/* Answers the requests that have arrived, closes all connections, and stops the loop. */
void front_drain(struct front *front);
/* Ends all requests and connections. Then the front end frees its modules, and calls front_free. */
void front_close(struct front *front);
/* Frees the modules of this folder, but not the loop. */
void front_free(struct front *front);
