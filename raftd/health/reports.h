/* The latest report of each member, this node included, and whose state differs (invariant 11). No I/O.
 *
 * A report has the state hash at two indexes. Hashes can only be compared at the same index, so the table
 * keeps the recent ones. If a quorum of voters shares a hash at an index, that one is right, even against
 * the leader. A member that differs is no witness, neither for others nor for itself.
 *
 * A later agreement ends no verdict: a client may have overwritten the wrong value, which stays in the
 * history. Only the member knows whether its data was replaced. So a verdict stands until the member has
 * reported it as a condition, and then no longer does. */
#pragma once

#include "proto/raft/peer.h"
#include "raftd/disk/membership.h"

/* For each member: those of at least 16 seconds. One that is further behind is judged when it has caught up. */
#define REPORTS_HASHES_MAX 64u

struct report {
    uint64_t member; /* 0: this row and all after it are free */
    uint64_t arrived_ms;
    struct peer_state state;
    struct report_hash {
        uint64_t index;
        uint8_t hash[16];
    } hashes[REPORTS_HASHES_MAX];
    unsigned hashes_next;

    bool differs;           /* from a quorum, as this node has found or the member has reported */
    uint64_t verdict_index; /* the latest at which this node has found that; 0: none */
    uint64_t agreed_index;  /* the latest at which it had the hash of a quorum */
    /* The first disagreement after that index on which no quorum has decided; the index is 0 without one. */
    uint64_t dispute_index, dispute_ms;
    uint64_t opponent; /* the member with which it has last disagreed */
};

/* It begins as zeros. */
struct reports {
    struct report rows[RAFT_MEMBERS_MAX];
};

/* Ignores a node that is not in `members`. */
void reports_add(struct reports *reports, const struct membership *members, uint64_t member,
                 const struct peer_state *state, uint64_t now_ms);
/* Takes over the verdict of another member. */
void reports_add_verdict(struct reports *reports, const struct membership *members, uint64_t member,
                         uint64_t index);
/* The member has other data than in its reports so far. */
void reports_forget(struct reports *reports, uint64_t member);
/* Whether the report shows that its sender knows of a verdict on it. */
bool reports_admits(const struct peer_state *state);
/* Zeros if the member has not reported yet. */
const struct report *reports_of(const struct reports *reports, uint64_t member);
