/* The transport between nodes: non-blocking TCP sockets in the event loop. */
#include "common/bus/bus_socket.h"

#include "common/buffer.h"
#include "common/process/listen.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <sys/epoll.h>

/* In a longer queue, a member would wait so long behind a flood that its greeting would time out. */
#define BACKLOG 128

struct tcp {
    struct bus_socket socket;
    int connect_code; /* of an attempt that has failed at once */
};

static struct tcp *tcp_new(struct bus_socket_owner owner)
{
    struct tcp *tcp = memory_new(sizeof(*tcp));
    *tcp = (struct tcp){.socket = {.transport = &bus_tcp, .owner = owner, .fd = -1}};
    return tcp;
}

static void tcp_close(struct bus_socket *socket)
{
    free(socket);
}

/* The stream collects the frames of a turn itself. */
static int watch(struct tcp *tcp, int fd, uint32_t epoll_events)
{
    (void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
    return bus_socket_watch(&tcp->socket, fd, epoll_events);
}

static int wrap(struct bus_socket **ret_socket, struct bus_socket_owner owner, int fd,
                uint32_t epoll_events)
{
    struct tcp *tcp = tcp_new(owner);
    int code = watch(tcp, fd, epoll_events);
    if (code)
        free(tcp);
    else
        *ret_socket = &tcp->socket;
    return code;
}

/* ---- accepting ---- */

/* With EPOLLET, the loop does not spin while the owner pauses. */
static int tcp_listen(struct bus_socket **ret_listener, struct bus_socket_owner owner,
                      const char *url, const struct bus_address *address)
{
    int fd;
    (void)url;
    int code = listen_at((const struct sockaddr *)&address->name, address->bytes, BACKLOG, &fd);
    return code ? code : wrap(ret_listener, owner, fd, EPOLLIN | EPOLLET);
}

static int tcp_accept(struct bus_socket *listener, struct bus_socket **ret_connection)
{
    if (!bus_socket_take(listener, EPOLLIN))
        return -EAGAIN;
    int fd = accept4(listener->fd, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
    int code = fd < 0 ? -errno : wrap(ret_connection, listener->owner, fd, 0);
    if (code != -EAGAIN)
        listener->ready |= EPOLLIN; /* more may wait, of which epoll does not tell again */
    return code;
}

/* ---- connecting ---- */

/* An address that this machine cannot use is the result of an attempt like any other. */
static int tcp_connect(struct bus_socket **ret_connection, struct bus_socket_owner owner,
                       const char *url, const struct bus_address *address)
{
    struct tcp *tcp = tcp_new(owner);
    (void)url;
    int fd = socket(address->name.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    int code = fd < 0 ? -errno : watch(tcp, fd, EPOLLOUT);
    if (!code && connect(fd, (const struct sockaddr *)&address->name, address->bytes) < 0 &&
        errno != EINPROGRESS)
        code = errno == EAGAIN ? -EADDRNOTAVAIL : -errno;
    tcp->connect_code = code;
    if (code)
        loop_wakeup_send(owner.wakeup);
    *ret_connection = &tcp->socket;
    return 0;
}

static int tcp_finish_connect(struct bus_socket *socket)
{
    int code = ((struct tcp *)socket)->connect_code;
    if (code || !bus_socket_take(socket, EPOLLOUT))
        return code ? code : -EAGAIN;
    if (getsockopt(socket->fd, SOL_SOCKET, SO_ERROR, &code, &(socklen_t){sizeof(code)}) < 0)
        code = errno;
    return -code;
}

/* ---- bytes ---- */

static void tcp_expect(struct bus_socket *socket, struct iovec into)
{
    bus_socket_await(socket, EPOLLIN, into.iov_len > 0);
}

/* Even after a reset, the kernel first returns the bytes that had arrived. */
static ssize_t tcp_receive(struct bus_socket *socket, struct iovec into)
{
    if (!bus_socket_take(socket, EPOLLIN))
        return -EAGAIN;
    ssize_t count = recv(socket->fd, into.iov_base, into.iov_len, 0);
    if (count >= 0)
        return count;
    return errno == EAGAIN ? -EAGAIN : 0;
}

static ssize_t tcp_send(struct bus_socket *socket, struct iovec *parts, unsigned count)
{
    if (socket->awaited & EPOLLOUT)
        return -EAGAIN;
    ssize_t sent =
        sendmsg(socket->fd, &(struct msghdr){.msg_iov = parts, .msg_iovlen = count}, MSG_NOSIGNAL);
    int code = errno == ECONNRESET ? -EPIPE : -errno;
    bus_socket_await(socket, EPOLLOUT, sent < 0 && code == -EAGAIN);
    return sent < 0 ? code : sent;
}

static size_t tcp_stop_sending(struct bus_socket *socket)
{
    (void)socket;
    return 0;
}

const struct bus_transport bus_tcp = {
    .listen = tcp_listen,
    .accept = tcp_accept,
    .connect = tcp_connect,
    .finish_connect = tcp_finish_connect,
    .expect = tcp_expect,
    .receive = tcp_receive,
    .send = tcp_send,
    .stop_sending = tcp_stop_sending,
    .close = tcp_close,
};
