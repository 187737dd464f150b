/* Finds out whether data_dir is empty only because the data of the node lies elsewhere. Such a node would
 * found an empty cluster, or confirm to its seeds that none exists (invariant 29).
 *
 * Nothing outside data_dir records where the data was, so only these causes can be seen: the data is in
 * another meaning of {state_dir} (common/config/places.h), on a volume that is not mounted, in etcd after a
 * move that was undone (DATADIR_UNDONE_PATH), in backup_dir, or was moved aside as the manual does it. */
#pragma once

#include "common/config/config.h"
#include "proto/contracts/reasons.h"

/* Both return 0, or a negative errno with a text that names the remedy. */
int elsewhere_check_mount(const struct config *config, struct error *error);
/* Includes the first check. */
int elsewhere_check(const struct config *config, struct error *error);

/* The reason has a code if a folder DATA_DIR.old* or backup_dir may have the data of this node. An empty
 * node must then start, because that is how it rejoins its cluster, but it founds none
 * (proto/contracts/aside_file.h). */
void elsewhere_find_aside(const struct config *config, struct reason *ret_reason);
