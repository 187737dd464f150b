/* Decides whether the leader removes a member without a request. It has two reasons to do so.
 *
 * 1. Its members_file does not list the member. scaling.c collects the lists of the members and carries
 * out the decision.
 *
 * Any file may be out of date or half written, also that of the leader. So a member is removed only if
 *
 *   - every listed member has answered with the leader's list. One that is down may have a newer list;
 *   - no other member has answered with a different one; and
 *   - those that agree are a quorum, so that a leader in a partition does not decide alone.
 *
 * Members that do not answer are removed first, because this makes the quorum safer, and the leader last.
 *
 * 2. The member is dead, and a new node takes its place. dead_members.c carries out this decision.
 *
 * Each voter holds a place, and keeps it while it copies the data to a new disk. A node that joins under a
 * new id is a spare: a learner without a place. With remove_dead_after, there is one rule:
 *
 *   A spare that has caught up gets a new place if all holders of a place answer. Otherwise it waits, and
 *   takes the place of the holder that has been silent longest, once that is remove_dead_after.
 *
 * So the number of places never falls, and silence alone removes nobody. If it did, a cluster would shrink
 * until one disk had the only copy. The entry that removes the dead member gives its place to the spare, and
 * the next entry gives the vote. In the other order, three voters would become four, of which one is dead,
 * and a failure of the new node would end the quorum.
 *
 * Like any learner that may become a voter, a spare is not ready. A spare that is silent for
 * remove_dead_after is removed as soon as a later node has joined. */
#pragma once

#include "common/config/members_file.h"
#include "raftd/disk/membership.h"

enum list_answer {
    LIST_SILENT, /* the member is down */
    LIST_SAME,   /* as that of the leader */
    LIST_OTHER,  /* or it has no valid file */
};

enum removal_step {
    REMOVAL_NONE,     /* all members are listed, or there is no list; no voter is dead */
    REMOVAL_WAIT,     /* see `reason` */
    REMOVAL_INVALID,  /* no voter would remain; see `reason` */
    REMOVAL_REMOVE,   /* remove the member at `position`, for `reason` */
    REMOVAL_TRANSFER, /* only the leader is not listed: make the member at `position` the leader */
};

struct removal {
    enum removal_step step;
    uint32_t position;
    uint64_t heir; /* the number of the spare that takes the removed member's place; 0: none */
    char reason[320];
};

/* Whether there is a list, and a started member that it does not contain. */
bool removal_is_wanted(const struct member_list *list, const struct membership *membership);
/* `answers` has one element for each started member, also for the leader, whose number is `leader`. */
void removal_decide(const struct member_list *list, const struct membership *membership,
                    uint64_t leader, const enum list_answer *answers, struct removal *ret_removal);

/* What the leader knows about the members. */
struct contacts {
    member_set dead; /* silent for remove_dead_after, as the current leader has measured */
    member_set fit;  /* they have caught up, and can store keys */
    /* When this node last reached each one. Unlike the silence, this is older than the election. */
    uint64_t reached_ms[RAFT_MEMBERS_MAX];
};

/* The holders of a place. */
member_set removal_holders(const struct membership *membership);
/* The step is REMOVAL_NONE, REMOVAL_WAIT or REMOVAL_REMOVE. */
void removal_decide_dead(const struct membership *membership, const struct contacts *contacts,
                         struct removal *ret_removal);
