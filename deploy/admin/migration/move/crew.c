#include "deploy/admin/migration/move/crew.h"

#include "common/clock.h"
#include "common/process/helper.h"
#include "deploy/admin/base/fail.h"
#include "deploy/admin/base/program.h"
#include "deploy/admin/migration/move/hooks.h"
#include "deploy/admin/migration/move/standby.h"

#include <assert.h>
#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

#define READ_BYTES (64u << 10)
#define SHOWN_BYTES 60u

/* ---- losses ---- */

static void __attribute__((format(printf, 2, 3)))
lose(struct crew_standby *standby, const char *format, ...)
{
    char reason[ERROR_TEXT_BYTES];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(reason, sizeof(reason), format, arguments);
    va_end(arguments);
    standby->reply.length = 0;
    buffer_printf(&standby->reply, "the standby of %s %s", standby->name, reason);
    buffer_append(&standby->reply, "", 1);
    standby->is_done = false;
    (void)close(standby->fd);
    standby->fd = -1;
    if (standby->pid > 0)
        (void)kill(-standby->pid, SIGKILL); /* ssh may hang */
}

static void lose_to_noise(struct crew_standby *standby)
{
    char text[SHOWN_BYTES + 1] = "";
    for (size_t i = 0; i < SHOWN_BYTES && i < standby->in.length && standby->in.bytes[i] != '\n';
         i++)
        text[i] = isprint(standby->in.bytes[i]) ? (char)standby->in.bytes[i] : '?';
    if (!strncmp(text, DIALOG_NAME, strlen(DIALOG_NAME)))
        lose(standby, "has release %s: install %s on all members", text + strlen(DIALOG_NAME),
             CONURE_VERSION);
    else
        lose(standby,
             "has printed \"%s\": let nothing else in --standby write to standard output, "
             "such as a login script",
             text);
}

/* ---- starting ---- */

/* The child must not keep the connections to etcd open. */
static pid_t fork_standby(const struct config *config, int *ret_fd)
{
    int fds[2];
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, fds) < 0)
        return -errno;
    pid_t pid = fork();
    if (!pid) {
        (void)setsid();
        (void)signal(SIGINT, SIG_DFL);
        (void)signal(SIGTERM, SIG_DFL);
        if (dup2(fds[1], HELPER_FD) < 0 || fcntl(HELPER_FD, F_SETFD, FD_CLOEXEC) < 0)
            _exit(EXIT_CODE_FAILURE);
        closefrom(HELPER_FD + 1);
        _exit(standby_serve(config, HELPER_FD, HELPER_FD));
    }
    pid = pid < 0 ? -errno : pid;
    (void)close(fds[1]);
    *ret_fd = fds[0];
    return pid;
}

void crew_start(struct crew *crew, const struct move_plan *plan, const char *hook,
                const struct config *config)
{
    assert(plan->copies && plan->copies <= MOVE_MEMBERS_MAX && (hook || !plan->has_standbys));
    for (crew->count = 0; crew->count < plan->copies; crew->count++) {
        const struct source_member *member = &plan->members[crew->count];
        struct crew_standby *standby = &crew->list[crew->count];
        standby->name = plan->has_standbys ? member->name : "this node";
        standby->fd = -1;
        standby->pid = plan->has_standbys ? hook_connect(hook, member, &standby->fd)
                                          : fork_standby(config, &standby->fd);
        if (standby->pid < 0)
            lose(standby, "cannot be started: %s", strerror(-standby->pid));
    }
}

/* ---- one standby ---- */

/* Returns the length of what it has taken from the input; 0: nothing is complete. */
static size_t take_message(struct crew_standby *standby)
{
    const struct buffer *in = &standby->in;
    struct dialog_head head = {DIALOG_MAGIC};
    size_t length = standby->has_greeted ? sizeof(head.magic) : strlen(DIALOG_GREETING);
    const void *expected = standby->has_greeted ? (const void *)&head.magic : DIALOG_GREETING;
    if (memcmp(in->bytes, expected, in->length < length ? in->length : length) != 0)
        lose_to_noise(standby);
    if (standby->fd < 0 || in->length < (standby->has_greeted ? sizeof(head) : length))
        return 0;
    if (!standby->has_greeted) {
        standby->has_greeted = true;
        return length;
    }
    memcpy(&head, in->bytes, sizeof(head));
    if (in->length - sizeof(head) < head.bytes)
        return 0;
    if (head.kind != DIALOG_PULSE && standby->awaited && !--standby->awaited) {
        standby->is_done = head.kind == DIALOG_DONE;
        standby->reply.length = 0;
        if (!standby->is_done)
            buffer_printf(&standby->reply, "%s: ", standby->name);
        buffer_append(&standby->reply, in->bytes + sizeof(head), head.bytes);
        buffer_append(&standby->reply, "", !standby->is_done);
    }
    return sizeof(head) + head.bytes;
}

static void receive(struct crew_standby *standby)
{
    struct buffer *in = &standby->in;
    ssize_t got = recv(standby->fd, buffer_reserve(in, READ_BYTES), READ_BYTES, MSG_DONTWAIT);
    if (got < 0 && (errno == EAGAIN || errno == EINTR))
        return;
    if (got <= 0) {
        lose(standby,
             standby->has_greeted
                 ? "has ended, or its input was closed, as by ssh -n"
                 : "has not begun: --standby must run conure-launch standby on its machine, "
                   "without a question");
        return;
    }
    in->length += (size_t)got;
    standby->heard_ms = clock_monotonic_ms();
    for (size_t taken; (taken = take_message(standby));)
        memmove(in->bytes, in->bytes + taken, in->length -= taken);
}

/* A failure shows as the end of the input. */
static void send_some(struct crew_standby *standby)
{
    struct buffer *out = &standby->out;
    ssize_t sent = send(standby->fd, out->bytes + standby->sent_bytes,
                        out->length - standby->sent_bytes, MSG_DONTWAIT | MSG_NOSIGNAL);
    standby->sent_bytes += sent > 0 ? (size_t)sent : 0;
    if (standby->sent_bytes == out->length)
        out->length = standby->sent_bytes = 0;
}

/* ---- all of them ---- */

static bool is_busy(const struct crew_standby *standby)
{
    return standby->fd >= 0 && (standby->out.length || standby->awaited);
}

/* Sends and receives for a moment. Returns whether a standby is still busy. */
static bool turn(struct crew *crew, uint64_t begin_ms)
{
    struct pollfd fds[MOVE_MEMBERS_MAX];
    bool has_work = false;
    for (unsigned i = 0; i < crew->count; i++)
        fds[i] =
            (struct pollfd){crew->list[i].fd, POLLIN | (crew->list[i].out.length ? POLLOUT : 0)};
    (void)poll(fds, crew->count, MOVE_RETRY_MS);
    uint64_t now_ms = clock_monotonic_ms();
    for (unsigned i = 0; i < crew->count; i++) {
        struct crew_standby *standby = &crew->list[i];
        if (fds[i].revents & POLLOUT)
            send_some(standby);
        if (fds[i].revents & ~POLLOUT)
            receive(standby);
        unsigned silence_ms = standby->has_greeted ? MOVE_SILENCE_MS_MAX : MOVE_LOGIN_MS_MAX;
        if (is_busy(standby) && now_ms >= standby->heard_ms + silence_ms)
            lose(standby, "has been silent for %u s", silence_ms / 1000);
        if (is_busy(standby) && crew->call_ms && now_ms >= begin_ms + crew->call_ms)
            lose(standby, "has not answered within %u s", crew->call_ms / 1000);
        has_work |= is_busy(standby);
    }
    return has_work;
}

static const struct crew_standby *find_lost(const struct crew *crew)
{
    for (unsigned i = 0; i < crew->count; i++)
        if (crew->list[i].fd < 0)
            return &crew->list[i];
    return NULL;
}

int crew_ask(struct crew *crew, enum dialog_kind kind, struct bytes data, struct error *error)
{
    bool needs_all = kind < DIALOG_PROGRESS, was_there[MOVE_MEMBERS_MAX];
    uint64_t begin_ms = clock_monotonic_ms();
    for (unsigned i = 0; i < crew->count; i++) {
        struct crew_standby *standby = &crew->list[i];
        struct dialog_head head = {DIALOG_MAGIC, (uint16_t)kind, (uint16_t)i, data.length};
        if (!(was_there[i] = standby->fd >= 0))
            continue;
        buffer_append(&standby->out, &head, sizeof(head));
        buffer_append(&standby->out, data.bytes, data.length);
        standby->awaited += dialog_has_reply(kind);
        standby->heard_ms = begin_ms;
        standby->is_done = !dialog_has_reply(kind);
    }
    while (turn(crew, begin_ms) && !(needs_all && find_lost(crew)))
        if (etcd_client_interrupted)
            return error_set(error, -EINTR, "interrupted");
    if (needs_all && find_lost(crew))
        return error_set(error, -EPIPE, "%s", (const char *)find_lost(crew)->reply.bytes);
    int code = 0;
    for (unsigned i = crew->count; i-- > 0;) {
        const struct crew_standby *standby = &crew->list[i];
        if (standby->fd < 0 && was_there[i])
            (void)fail(EXIT_CODE_FAILURE, "%s", (const char *)standby->reply.bytes);
        else if (standby->fd >= 0 && !standby->is_done)
            code = error_set(error, -EIO, "%s", (const char *)standby->reply.bytes);
    }
    return code;
}

int crew_agree(struct crew *crew, enum dialog_kind kind, struct bytes data,
               struct buffer *ret_reply, struct error *error)
{
    int code = crew_ask(crew, kind, data, error);
    if (code || !ret_reply)
        return code;
    const struct crew_standby *first = crew->list;
    for (const struct crew_standby *other = first + 1; other < first + crew->count; other++)
        if (bytes_compare(buffer_bytes(&first->reply), buffer_bytes(&other->reply)))
            return error_set(error, -EBADMSG,
                             "the copies on %s and %s differ: check their disks and memory",
                             first->name, other->name);
    ret_reply->length = 0;
    buffer_append(ret_reply, first->reply.bytes, first->reply.length);
    return 0;
}

bool crew_reply(const struct crew *crew, unsigned index, void *into, size_t bytes)
{
    const struct crew_standby *standby = &crew->list[index];
    memset(into, 0, bytes);
    if (!standby->is_done || standby->reply.length < bytes)
        return false;
    memcpy(into, standby->reply.bytes, bytes);
    return true;
}

/* No reply follows, so each one is lost when it has ended. */
void crew_end(struct crew *crew)
{
    uint64_t begin_ms = clock_monotonic_ms();
    crew->call_ms = MOVE_SILENCE_MS_MAX;
    for (struct crew_standby *standby = crew->list; standby < crew->list + crew->count; standby++) {
        (void)shutdown(standby->fd, SHUT_WR);
        standby->out.length = standby->sent_bytes = 0;
        standby->awaited++;
        standby->heard_ms = begin_ms;
    }
    while (turn(crew, begin_ms))
        ;
}
