/* Checks on the leader that the reachable voters are a quorum of a configuration, before it is
 * proposed. A configuration takes effect when it is appended, so one without a quorum cannot be
 * undone, and the cluster has no leader until a member returns.
 *
 * A member that has just failed still looks healthy, and so does every member after an election. So
 * a voter counts only if it answers a PING that was sent after the check began, at the address in the
 * new configuration or its former address there, and accepts entries. */
#pragma once

#include "common/timeouts.h"
#include "proto/raft/members.h"
#include "raftd/consensus/consensus.h"
#include "raftd/peers/peers.h"

/* Then the check fails. This is enough to connect to a member that has just started. */
#define QUORUM_CHECK_MS_MAX(heartbeat_ms) timeouts_with_distance_ms(heartbeat_ms, 1500u)

enum quorum_verdict { QUORUM_PENDING, QUORUM_KEPT, QUORUM_LOST };

struct quorum_check {
    const struct consensus *consensus;
    struct peers *peers;
    uint64_t since_us;                     /* 0: the next call begins a check */
    char reason[MEMBERS_REASON_BYTES_MAX]; /* after QUORUM_LOST; names the missing voters */
};

/* Call at each turn end while the result is QUORUM_PENDING. The members of `changed` in `needed` must be
 * reachable, too, even if they are learners or there is a quorum without them. */
enum quorum_verdict quorum_check_run(struct quorum_check *check, const struct membership *changed,
                                     member_set needed);
