/* How the node was started, so that the doctor also knows settings that are in no file. .invocation
 * has strings that end with NUL: the working directory, the variables with settings, an empty string,
 * and the arguments. */
#pragma once

#include "common/config/config.h"

/* The first two functions work in the data directory. */

/* `directory_fd` is the working directory at the start. A failure is ignored, because a node must start
 * also on a full disk. */
void invocation_save(int directory_fd, char **argv);
/* Reads the configuration as the same start would do now. -ENOENT: no start is known, or it was one
 * with another data directory, of which this is a copy. Other errors: as config_load. */
int invocation_load(struct config *ret_config, struct error *error);

/* Whether the data in `directory` is known to belong to another setup than the configuration `file`: it
 * was last started without seeds, and with no file or with another one that still leads to it. */
bool invocation_is_unrelated(const char *directory, const char *file);
