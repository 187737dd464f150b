/* What the files behind changes.h share. */
#pragma once

#include "raftd/members/addresses.h"
#include "raftd/members/changes.h"
#include "raftd/members/edits.h"
#include "raftd/members/quorum_check.h"
#include "raftd/members/removal.h"

enum change_kind { CHANGE_JOIN, CHANGE_EDIT, CHANGE_TRANSFER, CHANGE_CLOCK };
enum change_stage { STAGE_IDLE, STAGE_INVITING, STAGE_WANTED, STAGE_PROPOSED };

struct changes {
    struct changes_options options;
    enum change_stage stage;
    enum change_kind kind;
    bool has_caller; /* false: the leader is replacing or removing a member on its own */
    struct bus_route route;
    uint64_t number; /* of the member that is added, removed or made the leader */
    struct raft_server server;
    struct member_edit edit;
    uint64_t term;  /* in which the edit or the reset was proposed */
    uint64_t index; /* of the reset */
    struct loop_timer deadline;
    struct addresses addresses;
    struct quorum_check request_check, promotion_check, address_check;
    uint64_t replace_ms;   /* the time of the next search for members to replace */
    uint32_t replace_next; /* the position where it begins */
    char replace_reason[MEMBERS_REASON_BYTES_MAX]; /* why the last one was not replaced */
    struct removal decided;                        /* a removal without a caller */
    struct removal dead;                           /* the last decision about dead members */
};

/* ---- changes.c ---- */

bool changes_is_committed(const struct changes *changes);
void changes_answer(struct changes *changes, const struct bus_route *route, uint16_t status,
                    const char *reason);
__attribute__((format(printf, 3, 4))) void changes_end(struct changes *changes, uint16_t status,
                                                       const char *format, ...);
bool changes_is_silent(const struct changes *changes, const struct progress *progress);
bool changes_has_caught_up(const struct changes *changes, const struct progress *progress);
/* Returns true if the change can begin. Otherwise the request has been answered. `route` is NULL if
 * the leader acts on its own. */
bool changes_begin(struct changes *changes, const struct bus_route *route, enum change_kind kind);
uint32_t changes_position_of_id(const struct membership *membership, const char *id);
/* Proposes the configuration of the current change. RAFT_NOT_READY: the quorum check is pending, or
 * it has failed and the change has ended. `needed` is for quorum_check_run. */
enum raft_outcome changes_propose_checked(struct changes *changes, const struct membership *changed,
                                          member_set needed);

/* ---- dead_members.c ---- */

/* The members whose address a new node may have. */
member_set dead_members_gone(const struct changes *changes);
/* The members that must answer before the learner at this position gets a vote. */
member_set dead_members_needed_for_vote(const struct changes *changes, uint32_t position);
/* Whether one of these members is silent. */
bool dead_members_delay_vote(const struct changes *changes, uint32_t position);
/* Call while a change can begin. Returns true if it has begun one. */
bool dead_members_flush(struct changes *changes);

/* ---- joins.c ---- */

/* Proposes a configuration that contains the invited node: as a new learner, as a learner instead
 * of the member that it replaces, or as the same member with another address. At most one voter
 * changes. */
enum raft_outcome joins_propose(struct changes *changes);
/* Finds a member whose disk was replaced, and invites its node as a new member. Either the member
 * does not answer, and the node at its address has a different number; or it has lost entries that
 * it had acknowledged. A node that contains other data refuses the invitation. */
void joins_replace_member(struct changes *changes);
bool joins_is_done(const struct changes *changes);
