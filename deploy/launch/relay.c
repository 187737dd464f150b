/* Each line is written with one call and has less than PIPE_BUF bytes, so a pipe accepts it
 * completely or not at all. */
#include "deploy/launch/relay.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/limits.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <unistd.h>

_Static_assert(LAUNCH_LINE_BYTES_MAX + 128 <= PIPE_BUF, "a prefixed line is one atomic write");

static void print_line(struct relay *relay)
{
    static unsigned long lines_lost; /* of all daemons */
    char whole[PIPE_BUF], lost[40] = "";
    struct pollfd output = {.fd = STDERR_FILENO, .events = POLLOUT};
    if (lines_lost)
        snprintf(lost, sizeof(lost), "(lines_lost=%lu) ", lines_lost);
    int length = snprintf(whole, sizeof(whole), "%s%s%.*s\n", relay->prefix, lost,
                          (int)relay->length, relay->line);
    bool is_written = poll(&output, 1, 0) == 1 && (output.revents & POLLOUT) &&
                      TEMP_FAILURE_RETRY(write(STDERR_FILENO, whole, (size_t)length)) >= 0;
    lines_lost = is_written ? 0 : lines_lost + 1;
    relay->length = 0;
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
    struct loop_source *source;
    int fds[2];
    if (pipe2(fds, O_CLOEXEC) < 0 || fcntl(fds[0], F_SETFL, O_NONBLOCK) < 0)
        return -errno;
    *relay = (struct relay){.read_fd = fds[0], .write_fd = fds[1]};
    snprintf(relay->prefix, sizeof(relay->prefix), "%s%-8.16s |%s ",
             is_plain ? "" : colours[colour % 4], name, is_plain ? "" : "\033[0m");
    return loop_watch(loop, fds[0], EPOLLIN, on_readable, relay, &source);
}
