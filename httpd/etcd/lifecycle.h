/* Creates the modules of etcdd, runs them in each turn of the event loop, and ends them. */
#pragma once

#include "httpd/backend/front_state.h"

/* `front` is part of a struct etcd, and has its loop and config set. Serves connections of
 * `listen_fd` as soon as raftd and storaged are connected. There is no socket for administrators:
 * `admin_fd` is -1. Errors: negative errno with a line. */
int etcd_start(struct front *front, int listen_fd, int admin_fd, struct error *error);
/* Frees all modules, but not the loop. */
void etcd_end(struct front *front);
