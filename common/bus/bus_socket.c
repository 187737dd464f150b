#include "common/bus/bus_socket.h"

#include <string.h>
#include <sys/epoll.h>
#include <unistd.h>

const struct bus_transport *bus_transport_of(const char *url)
{
    return strncmp(url, "tcp", 3) == 0 ? &bus_tcp : &bus_ipc;
}

void bus_socket_close(struct bus_socket *socket)
{
    if (!socket)
        return;
    loop_unwatch(socket->owner.loop, socket->source);
    if (socket->fd >= 0)
        (void)close(socket->fd);
    socket->transport->close(socket);
}

/* A socket is nearly always writable, so that event is awaited only once. */
static void on_event(void *context, uint32_t epoll_events)
{
    struct bus_socket *socket = context;
    socket->ready |= epoll_events;
    if (epoll_events & EPOLLOUT)
        bus_socket_await(socket, EPOLLOUT, false);
    socket->owner.on_ready(socket->owner.context);
}

int bus_socket_watch(struct bus_socket *socket, int fd, uint32_t epoll_events)
{
    int code = loop_watch(socket->owner.loop, fd, epoll_events, on_event, socket, &socket->source);
    if (code)
        (void)close(fd);
    socket->fd = code ? -1 : fd;
    socket->awaited = epoll_events;
    return code;
}

void bus_socket_await(struct bus_socket *socket, uint32_t epoll_event, bool is_awaited)
{
    uint32_t awaited = is_awaited ? socket->awaited | epoll_event : socket->awaited & ~epoll_event;
    if (awaited != socket->awaited)
        (void)loop_watch_change(socket->owner.loop, socket->source, awaited);
    socket->awaited = awaited;
}

bool bus_socket_take(struct bus_socket *socket, uint32_t epoll_event)
{
    bool is_ready = socket->ready & (epoll_event | EPOLLERR | EPOLLHUP);
    socket->ready &= ~epoll_event;
    return is_ready;
}
