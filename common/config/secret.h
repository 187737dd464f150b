/* Files with keys, which only certain users may read. */
#pragma once

#include "common/error.h"

#include <stdbool.h>
#include <stddef.h>
#include <sys/stat.h>

/* -EINVAL with a line that begins with `name` and `path` if too many users may access the file. Its group
 * may read it if the file belongs to root: so Kubernetes and systemd deliver it to a node that does not run
 * as root. With `any_group`, the owner does not matter. */
int secret_check(const char *name, const char *path, const struct stat *status, bool any_group,
                 struct error *error);

struct secret_text {
    const char *name, *path; /* the configuration key, and its value */
    char *text;              /* receives the text, as in text_file_load */
    size_t bytes_max;        /* of `text` */
    size_t length;
    struct stat status;
};

/* Reads a regular file that passes secret_check. -EINVAL with a line. */
int secret_read(struct secret_text *file, struct error *error);
