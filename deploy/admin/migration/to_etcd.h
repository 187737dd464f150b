/* conure-launch to-etcd: saves the cluster's last state as a snapshot of etcd, and prints the command
 * that restores it on each member. No write of an etcd client can follow the snapshot, because no
 * member serves them before or after it is saved. The node is asked through run/admin.sock. */
#pragma once

#include "common/config/config.h"

extern const struct config_program to_etcd_program;

/* Returns the exit code. */
int to_etcd_run(const struct config *config, int words_count, char **words);
