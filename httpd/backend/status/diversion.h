/* Decides whether this node sends its clients away, because it lastingly cannot serve what other members
 * can (invariant 28 in proto/README.md). Readiness, connections, streams and lock waiters all follow it.
 *
 * The rule names no reason codes, so a new one needs no decision here. A node that is not a member is
 * diverting. A member is in trouble while it lacks a daemon or a leader, or raftd reports an ailment,
 * provided that another member may serve (raftd/fitness.h):
 *
 *   SERVING --the trouble adds up to the patience--> DIVERTING --DIVERSION_HEAL_MS without any--> SERVING
 *
 * The patience outlasts an election and the restart of a daemon. Only healing resets the sum, so a daemon
 * that crashes in a loop is noticed, and clients do not return between two crashes. */
#pragma once

#include "httpd/backend/front_state.h"

#define DIVERSION_HEAL_MS 3000u

/* Call before liveness_at_turn_end. Returns whether the node has just become sick. */
bool diversion_at_turn_end(struct front *front);
/* For how long a read may wait, instead of `ms`. In trouble, or outside the cluster, that is for the rest of
 * the patience, and from then on just long enough for a node that can still serve it. */
uint64_t diversion_wait_ms(const struct front *front, uint64_t ms);
/* Why clients are sent away. NULL: they are not. */
const struct reason *diversion_reason(const struct front *front);
