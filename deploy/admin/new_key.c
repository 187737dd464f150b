#include "deploy/admin/new_key.h"

#include "common/config/cluster_key.h"
#include "common/error.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

static int fail(int exit_code, const char *what, const char *why)
{
    fprintf(stderr, "conure-launch: %s: %s\n", what, why);
    return exit_code;
}

int new_key_run(const struct config *config, int words_count, char **words)
{
    (void)config;
    char line[CLUSTER_KEY_LINE_BYTES];
    const char *path = words_count > 1 ? words[1] : "standard output";
    if (words_count > 2)
        return fail(EXIT_CODE_USAGE, "new-key", "use at most one file name");
    int fd =
        words_count > 1 ? open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600) : STDOUT_FILENO;
    if (fd < 0)
        return fail(EXIT_CODE_FAILURE, path, strerror(errno));
    cluster_key_generate(line);
    ssize_t length = (ssize_t)strlen(line);
    bool is_written = write(fd, line, (size_t)length) == length;
    if (close(fd) < 0 || !is_written)
        return fail(EXIT_CODE_FAILURE, path, "the key cannot be written");
    return EXIT_CODE_OK;
}
