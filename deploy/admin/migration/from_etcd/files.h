/* Reads etcd's settings from its configuration file (YAML or JSON), a pod manifest, a file of
 * variables, or a systemd unit. The content says which it is. Whatever could hide a setting and is
 * not understood is refused. */
#pragma once

#include "deploy/admin/migration/from_etcd/settings.h"

/* Adds to the settings. Without files, the variables come from the environment. Returns 0, or a
 * negative errno with a text. */
int files_read(struct settings *settings, char *const *paths, size_t count, struct error *error);
/* Replaces the settings: with a configuration file, etcd ignores everything else. Errors: the same. */
int files_read_configuration(struct settings *settings, const char *path, struct error *error);
bool files_are_same(const char *one, const char *other);
