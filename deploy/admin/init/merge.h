/* Updates a YAML file that the operator may have edited, and keeps its other settings, its comments
 * and its kind of line breaks.
 *
 * It works on lines, because a YAML parser drops comments. A setting begins with its key in the
 * first column, and ends before the next such line. Other layouts are refused. */
#pragma once

#include "common/buffer.h"
#include "common/error.h"

struct merge {
    const char *path;
    /* What init would write to a new file, with each setting in one line. Those that the file lacks
     * are appended. */
    const char *fresh;
    /* Keys, each between spaces. These get the fresh value, if there is one. */
    const char *replaced;
    const char *outdated;   /* likewise; but without a fresh value, these are removed */
    struct buffer *changes; /* gets a line for each setting that is written or removed */
};

/* Appends the new content, which is `fresh` if the file does not exist. Errors: negative errno with a
 * line. */
int merge_file(const struct merge *merge, struct buffer *into, struct error *error);
