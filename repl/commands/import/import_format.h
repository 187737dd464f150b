/* The values of `import --format`, and what the name or the first bytes of a file say about its format. */
#pragma once

#include "repl/commands/import/import_document.h"

#define IMPORT_FORMATS                                                                             \
    "json, yaml, env, properties, csv, export or consul; TOML and INI are not supported"
#define IMPORT_CONTINUOUS                                                                          \
    "restore its folder with conure-launch restore, and import the output of conure-storaged "     \
    "--dump"

struct import_format {
    const char *name;
    enum : uint8_t { IMPORT_SETTINGS, IMPORT_CSV, IMPORT_EXPORT, IMPORT_CONSUL } kind;
    const char *files;    /* an extended regular expression for the paths of such files */
    import_parser *parse; /* of settings */
    bool has_documents;   /* of which --document selects one */
};

/* These return nullptr if no format matches. */
const struct import_format *import_format_named(const char *name);
const struct import_format *import_format_of_path(const char *path);

/* If a file that begins with these bytes cannot be imported, says what to do instead. Otherwise nullptr. */
const char *import_format_refusal(struct bytes head);
