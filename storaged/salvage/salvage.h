/* Creates a store from all that can be verified in the files of a damaged node, which are only read.
 * Owner: storaged.
 *
 *   1. It chooses a commit (commit.h): the newest one, or if the log has all entries since, the one before or
 *      the empty store.
 *   2. It copies the readable records, merged with the memtable. If they have the commit's state
 *      hash, nothing is lost. Only this step reads all large values, so it may change the choice.
 *   3. It mends or drops the system records that refer to lost ones (system_parts.h).
 *   4. It applies the log (entries.h).
 *
 * The history is kept only if it is intact and nothing else is lost, because it would give wrong results. */
#pragma once

#include "common/config/config.h"
#include "storaged/offline/restore.h"

#define SALVAGE_REPORT_PATH DATADIR_STORE_PATH "/salvaged.txt"

/* Creates DATADIR_TREE_PATH from `source`, a conure.db, and `entries`, a regular file that may be empty.
 * Writes what is lost to SALVAGE_REPORT_PATH, and the beginning of that to stderr. Results as restore_file. */
int salvage_store(const struct config *config, const char *source, FILE *entries,
                  struct restored *ret_restored, struct error *error);
