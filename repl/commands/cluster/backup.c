/* The backup is written to FILE.partial, which gets its name when it is complete, checked and on the
 * disk. So FILE is never an incomplete backup, and an earlier one remains until then. If the
 * connection breaks, another server begins from the start; on the standard output, this is an error. */
#include "repl/commands/functions.h"

#include "common/clock.h"
#include "common/file.h"
#include "common/text.h"
#include "common/wire.h"
#include "proto/contracts/backup_file.h"
#include "repl/client/request.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#define SUFFIX ".partial"
#define PROGRESS_MS 200u

struct backup {
    const struct invocation *invocation;
    char path[LIMIT_PATH_BYTES_MAX];
    int fd; /* of the standard output if is_stream */
    bool is_stream;
    struct buffer text; /* received, but not checked yet */
    uint64_t bytes;     /* checked and written */
    bool has_header, has_trees, is_complete;
    uint64_t revision, keys, time_ms, keys_done;
    struct error error; /* what is wrong with the answer or the disk */
    bool shows_progress;
    uint64_t progress_ms; /* when it was printed last */
};

/* ---- progress ---- */

static void show_progress(struct backup *backup, const char *end)
{
    uint64_t now_ms = clock_monotonic_ms();
    if (!backup->shows_progress || (!end[0] && now_ms < backup->progress_ms + PROGRESS_MS))
        return;
    backup->progress_ms = now_ms;
    fprintf(stderr, "\r%llu of %llu keys, %.1f MB %s", (unsigned long long)backup->keys_done,
            (unsigned long long)backup->keys, (double)backup->bytes / 1e6, end);
}

/* ---- the answer ---- */

static void read_begin(struct backup *backup, const struct backup_record *record)
{
    struct wire_reader body = wire_reader_of(record->body, record->body_bytes);
    backup->revision = wire_get_u64(&body);
    (void)wire_get_u64(&body); /* the term */
    backup->keys = wire_get_u64(&body);
    backup->time_ms = wire_get_u64(&body);
}

/* An empty chunk separates the keys from other records (storaged/offline/restore.h). */
static void count_keys(struct backup *backup, const struct backup_record *record)
{
    uint32_t count = record->body_bytes >= 8 ? wire_load_u32(record->body + 4) : 0;
    backup->has_trees = backup->has_trees || count == 0;
    backup->keys_done += backup->has_trees ? 0 : count;
}

/* Returns 0, BACKUP_SHORT or an error. *ret_used is the length of the header or record. */
static int check_next(struct backup *backup, const uint8_t *at, size_t left, size_t *ret_used)
{
    struct backup_record record;
    if (!backup->has_header) {
        int code = backup_check_header(at, left);
        backup->has_header = code == 0;
        *ret_used = BACKUP_FILE_HEADER_BYTES;
        return code;
    }
    int code = backup_decode_record(at, left, &record, ret_used);
    if (code)
        return code;
    if (record.kind == BACKUP_BEGIN)
        read_begin(backup, &record);
    else if (record.kind == BACKUP_RECORDS)
        count_keys(backup, &record);
    backup->is_complete = record.kind == BACKUP_END;
    return 0;
}

static void fail_answer(struct backup *backup, int code)
{
    (void)error_set(&backup->error, code, "%s",
                    code == -EPROTO ? "the server has another version"
                                    : "the backup was damaged on its way");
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
    if (code != BACKUP_SHORT) {
        fail_answer(backup, code);
        return false;
    }
    code = checked ? write_bytes(backup, text->bytes, checked) : 0;
    if (code)
        (void)error_set_errno(&backup->error, code, "cannot write %s", backup->path);
    backup->bytes += checked;
    memmove(text->bytes, text->bytes + checked, text->length - checked);
    text->length -= checked;
    return !code;
}

static bool on_data(void *context, const char *bytes, size_t length)
{
    struct backup *backup = context;
    if (length == 0 && backup->is_stream && backup->bytes)
        (void)error_set(&backup->error, -EPIPE,
                        "the connection broke, so the output is incomplete");
    if (backup->error.text[0])
        return false;
    if (length == 0) { /* a new answer */
        backup->text.length = 0;
        backup->bytes = backup->keys_done = 0;
        backup->has_header = backup->has_trees = backup->is_complete = false;
        return true;
    }
    buffer_append(&backup->text, bytes, length);
    /* Each record is decoded only once, when it is probably complete. */
    size_t needed = backup->has_header && backup->text.length >= BACKUP_RECORD_HEADER_BYTES
                        ? BACKUP_RECORD_HEADER_BYTES + wire_load_u32(backup->text.bytes)
                        : 0;
    if (backup->text.length < needed && needed < BACKUP_BODY_BYTES_MAX)
        return true;
    bool is_ok = write_records(backup);
    show_progress(backup, "");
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

static int finish_file(struct backup *backup, const char *path)
{
    int code = file_resize("backup.finish", backup->fd, backup->bytes);
    if (!code)
        code = file_sync("backup.finish", backup->fd);
    if (!code)
        code = file_rename("backup.finish", backup->path, path);
    if (!code)
        code = file_sync_name("backup.finish", path);
    return code ? FAIL(backup->invocation, EXIT_CODE_FAILURE, "cannot write %s: %s", path,
                       strerror(-code))
                : EXIT_CODE_OK;
}

/* ---- the command ---- */

static int receive(struct backup *backup)
{
    struct error error = {""};
    struct client_request request = {
        .method = "GET", .path = "/backup", .on_data = on_data, .on_data_context = backup};
    enum client_result result = request_send(backup->invocation, &request, &error);
    if (backup->error.text[0])
        return FAIL(backup->invocation, EXIT_CODE_FAILURE, "%s", backup->error.text);
    int exit_code = request_check(backup->invocation, &request, result, &error);
    if (!exit_code && (!backup->is_complete || backup->text.length))
        exit_code =
            FAIL(backup->invocation, EXIT_CODE_FAILURE, "the server's answer is incomplete");
    if (!exit_code)
        show_progress(backup, "\n");
    return exit_code;
}

static int print_summary(const struct backup *backup, const char *path)
{
    struct buffer text = {0};
    char time[32];
    text_format_time(backup->time_ms, time);
    if (backup->invocation->options->json)
        buffer_printf(&text, "{\"revision\":%llu,\"keys\":%llu,\"bytes\":%llu}\n",
                      (unsigned long long)backup->revision, (unsigned long long)backup->keys,
                      (unsigned long long)backup->bytes);
    else
        buffer_printf(&text, "%s: %llu keys as of revision %llu%s%s\n", path,
                      (unsigned long long)backup->keys, (unsigned long long)backup->revision,
                      backup->time_ms ? ", " : "", backup->time_ms ? time : "");
    if (!backup->is_stream)
        return print_result(backup->invocation, &text);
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
    return exit_code ? exit_code : print_summary(backup, backup->path);
}

int command_backup(const struct invocation *invocation)
{
    struct backup backup = {.invocation = invocation, .shows_progress = isatty(STDERR_FILENO)};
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
