#include "storaged/archive/writer.h"

#include "common/clock.h"
#include "common/config/backup_dir.h"
#include "common/config/owners.h"
#include "common/process/helper.h"
#include "common/process/inherit.h"
#include "common/process/sandbox.h"

#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#define NAME "conure-backup"
#define POLL_MS 100

/* One end of a socket pair. */
struct channel {
    int fd;
    uint64_t began_ms; /* of the current step */
    _Atomic bool has_deadline;
};

struct archive_writer {
    const struct config *config;
    pid_t spawner;
    int spawner_fd;
    struct channel channel; /* to the current writer */
    bool has_timed_out;
};

struct result {
    int code;
    bool keeps_entries, forgets, has_made_space;
    struct error error;
    struct archive_disk disk;
};

/* ---- both ends ---- */

/* Sends with POLLOUT, and receives with POLLIN. */
static int transfer(struct channel *channel, short direction, void *bytes, size_t length)
{
    for (char *at = bytes; length;) {
        ssize_t count = direction == POLLIN
                            ? recv(channel->fd, at, length, MSG_DONTWAIT)
                            : send(channel->fd, at, length, MSG_DONTWAIT | MSG_NOSIGNAL);
        if (count > 0) {
            at += count;
            length -= (size_t)count;
            continue;
        }
        if (!count || errno != EAGAIN)
            return -EPIPE;
        if (channel->has_deadline && clock_monotonic_ms() >= channel->began_ms + ARCHIVE_SILENT_MS)
            return -ETIMEDOUT;
        (void)poll(&(struct pollfd){.fd = channel->fd, .events = direction}, 1,
                   channel->began_ms ? POLL_MS : -1);
    }
    return 0;
}

static int transfer_buffers(struct channel *channel, short direction, struct archive_step *step)
{
    if (step->opens)
        return 0;
    int code = transfer(channel, direction, step->entries.bytes, step->entries.length);
    return code ? code : transfer(channel, direction, step->chunk.bytes, step->chunk.length);
}

static struct archive_disk closed_disk(const struct config *config)
{
    return (struct archive_disk){.backup_dir = config->backup_dir,
                                 .node_id = config->node_id,
                                 .bytes_max = config->backup_bytes_max};
}

/* ---- the writer and the spawner ---- */

static struct buffer resized(struct buffer buffer, size_t length)
{
    buffer.length = 0;
    (void)buffer_reserve(&buffer, length + 1);
    buffer.length = length;
    return buffer;
}

/* The pointers that arrive are those of storaged. */
static int receive_step(struct channel *channel, struct archive_step *step)
{
    struct buffer entries = step->entries, chunk = step->chunk;
    int code = transfer(channel, POLLIN, step, sizeof(*step));
    if (code)
        return code;
    step->entries = resized(entries, step->entries.length);
    step->chunk = resized(chunk, step->chunk.length);
    step->end.configuration.bytes = step->configuration;
    return transfer_buffers(channel, POLLIN, step);
}

static int enter_sandbox(const struct config *config, struct error *error)
{
    int code = sandbox_enter("backup", NULL, config->backup_dir, error);
    return code ? error_set_errno(error, code, "cannot use backup_dir %s", config->backup_dir)
                : backup_dir_check(config, ".", error);
}

static void serve(const struct config *config)
{
    static struct archive_step step;
    struct channel channel = {.fd = HELPER_FD};
    struct result result = {.disk = closed_disk(config)};
    struct error refusal = {""}, owner = {""};
    int refused = enter_sandbox(config, &refusal);
    while (!receive_step(&channel, &step)) {
        result.code = refused ? refused : archive_step_run(&step, &result.disk);
        result.error = refused ? refusal : step.error;
        if (result.code == -EACCES && owners_check_backup(config, geteuid(), &owner))
            (void)error_set(&result.error, 0, "Permission denied: %s", owner.text);
        result.keeps_entries = step.entries.length > 0;
        result.forgets = step.forgets;
        result.has_made_space = !refused && step.has_made_space;
        if (transfer(&channel, POLLOUT, &result, sizeof(result)) || refused)
            break;
    }
    archive_disk_close(&result.disk);
    _exit(EXIT_CODE_OK);
}

/* Has no sandbox, so it takes nothing from storaged but the socket for the next writer. */
static void spawn_writers(const struct config *config)
{
    for (int fd; (fd = inherit_receive_fd(HELPER_FD)) >= 0;) {
        pid_t pid = helper_fork(NAME, fd);
        if (!pid)
            serve(config);
        if (pid > 0)
            (void)TEMP_FAILURE_RETRY(waitpid(pid, NULL, 0));
    }
    _exit(EXIT_CODE_OK);
}

/* ---- storaged ---- */

/* The previous writer exits when its socket is closed. */
static int replace_writer(struct archive_writer *writer)
{
    int fds[2];
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, fds) < 0)
        return -errno;
    (void)close(writer->channel.fd);
    writer->channel.fd = fds[0];
    inherit_send_fd(writer->spawner_fd, fds[1]); /* otherwise the first transfer fails */
    (void)close(fds[1]);
    return 0;
}

int archive_writer_run(struct archive_writer *writer, struct archive_step *step,
                       struct archive_disk *disk)
{
    struct channel *channel = &writer->channel;
    struct result result;
    channel->began_ms = clock_monotonic_ms();
    int code = writer->has_timed_out ? -ETIMEDOUT : step->opens ? replace_writer(writer) : 0;
    code = code ? code : transfer(channel, POLLOUT, step, sizeof(*step));
    code = code ? code : transfer_buffers(channel, POLLOUT, step);
    code = code ? code : transfer(channel, POLLIN, &result, sizeof(result));
    if (code) {
        writer->has_timed_out = code == -ETIMEDOUT;
        *disk = closed_disk(writer->config);
        step->has_made_space = false;
        if (code == -EPIPE)
            return error_set(&step->error, code,
                             NAME " has ended: if this lasts, run conure-launch restart storaged");
        return error_set_errno(&step->error, code, "cannot use backup_dir %s", disk->backup_dir);
    }
    *disk = result.disk;
    step->error = result.error;
    step->forgets = result.forgets;
    step->has_made_space = result.has_made_space;
    if (!result.keeps_entries)
        buffer_clear(&step->entries, 2 * (size_t)ARCHIVE_STEP_BYTES);
    return result.code;
}

void archive_writer_hurry(struct archive_writer *writer)
{
    writer->channel.has_deadline = true;
}

int archive_writer_new(struct archive_writer **ret_writer, const struct config *config,
                       struct error *error)
{
    int fd = -1;
    pid_t pid = helper_start(NAME, &fd);
    if (!pid)
        spawn_writers(config);
    if (pid < 0)
        return error_set_errno(error, pid, "cannot start " NAME);
    *ret_writer = memory_new(sizeof(**ret_writer));
    **ret_writer = (struct archive_writer){config, pid, fd, {.fd = -1}};
    return 0;
}

/* The writer only has to delete an unfinished base copy, which the next start would do too. */
void archive_writer_free(struct archive_writer *writer)
{
    if (!writer)
        return;
    (void)close(writer->channel.fd);
    (void)helper_finish(writer->spawner, writer->spawner_fd, 5 * POLL_MS);
    free(writer);
}
