/* Finds files that a node cannot use because they belong to another user, for example after it ran as
 * root. Such a file need not be one that the node uses, so it is no reason to refuse a start. */
#pragma once

#include "common/config/config.h"

#include <sys/types.h>

/* Looks at everything in `data_dir`, and at backup_dir if that is local (backup_dir.h). `user` runs
 * the node. Returns 0, or -EACCES with a line that names the first such file and the remedy. */
int owners_check(const struct config *config, const char *data_dir, uid_t user,
                 struct error *error);
int owners_check_data(const struct config *config, const char *data_dir, uid_t user,
                      struct error *error);
/* The same for backup_dir and the node's own folders in there. Waits for their volume. */
int owners_check_backup(const struct config *config, uid_t user, struct error *error);
