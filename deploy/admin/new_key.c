#include "deploy/admin/new_key.h"

#include "common/config/cluster_key.h"
#include "common/config/token_text.h"
#include "common/error.h"
#include "deploy/admin/base/fail.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

static int write_line(const char *line, int words_count, char **words)
{
    const char *path = words_count > 1 ? words[1] : "standard output";
    if (words_count > 2)
        return fail(EXIT_CODE_USAGE, "%s: use at most one file name", words[0]);
    int fd =
        words_count > 1 ? open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600) : STDOUT_FILENO;
    if (fd < 0 && errno == EEXIST)
        return fail(EXIT_CODE_FAILURE, "%s: File exists; use that secret, or name another file",
                    path);
    if (fd < 0)
        return fail(EXIT_CODE_FAILURE, "%s: %s", path, strerror(errno));
    ssize_t length = (ssize_t)strlen(line);
    bool is_written = write(fd, line, (size_t)length) == length;
    if (close(fd) < 0 || !is_written)
        return fail(EXIT_CODE_FAILURE, "%s: the secret cannot be written", path);
    return EXIT_CODE_OK;
}

int new_key_run(const struct config *config, int words_count, char **words)
{
    char line[CLUSTER_KEY_LINE_BYTES];
    (void)config;
    cluster_key_generate(line);
    return write_line(line, words_count, words);
}

int new_token_run(const struct config *config, int words_count, char **words)
{
    char secret[TOKEN_SECRET_BYTES + 1], line[sizeof(secret) + 32];
    (void)config;
    token_text_make_secret(secret);
    snprintf(line, sizeof(line), TOKEN_TEXT_PREFIX "initial_%s\n", secret);
    return write_line(line, words_count, words);
}
