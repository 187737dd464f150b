/* Keeps leases from expiring until all members of a cluster that replaces etcd are there. A client may
 * know only one of them, and cannot renew its lease before that one serves.
 *
 * The founders have the number of awaited voters in DATADIR_AWAITED_PATH. Each removes the file when it
 * is connected to so many, or has waited too long. Until then, it does not poll storaged as the leader,
 * so leases do not age (requests/leases.h). */
#pragma once

#include "raftd/consensus/consensus.h"
#include "raftd/peers/peers.h"

/* From the start of raftd. The wait must end, because the lease of a dead client may hold a lock. */
#define ARRIVALS_MS_MAX 60000u
#define ARRIVALS_PERIOD_MS 250u

struct arrivals {
    struct loop *loop;
    struct consensus *consensus;
    struct peers *peers;
    uint32_t awaited; /* 0: leases expire as usual */
    uint64_t begin_ms;
    struct loop_timer timer; /* the owner cancels it */
};

/* For a cluster that has not started yet. Returns 0 or a negative errno. */
int arrivals_expect(uint32_t voters);
/* The first three members must be set. */
void arrivals_open(struct arrivals *arrivals);
