/* Makes the files in a folder equal to a set of values.
 *
 * An update first writes and syncs all changed files under temporary names. Only then does it delete
 * and rename. So a full disk, a file in the way or a signal leaves the previous state complete. Each
 * component of a path is opened relative to its parent, and never through a symbolic link. */
#pragma once

#include "common/buffer.h"
#include "common/error.h"

#include <stdbool.h>

#define PULL_FOLDER_TEMPORARY ".conure-pull." /* the beginning of temporary names */

struct pull_file {
    const char *path; /* that folder_path.h accepts */
    struct bytes value;
};

struct pull_folder {
    /* Set by the owner. */
    const char *name;
    bool deletes_others; /* not only the files of earlier updates are deleted */
    /* Set here. The owner may reset the counts. */
    uint64_t written, deleted;
    int fd;              /* between pull_folder_open and pull_folder_close */
    struct buffer owned; /* an array of allocated paths, sorted */
};

/* Creates the folder if necessary, and locks it against other pulls. -EWOULDBLOCK: one has the lock. */
int pull_folder_open(struct pull_folder *folder, struct error *error);
/* The files are sorted by their paths. -EINTR if interrupt_requested was set before anything changed. */
int pull_folder_update(struct pull_folder *folder, const struct pull_file *files, size_t count,
                       struct error *error);
void pull_folder_close(struct pull_folder *folder);
void pull_folder_free(struct pull_folder *folder);
