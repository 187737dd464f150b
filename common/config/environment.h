/* Settings from the environment. The variable of a key is its name in capitals after CONURE_, and
 * CONURE_CONFIG names the file. An empty variable counts as not set, because templates such as
 * Compose's "${NAME:-}" cannot omit one; for a list, it is the empty list.
 *
 * Other variables with this prefix are no error: Kubernetes sets some for each Service whose name
 * begins with "conure". */
#pragma once

#include "common/config/value.h"

#include <stdio.h>

/* The value for the key with this name, or for "config". NULL: not set, or empty. */
const char *environment_get(const char *name);
/* Overwrites the keys that have a variable. -EINVAL with a line that names the variable. */
int environment_read(struct config *config, struct error *error);
/* Whether an element of `environ` is one of these variables. */
bool environment_is_setting(const char *entry);
/* Removes all of these variables, for a child that must use only its flags. */
void environment_clear(void);
/* Prints a line for each variable that is ignored, but resembles that of a key. */
void environment_warn(const char *program, FILE *into);
