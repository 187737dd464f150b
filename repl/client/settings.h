/* The settings file gives the shell its servers and credentials. Flags and variables override it.
 * The credentials and the CA belong to the servers in the file, and are not used for others. */
#pragma once

#include "repl/client/options.h"

/* Completes the options of the command line from the variables with the servers, and from the file.
 * -EINVAL or another negative errno, with a line. */
int settings_apply(struct options *options, struct error *error);
