/* Finds out which conditions of the node have outlasted the grace period. The results are the level of the
 * node (the column `clients` of proto/status/conditions.def) and the state of each daemon; drain.h says
 * what follows from them. Each level and each daemon has this cycle:
 *
 *   OFF --its conditions add up to the grace period--> ON --it has healed--> OFF
 *
 * The grace period outlasts an election and the restart of a daemon, unless the restart fails.
 * A node has healed when the conditions end, or TIMEOUTS_STABLE_MS later if they may recur. So a
 * daemon that crashes in a loop is noticed, and clients do not return between two crashes.
 * Conditions raise the level only while another member may serve. */
#pragma once

#include "httpd/backend/front_state.h"

uint64_t grace_period_ms(const struct front *front);
void grace_at_turn_end(struct front *front, uint32_t conditions);
enum upstream_state grace_state_of(const struct front *front, enum upstream_peer peer);
/* Whether a daemon is down by these conditions, and the launcher has failed to start it, as on a dead disk. */
bool grace_has_failed_start(uint32_t conditions);
/* For how long a read may wait, instead of `ms`. If reads are going to be drained, that is for the rest of
 * the grace period, and from then on just long enough for a node that can still serve them. */
uint64_t grace_read_ms(const struct front *front, uint64_t ms);
