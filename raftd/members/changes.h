/* Changes of the cluster: adding, removing and replacing members, transferring leadership, updating
 * addresses, and requiring a release.
 *
 * There is one change of the configuration at a time, and each begins when the one before is
 * committed (thesis 4.1). If several are waiting, new addresses come first, then requests of users,
 * then learners that have caught up.
 *
 *   JOIN      INVITING -> WANTED -> PROPOSED (as a learner); answered when the node is a voter,
 *                                               a learner that must stay one, or a spare that has
 *                                               caught up and waits for a place (removal.h)
 *   REMOVE, MEMBER_EDIT   WANTED -> PROPOSED; answered when the change is committed
 *   TRANSFER                        PROPOSED; answered when the other node is the leader
 *   RESET_CLOCK                     PROPOSED; answered when the new time is committed
 *
 * If the reachable voters would not be a quorum afterwards (quorum_check.h), a request is refused,
 * and a promotion or a new address waits.
 *
 * If leadership is lost, or the deadline passes, after a change was proposed, its outcome is
 * unknown. Before that, nothing was done. A JOIN that waits for its learner ends with an unknown
 * outcome when a REMOVE or TRANSFER is requested, because the learner may never answer. The leader
 * promotes learners that have caught up in any case, unless they must stay learners (edits.h) or wait.
 *
 * A command that a release has added may only be in the log if every member can apply it. So the
 * configuration before it contains the version that each member needs at least
 * (membership.version_min). The leader adds it when all members have greeted with that version or a
 * later one. From then on, members refuse nodes of earlier releases (peers.h), which could not even
 * read this configuration. It adds MESSAGES_VERSION_MIN at the start of its term, without a request. */
#pragma once

#include "common/bus/bus.h"
#include "common/config/members_file.h"
#include "common/timeouts.h"
#include "proto/raft/members.h"
#include "raftd/consensus/consensus.h"
#include "raftd/health/health.h"
#include "raftd/members/removal.h"
#include "raftd/peers/peers.h"

/* A snapshot may take longer. Then the node continues as a learner. */
#define CHANGES_JOIN_MS_MAX 55000u
/* Any other change. A transfer may take an election timeout. */
#define CHANGES_MS_MAX(election_ms) timeouts_with_stall_ms(election_ms, 4500u)
#define CHANGES_INVITE_MS_MAX(heartbeat_ms) timeouts_with_distance_ms(heartbeat_ms, 4000u)
#define CHANGES_REPLACE_MS 500u /* from one search for members to replace to the next */
/* A learner that is behind by no more than both of these becomes a voter. If another voter is down, each
 * write then waits until the new voter has received the rest. Only committed entries count as bytes, so
 * that a burst of large writes delays no promotion. */
#define CHANGES_LAG_ENTRIES_MAX 4096u
#define CHANGES_LAG_BYTES_MAX (4u << 20)

struct changes;

struct changes_options {
    struct loop *loop;
    struct consensus *consensus;
    struct peers *peers;
    const struct health *health;
    const struct member_list *listed; /* the only new ids that may join; NULL: any */
    uint64_t remove_dead_after_ms;    /* removal.h; 0: never */
};

struct changes *changes_new(const struct changes_options *options);
void changes_free(struct changes *changes);

/* Requests of httpd. Each is answered with MEMBERS_OK. */
void changes_join(struct changes *changes, const struct bus_route *route, const struct join *join);
void changes_remove(struct changes *changes, const struct bus_route *route, const char *id);
void changes_edit(struct changes *changes, const struct bus_route *route,
                  const struct member_edit *edit);
/* An empty id: the most advanced follower. */
void changes_reset_clock(struct changes *changes, const struct bus_route *route);
void changes_transfer(struct changes *changes, const struct bus_route *route, const char *id);

/* Carries out the leader's own decision REMOVAL_REMOVE, and logs its reason afterwards. Nothing happens
 * during another change. */
void changes_remove_decided(struct changes *changes, const struct removal *removal);

/* This node is inviting another one. Meanwhile it must not accept an invitation itself: if two
 * nodes invited each other, both would leave their clusters. */
bool changes_is_inviting(const struct changes *changes);

/* A member has reported these addresses. */
void changes_on_addresses(struct changes *changes, uint64_t number, const char *raft_address,
                          const char *http_url);
void changes_on_etcd_port(struct changes *changes, uint64_t number, uint16_t port);
/* Whether the leader may append the commands of this message (propose.h). Returns OK; BAD_REQUEST if
 * a member is older or not connected, or if the commands are optional and the members need not have
 * this version yet; or BUSY. Changes the configuration if necessary. If this node is not the leader,
 * returns OK, because then nothing is appended. */
uint16_t changes_require(struct changes *changes, const struct propose_head *head);
/* Continues the current change, or begins the next one. Call at turn end. */
void changes_flush(struct changes *changes);
/* On the leader: whether the member at this position is another voter that answers. */
bool changes_may_succeed(const struct changes *changes, uint32_t position);
/* The best next leader: a voter that can store keys, with the newest log. If there are several, the
 * next one in the list of members, so that all of them take turns. 0: no other voter answers. */
uint64_t changes_successor(const struct changes *changes);
