/* The sockets on which clients connect, one for each kind of daemon that serves them. The launcher
 * keeps them open while these daemons restart, so new connections wait instead of being refused. While
 * the launcher itself restarts, systemd keeps the sockets. */
#pragma once

#include "deploy/admin/node/kinds.h"

/* Takes the sockets that the previous launcher has stored with systemd. Those for other addresses are
 * closed. -1: there is none for this kind. */
void listener_inherit(const struct config *config, int ret_fds[KINDS_COUNT]);
/* Opens those that are missing. Errors: negative errno with a line. */
int listener_open(const struct config *config, int fds[KINDS_COUNT], struct error *error);
void listener_store(const struct config *config, const int fds[KINDS_COUNT]);
