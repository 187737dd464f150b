/* Whether this node would create a new cluster if it started now. `restore --if-new` restores only
 * then: after the loss of a disk, an old backup must not become a second cluster.
 *
 * The rule is that of raftd/formation/formation.h. The node does not run yet, so it recognizes itself
 * among the seeds by its advertised HTTP address. */
#pragma once

#include "common/config/config.h"

enum founder_outcome { FOUNDER_IS_NOT = 1 };

/* Waits until enough seeds respond. Returns 0 if the node would create the cluster; FOUNDER_IS_NOT
 * with the reason in `reason`; or a negative errno with a text. */
int founder_check(const struct config *config, struct error *reason);
