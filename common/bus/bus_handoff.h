/* Passes a descriptor from a server to one of its local clients, which nng cannot do. Private to bus_*.c.
 *
 * The client connects to a second Unix socket of the server. This connection carries only descriptors,
 * and nobody waits on it: the server sends a descriptor first, and then announces it with a message over
 * nng. No function blocks, and those that return a descriptor return -1 after any error. */
#pragma once

#include <stdbool.h>
#include <sys/types.h>

/* Replaces a socket at `path`. */
int bus_handoff_listen(const char *path);
/* Returns the next connection that is waiting, and the process that has opened it. */
int bus_handoff_accept(int listener_fd, pid_t *ret_pid);
int bus_handoff_connect(const char *path);
bool bus_handoff_send(int socket_fd, int fd);
int bus_handoff_receive(int socket_fd);
