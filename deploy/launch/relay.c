#include "deploy/launch/relay.h"

#include "common/log_queue.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <unistd.h>

_Static_assert(LAUNCH_LINE_BYTES_MAX + 128 <= PIPE_BUF, "a prefixed line is one atomic write");

static void print_line(struct relay *relay)
{
    char whole[PIPE_BUF];
    int length =
        snprintf(whole, sizeof(whole), "%s%.*s\n", relay->prefix, (int)relay->length, relay->line);
    (void)log_queue_add(whole, (size_t)length);
    relay->length = 0;
}

/* Reads from the daemon only when its earlier lines are written, so all daemons take turns. */
static void pace(void *context)
{
    struct relay *relay = context;
    bool must_wait = log_queue_totals()->written_bytes < relay->added_bytes;
    (void)loop_watch_change(relay->loop, relay->source, must_wait ? 0 : EPOLLIN);
    if (must_wait)
        loop_timer_set(relay->loop, &relay->timer,
                       loop_now_ms(relay->loop) + (unsigned)log_queue_retry_ms(), pace, relay);
}

/* Reads at most LAUNCH_LOG_BYTES_PER_TURN, so that a daemon that writes a lot cannot block the
 * supervisor. */
static void on_readable(void *context, uint32_t epoll_events)
{
    static unsigned char bytes[LAUNCH_LOG_BYTES_PER_TURN];
    struct relay *relay = context;
    (void)epoll_events;
    ssize_t count = read(relay->read_fd, bytes, sizeof(bytes));
    for (ssize_t i = 0; i < count; i++) {
        /* Control characters could change the terminal. */
        bool is_printable = bytes[i] >= 0x20 ? bytes[i] != 0x7f : bytes[i] == '\t';
        if (bytes[i] == '\n' || relay->length == sizeof(relay->line))
            print_line(relay);
        if (bytes[i] != '\n')
            relay->line[relay->length++] = is_printable ? (char)bytes[i] : '?';
    }
    relay->added_bytes = log_queue_totals()->added_bytes;
    pace(relay);
}

void relay_drain(struct relay *relay)
{
    on_readable(relay, 0);
    if (relay->length)
        print_line(relay);
}

int relay_open(struct relay *relay, struct loop *loop, const char *name, unsigned colour)
{
    static const char *const colours[] = {"\033[36m", "\033[33m", "\033[35m", "\033[32m"};
    const char *terminal = getenv("TERM"), *no_colour = getenv("NO_COLOR");
    bool is_plain =
        (no_colour && no_colour[0]) || !terminal || !terminal[0] || !isatty(STDERR_FILENO);
    int fds[2];
    if (pipe2(fds, O_CLOEXEC) < 0 || fcntl(fds[0], F_SETFL, O_NONBLOCK) < 0)
        return -errno;
    *relay = (struct relay){.loop = loop, .read_fd = fds[0], .write_fd = fds[1]};
    snprintf(relay->prefix, sizeof(relay->prefix), "%s%-8.16s |%s ",
             is_plain ? "" : colours[colour % 4], name, is_plain ? "" : "\033[0m");
    return loop_watch(loop, fds[0], EPOLLIN, on_readable, relay, &relay->source);
}
