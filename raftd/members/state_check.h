/* Checks that all members have the same state (invariant 11). Its messages also carry their
 * health (raftd/fitness.h), from which the leader knows which members can take over.
 *
 * storaged reports the hash of its state at its applied index, and at the last index that is
 * divisible by 256, the mark. While nodes are busy, they rarely report the same applied index, but
 * they all report the same marks. Followers send both hashes to the leader about once a second, and
 * the leader compares them with its own. If they differ, the leader logs and counts this, and
 * informs the member, whose /readyz then fails. */
#pragma once

#include "raftd/consensus/consensus.h"
#include "raftd/peers/peers.h"

#define STATE_CHECK_PERIOD_MS 1000u
/* The leader remembers its hashes at so many marks. Followers that are further behind are not
 * checked. */
#define STATE_CHECK_REMEMBERED 64u

struct state_check;

struct state_check *state_check_new(struct loop *loop, struct consensus *consensus,
                                    struct peers **peers);
void state_check_free(struct state_check *check);
/* storaged reports its state with each answer. */
void state_check_on_applied(struct state_check *check, const struct peer_state *state);
void state_check_on_state(struct state_check *check, uint64_t from, const struct peer_state *state);
/* Reports this node's health (a PROTO_STATUS) to the leader if it has changed. Call at turn end. */
void state_check_flush(struct state_check *check, uint16_t health);
/* Reports the health and the state to all other members (raftd/fitness.h). */
void state_check_tell_all(struct state_check *check);
/* On the leader: whether this member has reported that it can store keys. */
bool state_check_is_healthy(const struct state_check *check, uint64_t member);
/* The leader reports that this node's state differs at `index`. */
void state_check_on_diverged(struct state_check *check, uint64_t index);
/* The leader has a different entry at `index`, where this node has a committed one: a majority of
 * the members has lost data. */
void state_check_on_contradiction(struct state_check *check, uint64_t index, uint64_t own_term,
                                  uint64_t leader_term);
/* 0, or the index at which this node was found to differ. */
uint64_t state_check_diverged_index(const struct state_check *check);
/* The number of differences that this node has found as the leader. */
uint64_t state_check_differences(const struct state_check *check);
