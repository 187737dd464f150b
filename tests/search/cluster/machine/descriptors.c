#include "tests/search/cluster/machine/descriptors.h"

#include "common/limits.h"
#include "tests/search/cluster/machine/network.h"

#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/param.h>
#include <sys/signalfd.h>
#include <unistd.h>

#define FIRST_FD (1 << 20)
#define DESCRIPTORS_MAX 4096

enum kind { EPOLL, EVENT, SIGNAL, LISTENER, SOCKET };

static struct descriptor {
    struct process *owner; /* NULL: the number is free */
    enum kind kind;
    uint64_t count; /* of events or signals */
    struct listener *listener;
    struct stream *stream;
    struct epoll_event interest;
    bool has_changed; /* since epoll has reported it */
    LIST_HEAD(, descriptor) watched;
    LIST_ENTRY(descriptor) link, in_listening;
} descriptors[DESCRIPTORS_MAX];
static LIST_HEAD(, descriptor) listening;

void (*on_log_line)(const struct process *process, const char *line);

static int descriptor_open(struct descriptor descriptor)
{
    int number = 0;
    while (descriptors[number].owner)
        REQUIRE(++number < DESCRIPTORS_MAX, "too many descriptors");
    descriptors[number] = descriptor;
    descriptors[number].owner = running_process();
    return FIRST_FD + number;
}

static struct descriptor *descriptor_of(int fd)
{
    REQUIRE(fd >= FIRST_FD && descriptors[fd - FIRST_FD].owner, "descriptor %d is not open", fd);
    return &descriptors[fd - FIRST_FD];
}

static void on_change(void *context)
{
    struct descriptor *descriptor = context;
    descriptor->has_changed = true;
    wake(descriptor->owner);
}

static void descriptor_close(struct descriptor *descriptor)
{
    if (descriptor->link.le_prev)
        LIST_REMOVE(descriptor, link);
    for (struct descriptor *each = LIST_FIRST(&descriptor->watched); each;
         each = each->link.le_next)
        each->link.le_prev = NULL;
    if (descriptor->stream)
        stream_close(descriptor->stream);
    if (descriptor->listener)
        LIST_REMOVE(descriptor, in_listening);
    if (descriptor->listener && descriptor->listener->owner)
        listener_close(descriptor->listener);
    descriptor->owner = NULL;
}

void descriptors_forget(const struct process *process)
{
    for (unsigned i = 0; i < DESCRIPTORS_MAX; i++)
        if (descriptors[i].owner == process)
            descriptor_close(&descriptors[i]);
}

REPLACE(int, close, int fd)
{
    if (fd < FIRST_FD)
        return close(fd);
    descriptor_close(descriptor_of(fd));
    return 0;
}

static int fail_with(int code)
{
    errno = code;
    return -1;
}

/* A front end tries the lock of another one to learn whether that has ended (httpd/http/share.c). */
REPLACE(int, fcntl64, int fd, int command, struct flock *argument)
{
    struct machine *machine = running_process()->machine;
    if (fd == machine->shared_fd && command == F_SETLK && argument->l_type == F_WRLCK &&
        machine_process(machine, HTTPD + (unsigned)argument->l_start / LIMIT_FRONTS_MAX,
                        1 + (unsigned)argument->l_start % LIMIT_FRONTS_MAX)
            ->is_running)
        return fail_with(EAGAIN);
    return command == F_DUPFD_CLOEXEC ? dup(fd) : 0;
}

/* ---- waiting ---- */

/* poll and epoll have the same bits. */
static uint32_t events_of(const struct descriptor *descriptor)
{
    const struct stream *stream = descriptor->stream;
    if (!stream)
        return descriptor->count ||
                       (descriptor->listener && descriptor->listener->backlog.stqh_first)
                   ? EPOLLIN
                   : 0;
    if (stream->is_reset)
        return EPOLLIN | EPOLLOUT | EPOLLRDHUP | EPOLLHUP | EPOLLERR;
    return (stream->received.length ? EPOLLIN : 0u) |
           (stream->is_connected && stream_room(stream) ? EPOLLOUT : 0u) |
           (stream->has_ended ? EPOLLIN | EPOLLRDHUP | (stream->is_shut ? EPOLLHUP : 0u) : 0u);
}

REPLACE(int, epoll_create1, void)
{
    return descriptor_open((struct descriptor){.kind = EPOLL});
}

REPLACE(int, epoll_ctl, int epoll_fd, int operation, int fd, const struct epoll_event *interest)
{
    struct descriptor *descriptor = descriptor_of(fd);
    if (descriptor->link.le_prev)
        LIST_REMOVE(descriptor, link);
    descriptor->link.le_prev = NULL;
    if (operation == EPOLL_CTL_DEL)
        return 0;
    descriptor->interest = *interest;
    descriptor->has_changed = true;
    LIST_INSERT_HEAD(&descriptor_of(epoll_fd)->watched, descriptor, link);
    return 0;
}

static int wait_for_events(int fd, struct epoll_event *events, int size, uint64_t until_us)
{
    pause_us(random_below(30)); /* the turn that has just ended took time */
    for (int count = 0;; wait_on(running_process(), until_us)) {
        for (struct descriptor *each = LIST_FIRST(&descriptor_of(fd)->watched);
             each && count < size; each = LIST_NEXT(each, link)) {
            uint32_t ready = events_of(each) & (each->interest.events | EPOLLHUP | EPOLLERR);
            if (ready && (each->has_changed || !(each->interest.events & EPOLLET)))
                events[count++] = (struct epoll_event){ready, each->interest.data};
            each->has_changed = false;
        }
        if (count || now_us >= until_us)
            return count;
    }
}

static uint64_t deadline_after(int ms)
{
    return ms < 0 ? NEVER : now_us + (uint64_t)ms * MS;
}

REPLACE(int, epoll_wait, int fd, struct epoll_event *events, int size, int ms)
{
    return wait_for_events(fd, events, size, deadline_after(ms));
}

REPLACE(int, epoll_pwait2, int fd, struct epoll_event *events, int size,
        const struct timespec *time)
{
    return wait_for_events(fd, events, size, now_us + (uint64_t)time->tv_nsec / 1000);
}

/* The daemons poll one descriptor at a time, or the log, which is always ready. */
REPLACE(int, poll, const struct pollfd *one, nfds_t size, int ms)
{
    REQUIRE(size == 1, "poll has %lu descriptors", size);
    uint32_t wanted = (uint32_t)one->events | EPOLLHUP | EPOLLERR;
    for (uint64_t until_us = deadline_after(ms);; wait_on(running_process(), until_us)) {
        bool is_ready = one->fd == STDERR_FILENO || events_of(descriptor_of(one->fd)) & wanted;
        if (is_ready || now_us >= until_us)
            return is_ready;
    }
}

/* ---- events, signals and the log ---- */

int event_open(void)
{
    return descriptor_open((struct descriptor){.kind = EVENT});
}

void event_send(int fd)
{
    descriptor_of(fd)->count++;
    on_change(descriptor_of(fd));
}

void event_clear(int fd)
{
    descriptor_of(fd)->count = 0;
}

REPLACE(int, eventfd, void)
{
    return event_open();
}

REPLACE(int, signalfd, int fd)
{
    return fd < 0 ? descriptor_open((struct descriptor){.kind = SIGNAL}) : fd;
}

bool descriptors_send_signal(const struct process *process)
{
    for (int i = 0; i < DESCRIPTORS_MAX; i++)
        if (descriptors[i].owner == process && descriptors[i].kind == SIGNAL) {
            event_send(FIRST_FD + i);
            return true;
        }
    return false;
}

REPLACE(ssize_t, read, int fd, void *into, size_t length)
{
    if (fd < FIRST_FD)
        return read(fd, into, length);
    struct descriptor *descriptor = descriptor_of(fd);
    if (!descriptor->count)
        return fail_with(EAGAIN);
    if (descriptor->kind == SIGNAL)
        *(struct signalfd_siginfo *)into = (struct signalfd_siginfo){.ssi_signo = SIGTERM};
    event_clear(fd);
    return descriptor->kind == SIGNAL ? sizeof(struct signalfd_siginfo) : sizeof(uint64_t);
}

REPLACE(ssize_t, write, int fd, const char *bytes, size_t length)
{
    if (fd == STDERR_FILENO) {
        char *line = strndup(bytes, length);
        on_log_line(running_process(), line);
        free(line);
    } else {
        event_send(fd);
    }
    return (ssize_t)length;
}

/* ---- sockets ---- */

/* The front ends of a kind share one socket, and each of them is told of a connection. */
static void on_connection(void *listener)
{
    for (struct descriptor *each = LIST_FIRST(&listening); each;
         each = LIST_NEXT(each, in_listening))
        if (each->listener == listener)
            on_change(each);
}

static int listen_with(struct listener *listener)
{
    int fd = descriptor_open((struct descriptor){.kind = LISTENER, .listener = listener});
    struct descriptor *descriptor = descriptor_of(fd);
    LIST_INSERT_HEAD(&listening, descriptor, in_listening);
    listener->observer = (struct observer){on_connection, listener};
    return fd;
}

REPLACE(int, inherit_listen_fd, void)
{
    return listen_with(running_process()->listener);
}

/* The operator uses the socket of the first httpd. */
REPLACE(int, listener_open_local, const char *path, int *ret_fd)
{
    struct process *process = running_process();
    *ret_fd =
        listen_with(listener_open(process->machine, process, process->number > 1 ? path : "admin"));
    return 0;
}

/* The address of a node is its port, whose last digit names its machine. */
static const char *name_of(const struct sockaddr_in *address)
{
    static char port[8];
    (void)snprintf(port, sizeof(port), "%u", ntohs(address->sin_port));
    return port;
}

REPLACE(int, listen_at, const struct sockaddr_in *address, socklen_t bytes, int backlog,
        int *ret_fd)
{
    struct process *process = running_process();
    *ret_fd = listen_with(listener_open(process->machine, process, name_of(address)));
    return 0;
}

REPLACE(int, socket, void)
{
    return descriptor_open((struct descriptor){.kind = SOCKET});
}

REPLACE(int, connect, int fd, const struct sockaddr_in *address)
{
    struct descriptor *descriptor = descriptor_of(fd);
    descriptor->stream = stream_connect(&machines[ntohs(address->sin_port) % 10], name_of(address));
    descriptor->stream->observer = (struct observer){on_change, descriptor};
    return fail_with(EINPROGRESS);
}

/* Clients come from a few loopback addresses. */
REPLACE(int, accept4, int listen_fd, struct sockaddr_in *ret_address)
{
    struct stream *stream = listener_accept(descriptor_of(listen_fd)->listener);
    if (!stream)
        return fail_with(EAGAIN);
    int fd = descriptor_open((struct descriptor){.kind = SOCKET, .stream = stream});
    stream->owner = running_process();
    stream->observer = (struct observer){on_change, descriptor_of(fd)};
    if (!ret_address)
        return fd;
    *ret_address = (struct sockaddr_in){strcmp(stream->address, "admin") ? AF_INET : AF_UNIX};
    ret_address->sin_addr.s_addr = htonl(INADDR_LOOPBACK + (uint32_t)random_below(4));
    return fd;
}

REPLACE(int, getsockopt, int fd, int level, int name, void *ret_value)
{
    if (level == SOL_SOCKET && name == SO_PEERCRED)
        *(struct ucred *)ret_value = (struct ucred){.pid = PROCESS_ID, .uid = 0};
    else if (level == SOL_SOCKET && name == SO_ERROR)
        *(int *)ret_value = descriptor_of(fd)->stream->is_connected ? 0 : ECONNREFUSED;
    else
        return fail_with(ENOPROTOOPT);
    return 0;
}

REPLACE(int, setsockopt, int fd, int level, int name, const uint32_t *value)
{
    if (level != SOL_SOCKET || name != SO_MAX_PACING_RATE)
        return fail_with(ENOPROTOOPT);
    descriptor_of(fd)->stream->pace_bytes_per_s = *value == UINT32_MAX ? 0 : *value;
    return 0;
}

static ssize_t result_of(long count)
{
    return count >= 0 ? count : fail_with(count == STREAM_WAITS ? EAGAIN : ECONNRESET);
}

REPLACE(ssize_t, recv, int fd, void *into, size_t length)
{
    return result_of(stream_read(descriptor_of(fd)->stream, into, length));
}

REPLACE(ssize_t, sendmsg, int fd, const struct msghdr *message)
{
    struct buffer all = {0};
    for (size_t i = 0; i < message->msg_iovlen; i++)
        buffer_append(&all, message->msg_iov[i].iov_base, message->msg_iov[i].iov_len);
    long count = stream_write(descriptor_of(fd)->stream, all.bytes, all.length);
    buffer_free(&all);
    return result_of(count);
}

REPLACE(int, shutdown, int fd)
{
    stream_shut(descriptor_of(fd)->stream);
    return 0;
}
