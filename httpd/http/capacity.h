/* How many connections a node takes: connections_max, or what its memory and descriptors allow. Each
 * process needs descriptors for all of them, because it may get them all. */
#pragma once

#include "common/config/config.h"

/* Fails if the hard limit of open files is too low for this configuration. */
int capacity_check(const struct config *config, struct error *error);
/* The same, and raises the soft limit as far as needed. The reserve is that of admission.h. */
int capacity_take(const struct config *config, unsigned *ret_connections_max,
                  unsigned *ret_reserve_max, struct error *error);
