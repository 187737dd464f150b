/* Opening a TCP port. */
#pragma once

#include "common/config/config.h"

#include <sys/socket.h>

/* Opens a non-blocking listener. At "::", it also accepts IPv4, whatever net.ipv6.bindv6only says.
 * Returns 0 or a negative errno. */
int listen_at(const struct sockaddr *address, socklen_t bytes, int backlog, int *ret_fd);

/* Listens at this address, or at all addresses of this machine if it has no host. Of a name with several
 * addresses, the first one that the machine has is used, IPv4 before IPv6. `use` is for the error:
 * "HTTP". */
int listen_open(const struct config_address *address, const char *use, int *ret_fd,
                struct error *error);
