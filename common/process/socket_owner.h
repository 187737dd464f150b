/* Asks the kernel which user owns the other end of a loopback connection.
 *
 * A node without tokens or a cluster key has no secret by which to recognize its clients and peers. So it
 * trusts only root and the user who runs it, as its files and run/admin.sock do. That user is also the
 * one who has started the node with sudo.
 *
 * TCP has no SO_PEERCRED, but sock_diag(7) finds a socket by its addresses. A socket that its process
 * has closed has no owner, although the kernel may report root for it. */
#pragma once

#include "common/error.h"

#include <stdbool.h>
#include <sys/socket.h>

enum socket_owner {
    SOCKET_TRUSTED = 1,
    SOCKET_FOREIGN, /* it belongs to another user */
    SOCKET_ABSENT,  /* no process has such a socket */
};

/* Must precede the sandbox. Without this call, or if the kernel cannot name owners, every socket is
 * trusted. Errors: a negative errno with a line. */
int socket_owner_open(struct error *error);
/* Whether owners are checked in this process. */
bool socket_owner_is_open(void);

/* These trust any address that is not a loopback address, because other rules decide about it. */

/* Of the other end of a connection. A server's end has no owner until the server has accepted it. */
enum socket_owner socket_owner_of_peer(int fd);
/* Of the socket that would get a connection to this address. */
enum socket_owner socket_owner_of_listener(const struct sockaddr *address);
