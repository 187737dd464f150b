/* Reads etcd's settings from its configuration file (YAML or JSON), a pod manifest, a file of
 * variables, or a systemd unit. The content says which it is. */
#pragma once

#include "deploy/admin/from_etcd/settings.h"

/* Adds to the settings. Returns 0, or a negative errno with a text that lacks the path. */
int files_read(struct settings *settings, const char *path, struct error *error);
