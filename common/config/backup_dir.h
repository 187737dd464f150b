/* Checks of backup_dir. Its volume may never respond, so nothing that a node needs may wait for it.
 * `data_dir` is a path that leads to the data directory. */
#pragma once

#include "common/config/config.h"

#define BACKUP_DIR_MS_MAX 5000     /* then a command takes the volume for silent */
#define BACKUP_DIR_EXIT_MS_MAX 500 /* for the process that has read it */

/* Whether backup_dir exists, and its path has no link and stays on the volumes of / and of the data. It
 * is then safe to access. This call never waits for another volume. */
bool backup_dir_is_local(const struct config *config, const char *data_dir);
/* Accesses backup_dir. Returns -EINVAL with a text if that is in the data directory. */
int backup_dir_check(const struct config *config, const char *data_dir, struct error *error);
