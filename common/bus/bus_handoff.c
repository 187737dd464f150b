#include "common/bus/bus_handoff.h"

#include "common/limits.h"

#include <stdio.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

/* A descriptor can only travel together with at least one byte. */
struct parcel {
    struct msghdr message;
    struct iovec part;
    char byte;
    _Alignas(struct cmsghdr) char control[CMSG_SPACE(sizeof(int))];
};

static struct msghdr *parcel_init(struct parcel *parcel)
{
    *parcel = (struct parcel){.part = {&parcel->byte, 1},
                              .message = {.msg_iov = &parcel->part,
                                          .msg_iovlen = 1,
                                          .msg_control = parcel->control,
                                          .msg_controllen = CMSG_LEN(sizeof(int))}};
    return &parcel->message;
}

static int open_socket(const char *path, struct sockaddr_un *ret_address)
{
    *ret_address = (struct sockaddr_un){.sun_family = AF_UNIX};
    (void)snprintf(ret_address->sun_path, sizeof(ret_address->sun_path), "%s", path);
    return socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
}

static int keep_unless(bool has_failed, int fd)
{
    if (has_failed && fd >= 0)
        (void)close(fd);
    return has_failed ? -1 : fd;
}

int bus_handoff_listen(const char *path)
{
    struct sockaddr_un address;
    struct rlimit files;
    (void)unlink(path);
    if (getrlimit(RLIMIT_NOFILE, &files) || files.rlim_cur < LIMIT_BUS_SLOTS_OPEN_FILES_MIN)
        return -1;
    int fd = open_socket(path, &address);
    return keep_unless(fd < 0 || bind(fd, (struct sockaddr *)&address, sizeof(address)) ||
                           listen(fd, LIMIT_BUS_PEERS_MAX),
                       fd);
}

int bus_handoff_accept(int listener_fd, pid_t *ret_pid)
{
    struct ucred peer = {0};
    int fd = accept4(listener_fd, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
    if (fd >= 0)
        (void)getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &(socklen_t){sizeof(peer)});
    *ret_pid = peer.pid;
    return fd;
}

int bus_handoff_connect(const char *path)
{
    struct sockaddr_un address;
    int fd = open_socket(path, &address);
    return keep_unless(fd < 0 || connect(fd, (struct sockaddr *)&address, sizeof(address)), fd);
}

bool bus_handoff_send(int socket_fd, int fd)
{
    struct parcel parcel;
    struct cmsghdr *header = parcel_init(&parcel)->msg_control;
    header->cmsg_len = CMSG_LEN(sizeof(fd));
    header->cmsg_level = SOL_SOCKET;
    header->cmsg_type = SCM_RIGHTS;
    memcpy(CMSG_DATA(header), &fd, sizeof(fd));
    return sendmsg(socket_fd, &parcel.message, MSG_NOSIGNAL) > 0;
}

int bus_handoff_receive(int socket_fd)
{
    struct parcel parcel;
    int fd = -1;
    if (recvmsg(socket_fd, parcel_init(&parcel), MSG_CMSG_CLOEXEC) <= 0)
        return -1;
    const struct cmsghdr *header = CMSG_FIRSTHDR(&parcel.message);
    if (header && header->cmsg_type == SCM_RIGHTS && header->cmsg_len == CMSG_LEN(sizeof(fd)))
        memcpy(&fd, CMSG_DATA(header), sizeof(fd));
    return fd;
}
