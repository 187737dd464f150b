#include "deploy/launch/notify.h"

#include "common/datadir.h"
#include "common/process/inherit.h"
#include "deploy/launch/launch_limits.h"

#include <errno.h>
#include <stdbool.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

static void notify_pass_on(struct notify *notify, pid_t pid, char *lines)
{
    static const struct {
        const char *line;
        enum event event;
    } meanings[] = {{"READY=1", EVENT_READY},       {"WATCHDOG=1", EVENT_ALIVE},
                    {"STOPPING=1", EVENT_ENDING},   {INHERIT_CAUGHT_UP, EVENT_CAUGHT_UP},
                    {INHERIT_BEHIND, EVENT_BEHIND}, {INHERIT_BLOCKED, EVENT_BLOCKED}};
    for (char *rest = lines, *line; (line = strsep(&rest, "\n"));)
        for (unsigned i = 0; i < sizeof(meanings) / sizeof(*meanings); i++)
            if (!strcmp(line, meanings[i].line))
                notify->fn(notify->context, pid, meanings[i].event);
}

static pid_t notify_sender(struct msghdr *message)
{
    for (struct cmsghdr *each = CMSG_FIRSTHDR(message); each; each = CMSG_NXTHDR(message, each))
        if (each->cmsg_level == SOL_SOCKET && each->cmsg_type == SCM_CREDENTIALS) {
            struct ucred sender;
            memcpy(&sender, CMSG_DATA(each), sizeof(sender));
            return sender.pid;
        }
    return 0;
}

/* Returns false if there is no message. `control` has no space for descriptors, so the kernel
 * closes those that are sent with a message. */
static bool notify_receive(struct notify *notify)
{
    char lines[LAUNCH_NOTIFY_BYTES_MAX + 1];
    union {
        struct cmsghdr aligned;
        char bytes[CMSG_SPACE(sizeof(struct ucred))];
    } control;
    struct iovec part = {.iov_base = lines, .iov_len = sizeof(lines) - 1};
    struct msghdr message = {.msg_iov = &part,
                             .msg_iovlen = 1,
                             .msg_control = control.bytes,
                             .msg_controllen = sizeof(control.bytes)};
    ssize_t length = recvmsg(notify->fd, &message, MSG_DONTWAIT | MSG_CMSG_CLOEXEC);
    if (length < 0)
        return false;
    lines[length] = '\0';
    pid_t pid = notify_sender(&message);
    if (pid > 0)
        notify_pass_on(notify, pid, lines);
    return true;
}

/* Reads all waiting messages. The loop runs its timers after this, and a daemon whose message is
 * still unread must not be considered silent. */
static void notify_on_readable(void *context, uint32_t epoll_events)
{
    unsigned count = 0;
    (void)epoll_events;
    while (count < LAUNCH_NOTIFY_PER_TURN && notify_receive(context))
        count++;
}

static int notify_bind(int fd)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX, .sun_path = DATADIR_NOTIFY_PATH};
    int on = 1;
    if (unlink(DATADIR_NOTIFY_PATH) < 0 && errno != ENOENT)
        return -errno;
    if (setsockopt(fd, SOL_SOCKET, SO_PASSCRED, &on, sizeof(on)) < 0 ||
        bind(fd, (const struct sockaddr *)&address, sizeof(address)) < 0)
        return -errno;
    return 0;
}

int notify_open(struct notify *notify, struct loop *loop, notify_fn *fn, void *context,
                struct error *error)
{
    *notify = (struct notify){.fn = fn, .context = context};
    notify->fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    int code = notify->fd < 0 ? -errno : notify_bind(notify->fd);
    if (!code)
        code = loop_watch(loop, notify->fd, EPOLLIN, notify_on_readable, notify, &notify->source);
    if (!code)
        return 0;
    if (notify->fd >= 0)
        (void)close(notify->fd);
    return error_set_errno(error, code, "cannot listen on " DATADIR_NOTIFY_PATH);
}

void notify_close(struct notify *notify, struct loop *loop)
{
    loop_unwatch(loop, notify->source);
    (void)close(notify->fd);
    (void)unlink(DATADIR_NOTIFY_PATH);
}
