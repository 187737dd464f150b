/* Finds out whether data_dir is empty only because the data of the node lies elsewhere. Such a node would
 * found an empty cluster, or confirm to its seeds that none exists (invariant 29).
 *
 * Nothing outside data_dir records where the data was, so only these causes can be seen: the data is in
 * another meaning of {state_dir} (common/config/places.h), on a volume that is not mounted, in etcd after a
 * move that was undone (DATADIR_UNDONE_PATH), or was moved aside as the manual does it. */
#pragma once

#include "common/config/config.h"

/* Both return 0, or a negative errno with a text that names the remedy. */
int elsewhere_check_mount(const struct config *config, struct error *error);
/* Includes the first check. */
int elsewhere_check(const struct config *config, struct error *error);

/* Whether a folder DATA_DIR.old* has data of this node. The node must then start, because that is how it
 * rejoins its cluster, but DATADIR_ASIDE_PATH keeps raftd from founding an empty one. */
bool elsewhere_is_aside(const struct config *config);
/* Creates or deletes that file in the working directory. Errors: a negative errno with a text. */
int elsewhere_note_aside(bool is_aside, struct error *error);
