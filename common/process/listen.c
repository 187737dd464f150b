#include "common/process/listen.h"

#include "common/limits.h"

#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

int listen_at(const struct sockaddr *address, socklen_t bytes, int backlog, int *ret_fd)
{
    int on = 1, off = 0;
    int fd = socket(address->sa_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd < 0)
        return -errno;
    (void)setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on));
    if (address->sa_family == AF_INET6 &&
        IN6_IS_ADDR_UNSPECIFIED(&((const struct sockaddr_in6 *)(const void *)address)->sin6_addr))
        (void)setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof(off));
    if (bind(fd, address, bytes) < 0 || listen(fd, backlog) < 0) {
        int code = -errno;
        (void)close(fd);
        return code;
    }
    *ret_fd = fd;
    return 0;
}

static int bind_any(uint16_t port, int *ret_fd)
{
    struct sockaddr_in6 six = {.sin6_family = AF_INET6, .sin6_port = htons(port)};
    struct sockaddr_in four = {.sin_family = AF_INET, .sin_port = htons(port)};
    int code = listen_at((const struct sockaddr *)&six, sizeof(six), LIMIT_LISTEN_BACKLOG, ret_fd);
    if (code == -EAFNOSUPPORT || code == -EADDRNOTAVAIL) /* the machine has no IPv6 */
        code =
            listen_at((const struct sockaddr *)&four, sizeof(four), LIMIT_LISTEN_BACKLOG, ret_fd);
    return code;
}

/* If all addresses fail, returns the first error. A port in use is an error at once: the program must
 * not hide behind another address of the same name. */
static int bind_found(const struct addrinfo *found, int *ret_fd)
{
    static const int families[] = {AF_INET, AF_INET6};
    int first = 0;
    for (unsigned i = 0; i < 2; i++)
        for (const struct addrinfo *each = found; each; each = each->ai_next) {
            if (each->ai_family != families[i])
                continue;
            int code = listen_at(each->ai_addr, each->ai_addrlen, LIMIT_LISTEN_BACKLOG, ret_fd);
            if (!code || code == -EADDRINUSE)
                return code;
            first = first ? first : code;
        }
    return first ? first : -EADDRNOTAVAIL;
}

int listen_open(const struct config_address *address, const char *use, int *ret_fd,
                struct error *error)
{
    char text[LIMIT_ADDRESS_BYTES_MAX + 8], port[8];
    config_address_format(address, text, sizeof(text));
    int code;
    if (address->host[0]) {
        struct addrinfo hints = {.ai_flags = AI_PASSIVE | AI_NUMERICSERV,
                                 .ai_socktype = SOCK_STREAM};
        struct addrinfo *found = NULL;
        snprintf(port, sizeof(port), "%u", (unsigned)address->port);
        int failed = getaddrinfo(address->host, port, &hints, &found);
        if (failed)
            return error_set(error, -EADDRNOTAVAIL, "cannot listen for %s on %s: %s", use, text,
                             gai_strerror(failed));
        code = bind_found(found, ret_fd);
        freeaddrinfo(found);
    } else {
        code = bind_any(address->port, ret_fd);
    }
    return code ? error_set_errno(error, code, "cannot listen for %s on %s", use, text) : 0;
}
