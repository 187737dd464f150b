#include "deploy/admin/unpack.h"

#include "common/buffer.h"
#include "common/file.h"
#include "common/progress.h"
#include "deploy/admin/base/program.h"
#include "deploy/admin/node/staging.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#define INPUT "-"
#define PIPED_PATH STAGING_PATH "/piped"
#define UNPACKED_PATH STAGING_PATH "/unpacked"
#define COPY_BYTES (64u << 10)
#define POLL_US 10000u
#define TAR_MAGIC "ustar"
#define TAR_MAGIC_AT 257
#define TAR_BLOCK_BYTES 512

static const struct format {
    const char *name, *magic;
    const char *program; /* takes -dc */
    const char *by_hand;
} formats[] = {
    {"gzip", "\x1f\x8b\x08", "gzip", "gzip -dc FILE"},
    {"zip", "PK\3\4", "gzip", "unzip -p FILE MEMBER"},
    {"zstd", "\x28\xb5\x2f\xfd", "zstd", "zstd -dc FILE"},
    {"xz", "\3757zXZ", "xz", "xz -dc FILE"},
    {"bzip2", "BZh", "bzip2", "bzip2 -dc FILE"},
};

char *unpack_locate(const char *operand)
{
    if (!strcmp(operand, INPUT))
        return memory_copy_string(INPUT);
    char *path = realpath(operand, NULL);
    if (path || operand[0] != '/' || access(operand, F_OK) < 0)
        return path;
    /* A pipe, such as /dev/fd/63. Standard input may be one that this user cannot open again. */
    return memory_copy_string(strcmp(operand, "/dev/stdin") ? operand : INPUT);
}

static int copy(int from, int to)
{
    static char bytes[COPY_BYTES];
    for (uint64_t offset = 0;;) {
        ssize_t got = read(from, bytes, sizeof(bytes));
        if (got <= 0)
            return got < 0 ? -errno : offset ? 0 : -ENODATA;
        int code = file_write_at("unpack.write", to, bytes, (size_t)got, offset);
        if (code)
            return code;
        offset += (uint64_t)got;
        progress_count("MB received", offset / 1000000, 0);
    }
}

static int save_pipe(const char *path, struct error *error)
{
    bool is_input = !strcmp(path, INPUT);
    const char *name = is_input ? "standard input" : path;
    int from = STDIN_FILENO, to;
    int code = is_input ? 0 : file_open("unpack.open", path, O_RDONLY, 0, &from);
    if (code)
        return error_set_errno(error, code, "cannot open %s", name);
    if (isatty(from))
        return error_set(error, -EINVAL, "%s is a terminal: name a file, or use a pipe", name);
    code = file_open("unpack.open", PIPED_PATH, O_WRONLY | O_CREAT | O_EXCL, 0600, &to);
    if (!code) {
        code = copy(from, to);
        progress_end();
        file_close(to);
    }
    if (!is_input)
        file_close(from);
    if (code == -ENODATA)
        return error_set(error, code, "%s is empty: check the command that writes to it", name);
    return code ? error_set_errno(error, code, "cannot copy %s to the data directory", name) : 0;
}

static const struct format *find_format(int fd)
{
    char head[8] = "";
    if (pread(fd, head, sizeof(head), 0) <= 0)
        return NULL;
    for (size_t i = 0; i < sizeof(formats) / sizeof(*formats); i++)
        if (!strncmp(head, formats[i].magic, strlen(formats[i].magic)))
            return &formats[i];
    return NULL;
}

static int await_unpacked(pid_t pid)
{
    siginfo_t ended = {0};
    struct stat status;
    while (!waitid(P_PID, (id_t)pid, &ended, WEXITED | WNOHANG | WNOWAIT) && !ended.si_pid) {
        if (!stat(UNPACKED_PATH, &status))
            progress_count("MB unpacked", (uint64_t)status.st_size / 1000000, 0);
        (void)usleep(POLL_US);
    }
    progress_end();
    return program_wait(pid);
}

static int decompress(const struct format *format, const char *path, struct error *error)
{
    struct program program = {
        format->program, {format->program, "-dc"}, .input = path, .output = UNPACKED_PATH};
    pid_t pid = program_start(program, NULL, NULL);
    if (pid < 0)
        return error_set_errno(error, pid, "cannot run %s", format->program);
    int status = await_unpacked(pid);
    if (!status)
        return 0;
    bool is_missing = WIFEXITED(status) && WEXITSTATUS(status) == PROGRAM_NOT_FOUND;
    return error_set(error, -EBADMSG,
                     "the backup is compressed with %s, and %s %s. To unpack it yourself, run: "
                     "%s | conure-launch restore -",
                     format->name, format->program, is_missing ? "is not installed" : "has failed",
                     format->by_hand);
}

static int refuse_tar(const char *path, struct error *error)
{
    struct stat status;
    char magic[sizeof(TAR_MAGIC)] = "";
    int fd;
    if (file_open("unpack.open", path, O_RDONLY, 0, &fd))
        return 0;
    bool is_tar = !fstat(fd, &status) && status.st_size % TAR_BLOCK_BYTES == 0 &&
                  pread(fd, magic, strlen(TAR_MAGIC), TAR_MAGIC_AT) > 0 &&
                  !strcmp(magic, TAR_MAGIC);
    file_close(fd);
    if (!is_tar)
        return 0;
    return error_set(error, -EBADMSG,
                     "this is a tar archive. To restore the backup in it, run: tar -xOf FILE "
                     "MEMBER | conure-launch restore -");
}

int unpack(const char **path, struct error *error)
{
    struct stat status;
    int fd;
    if (!strcmp(*path, INPUT) || (!stat(*path, &status) && S_ISFIFO(status.st_mode))) {
        int code = save_pipe(*path, error);
        if (code)
            return code;
        *path = PIPED_PATH;
    }
    if (file_open("unpack.open", *path, O_RDONLY, 0, &fd))
        return 0; /* storaged reports it */
    const struct format *format = find_format(fd);
    file_close(fd);
    int code = format ? decompress(format, *path, error) : 0;
    if (format && !code) {
        (void)unlink(PIPED_PATH);
        *path = UNPACKED_PATH;
    }
    return code ? code : refuse_tar(*path, error);
}
