/* Reads the settings of a running etcd from /proc. It may be in a container. */
#pragma once

#include "deploy/admin/migration/from_etcd/settings.h"

/* Finds the only etcd of this machine. Returns 0, or -ESRCH with a text if there are none or several. */
int running_find(int *ret_pid, struct error *error);
/* Its arguments, variables and configuration file. The paths of certificates and keys become ones that
 * this process can open while etcd runs. Returns 0, or a negative errno with a text. */
int running_read(int pid, struct settings *settings, struct error *error);
/* Replaces these paths by ones that last after etcd has ended. */
void running_resolve_paths(int pid, struct settings *settings);
/* Whether the file is a copy of the certificate of an etcd whose process this user can read. */
bool running_has_original(const char *path);
/* Whether its addresses mean the same for this process. */
bool running_shares_network(int pid);
