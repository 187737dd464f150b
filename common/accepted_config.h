/* The variable that a process reads in place of the configuration file, unless it is empty: the text
 * that the supervisor has accepted. So a later mistake in the file cannot prevent the restart after a
 * crash. */
#pragma once

#define ACCEPTED_CONFIG_VARIABLE "CONURE_ACCEPTED_YAML"
