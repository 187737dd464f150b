/* The variable that a process reads in place of the configuration file, unless it is empty: the content
 * that the supervisor has accepted, in base64 because it may be UTF-16. So a later mistake in the file
 * cannot prevent the restart after a crash. */
#pragma once

#define ACCEPTED_CONFIG_VARIABLE "CONURE_ACCEPTED_YAML"
