/* The conditions of this node (proto/status/conditions.h) as one front end sees them: those that raftd
 * has reported, and its own. */
#pragma once

#include "httpd/backend/status/collector.h"

uint32_t front_conditions(const struct front *front);
/* For probes and alarms, which have just asked the daemons in `needs`. Their replies replace what was known
 * of them, and a daemon that was not asked has no conditions. */
uint32_t front_conditions_after(const struct front *front, const struct node_status *node,
                                unsigned needs);
/* For /status and /metrics. A daemon that is connected, but has not replied, is not down. */
uint32_t front_conditions_to_report(const struct front *front, const struct node_status *node);
/* The condition that `health_text` explains, or 0. */
uint32_t front_condition_of_store(const struct store_status *store);
