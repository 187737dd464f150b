/* Reads the file of an import to its end, in the one format that the options, its content and its name allow.
 * It sends no request. The first rule that applies decides: the header of a backup, --format, content that has
 * exactly the form of an export or the header of CSV, and the file's name. A file with two readings is refused. */
#pragma once

#include "repl/client/session.h"
#include "repl/commands/import/import_entry.h"

struct import_sink {
    /* Gets each entry that --only selects, in the order of the file. Its key is not empty, and has no --prefix
     * yet. Returns an exit code after an error was printed, which ends the reading. */
    int (*on_entry)(void *context, const struct import_entry *entry);
    /* The file has another format after all, so the entries so far do not count. */
    void (*on_restart)(void *context);
    void *context;
};

/* `path` is nullptr for the standard input. Returns an exit code after an error was printed; then no entry
 * counts. *ret_needs_consent: a warning was printed that something in the file cannot be kept. */
int import_read(const struct invocation *invocation, const char *path,
                const struct import_sink *sink, bool *ret_needs_consent);
