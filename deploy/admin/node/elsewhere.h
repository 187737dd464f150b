/* Finds out whether data_dir is empty only because the data of the node lies elsewhere. Such a node would
 * found an empty cluster, or confirm to its seeds that none exists (invariant 29).
 *
 * Nothing outside data_dir records where the data was, so only two causes can be seen: the data is in
 * another meaning of {state_dir} (common/config/places.h), or on a volume that is not mounted. */
#pragma once

#include "common/config/config.h"

/* Both return 0, or a negative errno with a text that names the remedy. */
int elsewhere_check_mount(const struct config *config, struct error *error);
/* Includes the first check. */
int elsewhere_check(const struct config *config, struct error *error);
