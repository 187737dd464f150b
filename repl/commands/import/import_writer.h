/* Writes the entries of an import in groups, each with one transaction. --if-absent and --dry-run compare
 * whole groups with what is stored: if a comparison fails, each half of the group is compared alone. So an
 * import that finds little to do needs few requests. */
#pragma once

#include "repl/client/session.h"
#include "repl/commands/import/import_entry.h"

struct import_item {
    size_t at, key_bytes, value_bytes; /* in import_writer.bytes: the key, then the value */
};

/* The owner sets the first four members, and frees `bytes`. */
struct import_writer {
    const struct invocation *invocation;
    const char *name;                   /* of the file */
    int (*before_group)(void *context); /* returns an exit code, which prevents the write */
    void *context;
    struct buffer bytes;
    struct import_item items[REPL_IMPORT_KEYS];
    unsigned count;
    bool is_unsorted; /* the group */
    bool has_value;   /* any key so far */
    uint64_t keys;    /* of the groups that are done: the sum of the next four */
    uint64_t written, created, changed, unchanged;
};

/* These return an exit code. The first one sends the current group if the entry does not fit into it. */
int import_writer_add(struct import_writer *writer, const struct import_entry *entry);
int import_writer_flush(struct import_writer *writer);
int import_writer_print_counts(const struct import_writer *writer);
