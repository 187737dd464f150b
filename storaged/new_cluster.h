/* Prepares the store of a new cluster, for conure-launch restore and recover. No daemon runs
 * meanwhile. Owner: storaged. */
#pragma once

#include "common/config/config.h"

/* Creates the store in the data directory from `source`, which is a file (restore.h) or the directory of
 * a continuous backup. `at` is the wanted moment (moment.h), or NULL for the latest one. Prints a line with its
 * index, term and number of keys. Returns the exit code. */
int new_cluster_restore(const struct config *config, const char *source, const char *at,
                        bool is_forced);

/* The same from a damaged conure.db, whose path is absolute, and the entries on standard input (salvage.h). */
int new_cluster_salvage(const struct config *config, const char *source, bool is_forced);

/* Prints the same line or the same refusals for a snapshot of etcd, but needs no data directory. */
int new_cluster_check_import(const char *source);

/* Keeps the store, which was restored from a snapshot of etcd, equal to that etcd (follow.h). Returns
 * the exit code. */
int new_cluster_follow(const struct config *config);

/* Prints a line with the index, the term and the number of keys of the store. Returns the exit code. */
int new_cluster_survey(const struct config *config);

/* Applies the entries on standard input (replay.h). Then gives the state of the store the index and term that `position` contains as "INDEX:TERM", so that
 * the log of the new cluster can begin after it. Both happen in one checkpoint, so a crash leaves the old state or the new one.
 * Returns the exit code. */
int new_cluster_begin(const struct config *config, const char *position);
