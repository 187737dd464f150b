/* The values of `import --format`, and what the name or the first line of a file says about them. */
#pragma once

#include "repl/commands/import/import_document.h"

#define IMPORT_FORMATS "json, yaml, env, properties, consul or csv"

struct import_format {
    const char *name;
    import_parser *parse; /* NULL: import_json.h or import_csv.h reads it */
    const char *files;    /* an extended regular expression for the paths of such files */
    const char *lines;    /* the same for their first line that is no comment */
};

/* These return NULL if no format matches. */
const struct import_format *import_format_named(const char *name);
const struct import_format *import_format_of_path(const char *path);
/* This is only good enough for advice. It looks at the bytes that `file` has read ahead. */
const struct import_format *import_format_of_text(const struct text_file *file);
