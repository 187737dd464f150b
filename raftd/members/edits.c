#include "raftd/members/edits.h"

#include "common/entropy.h"

#include <stdio.h>
#include <string.h>

#define FULL "the cluster already has the maximum number of members"

/* Searches from `first` on. Returns membership_total if no member has the address. */
static uint32_t find_address(const struct membership *membership, uint32_t first,
                             const char *address)
{
    uint32_t i = first;
    while (i < membership_total(membership) &&
           strcmp(membership->servers[i].raft_address, address) != 0)
        i++;
    return i;
}

uint32_t edits_find(const struct membership *membership, const struct member_edit *edit)
{
    for (uint32_t i = 0; i < membership_total(membership); i++) {
        const struct raft_server *server = &membership->servers[i];
        if (server->traits.member_id == edit->member_id &&
            (edit->member_id || !strcmp(server->id, edit->id)))
            return i;
    }
    return membership_total(membership);
}

bool edits_is_awaited(const struct membership *membership, const struct member_edit *edit)
{
    uint32_t position = edits_find(membership, edit);
    return position >= membership->count && position < membership_total(membership) &&
           membership->servers[position].traits.stays_learner;
}

bool edits_is_address_reused(const struct membership *membership, uint32_t position)
{
    return find_address(membership, position + 1, membership->servers[position].raft_address) <
           membership->count;
}

struct member_edit edits_removal_of(const struct membership *membership, const char *id)
{
    struct member_edit edit = {.kind = MEMBER_REMOVE};
    snprintf(edit.id, sizeof(edit.id), "%s", id);
    for (uint32_t i = 0; i < membership_total(membership); i++)
        if (!strcmp(membership->servers[i].id, id))
            edit.member_id = membership->servers[i].traits.member_id;
    return edit;
}

/* ---- MEMBER_EDIT ---- */

static const char *update(struct membership *membership, uint32_t position,
                          const struct member_edit *edit)
{
    struct raft_server *server = &membership->servers[position];
    char *former = membership->former_addresses[position];
    uint32_t owner = find_address(membership, 0, edit->raft_address);
    if (owner != position && owner < membership_total(membership))
        return sentence_address_taken;
    if (!former[0])
        memcpy(former, server->raft_address, sizeof(server->raft_address));
    if (!strcmp(former, edit->raft_address))
        former[0] = '\0';
    memcpy(server->raft_address, edit->raft_address, sizeof(server->raft_address));
    server->traits.is_https = edit->is_https;
    return NULL;
}

static const char *add(struct membership *membership, uint32_t position,
                       const struct member_edit *edit)
{
    if (position < membership_total(membership))
        return "the id belongs to another member";
    if (position == RAFT_MEMBERS_MAX)
        return FULL;
    membership->unstarted_count++;
    membership->servers[position] = (struct raft_server){
        .traits = {.member_id = edit->member_id, .stays_learner = edit->stays_learner}};
    return update(membership, position, edit);
}

static const char *promote(struct membership *membership, uint32_t position, bool is_in_sync)
{
    struct raft_server *server = &membership->servers[position];
    if (position < membership->count ? server->voter : !server->traits.stays_learner)
        return sentence_not_learner;
    if (!is_in_sync)
        return sentence_learner_lags;
    server->voter = true;
    server->traits.stays_learner = false;
    return NULL;
}

const char *edits_apply(struct membership *membership, const struct member_edit *edit,
                        bool is_in_sync)
{
    uint32_t position = edits_find(membership, edit);
    const char *problem = NULL;
    if (edit->kind != MEMBER_REMOVE && membership->version_min < MEMBER_TRAITS_SINCE)
        membership->version_min = MEMBER_TRAITS_SINCE;
    if (edit->kind == MEMBER_ADD)
        problem = add(membership, position, edit);
    else if (edit->kind == MEMBER_UPDATE)
        problem = update(membership, position, edit);
    else if (edit->kind == MEMBER_PROMOTE)
        problem = promote(membership, position, is_in_sync);
    else
        membership_remove(membership, position);
    return problem || membership_fits(membership) ? problem
                                                  : "the addresses of the members are too long";
}

/* ---- JOIN ---- */

const char *edits_join_error(const struct membership *membership, uint32_t position,
                             const char *raft_address, member_set gone)
{
    for (uint32_t i = 0; i < membership->count; i++)
        if (i != position && !(gone & MEMBER_AT(i)) &&
            !strcmp(membership->servers[i].raft_address, raft_address))
            return sentence_address_taken;
    bool has_place = position < membership->count ||
                     find_address(membership, membership->count, raft_address) < RAFT_MEMBERS_MAX;
    return has_place ? NULL : FULL;
}

bool edits_join(struct membership *membership, uint32_t position, uint64_t number,
                const struct raft_server *node)
{
    struct raft_server server = *node;
    bool is_known = position < membership->count;
    bool is_same = is_known && membership->numbers[position] == number;
    uint32_t unstarted = find_address(membership, membership->count, node->raft_address);
    server.voter = is_same && membership->servers[position].voter;
    if (!is_same && unstarted < membership_total(membership)) {
        server.traits = membership->servers[unstarted].traits;
        membership_remove(membership, unstarted);
    } else if (is_known) {
        server.traits = membership->servers[position].traits;
    } else if (membership_total(membership) < RAFT_MEMBERS_MAX) {
        server.traits = (struct member_traits){.member_id = entropy_number() | MEMBER_ID_BIT};
    } else {
        return false;
    }
    if (!is_known) {
        membership_grow(membership);
        server.traits.is_spare =
            !server.traits.stays_learner && membership->version_min >= MEMBERSHIP_SPARES_SINCE;
    }
    membership->numbers[position] = number;
    membership->servers[position] = server;
    membership->former_addresses[position][0] = '\0';
    return membership_fits(membership);
}
