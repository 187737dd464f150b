/* Creates the data of a node in such a way that a crash at any moment leaves either nothing or all of
 * it. The working directory must be the data directory, and locked.
 *
 *   restoring/   is being written, and is worthless until it is complete
 *   restored/    is complete; its directories are moved to their places
 *
 * The rename from the first name to the second one decides. Everything is in the data directory
 * itself, because that may be a disk of its own, and because the user of the node may have no
 * permission for the directory above it. */
#pragma once

#include "common/datadir.h"
#include "common/error.h"

#include <stdbool.h>

#define STAGING_PATH DATADIR_RESTORING_PATH
#define STAGING_ENTRIES_PATH STAGING_PATH "/entries" /* on their way from raftd to storaged */

/* Whether the data directory contains data of a node. */
bool staging_has_data(void);
/* The same from any working directory, and without a lock. */
bool staging_has_data_in(const char *data_dir);
/* Creates an empty directory STAGING_PATH. */
int staging_begin(struct error *error);
/* Makes its content the data of the node. */
int staging_commit(struct error *error);
/* The reverse: the data of the node becomes the content of STAGING_PATH, which must not exist. */
int staging_revoke(struct error *error);
/* Removes it. */
void staging_abandon(void);
/* Completes or removes what a crash has left. To be called before a node starts. Fails if it would start
 * without any data, because then it would create an empty cluster instead of the restored one. */
int staging_repair(struct error *error);
