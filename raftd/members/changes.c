#include "raftd/members/private.h"

#include "common/buffer.h"
#include "common/logger.h"
#include "proto/message.h"

#include <assert.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

bool changes_is_committed(const struct changes *changes)
{
    const struct raft *raft = consensus_raft(changes->options.consensus);
    return raft->configuration.index <= raft->commit_index;
}

/* ---- answers ---- */

void changes_answer(struct changes *changes, const struct bus_route *route, uint16_t status,
                    const char *reason)
{
    struct members_reply reply = {.status = status};
    struct buffer body = {0};
    if (!route)
        return;
    snprintf(reply.reason, sizeof(reply.reason), "%s", reason);
    consensus_fill_hint(changes->options.consensus, &reply.hint);
    if (status == PROTO_STATUS_NOT_LEADER && !reply.hint.id[0]) {
        reply.status = PROTO_STATUS_UNAVAILABLE;
        reply.reason[0] =
            '\0'; /* httpd knows why there is no leader (proto/status/availability.h) */
    }
    members_ok_encode(&body, &reply);
    bus_reply(route, PROTO_MEMBERS_OK, &body);
    buffer_free(&body);
}

/* No client waits for a replacement, so its result is logged, each reason once. */
static void log_replacement(struct changes *changes, uint16_t status, const char *reason)
{
    char quoted[MEMBERS_REASON_BYTES_MAX + 64];
    if (status == PROTO_STATUS_OK)
        logger_info("member_replaced", "node_id=%s", changes->server.id);
    else if (strcmp(reason, changes->replace_reason) != 0)
        logger_warning("member_not_replaced", "node_id=%s reason=%s", changes->server.id,
                       logger_quoted(quoted, sizeof(quoted), reason));
    snprintf(changes->replace_reason, sizeof(changes->replace_reason), "%s", reason);
}

void changes_end(struct changes *changes, uint16_t status, const char *format, ...)
{
    char reason[MEMBERS_REASON_BYTES_MAX];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(reason, sizeof(reason), format, arguments);
    va_end(arguments);
    loop_timer_cancel(changes->options.loop, &changes->deadline);
    peers_invite_free(changes->options.peers); /* only a leader may invite (founding.h) */
    changes->stage = STAGE_IDLE;
    if (changes->has_caller)
        changes_answer(changes, &changes->route, status, reason);
    else if (changes->kind == CHANGE_JOIN)
        log_replacement(changes, status, reason);
    else if (status == PROTO_STATUS_OK) /* after a failure, the leader decides again */
        logger_info("member_removed", "node_id=%s reason=\"%s\"", changes->server.id,
                    changes->decided.reason);
}

static void changes_on_deadline(void *context)
{
    struct changes *changes = context;
    if (changes->stage == STAGE_PROPOSED)
        changes_end(changes, PROTO_STATUS_UNKNOWN, "%s has not finished yet",
                    changes->kind == CHANGE_JOIN ? "catching up" : "the change");
    else
        changes_end(changes, PROTO_STATUS_BUSY, "another membership change has not finished yet");
}

bool changes_is_silent(const struct changes *changes, const struct progress *progress)
{
    const struct raft *raft = consensus_raft(changes->options.consensus);
    return progress && progress->member != raft->self &&
           progress->silence_ms >= raft->timing.election_ms;
}

static bool is_learning(const struct changes *changes)
{
    return changes->stage == STAGE_PROPOSED && changes->kind == CHANGE_JOIN &&
           changes_is_committed(changes);
}

/* Whether the current change can end before it is complete, so that another one can begin. This is
 * possible while a node is being invited, because nothing has changed yet, and while a learner is
 * catching up, because it continues without the change. If a client is waiting for this node to be
 * added, other nodes can be added only if the learner does not answer: it may have lost its
 * disk. */
static bool may_interrupt(const struct changes *changes, enum change_kind kind)
{
    const struct raft *raft = consensus_raft(changes->options.consensus);
    bool is_stuck =
        is_learning(changes) && changes_is_silent(changes, raft_progress(raft, changes->number));
    return (changes->stage == STAGE_INVITING || is_learning(changes)) &&
           (kind != CHANGE_JOIN || !changes->has_caller || is_stuck);
}

bool changes_begin(struct changes *changes, const struct bus_route *route, enum change_kind kind)
{
    const struct raft *raft = consensus_raft(changes->options.consensus);
    if (!consensus_is_leader(changes->options.consensus)) {
        changes_answer(changes, route, PROTO_STATUS_NOT_LEADER, "this node is not the leader");
        return false;
    }
    if (may_interrupt(changes, kind))
        changes_end(changes,
                    changes->stage == STAGE_INVITING ? PROTO_STATUS_BUSY : PROTO_STATUS_UNKNOWN,
                    "%s is still being added; another membership change was requested before it "
                    "became a voter",
                    changes->server.id);
    if (changes->stage != STAGE_IDLE || raft->transfer_to) {
        changes_answer(changes, route, PROTO_STATUS_BUSY,
                       "another membership change is in progress");
        return false;
    }
    changes->kind = kind;
    changes->request_check.since_us = 0;
    changes->has_caller = route != NULL;
    if (route)
        changes->route = *route;
    changes->stage = STAGE_WANTED;
    uint64_t ms_max =
        kind == CHANGE_JOIN ? CHANGES_JOIN_MS_MAX : CHANGES_MS_MAX(raft->timing.election_ms);
    loop_timer_set(changes->options.loop, &changes->deadline,
                   loop_now_ms(changes->options.loop) + ms_max, changes_on_deadline, changes);
    return true;
}

uint32_t changes_position_of_id(const struct membership *membership, const char *id)
{
    uint32_t position = 0;
    while (position < membership->count && strcmp(membership->servers[position].id, id))
        position++;
    return position;
}

enum raft_outcome changes_propose_checked(struct changes *changes, const struct membership *changed,
                                          member_set needed)
{
    enum quorum_verdict verdict = quorum_check_run(&changes->request_check, changed, needed);
    if (verdict == QUORUM_KEPT)
        return consensus_propose_members(changes->options.consensus, changed);
    if (verdict == QUORUM_LOST) {
        logger_warning("change_refused", "node_id=%s reason=\"%s\"", changes->server.id,
                       changes->request_check.reason);
        changes_end(changes, PROTO_STATUS_REFUSED, "%s", changes->request_check.reason);
    }
    return RAFT_NOT_READY;
}

/* ---- editing and removing members ---- */

bool changes_has_caught_up(const struct changes *changes, const struct progress *progress)
{
    const struct raft *raft = consensus_raft(changes->options.consensus);
    const struct log *log = consensus_log(changes->options.consensus);
    return progress->state == PROGRESS_REPLICATE &&
           progress->silence_ms < raft->timing.election_ms &&
           progress->match + CHANGES_LAG_ENTRIES_MAX >= raft->terms.last_index &&
           log_bytes_after(log, progress->match) <=
               log_bytes_after(log, raft->commit_index) + CHANGES_LAG_BYTES_MAX;
}

/* As in etcd, a learner also needs 90% of the log. */
static bool is_in_sync(const struct changes *changes, uint32_t position)
{
    const struct raft *raft = consensus_raft(changes->options.consensus);
    const struct progress *progress = &raft->progress[position];
    return position < raft->configuration.members_count &&
           changes_has_caught_up(changes, progress) &&
           progress->match >= raft->commit_index - raft->commit_index / 10;
}

/* Returns the spare that takes the place of the removed member, or an empty set. */
static member_set give_place(const struct changes *changes, struct membership *changed)
{
    uint32_t heir = membership_find(changed, changes->has_caller ? 0 : changes->decided.heir);
    if (heir == changed->count)
        return 0;
    changed->servers[heir].traits.is_spare = false;
    return MEMBER_AT(heir);
}

/* An invalid edit must not end the possibility of a downgrade, so the version is required last. */
static enum raft_outcome propose_edited(struct changes *changes)
{
    struct membership changed = *consensus_membership(changes->options.consensus);
    const struct member_edit *edit = &changes->edit;
    uint32_t position = edits_find(&changed, edit);
    if (position < membership_total(&changed)) {
        changes->server = changed.servers[position];
    } else if (edit->kind != MEMBER_ADD) {
        changes_end(changes, PROTO_STATUS_NOT_FOUND, "there is no member with the id %s", edit->id);
        return RAFT_NOT_READY;
    }
    changes->term = consensus_raft(changes->options.consensus)->hard_state.term;
    changes->number = position < changed.count ? changed.numbers[position] : 0;
    const char *problem = edits_apply(&changed, edit, is_in_sync(changes, position));
    struct propose_head head = {.since = changed.version_min};
    uint16_t status = problem ? PROTO_STATUS_REFUSED : changes_require(changes, &head);
    if (status)
        changes_end(changes, status, "%s", problem ? problem : "");
    if (status || !changes_is_committed(changes))
        return RAFT_NOT_READY;
    member_set heir = give_place(changes, &changed);
    return changes_propose_checked(changes, &changed, heir);
}

/* In a later term, the entry may have been replaced. But a member that is gone was removed. */
static bool is_edited(const struct changes *changes)
{
    const struct raft *raft = consensus_raft(changes->options.consensus);
    bool is_removed = changes->edit.kind == MEMBER_REMOVE && changes->number &&
                      !raft_progress(raft, changes->number);
    return changes_is_committed(changes) && (raft->hard_state.term == changes->term || is_removed);
}

void changes_edit(struct changes *changes, const struct bus_route *route,
                  const struct member_edit *edit)
{
    const struct membership *membership = consensus_membership(changes->options.consensus);
    /* Clients poll with this while the node joins, which it must not interrupt. */
    if (edit->kind == MEMBER_PROMOTE && changes_is_inviting(changes) &&
        edits_is_awaited(membership, edit)) {
        changes_answer(changes, route, PROTO_STATUS_REFUSED, sentence_learner_lags);
    } else if (changes_begin(changes, route, CHANGE_EDIT)) {
        changes->edit = *edit;
        changes->server = (struct raft_server){.id = "unstarted"};
    }
}

void changes_remove(struct changes *changes, const struct bus_route *route, const char *id)
{
    struct member_edit edit =
        edits_removal_of(consensus_membership(changes->options.consensus), id);
    changes_edit(changes, route, &edit);
}

void changes_remove_decided(struct changes *changes, const struct removal *removal)
{
    const struct membership *membership = consensus_membership(changes->options.consensus);
    if (!changes_begin(changes, nullptr, CHANGE_EDIT))
        return;
    changes->edit = edits_removal_of(membership, membership->servers[removal->position].id);
    changes->decided = *removal;
    loop_again(changes->options.loop); /* changes_flush may have run in this turn already */
}

/* ---- transferring leadership ---- */

/* Whether the member at position `a` is a better next leader than the one at `b`. */
static bool is_better_leader(const struct changes *changes, uint32_t a, uint32_t b)
{
    const struct raft *raft = consensus_raft(changes->options.consensus);
    const struct progress *one = &raft->progress[a], *other = &raft->progress[b];
    bool one_stores = health_is_good(changes->options.health, one->member);
    bool other_stores = health_is_good(changes->options.health, other->member);
    return one_stores == other_stores ? one->match > other->match : one_stores;
}

static bool has_wrong_data(const struct changes *changes, uint64_t member)
{
    return conditions_with(health_of(changes->options.health, member), NO_DATA);
}

bool changes_may_succeed(const struct changes *changes, uint32_t position)
{
    const struct raft *raft = consensus_raft(changes->options.consensus);
    const struct progress *progress = &raft->progress[position];
    return raft->configuration.members[position].voter && progress->member != raft->self &&
           progress->silence_ms < raft->timing.election_ms && !progress->has_lost_entries &&
           !has_wrong_data(changes, progress->member) &&
           peers_counters(changes->options.peers, progress->member).is_connected;
}

uint64_t changes_successor(const struct changes *changes)
{
    const struct raft *raft = consensus_raft(changes->options.consensus);
    const struct membership *membership = consensus_membership(changes->options.consensus);
    uint32_t own = membership_find(membership, raft->self), count = membership->count;
    uint32_t best = count;
    for (uint32_t i = 1; i <= count; i++) {
        uint32_t position = (own + i) % count;
        if (changes_may_succeed(changes, position) &&
            (best == count || is_better_leader(changes, position, best)))
            best = position;
    }
    return best < count ? membership->numbers[best] : 0;
}

void changes_transfer(struct changes *changes, const struct bus_route *route, const char *id)
{
    struct consensus *consensus = changes->options.consensus;
    const struct membership *membership = consensus_membership(consensus);
    if (!changes_begin(changes, route, CHANGE_TRANSFER))
        return;
    uint32_t position = changes_position_of_id(membership, id);
    if (id[0] && position == membership->count) {
        changes_end(changes, PROTO_STATUS_NOT_FOUND, "there is no member with the id %s", id);
        return;
    }
    changes->number = id[0] ? membership->numbers[position] : changes_successor(changes);
    if (changes->number == consensus_identity(consensus)->number) {
        changes_end(changes, PROTO_STATUS_OK, "%s", "");
    } else if (!changes->number) {
        changes_end(changes, PROTO_STATUS_REFUSED, "no other voter can be reached");
    } else if (has_wrong_data(changes, changes->number)) {
        changes_end(changes, PROTO_STATUS_REFUSED,
                    "%s cannot lead: its data differs from that of a quorum", id);
    } else if (consensus_transfer(consensus, changes->number) != RAFT_DONE) {
        changes_end(changes, PROTO_STATUS_REFUSED, "%s cannot lead: it is not a voter", id);
    } else if (changes->stage == STAGE_WANTED) {
        changes->stage = STAGE_PROPOSED;
    }
}

/* If the transfer fails, the core ends it after an election timeout. */
static void check_transfer(struct changes *changes)
{
    const struct raft *raft = consensus_raft(changes->options.consensus);
    if (raft->leader == changes->number)
        changes_end(changes, PROTO_STATUS_OK, "%s", "");
    else if (raft->leader == raft->self && !raft->transfer_to)
        changes_end(changes, PROTO_STATUS_UNAVAILABLE,
                    "the new leader did not catch up in time; this node stays the leader");
    else if (raft->leader && raft->leader != raft->self)
        changes_end(changes, PROTO_STATUS_UNKNOWN, "another node became the leader");
}

/* ---- resetting the clock ---- */

void changes_reset_clock(struct changes *changes, const struct bus_route *route)
{
    const struct raft *raft = consensus_raft(changes->options.consensus);
    struct error error = {""};
    if (!changes_begin(changes, route, CHANGE_CLOCK))
        return;
    changes->stage = STAGE_PROPOSED;
    changes->term = raft->hard_state.term;
    changes->index = raft->terms.last_index + 1;
    uint16_t status = consensus_reset_clock(changes->options.consensus, &error);
    if (status)
        changes_end(changes, status, "%s", error.text);
}

static bool is_reset(const struct changes *changes)
{
    const struct raft *raft = consensus_raft(changes->options.consensus);
    return raft->hard_state.term == changes->term && raft->commit_index >= changes->index;
}

/* ---- releases ---- */

static bool all_have(const struct changes *changes, uint16_t version)
{
    const struct membership *membership = consensus_membership(changes->options.consensus);
    for (uint32_t i = 0; i < membership->count; i++)
        if (peers_version(changes->options.peers, membership->numbers[i]) < version)
            return false;
    return true;
}

/* Returns true if it has proposed the configuration. */
static bool raise_version(struct changes *changes, uint16_t version)
{
    struct membership changed = *consensus_membership(changes->options.consensus);
    changed.version_min = version;
    if (!membership_fits(&changed) || changes_is_inviting(changes) ||
        consensus_propose_members(changes->options.consensus, &changed) != RAFT_DONE)
        return false;
    logger_info("release_required",
                "messages=%u reason=\"from now on, the log may contain commands that earlier "
                "releases cannot apply: nodes of these releases are refused, and a downgrade to "
                "them is not possible\"",
                version);
    return true;
}

uint16_t changes_require(struct changes *changes, const struct propose_head *head)
{
    struct consensus *consensus = changes->options.consensus;
    const struct membership *membership = consensus_membership(consensus);
    if (membership->version_min >= head->since || !consensus_is_leader(consensus))
        return PROTO_STATUS_OK;
    if (membership->version_min < MESSAGES_VERSION_MIN)
        return PROTO_STATUS_BUSY; /* changes_flush is about to raise it */
    if (head->is_optional || !all_have(changes, head->since))
        return PROTO_STATUS_BAD_REQUEST;
    return raise_version(changes, head->since) ? PROTO_STATUS_OK : PROTO_STATUS_BUSY;
}

/* ---- addresses ---- */

void changes_on_addresses(struct changes *changes, uint64_t number, const char *raft_address,
                          const char *http_url)
{
    addresses_set(&changes->addresses, number, raft_address, http_url);
}

void changes_on_etcd_port(struct changes *changes, uint64_t number, uint16_t port)
{
    addresses_set_etcd_port(&changes->addresses, number, port);
}

/* A member may advertise an address at which nobody can reach it. So a new address that the leader
 * is not connected to waits until there is a quorum without this member. Returns whether `changed`
 * still contains a change. */
static bool postpone_unproven(struct changes *changes, struct membership *changed)
{
    const struct membership *current = consensus_membership(changes->options.consensus);
    struct membership proven = *changed;
    for (uint32_t i = 0; i < proven.count; i++)
        if (proven.numbers[i] != consensus_raft(changes->options.consensus)->self &&
            !peers_is_connected_at(changes->options.peers, proven.numbers[i],
                                   proven.servers[i].raft_address)) {
            memcpy(proven.servers[i].raft_address, current->servers[i].raft_address,
                   LIMIT_ADDRESS_BYTES_MAX);
            memcpy(proven.former_addresses[i], current->former_addresses[i],
                   LIMIT_ADDRESS_BYTES_MAX);
        }
    if (membership_is_same(&proven, changed) ||
        quorum_check_run(&changes->address_check, changed, 0) == QUORUM_KEPT)
        return true;
    addresses_retry(&changes->addresses);
    *changed = proven;
    return !membership_is_same(changed, current) && membership_fits(changed);
}

/* Returns true if it has proposed a change. A new cluster never had members of an earlier release, so
 * it begins with everything that this one has. */
static bool announce_addresses(struct changes *changes)
{
    struct consensus *consensus = changes->options.consensus;
    struct membership changed;
    if (!addresses_differ(&changes->addresses, consensus_membership(consensus), &changed) ||
        !postpone_unproven(changes, &changed))
        return false;
    if (!changed.index && !changed.version_min)
        changed.version_min =
            all_have(changes, MESSAGES_VERSION) ? MESSAGES_VERSION : MESSAGES_VERSION_MIN;
    if (!membership_fits(&changed)) {
        logger_error("addresses_not_announced",
                     "reason=\"with them the configuration has more than %u bytes; shorten "
                     "raft_addr or http_addr\"",
                     LIMIT_CONFIGURATION_BYTES_MAX);
        return false;
    }
    if (consensus_propose_members(consensus, &changed) == RAFT_DONE)
        return true;
    addresses_retry(&changes->addresses);
    return false;
}

/* ---- learners ---- */

/* Returns true if it has proposed a change. */
static bool promote_learner(struct changes *changes)
{
    struct consensus *consensus = changes->options.consensus;
    const struct raft *raft = consensus_raft(consensus);
    const struct membership *membership = consensus_membership(consensus);
    for (uint32_t i = 0; i < membership->count; i++) {
        const struct progress *progress = raft_progress(raft, membership->numbers[i]);
        if (membership->servers[i].voter || membership->servers[i].traits.stays_learner ||
            !progress || !changes_has_caught_up(changes, progress) ||
            dead_members_delay_vote(changes, i))
            continue;
        struct membership changed = *membership;
        changed.servers[i].voter = true;
        if (quorum_check_run(&changes->promotion_check, &changed,
                             dead_members_needed_for_vote(changes, i)) != QUORUM_KEPT)
            continue;
        logger_info("promoted", "node_id=%s", changed.servers[i].id);
        (void)consensus_propose_members(consensus, &changed);
        return true;
    }
    return false;
}

/* ---- the next step ---- */

static void propose_wanted(struct changes *changes)
{
    enum raft_outcome outcome =
        changes->kind == CHANGE_JOIN ? joins_propose(changes) : propose_edited(changes);
    if (outcome == RAFT_DONE)
        changes->stage = STAGE_PROPOSED;
    else if (outcome == RAFT_REFUSED && changes->kind == CHANGE_JOIN)
        changes_end(changes, PROTO_STATUS_REFUSED,
                    "%s cannot be added: the cluster has the maximum number of members, their "
                    "addresses are too long, or a member called %s is running",
                    changes->server.id, changes->server.id);
    else if (outcome == RAFT_REFUSED)
        changes_end(changes, PROTO_STATUS_REFUSED, "%s is the only voter", changes->server.id);
}

/* Ends the change if it is complete. This is checked first, because a leader that has removed
 * itself is not the leader any more. */
static void check_proposed(struct changes *changes)
{
    static bool (*const is_done[])(const struct changes *changes) = {
        [CHANGE_JOIN] = joins_is_done, [CHANGE_EDIT] = is_edited, [CHANGE_CLOCK] = is_reset};
    if (changes->kind == CHANGE_TRANSFER)
        check_transfer(changes);
    else if (is_done[changes->kind](changes))
        changes_end(changes, PROTO_STATUS_OK, "%s", "");
    else if (!consensus_is_leader(changes->options.consensus))
        changes_end(changes, PROTO_STATUS_UNKNOWN, "this node lost leadership in the meantime");
}

/* A learner may catch up for a long time, or never. A dead voter must not stay meanwhile. */
static void search_for_replacements(struct changes *changes)
{
    uint64_t now_ms = loop_now_ms(changes->options.loop);
    if (now_ms < changes->replace_ms || (changes->stage != STAGE_IDLE && !is_learning(changes)))
        return;
    changes->replace_ms = now_ms + CHANGES_REPLACE_MS;
    if (!dead_members_flush(changes) && changes->stage == STAGE_IDLE)
        joins_replace_member(changes);
}

void changes_flush(struct changes *changes)
{
    struct consensus *consensus = changes->options.consensus;
    if (changes->stage == STAGE_PROPOSED)
        check_proposed(changes);
    if (!consensus_is_leader(consensus)) {
        if (changes->stage != STAGE_IDLE && changes->stage != STAGE_PROPOSED)
            changes_end(changes, PROTO_STATUS_NOT_LEADER, "this node is no longer the leader");
        return;
    }
    if (!raft_has_committed_own_term(consensus_raft(consensus)) || !changes_is_committed(changes) ||
        consensus_raft(consensus)->transfer_to || announce_addresses(changes))
        return;
    /* Members that are down need not confirm this: the handshake would refuse them if they were older. */
    if (consensus_membership(consensus)->version_min < MESSAGES_VERSION_MIN &&
        raise_version(changes, MESSAGES_VERSION_MIN))
        return;
    if (changes->stage == STAGE_WANTED)
        propose_wanted(changes);
    else if (!promote_learner(changes))
        search_for_replacements(changes);
}

struct changes *changes_new(const struct changes_options *options)
{
    struct changes *changes = memory_new_zeroed(1, sizeof(*changes));
    changes->options = *options;
    changes->request_check = changes->promotion_check = changes->address_check =
        (struct quorum_check){.consensus = options->consensus, .peers = options->peers};
    return changes;
}

void changes_free(struct changes *changes)
{
    if (!changes)
        return;
    loop_timer_cancel(changes->options.loop, &changes->deadline);
    free(changes);
}
