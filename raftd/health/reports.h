/* The latest report of each member, this node included, and whose state differs (invariant 11). No I/O.
 *
 * A report has the state hash at two indexes. Hashes can only be compared at the same index, so the table
 * keeps the recent ones. If a quorum of voters shares a hash at an index, that one is right, even against
 * the leader. A verdict on a member stands until there is another one at the same or a later index. */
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

    uint64_t verdict_index; /* 0: there was none */
    bool differs;           /* from a quorum, at that index */
    /* The first disagreement after the verdict on which no quorum has decided; the index is 0 without one. */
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
/* Takes over the verdict of another member, unless there is one that is as new. */
void reports_add_verdict(struct reports *reports, const struct membership *members, uint64_t member,
                         uint64_t index);
/* Zeros if the member has not reported yet. */
const struct report *reports_of(const struct reports *reports, uint64_t member);
