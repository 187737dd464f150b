#include "common/config/secret.h"

#include "common/text_file.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

int secret_check(const char *name, const char *path, const struct stat *status, bool any_group,
                 struct error *error)
{
    mode_t forbidden = any_group             ? S_IRWXO
                       : status->st_uid == 0 ? S_IRWXO | S_IWGRP | S_IXGRP
                                             : S_IRWXO | S_IRWXG;
    if (!(status->st_mode & forbidden))
        return 0;
    const char *word = error_word(path);
    if (status->st_uid == geteuid() || geteuid() == 0)
        return error_set(error, -EINVAL, "%s %s: other users may access it: use chmod 600 %s", name,
                         path, word);
    return error_set(error, -EINVAL,
                     "%s %s: other users may access it: use chmod 440, with root as the owner and "
                     "the group of the node, or run as root: chown %u %s && chmod 600 %s",
                     name, path, geteuid(), word, word);
}

static int read_text(int fd, struct secret_text *file, struct error *error)
{
    if (!S_ISREG(file->status.st_mode))
        return error_set(error, -EINVAL, "%s %s: not a file", file->name, file->path);
    int code = secret_check(file->name, file->path, &file->status, false, error);
    if (code)
        return code;
    struct error reason;
    code = text_file_load(fd, file->text, file->bytes_max, &file->length, &reason);
    return code ? error_set(error, code, "%s %s: %s", file->name, file->path, reason.text) : 0;
}

int secret_read(struct secret_text *file, struct error *error)
{
    int fd = open(file->path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    int code = fd < 0 || fstat(fd, &file->status) < 0 ? -errno : 0;
    if (code)
        (void)error_explain(
            error, error_set_errno(error, code, "cannot open %s %s", file->name, file->path),
            file->path);
    else
        code = read_text(fd, file, error);
    if (fd >= 0)
        (void)close(fd);
    return code ? -EINVAL : 0;
}
