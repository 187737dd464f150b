#include "deploy/admin/base/ports.h"

#include "common/limits.h"
#include "deploy/admin/base/url.h"

#include <assert.h>
#include <errno.h>
#include <netdb.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

struct port {
    char url[LIMIT_URL_BYTES_MAX];
    unsigned number;
    struct sockaddr_storage address;
    socklen_t address_bytes;
};

/* Returns the socket, or a negative errno. */
static int begin_connection(const struct port *port)
{
    int fd = socket(port->address.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return -errno;
    if (connect(fd, (const struct sockaddr *)&port->address, port->address_bytes) == 0 ||
        errno == EINPROGRESS)
        return fd;
    int code = -errno;
    (void)close(fd);
    return code;
}

/* Takes the result of begin_connection. Returns 0 if the connection was accepted. */
static int end_connection(int fd, int wait_ms)
{
    assert(wait_ms > 0);
    if (fd < 0)
        return fd;
    struct pollfd wait = {.fd = fd, .events = POLLOUT};
    int reason = ETIMEDOUT;
    if (TEMP_FAILURE_RETRY(poll(&wait, 1, wait_ms)) > 0)
        (void)getsockopt(fd, SOL_SOCKET, SO_ERROR, &reason, &(socklen_t){sizeof(reason)});
    (void)close(fd);
    return -reason;
}

int ports_add(struct ports *ports, const char *url, struct error *error)
{
    char host[LIMIT_HOST_BYTES_MAX];
    const char *number = url_split(url, host);
    struct addrinfo *found, hints = {.ai_socktype = SOCK_STREAM};
    if (!number)
        return error_set(error, -EINVAL, "%s is not a URL with a host and a port", url);
    int code = getaddrinfo(host, number, &hints, &found);
    if (code)
        return error_set(error, -ENOENT, "%s: %s", url, gai_strerror(code));
    size_t length = ports->list.length;
    int reason = -ECONNREFUSED;
    for (const struct addrinfo *one = found; one; one = one->ai_next) {
        struct port port = {.number = (unsigned)atoi(number), .address_bytes = one->ai_addrlen};
        snprintf(port.url, sizeof(port.url), "%s", url);
        memcpy(&port.address, one->ai_addr, one->ai_addrlen);
        code = ports->last_code = end_connection(begin_connection(&port), ports->wait_ms);
        if (!code)
            buffer_append(&ports->list, &port, sizeof(port));
        else if (code != -ECONNREFUSED)
            reason = code;
    }
    freeaddrinfo(found);
    return ports->list.length > length ? 0 : error_set_errno(error, reason, "%s", url);
}

int ports_try(const char *address, int wait_ms, int *ret_last)
{
    char url[LIMIT_URL_BYTES_MAX];
    struct ports ports = {.wait_ms = wait_ms, .last_code = -EADDRNOTAVAIL};
    (void)snprintf(url, sizeof(url), "tcp://%s", address);
    int code = ports_add(&ports, url, NULL);
    buffer_free(&ports.list);
    *ret_last = ports.last_code;
    return code;
}

bool ports_include(const struct ports *ports, unsigned number)
{
    const struct port *list = (const struct port *)ports->list.bytes;
    for (size_t i = 0; i < ports->list.length / sizeof(*list); i++)
        if (list[i].number == number)
            return true;
    return false;
}

int ports_probe(const struct ports *ports, bool *ret_all_accept, struct error *error)
{
    const struct port *list = (const struct port *)ports->list.bytes;
    size_t count = ports->list.length / sizeof(*list), open_count = 0;
    struct buffer urls = {0};
    int result = 0, *fds = memory_new_zeroed(count + 1, sizeof(*fds));
    for (size_t i = 0; i < count; i++)
        fds[i] = begin_connection(&list[i]);
    for (size_t i = 0; i < count; i++) {
        int code = end_connection(fds[i], ports->wait_ms);
        bool is_open = !code || code == -ECONNRESET; /* closed after it has accepted */
        open_count += is_open;
        if (is_open)
            buffer_printf(&urls, "%s %s", open_count > 1 ? "," : "", list[i].url);
        else if (code != -ECONNREFUSED)
            result = error_set(error, -ETIMEDOUT, "cannot tell whether etcd runs at %s: %s",
                               list[i].url, strerror(-code));
    }
    if (!result && open_count)
        result = error_set(error, -EISCONN, "etcd still accepts connections at%.*s",
                           (int)urls.length, (const char *)urls.bytes);
    buffer_free(&urls);
    free(fds);
    if (ret_all_accept)
        *ret_all_accept = open_count == count;
    return result;
}
