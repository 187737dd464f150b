#include "raftd/members/removal.h"

#include "raftd/core/quorum.h"

#include <stdio.h>

_Static_assert(MEMBERS_FILE_IDS_MAX == RAFT_MEMBERS_MAX, "a file can list every member");

bool removal_is_wanted(const struct member_list *list, const struct membership *membership)
{
    for (uint32_t i = 0; i < membership->count && list->ids[0]; i++)
        if (!member_list_contains(list, membership->servers[i].id))
            return true;
    return false;
}

/* Returns false, with the reason, if the members have not agreed on the list. */
static bool is_agreed(const struct member_list *list, const struct membership *membership,
                      const enum list_answer *answers, struct removal *removal)
{
    uint32_t voters = 0, agreeing = 0;
    for (uint32_t i = 0; i < membership->count; i++) {
        const struct raft_server *server = &membership->servers[i];
        voters += server->voter;
        agreeing += server->voter && answers[i] == LIST_SAME;
        if (answers[i] == LIST_SAME ||
            (answers[i] == LIST_SILENT && !member_list_contains(list, server->id)))
            continue;
        snprintf(removal->reason, sizeof(removal->reason), "%s %s", server->id,
                 answers[i] == LIST_OTHER ? "has a different members_file, or no valid one"
                                          : "is listed in members_file, but is down");
        return false;
    }
    if (agreeing >= quorum_of(voters))
        return true;
    snprintf(removal->reason, sizeof(removal->reason),
             "%u of %u voters confirm members_file, and a quorum is %u", agreeing, voters,
             quorum_of(voters));
    return false;
}

void removal_decide(const struct member_list *list, const struct membership *membership,
                    uint64_t leader, const enum list_answer *answers, struct removal *ret_removal)
{
    uint32_t none = membership->count, successor = none, unlisted = none;
    *ret_removal = (struct removal){.step = REMOVAL_NONE};
    if (!removal_is_wanted(list, membership))
        return;
    for (uint32_t i = 0; i < membership->count; i++) {
        bool is_listed = member_list_contains(list, membership->servers[i].id);
        if (is_listed && membership->servers[i].voter && successor == none)
            successor = i;
        if (!is_listed && membership->numbers[i] != leader &&
            (unlisted == none || answers[i] == LIST_SILENT))
            unlisted = i;
    }
    if (successor == none) {
        ret_removal->step = REMOVAL_INVALID;
        snprintf(ret_removal->reason, sizeof(ret_removal->reason),
                 "members_file lists none of the voters, so no member is removed");
    } else if (!is_agreed(list, membership, answers, ret_removal)) {
        ret_removal->step = REMOVAL_WAIT;
    } else {
        ret_removal->step = unlisted == none ? REMOVAL_TRANSFER : REMOVAL_REMOVE;
        ret_removal->position = unlisted == none ? successor : unlisted;
    }
}

static bool is_replaced(const struct membership *membership, uint32_t position)
{
    uint32_t replacement = membership_replacement(membership, position);
    return replacement < membership->count &&
           (membership->servers[replacement].voter || !membership->servers[position].voter);
}

/* Earlier members come first: a dead member may itself be the replacement of an earlier one. */
void removal_decide_dead(const struct membership *membership, member_set dead,
                         struct removal *ret_removal)
{
    *ret_removal = (struct removal){.step = REMOVAL_NONE};
    for (uint32_t i = 0; i < membership->count; i++) {
        const char *id = membership->servers[i].id;
        if (!(dead & MEMBER_AT(i)) || membership->servers[i].traits.stays_learner)
            continue;
        if (is_replaced(membership, i)) {
            *ret_removal = (struct removal){.step = REMOVAL_REMOVE, .position = i};
            snprintf(ret_removal->reason, sizeof(ret_removal->reason),
                     "it was silent for remove_dead_after, and a new node has replaced it");
            return;
        }
        ret_removal->step = REMOVAL_WAIT;
        snprintf(ret_removal->reason, sizeof(ret_removal->reason),
                 "%s has been silent for remove_dead_after, but %s; if it will not return, you can "
                 "run conure-repl remove %s",
                 id,
                 membership->version_min < MEMBERSHIP_REPLACES_SINCE
                     ? "this setting needs finish-upgrade, which needs all members"
                     : "no node has joined during its silence and caught up",
                 id);
    }
}
