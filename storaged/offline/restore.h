/* Creates conure.db from a backup (storaged/backup/check.h), from the output of --dump, a snapshot of
 * etcd, or another conure.db. Owner: storaged. */
#pragma once

#include "storaged/offline/tools.h"
#include "storaged/store/store.h"

struct restored {
    uint64_t index, term; /* of the state; the term is 0 if the source does not contain it */
    uint64_t keys;
    uint64_t time_ms;         /* of the last write, in ms since 1970; 0: unknown */
    uint16_t version_min;     /* that its cluster required; 0: unknown */
    size_t longest_key_bytes; /* only of a snapshot of etcd */
    char notes[768];          /* lines for the operator */
};

/* Creates the file `path` with the state of `source`. TOOLS_FAILED: the source is damaged,
 * incomplete or of no known format; no file is created. Otherwise a negative errno. */
int restore_file(const char *source, const char *path, struct restored *ret_restored,
                 struct error *error);

/* The same, but the new file is next to `source` and is removed. It gets no values from a snapshot of etcd. */
int restore_try(const char *source, struct restored *ret_restored, struct error *error);

/* Creates `path` from the output of tools_dump, with the same revisions, and prints the notes.
 * Results as restore_file. */
int restore_dump(const char *path, FILE *in, struct error *error);

/* Writes a checkpoint of a restored store that has changed. */
int restore_commit(struct store *store, struct error *error);

/* Whether the file is a backup, which restore_check can check. */
bool restore_is_backup(const char *path);
/* What the file is, if restore_file can use it although it is no conure.db: "a backup". Otherwise NULL. */
const char *restore_other_format(const char *path);
/* Reads the complete backup. Results as restore_file. */
int restore_check(const char *path, struct error *error);
