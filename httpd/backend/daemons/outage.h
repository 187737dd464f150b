/* Decides what a request does while raftd or storaged cannot serve: outage_state gives the state of
 * each daemon, and the table in outage.c the action.
 *
 * A daemon is awaited while the launcher marks its restart, or for a grace period. The outages of a
 * crash loop share one grace period. It is as long as the patience of diversion.h, so in a cluster,
 * requests wait until their clients are sent to other members. Nothing waits for a stopped daemon. */
#pragma once

#include "httpd/backend/front_state.h"

enum outage_request {
    OUTAGE_LOCAL_READ, /* also a new watch */
    OUTAGE_READ,
    OUTAGE_WRITE, /* and any other call for the leader */
    OUTAGE_RENEWAL,
};
enum outage_action { OUTAGE_PROCEED, OUTAGE_WAIT, OUTAGE_REFUSE };

enum upstream_state outage_state(const struct front *front, enum upstream_peer peer);
enum outage_action outage_action(const struct front *front, enum outage_request kind);
/* Call after diversion_at_turn_end. Returns whether a state has changed. */
bool outage_at_turn_end(struct front *front, uint32_t conditions);
