/* Applies the rule of raftd/formation/formation.h to a node that does not run, before a command gives
 * it the data of a new cluster. */
#pragma once

#include "raftd/formation/formation.h"

enum founder_outcome { FOUNDER_IS_NOT = 1 };

/* Whether this node would create an empty cluster if it started now; `restore --if-new` restores only
 * then. The node recognizes itself among the seeds by its advertised HTTP address.
 *
 * Waits until enough seeds respond. Returns 0 if the node would create the cluster; FOUNDER_IS_NOT
 * with the reason in `reason`; or a negative errno with a text. */
int founder_check(const struct config *config, struct error *reason);

/* Asks each seed of own->config once. Returns 0 if none is a rival, or a negative errno with a text that
 * names the remedy. */
int founder_check_rivals(const struct formation_own *own, struct error *error);
