/* The command line of conure-launch. If it has a command, conure-admin takes over. */
#pragma once

#include "common/config/config.h"

extern const struct config_program launch_program;

/* Returns the index of the command, or argc if there is none. Flags of the configuration and of
 * `program` may precede it. */
int command_find(const struct config_program *program, int argc, char **argv);
/* Replaces this process with the conure-admin in its directory. If that fails, prints the reason
 * and returns the exit code. */
int command_execute(char **argv);
