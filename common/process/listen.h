/* Opening a TCP port. */
#pragma once

#include "common/config/config.h"

#include <sys/socket.h>

/* Opens a non-blocking listener. At "::", it also accepts IPv4, whatever net.ipv6.bindv6only says.
 * Returns 0 or a negative errno. */
int listen_at(const struct sockaddr *address, socklen_t bytes, int backlog, int *ret_fd);

/* Makes all copies of the socket refuse connections. It stays bound, and listen(2) undoes this. shutdown(2)
 * cannot do it: if another process has already called that, Linux remembers the second call, and each
 * later connection seems to have ended. */
static inline void listen_shut(int fd)
{
    (void)connect(fd, &(struct sockaddr){.sa_family = AF_UNSPEC}, sizeof(struct sockaddr));
}

/* Listens at this address, or at all addresses of this machine if it has no host. Of a name with several
 * addresses, the first one that the machine has is used, IPv4 before IPv6. `use` is for the error:
 * "HTTP". */
int listen_open(const struct config_address *address, const char *use, int *ret_fd,
                struct error *error);
