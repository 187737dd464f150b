/* The barrier before leases expire (proto/raft/renewal.h, invariant 23). Owner: raftd.
 *
 * The leader begins one when its storaged reports a lease as due, and waits for its own front ends
 * and for the other members. Each of those waits for its own front ends.
 *
 * A process that has failed must not keep leases alive. So the question is repeated, and a process
 * that leaves it unanswered is not waited for again until it answers.
 *
 * If the leader pauses, the silent members may only be late, and their renewals with them. So its
 * barrier waits during the pause, and afterwards for as long as a member may be silent. */
#pragma once

#include "proto/hello.h"
#include "proto/raft/renewal.h"
#include "raftd/peers/peers.h"
#include "raftd/replication/feed.h"

#define BARRIER_ASK_MS 200u /* the question is repeated after this time */
#define BARRIER_UNANSWERED_MAX                                                                     \
    5u /* then a front end counts as failed; a member by timeouts_silence_ms */
#define BARRIER_POLL_MS_MAX 20000u /* then LEASE_DUE is repeated */

struct lease_barrier;

struct lease_barrier_options {
    struct loop *loop;
    struct consensus *consensus;
    struct feed *feed;
    struct peers *peers;
    struct bus_server **server; /* for front ends; it is created later */
    uint64_t first_number;      /* random, so that no answer to an earlier process counts */
};

struct lease_barrier *lease_barrier_new(const struct lease_barrier_options *options);
void lease_barrier_free(struct lease_barrier *barrier);
/* A process of this node has connected. */
void lease_barrier_on_hello(struct lease_barrier *barrier, const struct hello *peer);
/* BARRIER_PASSED from the front end with this name on the bus. */
void lease_barrier_on_front(struct lease_barrier *barrier, uint64_t name,
                            const struct barrier *message);
/* MEMBER_BARRIER. */
void lease_barrier_on_member(struct lease_barrier *barrier, uint64_t from,
                             const struct barrier *message);
/* Call at turn end, before leases_flush: the first LEASE_DUE tells storaged that barriers exist. */
void lease_barrier_flush(struct lease_barrier *barrier);
