/* Reads the log of a node that does not run, for conure-launch recover and restore. */
#pragma once

#include "common/config/config.h"

/* Prints a line with the first and the last entry of the log, its term and time (in ms since 1970),
 * and the members. A second line has the cluster id and the HTTP URLs of the other members. Returns
 * the exit code. */
int survey_print(const struct config *config);

/* Prints the index of the last entry, whatever the node_id is. Returns the exit code. */
int survey_print_last(const struct config *config);

/* Writes all entries after `index`, a number in decimal, to standard output, in the format of
 * proto/contracts/backup_file.h. This includes entries of which it is unknown whether they are committed: a
 * client may have been told so. Returns the exit code. */
int survey_write_entries(const struct config *config, const char *index);

/* The same for all valid entries of a damaged log, without changing any file. If the end of the log is known,
 * an empty list follows, which begins after it. */
int survey_salvage(const struct config *config);
