/* Reads the keys of a snapshot backup for `import`, and verifies the file as a restore does. */
#pragma once

#include "repl/commands/import/import_entry.h"

/* Calls `fn` in the order of the keys, for those that begin with `only`, but not before the whole file is
 * verified. *ret_keys counts the other keys, too. Returns 0, a negative errno with an error, or the first
 * result of `fn` that is not 0. */
int import_backup_read(FILE *file, struct bytes only,
                       int (*fn)(void *context, const struct import_entry *entry), void *context,
                       uint64_t *ret_keys, struct error *error);
