/* Requests are not parsed: their first byte shows whether the client speaks TLS, and the rest is
 * discarded. If a connection were closed with unread bytes, the client could lose the response. */
#include "deploy/admin/refuse.h"

#include "common/clock.h"
#include "common/json_writer.h"
#include "common/process/inherit.h"
#include "deploy/admin/node/admin_limits.h"
#include "deploy/admin/node/kinds.h"
#include "proto/contracts/reasons.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <unistd.h>

#define TLS_HANDSHAKE 22 /* the first byte that a client sends (RFC 8446, 5.1) */
#define SLOTS LAUNCH_REFUSALS_MAX

static char response[LAUNCH_REFUSAL_BYTES_MAX];
static volatile sig_atomic_t is_leaving;

/* The front end is about to start, so not even one more connection may be accepted. */
static void on_terminate(int signal_number)
{
    (void)signal_number;
    if (!is_leaving)
        (void)close(INHERIT_LISTEN_FD);
    is_leaving = 1;
}

static void make_response(const char *name, const char *why)
{
    struct reason reason;
    struct buffer body = {};
    if (!strcmp(why, PLAN_STOPPED))
        reason_set(&reason, BECAUSE(front_end_stopped), name, name);
    else
        reason_set(&reason, BECAUSE(front_end_fails), name, why);
    JSON_LINE(&body, "title", "Service Unavailable", "status", 503u, "detail", reason.text, "code",
              reason.code);
    snprintf(response, sizeof(response),
             "HTTP/1.1 503 Service Unavailable\r\nContent-Type: application/problem+json\r\n"
             "Content-Length: %zu\r\nCache-Control: no-store\r\nRetry-After: 1\r\n"
             "Connection: close\r\n\r\n%.*s",
             body.length, (int)body.length, (const char *)body.bytes);
    buffer_free(&body);
}

/* Returns false if the connection must be closed. */
static bool serve(int fd, const struct kind *kind, bool *has_responded)
{
    static const uint8_t tls_alert[] = {21, 3, 3, 0, 2, 2, 80}; /* fatal, "internal error" */
    uint8_t bytes[16 << 10];
    ssize_t count = recv(fd, bytes, sizeof(bytes), MSG_DONTWAIT);
    if (count <= 0 || *has_responded)
        return count > 0 || (count < 0 && (errno == EAGAIN || errno == EINTR));
    bool is_tls = bytes[0] == TLS_HANDSHAKE;
    if (kind->explains_only_gets && !is_tls && bytes[0] != 'G')
        return false;
    (void)send(fd, is_tls ? (const void *)tls_alert : response,
               is_tls ? sizeof(tls_alert) : strlen(response), MSG_DONTWAIT | MSG_NOSIGNAL);
    (void)shutdown(fd, SHUT_WR);
    return *has_responded = true;
}

int refuse_run(const struct config *unused, int words_count, char **words)
{
    struct pollfd fds[SLOTS + 1]; /* the connections, and the listening socket */
    uint64_t due_ms[SLOTS] = {0};
    bool has_responded[SLOTS] = {false};
    const struct kind *kind = words_count > 2 ? kinds_find(words[1]) : NULL;
    (void)unused;
    if (!kind || inherit_listen_fd() < 0)
        return EXIT_CODE_USAGE;
    make_response(kind->name, words[2]);
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
    (void)signal(SIGTERM, on_terminate);
    for (unsigned i = 0; i <= SLOTS; i++)
        fds[i] = (struct pollfd){.fd = -1, .events = POLLIN};
    for (unsigned next = 0, open = 0;;) {
        fds[SLOTS].fd = is_leaving ? -1 : INHERIT_LISTEN_FD;
        if (fds[SLOTS].fd < 0 && !open)
            return EXIT_CODE_OK;
        if (poll(fds, SLOTS + 1, open ? (int)LAUNCH_REFUSAL_MS_MAX / 10 : -1) < 0)
            continue;
        errno = 0;
        int fd = fds[SLOTS].revents ? accept4(INHERIT_LISTEN_FD, NULL, NULL, SOCK_NONBLOCK) : -1;
        if (fd < 0 && (errno == EMFILE || errno == ENFILE || errno == ENOBUFS || errno == ENOMEM ||
                       errno == EINVAL /* the front end has shut the socket */))
            return EXIT_CODE_FAILURE; /* the supervisor tries again after a delay */
        for (unsigned i = 0; i < SLOTS; i++) {
            bool is_over = fds[i].revents && !serve(fds[i].fd, kind, &has_responded[i]);
            bool is_oldest = fd >= 0 && i == next; /* the new connection takes its slot */
            if (fds[i].fd >= 0 && (is_over || is_oldest || clock_monotonic_ms() >= due_ms[i])) {
                (void)close(fds[i].fd);
                fds[i].fd = -1;
                open--;
            }
        }
        if (fd >= 0) {
            fds[next].fd = fd;
            due_ms[next] = clock_monotonic_ms() + LAUNCH_REFUSAL_MS_MAX;
            has_responded[next] = false;
            next = (next + 1) % SLOTS;
            open++;
        }
    }
}
