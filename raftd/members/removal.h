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
 * 2. The member is dead, and another one has replaced it. dead_members.c carries out this decision.
 *
 * Silence alone proves nothing: if the leader removed each member that a partition hides, a cluster would
 * shrink until one disk had the only copy. So a voter is removed only if
 *
 *   - it has been silent for remove_dead_after, as the current leader has measured; and
 *   - a member has joined during this silence, has become a voter, and has replaced no other member.
 *
 * A node that has died while it copied the data has no vote, so any later join suffices to remove it.
 *
 * The cluster thus keeps at least the voters that it had when the silence began. The configuration
 * records which voters were down when a member joined (membership.replaces), so this knowledge survives
 * elections and restarts. The entry that removes a member also uses up its replacement. */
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
    REMOVAL_REMOVE,   /* remove the member at `position` */
    REMOVAL_TRANSFER, /* only the leader is not listed: make the member at `position` the leader */
};

struct removal {
    enum removal_step step;
    uint32_t position;
    char reason[320];
};

/* Whether there is a list, and a started member that it does not contain. */
bool removal_is_wanted(const struct member_list *list, const struct membership *membership);
/* `answers` has one element for each started member, also for the leader, whose number is `leader`. */
void removal_decide(const struct member_list *list, const struct membership *membership,
                    uint64_t leader, const enum list_answer *answers, struct removal *ret_removal);
/* `dead` contains the members that have been silent for remove_dead_after. The step is REMOVAL_NONE,
 * REMOVAL_WAIT or REMOVAL_REMOVE, and the last one has a reason, too. */
void removal_decide_dead(const struct membership *membership, member_set dead,
                         struct removal *ret_removal);
