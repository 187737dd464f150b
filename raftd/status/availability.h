/* Decides whether this node may answer for keys, and tells httpd when that changes
 * (proto/status/availability.h). */
#pragma once

#include "common/bus/bus.h"
#include "proto/status/availability.h"
#include "raftd/consensus/consensus.h"
#include "raftd/members/seeds.h"
#include "raftd/peers/peers.h"
#include "raftd/replication/repair.h"

/* How long a greeting from another cluster counts. Its members repeat it more than once a second; a
 * single forged one stops the node for no longer than this. */
#define AVAILABILITY_CLAIM_MS 30000u
/* After so long without a majority, this is logged. Elections are shorter by default. */
#define AVAILABILITY_MAJORITY_MS 2000u

struct availability;

struct availability_options {
    struct loop *loop;
    const struct config *config;
    struct consensus *consensus;
    struct feed **feed;
    struct peers **peers;
    const struct repair *repair;
    struct seeds **seeds;
    const struct founding *founding;
    const struct cluster_keys *keys; /* NULL: there is no cluster_key_file */
};

struct availability *availability_new(const struct availability_options *options);
void availability_free(struct availability *availability);
/* A call of a front end. It is answered as soon as the version is not the one that it knows. */
void availability_on_call(struct availability *availability, const struct bus_route *route,
                          const struct availability_call *call);
/* The front end has disconnected. */
void availability_on_gone(struct availability *availability, uint64_t link);
/* Whether each front end has asked again since the last change. After it has learned that raftd stops for a
 * restart, it does so only when it has all its replies, and then sends no further request. */
bool availability_is_acknowledged(const struct availability *availability);
/* Whether the front end needs its requests to be forwarded, whatever follower_mode is. */
bool availability_must_forward(const struct availability *availability, uint64_t link);
/* A member of another cluster says that this node's address belongs to its cluster. */
void availability_on_claimed(struct availability *availability, const struct peer_hello *claimant);
/* Call at turn end. */
void availability_flush(struct availability *availability, uint32_t conditions,
                        enum availability_others others);
const struct availability_state *availability_state(const struct availability *availability);
/* The node will soon know whether it may serve, so requests should wait. */
bool availability_is_undecided(const struct availability *availability);
/* Whether a condition of this node has one of these effects. */
bool availability_has_effect(const struct availability *availability, unsigned effects);
/* False: this node must not answer reads and writes, even if it is the leader of its own
 * cluster. */
bool availability_may_serve(const struct availability *availability);
