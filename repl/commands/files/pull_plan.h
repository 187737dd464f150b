/* Compares a folder with the files that it should have. The result is what to delete, what to write,
 * and every obstacle to that. Only the temporary files of a pull that was killed are deleted here. */
#pragma once

#include "common/buffer.h"

#include <stdbool.h>

#define PULL_TEMPORARY ".conure-pull." /* the beginning of temporary names */

struct pull_file {
    const char *path; /* that folder_path.h accepts */
    struct bytes value;
};

/* One entry of an existing folder is written: a file, or a new folder with all its files. */
struct pull_step {
    const struct pull_file *files;
    size_t count;
    size_t begin, end; /* of the entry's name in the paths of the files */
    bool replaces;     /* a file */
};

struct pull_plan {
    /* Set by the owner. */
    const char *name;              /* of the folder, for messages */
    int fd;                        /* of the folder */
    const struct buffer *owned;    /* paths that are deleted if they are not wanted; NULL: all */
    const struct pull_file *files; /* sorted by their paths */
    size_t count;
    /* Set here. */
    struct buffer wanted;   /* the paths of the files (path_set.h) */
    struct buffer obsolete; /* paths to delete; those of folders end with a slash */
    struct pull_step *steps;
    size_t steps_count;
    struct buffer problems; /* lines, each followed by a NUL */
};

/* False if there are problems. */
bool pull_plan_make(struct pull_plan *plan);
/* The step for the entry whose name starts at `begin` in the path of the first of these files. */
struct pull_step pull_plan_step(const struct pull_file *files, size_t count, size_t begin);
/* Adds a problem, and returns `code`, a negative errno. reason: NULL for the description of the code. */
int pull_plan_fail(struct pull_plan *plan, int code, const char *path, const char *reason);
void pull_plan_free(struct pull_plan *plan);
