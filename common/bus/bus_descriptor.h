/* Finds the Unix socket of an nng byte stream. Private to bus_ipc.c.
 *
 * nng 1.5.2 does not tell which socket a stream uses. Receiving through nng alone wakes three
 * threads: its poll thread reads the bytes, a task thread runs the callback, and the callback wakes
 * the loop. If the loop watches the socket itself, only the loop thread wakes up, and
 * nng_stream_recv returns the bytes that are already there.
 *
 * Therefore this module searches the descriptors of the process for a socket with the same process
 * at the other end. */
#pragma once

#include <stdbool.h>
#include <sys/types.h>

/* Returns a duplicate of the connection's socket, with close-on-exec, which must be closed with the
 * connection. It may only be used for waiting: nng reads, writes and closes the socket. Sockets
 * that already have a duplicate belong to other connections and are skipped.
 *
 * Returns -1 if the socket cannot be identified, for example because two connections to the same
 * process were opened at the same time, the connection has ended, or /proc is not available. Then
 * the stream has to receive with nng's threads. */
int bus_descriptor_dup(pid_t peer_pid, bool was_accepted);
