/* Settings from the environment. The variable of a key is its name in capitals after CONURE_, and
 * CONURE_CONFIG names the file. An empty variable counts as not set, because templates such as
 * Compose's "${NAME:-}" cannot omit one; for a list, it is the empty list.
 *
 * Another variable with this prefix is an error only if it resembles one of these. Applications have their
 * own, and Kubernetes sets some for each Service whose name begins with "conure". */
#pragma once

#include "common/config/value.h"

/* The value for the key with this name, or for "config". NULL: not set, or empty. */
const char *environment_get(const char *name);
/* Overwrites the keys that have a variable. -EINVAL with a line that names the variable. */
int environment_read(struct config *config, struct error *error);
/* Whether an element of `environ` is one of these variables. */
bool environment_is_setting(const char *entry);
/* Removes all of these variables, for a child that must use only its flags. */
void environment_clear(void);
/* -EINVAL with a line if a variable resembles that of a key, because the node would run without it. */
int environment_check(struct error *error);
