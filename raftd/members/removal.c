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
        snprintf(ret_removal->reason, sizeof(ret_removal->reason), "members_file does not list it");
    }
}

member_set removal_holders(const struct membership *membership)
{
    member_set holders = 0;
    for (uint32_t i = 0; i < membership->count; i++)
        if (!membership->servers[i].traits.is_spare && !membership->servers[i].traits.stays_learner)
            holders |= MEMBER_AT(i);
    return holders;
}

/* Returns `count` if the set is empty. */
static uint32_t silent_longest(const struct membership *membership, const struct contacts *contacts,
                               member_set set)
{
    uint32_t found = membership->count;
    for (uint32_t i = 0; i < membership->count; i++)
        if (set & MEMBER_AT(i) &&
            (found == membership->count || contacts->reached_ms[i] < contacts->reached_ms[found]))
            found = i;
    return found;
}

void removal_decide_dead(const struct membership *membership, const struct contacts *contacts,
                         struct removal *ret_removal)
{
    const uint32_t none = membership->count;
    uint32_t holder =
        silent_longest(membership, contacts, contacts->dead & removal_holders(membership));
    uint32_t unreplaced = holder;
    *ret_removal = (struct removal){.step = REMOVAL_NONE};
    for (uint32_t i = 0; i < membership->count; i++) {
        const struct raft_server *spare = &membership->servers[i];
        bool is_dead = contacts->dead & MEMBER_AT(i);
        if (!spare->traits.is_spare)
            continue;
        if (holder != none && contacts->fit & MEMBER_AT(i)) {
            *ret_removal = (struct removal){REMOVAL_REMOVE, holder, membership->numbers[i]};
            snprintf(ret_removal->reason, sizeof(ret_removal->reason),
                     "it was silent for remove_dead_after, and %s takes its place", spare->id);
            return;
        }
        if (is_dead && i + 1 < membership->count) {
            *ret_removal = (struct removal){REMOVAL_REMOVE, i};
            snprintf(ret_removal->reason, sizeof(ret_removal->reason),
                     "it was silent for remove_dead_after before it could vote, and a later node "
                     "has joined");
            return;
        }
        if (is_dead && unreplaced == none)
            unreplaced = i;
    }
    if (unreplaced == none)
        return;
    ret_removal->step = REMOVAL_WAIT;
    snprintf(
        ret_removal->reason, sizeof(ret_removal->reason),
        "%s has been silent for remove_dead_after, but no node has joined that can take its place; "
        "if none will come, you can run conure-repl remove %s",
        membership->servers[unreplaced].id, membership->servers[unreplaced].id);
}
