#include "deploy/admin/node/invocation.h"

#include "common/buffer.h"
#include "common/config/environment.h"
#include "common/file.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* Not in run/: no sandbox may write here, so a daemon cannot choose what root checks or is advised. */
#define INVOCATION_PATH ".invocation"
#define FILE_BYTES_MAX (64u << 10)
#define WORDS_MAX 512u

static void append(struct buffer *into, const char *word)
{
    buffer_append(into, word, strlen(word) + 1);
}

void invocation_save(int directory_fd, char **argv)
{
    char link[32], directory[PATH_MAX] = "";
    struct buffer text = {0};
    snprintf(link, sizeof(link), "/proc/self/fd/%d", directory_fd);
    (void)!readlink(link, directory, sizeof(directory) - 1);
    append(&text, directory);
    for (char **entry = environ; *entry; entry++)
        if (environment_is_setting(*entry))
            append(&text, *entry);
    append(&text, "");
    for (; *argv; argv++)
        append(&text, *argv);
    (void)unlink(INVOCATION_PATH);
    int fd = open(INVOCATION_PATH, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd >= 0 && write(fd, text.bytes, text.length) != (ssize_t)text.length)
        (void)unlink(INVOCATION_PATH);
    if (fd >= 0)
        (void)close(fd);
    buffer_free(&text);
}

struct invocation {
    char text[FILE_BYTES_MAX + 1];
    char *words[WORDS_MAX + 1]; /* the directory, the variables, NULL, the arguments, NULL */
    unsigned count, first_argument;
};

static bool read_invocation(struct invocation *into)
{
    size_t length = 0, at = 0;
    memset(into, 0, sizeof(*into));
    if (file_read_whole("invocation.read", INVOCATION_PATH, into->text, FILE_BYTES_MAX, &length))
        return false;
    for (size_t i = 0; i < length; i++)
        if (into->text[i] && iscntrl((unsigned char)into->text[i]))
            return false; /* a line break in a path could forge a line of the report */
    for (; at < length && into->count < WORDS_MAX; at += strlen(into->text + at) + 1) {
        bool is_separator = into->count && !into->first_argument && !into->text[at];
        into->words[into->count++] = is_separator ? NULL : into->text + at;
        if (is_separator)
            into->first_argument = into->count;
    }
    return at == length && into->first_argument && into->first_argument < into->count;
}

static bool is_same_directory(const char *path, int fd)
{
    struct stat one, other;
    return !stat(path, &one) && !fstat(fd, &other) && one.st_dev == other.st_dev &&
           one.st_ino == other.st_ino;
}

int invocation_load(struct config *ret_config, struct error *error)
{
    static const struct config_program program = {.name = "conure-launch"};
    static struct invocation start;
    char **own_variables = environ;
    int operands, data_fd = read_invocation(&start) ? open(".", O_PATH | O_CLOEXEC) : -1;
    if (data_fd < 0)
        return -ENOENT;
    (void)!chdir(start.words[0]); /* only relative paths need it */
    environ = start.words + 1;
    int code = config_load(ret_config, &program, (int)(start.count - start.first_argument),
                           start.words + start.first_argument, &operands, error);
    environ = own_variables;
    if (code)
        code = -EINVAL;
    else if (!is_same_directory(ret_config->data_dir, data_fd))
        code = -ENOENT;
    (void)!fchdir(data_fd);
    (void)close(data_fd);
    return code;
}

bool invocation_is_unrelated(const char *directory, const char *file)
{
    struct config last = {0};
    struct error error;
    int own_fd = open(".", O_PATH | O_CLOEXEC);
    if (own_fd < 0)
        return false;
    int code = chdir(directory) ? -EINVAL : invocation_load(&last, &error);
    (void)!fchdir(own_fd);
    (void)close(own_fd);
    if (code == -EINVAL || !last.node_id[0] || last.seeds_count)
        return false;
    return !last.file[0] || (!code && strcmp(last.file, file) != 0);
}
