/* Finds out whether this member can serve at this moment, and whether another one can. From these two
 * facts, the front ends decide whether to send their clients away (httpd/backend/status/diversion.h).
 *
 * Members report their health and their applied index to each other in STATE. Slowness is measured against
 * these reports, so a load that slows down all members is not an ailment of any. */
#pragma once

#include "common/loop.h"
#include "proto/raft/peer.h"
#include "proto/status/availability.h"
#include "raftd/disk/membership.h"

/* Between two reports, and two probes of storaged, unless the health changes. */
#define FITNESS_REPORT_MS 500u
/* An older report is ignored: release 0.5 reports only to its leader, and a link can fail in one direction.
 * On a bad network, that only means that a connected member counts as healthy. */
#define FITNESS_REPORT_MS_MAX (4 * FITNESS_REPORT_MS)
/* storaged or the disk is late after an election timeout, but may need so long for a batch of large entries. */
#define FITNESS_LATE_MS_MIN 1000u

struct raftd;

struct fitness_report {
    uint64_t member, arrived_ms, applied_index;
    bool is_healthy;
};

/* It begins as zeros. */
struct fitness {
    struct availability_fitness current;
    uint16_t health;                                 /* for the other members, as a PROTO_STATUS */
    struct fitness_report reports[RAFT_MEMBERS_MAX]; /* in the order of the membership */
    uint64_t target_index, target_ms; /* another member had applied this entry at this time */
    struct loop_timer timer;          /* not set: a report is due */
};

void fitness_on_state(struct raftd *raftd, uint64_t from, const struct peer_state *state);
/* Call at turn end. `health` is that of the store and the log. */
void fitness_flush(struct raftd *raftd, uint16_t health);

bool fitness_is_storaged_late(const struct raftd *raftd);
/* Whether a quorum has stored entries for which this node's disk is late. */
bool fitness_is_disk_late(const struct raftd *raftd);
