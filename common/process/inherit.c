#include "common/process/inherit.h"

#include <errno.h>
#include <fcntl.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

union control {
    struct cmsghdr header;
    char bytes[CMSG_SPACE(sizeof(int))];
};

/* Sends the lines, and a copy of the descriptor if `passed_fd` is not negative. Returns true if the
 * queue is full. */
static bool notify_send(int fd, const struct sockaddr_un *address, socklen_t address_bytes,
                        const char *lines, int passed_fd)
{
    union control control = {.header = {.cmsg_level = SOL_SOCKET,
                                        .cmsg_type = SCM_RIGHTS,
                                        .cmsg_len = CMSG_LEN(sizeof(int))}};
    struct iovec part = {.iov_base = (char *)(uintptr_t)lines, .iov_len = strlen(lines)};
    struct msghdr message = {.msg_name = (struct sockaddr_un *)(uintptr_t)address,
                             .msg_namelen = address_bytes,
                             .msg_iov = &part,
                             .msg_iovlen = 1};
    if (passed_fd >= 0) {
        memcpy(CMSG_DATA(&control.header), &passed_fd, sizeof(int));
        message.msg_control = control.bytes;
        message.msg_controllen = sizeof(control.bytes);
    }
    return sendmsg(fd, &message, MSG_NOSIGNAL) < 0 && errno == EAGAIN;
}

static bool notify(const char *lines, int passed_fd)
{
    const char *path = getenv("NOTIFY_SOCKET");
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    if (!path || !path[0] || strlen(path) >= sizeof(address.sun_path))
        return false;
    memcpy(address.sun_path, path, strlen(path));
    if (path[0] == '@')
        address.sun_path[0] = '\0';
    int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd < 0)
        return false;
    socklen_t bytes = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + strlen(path));
    bool is_full = notify_send(fd, &address, bytes, lines, passed_fd);
    (void)close(fd);
    return is_full;
}

bool inherit_notify(const char *lines)
{
    return notify(lines, -1);
}

void inherit_store_fd(int fd, const char *name)
{
    char lines[320];
    snprintf(lines, sizeof(lines), "FDSTORE=1\nFDNAME=%s", name);
    (void)notify(lines, fd);
}

void inherit_send_fd(int socket_fd, int fd)
{
    (void)notify_send(socket_fd, NULL, 0, "\n", fd);
}

int inherit_receive_fd(int socket_fd)
{
    union control control;
    char byte;
    int fd = -1;
    struct msghdr message = {.msg_iov = &(struct iovec){&byte, 1},
                             .msg_iovlen = 1,
                             .msg_control = control.bytes,
                             .msg_controllen = CMSG_LEN(sizeof(int))};
    if (TEMP_FAILURE_RETRY(recvmsg(socket_fd, &message, 0)) == 1 && CMSG_FIRSTHDR(&message))
        memcpy(&fd, CMSG_DATA(&control.header), sizeof(int));
    return fd;
}

int inherit_shared_fd(void)
{
    const char *text = getenv(INHERIT_SHARED_VARIABLE);
    int fd = text ? (int)strtol(text, NULL, 10) : -1;
    return fd > STDERR_FILENO && fcntl(fd, F_SETFD, FD_CLOEXEC) == 0 ? fd : -1;
}

void inherit_set_mark(int shared_fd, enum inherit_mark mark, bool is_set)
{
    struct flock lock = {.l_type = is_set ? F_WRLCK : F_UNLCK, .l_start = mark, .l_len = 1};
    (void)fcntl(shared_fd, F_SETLK, &lock); /* without it, requests wait for the grace period */
}

bool inherit_has_mark(enum inherit_mark mark)
{
    struct flock lock = {.l_type = F_WRLCK, .l_start = mark, .l_len = 1};
    int fd = inherit_shared_fd();
    return fd >= 0 && !fcntl(fd, F_GETLK, &lock) && lock.l_type != F_UNLCK;
}

unsigned inherit_listen_fds(void)
{
    const char *pid = getenv("LISTEN_PID");
    const char *text = getenv("LISTEN_FDS");
    bool is_for_us = pid && text && strtol(pid, NULL, 10) == (long)getpid();
    unsigned long wanted = is_for_us ? strtoul(text, NULL, 10) : 0;
    unsigned count = 0;
    (void)unsetenv("LISTEN_PID");
    (void)unsetenv("LISTEN_FDS");
    (void)unsetenv("LISTEN_FDNAMES");
    while (count < wanted && fcntl(INHERIT_LISTEN_FD + (int)count, F_SETFD, FD_CLOEXEC) == 0)
        count++;
    return count;
}

int inherit_listen_fd(void)
{
    return inherit_listen_fds() == 1 ? INHERIT_LISTEN_FD : -1;
}
