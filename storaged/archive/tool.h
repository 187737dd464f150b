/* Continuous backups on the command line, for conure-launch restore: which moments a directory
 * contains, and the store of one of them. Owner: storaged. */
#pragma once

#include "storaged/archive/restore.h"

/* `path` is a backup_dir, or the folder of one node in it. */

/* Prints the moments that can be restored. Errors: negative errno with a line. */
int archive_tool_list(const char *path, struct error *error);
/* Creates `into`, a conure.db with the state at the moment `at` (moment.h). `is_forced` is for
 * differs_file_check. Errors as above. */
int archive_tool_restore(const char *path, const char *at, bool is_forced, const char *into,
                         struct restored *ret_state, struct error *error);
