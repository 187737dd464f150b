/* Computes the configuration that results from a request. changes.c decides when it is proposed.
 *
 *   MEMBER_ADD --> unstarted --JOIN at its address--> learner --caught up--> voter
 *
 * With `stays_learner`, the last step also needs MEMBER_PROMOTE. Member ids are random, so a removed one
 * does not return. */
#pragma once

#include "proto/raft/members.h"
#include "raftd/disk/membership.h"

/* The position of the member that the edit refers to; membership_total if there is none. */
uint32_t edits_find(const struct membership *membership, const struct member_edit *edit);
/* Whether that member is an unstarted learner. */
bool edits_is_awaited(const struct membership *membership, const struct member_edit *edit);
/* Whether a member that has joined later has the address of the one at this position. */
bool edits_is_address_reused(const struct membership *membership, uint32_t position);
/* The edit that removes the member with this node id. */
struct member_edit edits_removal_of(const struct membership *membership, const char *id);
/* Returns NULL, or why the edit is refused. Except for MEMBER_ADD, the member must exist.
 * `is_in_sync`: it has caught up with the leader. Raises version_min if the edit needs it. */
const char *edits_apply(struct membership *membership, const struct member_edit *edit,
                        bool is_in_sync);

/* Why the node cannot join, or NULL. `position` is that of the member with its node id, or `count`.
 * The node may have the address of a member in `gone`. */
const char *edits_join_error(const struct membership *membership, uint32_t position,
                             const char *raft_address, member_set gone);
/* Puts the node at that position. A new node takes the traits of the unstarted member at its address,
 * or else those of the member that it replaces. A node with a new id is a spare (removal.h).
 * Returns false if there is no space. */
bool edits_join(struct membership *membership, uint32_t position, uint64_t number,
                const struct raft_server *node);
