/* A listener or a byte stream, with the operations of a non-blocking socket. Private to bus_*.c.
 *
 * There are two transports: nng between the processes of a node (bus_ipc.c), and the kernel's sockets
 * between nodes (bus_tcp.c). No operation waits. After -EAGAIN, the owner is told when to try again,
 * through `on_ready` or through its wakeup. It may also try at any other time, which costs no system
 * call. nng's threads may use the bytes of a call meanwhile, so the next one must have the same. */
#pragma once

#include "common/loop.h"

#include <stdbool.h>
#include <sys/socket.h>
#include <sys/uio.h>

/* One address of a URL's host. An ipc URL has one, which is empty. */
struct bus_address {
    socklen_t bytes;
    struct sockaddr_storage name;
};

struct bus_socket_owner {
    struct loop *loop;
    struct loop_wakeup *wakeup;
    loop_fn *on_ready; /* may close the socket */
    void *context;
};

struct bus_socket {
    const struct bus_transport *transport;
    struct bus_socket_owner owner;
    int fd;                     /* -1: unknown (bus_descriptor.h) */
    struct loop_source *source; /* NULL without `fd` */
    uint32_t awaited, ready;    /* events of epoll; the transport clears those that it has used */
    pid_t peer_pid;             /* according to the kernel; 0 for tcp */
};

/* All errors are negative errnos. */
struct bus_transport {
    int (*listen)(struct bus_socket **ret_listener, struct bus_socket_owner owner, const char *url,
                  const struct bus_address *address);
    /* The connection has the listener's owner. */
    int (*accept)(struct bus_socket *listener, struct bus_socket **ret_connection);
    /* Begins an attempt, whose result `finish_connect` returns. */
    int (*connect)(struct bus_socket **ret_connection, struct bus_socket_owner owner,
                   const char *url, const struct bus_address *address);
    int (*finish_connect)(struct bus_socket *socket);
    /* Says where the next bytes go, and must precede each successful `receive`. Without space, the
     * owner is only told if the peer hangs up. */
    void (*expect)(struct bus_socket *socket, struct iovec into);
    /* Returns the number of bytes, -EAGAIN, or 0 if the connection has ended after the last ones. */
    ssize_t (*receive)(struct bus_socket *socket, struct iovec into);
    /* Returns the number of bytes or an error; -EPIPE if the peer has disconnected. */
    ssize_t (*send)(struct bus_socket *socket, struct iovec *parts, unsigned count);
    /* Returns how many bytes have left since `send` returned -EAGAIN. No further one will. */
    size_t (*stop_sending)(struct bus_socket *socket);
    void (*close)(struct bus_socket *socket);
};

extern const struct bus_transport bus_ipc, bus_tcp;

const struct bus_transport *bus_transport_of(const char *url);
/* `socket` may be NULL. */
void bus_socket_close(struct bus_socket *socket);

/* ---- for the transports ---- */

/* The socket takes the descriptor, or closes it after an error. */
int bus_socket_watch(struct bus_socket *socket, int fd, uint32_t epoll_events);
void bus_socket_await(struct bus_socket *socket, uint32_t epoll_event, bool is_awaited);
/* Whether epoll has reported the event, an error or the end since the last call. */
bool bus_socket_take(struct bus_socket *socket, uint32_t epoll_event);
