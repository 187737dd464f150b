/* Writes the files of one command into the working directory: all of them or none, and without
 * destroying any.
 *
 *   .writing/   is being written; the next command deletes it
 *   .written/   is complete, and its files are moved to their places; the next command continues
 *   old/N/      has the files that were in these places
 *
 * The rename from the first name to the second one decides. Files are replaced one by one instead
 * of their folder, because the sandbox of a node that runs there would not see a new folder. Only
 * the owner has access to what is created. */
#pragma once

#include "common/error.h"

#include <stdbool.h>
#include <stddef.h>

struct batch {
    int code; /* of the first step that failed; later ones do nothing */
    struct error *error;
    char old[32]; /* old/N; empty: no file was superseded */
};

enum batch_outcome { BATCH_RESUMED = 1 };

/* Cleans up after an interrupted command. BATCH_RESUMED if its files are now in their places. */
int batch_repair(struct batch *batch);
void batch_add(struct batch *batch, const char *folder, const char *name, const void *bytes,
               size_t length);
/* Returns batch->code. If that was already set, it only deletes what was added. */
int batch_commit(struct batch *batch);
