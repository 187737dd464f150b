/* The backup is written to FILE.partial, which gets its name when it is complete, on the disk, and
 * was read back. So FILE is never a backup that `restore` refuses, and an earlier one remains until
 * then. If a server fails, the next one begins from the start.
 *
 * Each record is also checked before it is written. That tells a damaged server from a damaged disk,
 * and it keeps the last record of an invalid backup from the standard output, which can neither be
 * read back nor begin again. */
#include "repl/commands/functions.h"

#include "common/clock.h"
#include "common/file.h"
#include "common/json_writer.h"
#include "common/progress.h"
#include "common/text.h"
#include "common/wire.h"
#include "repl/client/interrupt.h"
#include "repl/client/request.h"
#include "repl/commands/cluster/backup_sources.h"
#include "storaged/backup/check.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#define SUFFIX ".partial"

struct backup {
    const struct invocation *invocation;
    char path[LIMIT_PATH_BYTES_MAX];
    int fd; /* of the standard output if is_stream */
    bool is_stream;
    struct backup_sources sources;
    struct url_servers server; /* the current one */
    struct buffer text;        /* received, but not written yet */
    uint64_t bytes;            /* checked and written */
    struct backup_check check;
    struct error error; /* what is wrong with the answer */
    int write_code;
};

/* ---- the answer ---- */

static const char *server_name(const struct backup *backup)
{
    return backup->server.socket[0] ? backup->server.socket : backup->server.urls[0];
}

static bool is_stale(const struct backup *backup)
{
    return !backup->sources.revision_min && backup->invocation->options->stale;
}

static bool is_behind(const struct backup *backup)
{
    return backup->check.has_begun && backup->check.index < backup->sources.revision_min;
}

/* Returns 0, BACKUP_SHORT or an error. *ret_used is the length of the record. The header counts as a
 * part of the first one, so that nothing is written from a server that is behind. */
static int check_next(struct backup *backup, const uint8_t *at, size_t left, size_t *ret_used)
{
    struct backup_record record;
    size_t header = backup->check.has_begun ? 0 : BACKUP_FILE_HEADER_BYTES;
    int code = header ? backup_check_header(at, left) : 0;
    if (!code)
        code = backup_decode_record(at + header, left - header, &record, ret_used);
    if (code < 0)
        return error_set(&backup->error, code, "%s",
                         code == -EPROTO ? "the server has another version"
                                         : "the backup was damaged on its way");
    if (code)
        return code;
    *ret_used += header;
    code = backup_check_record(&backup->check, &record, &backup->error);
    if (!code && is_behind(backup))
        return error_set(&backup->error, -EAGAIN, "it has only reached revision %llu of %llu",
                         (unsigned long long)backup->check.index,
                         (unsigned long long)backup->sources.revision_min);
    return code;
}

static int write_bytes(struct backup *backup, const uint8_t *bytes, size_t length)
{
    if (!backup->is_stream)
        return file_write_at("backup.write", backup->fd, bytes, length, backup->bytes);
    while (length) {
        ssize_t written = write(backup->fd, bytes, length);
        if (written < 0 && errno != EINTR)
            return -errno;
        bytes += written > 0 ? written : 0;
        length -= written > 0 ? (size_t)written : 0;
    }
    return 0;
}

/* Writes the complete records that have arrived, and keeps the rest. */
static bool write_records(struct backup *backup)
{
    struct buffer *text = &backup->text;
    size_t checked = 0, used = 0;
    int code = 0;
    while (!(code = check_next(backup, text->bytes + checked, text->length - checked, &used)))
        checked += used;
    if (code != BACKUP_SHORT)
        return false;
    backup->write_code = checked ? write_bytes(backup, text->bytes, checked) : 0;
    backup->bytes += checked;
    memmove(text->bytes, text->bytes + checked, text->length - checked);
    text->length -= checked;
    return !backup->write_code;
}

static bool on_data(void *context, const char *bytes, size_t length)
{
    struct backup *backup = context;
    if (length == 0)
        return true;
    buffer_append(&backup->text, bytes, length);
    /* Each record is decoded only once, when it is probably complete. */
    size_t needed = backup->check.has_begun && backup->text.length >= BACKUP_RECORD_HEADER_BYTES
                        ? BACKUP_RECORD_HEADER_BYTES + wire_load_u32(backup->text.bytes)
                        : 0;
    if (backup->text.length < needed && needed < BACKUP_BODY_BYTES_MAX)
        return true;
    bool is_ok = write_records(backup);
    progress_show("%llu of %llu keys, %.1f MB", (unsigned long long)backup->check.keys_read,
                  (unsigned long long)backup->check.keys, (double)backup->bytes / 1e6);
    return is_ok;
}

/* ---- the file ---- */

/* The name must not replace a device such as /dev/stdout, which root could do. */
static int check_name(const struct backup *backup, const char *path)
{
    struct stat status;
    if (!path[0])
        return FAIL(backup->invocation, EXIT_CODE_USAGE, "the name of the file is empty");
    if (lstat(path, &status) == 0 && !S_ISREG(status.st_mode))
        return FAIL(backup->invocation, EXIT_CODE_FAILURE,
                    "%s exists and is not a regular file: choose another name", path);
    return EXIT_CODE_OK;
}

/* Only one command may write the file. Another one may have renamed it since it was opened. */
static bool lock_file(const struct backup *backup)
{
    struct stat opened, named;
    return flock(backup->fd, LOCK_EX | LOCK_NB) == 0 && fstat(backup->fd, &opened) == 0 &&
           lstat(backup->path, &named) == 0 && opened.st_ino == named.st_ino;
}

static int open_file(struct backup *backup, const char *path)
{
    int length = snprintf(backup->path, sizeof(backup->path), "%s" SUFFIX, path);
    int code = length < 0 || (size_t)length >= sizeof(backup->path) ? -ENAMETOOLONG : 0;
    if (!code)
        code = file_open("backup.open", backup->path, O_WRONLY | O_CREAT | O_NOFOLLOW, 0600,
                         &backup->fd);
    if (!code && fchmod(backup->fd, 0600) < 0) { /* a killed command may have left it */
        code = -errno;
        file_close(backup->fd);
    }
    if (code)
        return FAIL(backup->invocation, EXIT_CODE_FAILURE, "cannot create %s: %s", backup->path,
                    strerror(-code));
    if (lock_file(backup))
        return EXIT_CODE_OK;
    file_close(backup->fd);
    return FAIL(backup->invocation, EXIT_CODE_FAILURE, "another command is writing %s",
                backup->path);
}

static int fail_to_write(const struct backup *backup, int code)
{
    return FAIL(backup->invocation, EXIT_CODE_FAILURE, "cannot write %s: %s", backup->path,
                strerror(-code));
}

/* The file was synced, so the kernel can drop its pages, and they come from the disk. */
static int read_back(const struct backup *backup)
{
    struct backup_check check = {.skips_unknown = true};
    struct error error;
    (void)posix_fadvise(backup->fd, 0, 0, POSIX_FADV_DONTNEED);
    FILE *in = fopen(backup->path, "re");
    int code =
        in ? backup_check_file(&check, in, &error) : error_set_errno(&error, -errno, "cannot open");
    if (in)
        (void)fclose(in);
    return code ? FAIL(backup->invocation, EXIT_CODE_FAILURE,
                       "%s does not read back as it was written, so check its disk: %s",
                       backup->path, error.text)
                : EXIT_CODE_OK;
}

static int finish_file(struct backup *backup, const char *path)
{
    int code = file_sync("backup.finish", backup->fd);
    if (!code && read_back(backup))
        return EXIT_CODE_FAILURE;
    if (!code)
        code = file_rename("backup.finish", backup->path, path);
    if (!code)
        code = file_sync_name("backup.finish", path);
    return code ? FAIL(backup->invocation, EXIT_CODE_FAILURE, "cannot write %s: %s", path,
                       strerror(-code))
                : EXIT_CODE_OK;
}

/* ---- the servers ---- */

static enum client_result download(struct backup *backup, struct client_request *request,
                                   struct error *error)
{
    assert(!backup->is_stream || !backup->bytes);
    backup->text.length = 0;
    backup->bytes = 0;
    backup->error.text[0] = '\0';
    backup->check = (struct backup_check){.skips_unknown = true};
    backup->write_code = backup->is_stream ? 0 : file_resize("backup.write", backup->fd, 0);
    return backup->write_code ? CLIENT_FAILED : request_send(backup->invocation, request, error);
}

/* A response that has begun cannot carry an error, but the node knows if it is damaged. */
static void explain_break(const struct backup *backup)
{
    const struct exchange_answer *answer = &backup->invocation->session->client.answer;
    struct client_request request = {
        .method = "GET", .path = "/readyz", .servers = &backup->server};
    struct error error;
    if (request_send(backup->invocation, &request, &error) != CLIENT_ANSWERED ||
        answer->status != 503)
        return;
    client_describe_failure(answer, &error);
    (void)FAIL(backup->invocation, EXIT_UNAVAILABLE, "%s: %s", server_name(backup), error.text);
}

/* Prints why the current server has not provided a backup, and returns the exit code. */
static int receive_from_server(struct backup *backup)
{
    const struct invocation *invocation = backup->invocation;
    const struct exchange_answer *answer = &invocation->session->client.answer;
    struct error error = {""};
    struct client_request request = {.method = "GET",
                                     .path = is_stale(backup) ? "/backup?stale=true" : "/backup",
                                     .servers = &backup->server,
                                     .on_data = on_data,
                                     .on_data_context = backup};
    uint64_t until_ms = clock_monotonic_ms() + REPL_BACKUP_WAIT_MS;
    enum client_result result;
    do
        result = download(backup, &request, &error);
    while (is_behind(backup) && clock_monotonic_ms() < until_ms && request_pause());
    if (backup->write_code)
        return fail_to_write(backup, backup->write_code);
    if (backup->error.text[0])
        return FAIL(invocation, is_behind(backup) ? EXIT_UNAVAILABLE : EXIT_CODE_FAILURE, "%s: %s",
                    server_name(backup), backup->error.text);
    if (result == CLIENT_ANSWERED && answer->status >= 403) {
        client_describe_failure(answer, &error);
        return FAIL(invocation, outcome_exit_code(answer->status), "%s: %s", server_name(backup),
                    error.text);
    }
    int exit_code = request_check(invocation, &request, result, &error);
    if (result == CLIENT_UNAVAILABLE && backup->bytes && !answer->is_silent)
        explain_break(backup);
    if (!exit_code && (!backup->check.is_complete || backup->text.length))
        return FAIL(invocation, EXIT_CODE_FAILURE, "%s: the server's answer is incomplete",
                    server_name(backup));
    return exit_code;
}

/* The exit code is EXIT_UNAVAILABLE only if that is the reason for each server. */
static int receive(struct backup *backup)
{
    int exit_code = EXIT_UNAVAILABLE;
    backup->sources = backup_sources_find(backup->invocation);
    if (!backup->sources.revision_min && !backup->invocation->options->stale &&
        backup_sources_have_data(&backup->sources))
        return FAIL(backup->invocation, EXIT_UNAVAILABLE,
                    "no listed server has a quorum, so its data may lack acknowledged writes: "
                    "nothing was saved. To save the most recent copy anyway, add --stale");
    while (backup_sources_next(backup->invocation, &backup->sources, &backup->server)) {
        int result = receive_from_server(backup);
        if (!result || backup->write_code || interrupt_requested)
            return result;
        if (exit_code == EXIT_UNAVAILABLE)
            exit_code = result;
        if (backup->is_stream && backup->bytes)
            return FAIL(backup->invocation,
                        backup->invocation->options->servers.count > 1 ? EXIT_CODE_FAILURE : result,
                        "the output is incomplete");
    }
    return exit_code;
}

/* ---- the command ---- */

static int print_summary(const struct backup *backup, const char *path)
{
    struct buffer text = {0};
    char time[32];
    if (is_stale(backup))
        (void)FAIL(backup->invocation, EXIT_CODE_OK,
                   "warning: no listed server has a quorum, so this is only the copy of %s, which "
                   "may lack acknowledged writes",
                   server_name(backup));
    text_format_time(backup->check.time_ms, time);
    if (backup->invocation->options->json)
        JSON_LINE(&text, "revision", backup->check.index, "keys", backup->check.keys, "bytes",
                  backup->bytes, "stale", is_stale(backup));
    else
        buffer_printf(&text, "%s: %llu keys as of revision %llu%s%s\n", path,
                      (unsigned long long)backup->check.keys,
                      (unsigned long long)backup->check.index, backup->check.time_ms ? ", " : "",
                      backup->check.time_ms ? time : "");
    if (!backup->is_stream)
        return print_result(backup->invocation, &text);
    progress_end();
    (void)!fwrite(text.bytes, 1, text.length, stderr);
    buffer_free(&text);
    return EXIT_CODE_OK;
}

static int write_stream(struct backup *backup)
{
    if (isatty(STDOUT_FILENO))
        return FAIL(backup->invocation, EXIT_CODE_USAGE,
                    "a backup is not text: name a file, or send the output to a program");
    snprintf(backup->path, sizeof(backup->path), "standard output");
    backup->fd = STDOUT_FILENO;
    backup->is_stream = true;
    int exit_code = receive(backup);
    buffer_free(&backup->text);
    int code = exit_code ? 0 : file_sync("backup.finish", backup->fd);
    if (code && code != -EINVAL && code != -EROFS) /* a pipe or a socket cannot be synced */
        return fail_to_write(backup, code);
    return exit_code ? exit_code : print_summary(backup, backup->path);
}

int command_backup(const struct invocation *invocation)
{
    struct backup backup = {.invocation = invocation};
    const char *path = invocation->words[1].bytes;
    if (session_is_dash(invocation, 1))
        return write_stream(&backup);
    int exit_code = check_name(&backup, path);
    if (!exit_code)
        exit_code = open_file(&backup, path);
    if (exit_code)
        return exit_code;
    exit_code = receive(&backup);
    if (!exit_code)
        exit_code = finish_file(&backup, path);
    if (exit_code)
        (void)file_unlink("backup.remove", backup.path);
    file_close(backup.fd);
    buffer_free(&backup.text);
    return exit_code ? exit_code : print_summary(&backup, path);
}
