#include "raftd/status/availability.h"

#include "common/buffer.h"
#include "common/bus/tls.h"
#include "common/bus/waiting.h"
#include "common/logger.h"
#include "proto/contracts/applied_file.h"
#include "proto/contracts/aside_file.h"
#include "proto/contracts/revisions.h"
#include "proto/message.h"
#include "raftd/core/quorum.h"
#include "raftd/members/removal.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

/* A process that serves clients, with its latest call. */
struct front {
    struct waiting waiting;
    bool is_waiting;
    bool must_forward;
};

struct availability {
    struct availability_options options;
    struct availability_reply current; /* version 0: not decided yet */
    uint32_t keys_version;             /* of the keys that current.proofs belongs to */
    struct waiting_list fronts;
    struct loop_timer claim_timer; /* set while the node is claimed by another cluster */
    struct reason claim;
    struct reason without_seeds; /* why such a node creates no cluster */
    uint64_t minority_since_ms;  /* 0: there is a leader, or a majority can be reached */
    bool is_minority_logged;
    bool is_lost;            /* so many voters are empty that the others are no majority */
    uint64_t joined_cluster; /* whose state has this node as a member (has_applied_join); 0: none */
};

/* ---- why there is no leader ---- */

struct voters {
    uint32_t all, reachable;
    uint32_t empty; /* a node without data answers at their address */
    uint32_t incompatible;
};

static struct voters count_voters(const struct availability *availability)
{
    const struct membership *membership = consensus_membership(availability->options.consensus);
    uint64_t own = consensus_identity(availability->options.consensus)->number;
    struct voters voters = {0};
    for (uint32_t i = 0; i < membership->count; i++) {
        uint64_t number = membership->numbers[i];
        if (!membership->servers[i].voter)
            continue;
        voters.all++;
        struct peers_counters peer = peers_counters(*availability->options.peers, number);
        voters.reachable += number == own || peer.is_connected;
        voters.empty += peer.is_empty;
        voters.incompatible += peer.is_incompatible;
    }
    return voters;
}

static void log_majority(struct availability *availability, bool has_majority,
                         const struct reason *reason)
{
    char quoted[sizeof(reason->text) + 64];
    uint64_t now_ms = loop_now_ms(availability->options.loop);
    if (has_majority) {
        if (availability->is_minority_logged)
            logger_info("majority_back", "%s", "");
        availability->is_minority_logged = false;
        availability->minority_since_ms = 0;
    } else if (!availability->minority_since_ms) {
        availability->minority_since_ms = now_ms;
    } else if (!availability->is_minority_logged &&
               now_ms - availability->minority_since_ms >= AVAILABILITY_MAJORITY_MS) {
        availability->is_minority_logged = true;
        logger_warning("majority_lost", "reason=%s",
                       logger_quoted(quoted, sizeof(quoted), reason->text));
    }
}

static void explain_no_leader(struct availability *availability, struct reason *reason)
{
    struct voters voters = count_voters(availability);
    uint32_t needed = quorum_of(voters.all);
    bool is_lost = voters.all - voters.empty < needed;
    if (is_lost && !availability->is_lost)
        availability->is_minority_logged = false; /* the advice is a different one */
    availability->is_lost = is_lost;
    if (voters.reachable >= needed)
        reason_set(reason, BECAUSE(election));
    else if (is_lost)
        reason_set(reason, BECAUSE(quorum_without_data), voters.empty, voters.all,
                   voters.empty == 1 ? "runs" : "run", needed);
    else if (voters.reachable + voters.incompatible >= needed)
        reason_set(reason, BECAUSE(quorum_incompatible), CONURE_VERSION, voters.incompatible,
                   voters.all);
    else
        reason_set(reason, BECAUSE(quorum_unreachable), voters.reachable, voters.all,
                   voters.reachable == 1 ? "is" : "are", needed);
    log_majority(availability, voters.reachable >= needed, reason);
}

/* ---- the decision ---- */

/* A cluster with several members was created intentionally, so another cluster cannot claim its
 * nodes. */
static bool is_claimed(const struct availability *availability)
{
    return loop_timer_is_set(&availability->claim_timer) &&
           consensus_membership(availability->options.consensus)->count == 1;
}

static void explain_waiting(const struct availability *availability,
                            struct availability_state *state)
{
    const struct reason *cause = seeds_reason(*availability->options.seeds);
    struct reason own;
    if (consensus_cluster_number(availability->options.consensus)) {
        if (consensus_has_leader(availability->options.consensus))
            reason_set(&state->reason, reason_added, "this node is joining, and has no data yet");
        else
            reason_set(&state->reason, BECAUSE(added));
        return;
    }
    if (!cause && availability->options.config->seeds_count)
        cause = reason_set(&own, BECAUSE(asking_seeds));
    else if (!cause)
        cause = &availability->without_seeds;
    state->has_doubt = seeds_have_doubt(*availability->options.seeds);
    reason_set(&state->reason, cause->code,
               state->has_doubt ? sentence_cluster_may_exist : sentence_no_cluster, cause->text);
}

static void explain_member(struct availability *availability, struct reason *reason)
{
    const struct raft *raft = consensus_raft(availability->options.consensus);
    if (!consensus_has_leader(availability->options.consensus))
        explain_no_leader(availability, reason);
    else
        log_majority(availability, true, reason);
    if (raft->leader == raft->self && !feed_is_responsive(*availability->options.feed))
        reason_set(reason, BECAUSE(leader_without_storaged));
}

static bool has_role(const struct raft_configuration *configuration, uint64_t number, bool is_voter)
{
    for (uint32_t i = 0; i < configuration->members_count; i++)
        if (configuration->members[i].number == number)
            return configuration->members[i].voter || !is_voter;
    return false;
}

/* A node has the log earlier than its storaged has applied it. Meanwhile, its state may be from a time
 * without tokens or users, in which everyone could read (invariant 26). Every entry that is committed
 * before a node gets its role precedes the configuration that gives it, and a node that has lost its data
 * gets a new number. So it is enough that storaged has applied such a configuration. One that replays
 * its log after a crash accepts no front end before the entry in run/applied. */
static bool has_applied_join(struct availability *availability, bool is_voter)
{
    const struct consensus *consensus = availability->options.consensus;
    const struct raft *raft = consensus_raft(consensus);
    uint64_t cluster = consensus_cluster_number(consensus);
    if (availability->joined_cluster == cluster)
        return true;
    uint64_t needed = has_role(&raft->configuration_before, raft->self, is_voter)
                          ? raft->configuration_before.index
                          : consensus_membership(consensus)->index;
    if (feed_applied_index(*availability->options.feed) < needed &&
        applied_file_read().index < needed)
        return false;
    availability->joined_cluster = cluster;
    return true;
}

/* A spare is not ready until it votes, because a group replaces its next machine when this one is ready. */
static void explain_learner(const struct availability *availability, const struct raft_server *own,
                            struct reason *reason)
{
    const struct membership *membership = consensus_membership(availability->options.consensus);
    bool may_wait =
        own && own->traits.is_spare && availability->options.config->remove_dead_after_ms;
    for (uint32_t i = 0; may_wait && i < membership->count; i++)
        if (removal_holders(membership) & MEMBER_AT(i) &&
            !peers_counters(*availability->options.peers, membership->numbers[i]).is_connected) {
            reason_set(reason, BECAUSE(awaits_place), membership->servers[i].id);
            return;
        }
    if (may_wait)
        reason_set(reason, reason_learning,
                   "this node was added to its cluster, and gets a vote when it has caught up and "
                   "all voters store new entries; conure-repl members shows who lags");
    else
        reason_set(reason, BECAUSE(learning));
}

static void decide(struct availability *availability, struct availability_state *state)
{
    const struct consensus *consensus = availability->options.consensus;
    const struct raft_server *own =
        membership_server(consensus_membership(consensus), consensus_identity(consensus)->number);
    /* A leader that removes itself goes on until that is committed. */
    bool votes = own ? own->voter : consensus_is_leader(consensus);
    if (consensus_is_removed(consensus)) {
        state->kind = AVAILABILITY_REMOVED;
        if (availability->options.config->members_file[0])
            reason_set(&state->reason, BECAUSE(removed_until_listed));
        else
            reason_set(&state->reason, BECAUSE(removed));
    } else if (repair_explain(availability->options.repair, &state->reason)) {
        state->kind = AVAILABILITY_LEARNING;
    } else if (consensus_membership(consensus)->count == 0) {
        state->kind = AVAILABILITY_WAITING;
        explain_waiting(availability, state);
    } else if (founding_is_barred(availability->options.founding)) {
        state->kind =
            availability_is_undecided(availability) ? AVAILABILITY_UNKNOWN : AVAILABILITY_DISPLACED;
        founding_explain(availability->options.founding, &state->reason);
    } else if (is_claimed(availability)) {
        state->kind = AVAILABILITY_DISPLACED;
        state->reason = availability->claim;
    } else if ((!votes && !(own && own->traits.stays_learner)) ||
               !has_applied_join(availability, votes)) {
        state->kind = AVAILABILITY_LEARNING;
        explain_learner(availability, own, &state->reason);
    } else {
        state->kind = AVAILABILITY_MEMBER;
        explain_member(availability, &state->reason);
    }
    assert(state->kind == AVAILABILITY_MEMBER || state->reason.code[0]);
}

static void answer(const struct availability *availability, const struct bus_route *route)
{
    struct buffer body = {0};
    availability_ok_encode(&body, &availability->current);
    bus_reply(route, PROTO_AVAILABILITY_OK, &body);
    buffer_free(&body);
}

/* Returns whether the keys have changed. */
static bool update_proofs(struct availability *availability)
{
    const struct cluster_keys *keys = availability->options.keys;
    struct availability_proofs *proofs = &availability->current.proofs;
    char proof[TLS_PROOF_BYTES];
    if (!keys || keys->version == availability->keys_version)
        return false;
    availability->keys_version = keys->version;
    proofs->hashes_bytes = 0;
    for (uint32_t i = 0; i < keys->count; i++) {
        if (keys->list[i].is_none)
            continue;
        tls_prove(&keys->list[i], proof, proofs->hashes + proofs->hashes_bytes);
        proofs->hashes_bytes += AVAILABILITY_PROOF_BYTES;
    }
    return true;
}

static void answer_if_waiting(const struct availability *availability, struct front *front)
{
    if (front->is_waiting)
        answer(availability, &front->waiting.route);
    front->is_waiting = false;
}

/* Returns whether it has changed. */
static bool update_health(struct availability_reply *current, uint32_t conditions,
                          enum availability_others others)
{
    if (conditions == current->conditions && others == current->others)
        return false;
    current->conditions = conditions;
    current->others = (uint8_t)others;
    return true;
}

static void log_exclusion(const struct availability_state *current,
                          const struct availability_state *next)
{
    char quoted[sizeof(next->reason.text) + 64];
    if (next->kind == AVAILABILITY_REMOVED && current->kind != next->kind)
        logger_warning("removed", "reason=\"this node is no longer a member of its cluster\"");
    if (next->kind == AVAILABILITY_DISPLACED && strcmp(current->reason.text, next->reason.text))
        logger_error("displaced", "reason=%s",
                     logger_quoted(quoted, sizeof(quoted), next->reason.text));
}

void availability_flush(struct availability *availability, uint32_t conditions,
                        enum availability_others others)
{
    struct availability_state next; /* it is large, and this runs in every turn of the event loop */
    next.reason.code[0] = next.reason.text[0] = '\0';
    next.has_doubt = next.is_behind = false;
    if (consensus_is_starting(availability->options.consensus))
        return; /* a restarted member has nothing new to say yet */
    decide(availability, &next);
    struct availability_state *current = &availability->current.state;
    bool has_new_proofs = update_proofs(availability);
    bool has_new_health = update_health(&availability->current, conditions, others);
    if (!has_new_proofs && !has_new_health && next.kind == current->kind &&
        next.has_doubt == current->has_doubt && !strcmp(next.reason.code, current->reason.code) &&
        !strcmp(next.reason.text, current->reason.text))
        return;
    log_exclusion(current, &next);
    *current = next;
    availability->current.version++;
    struct waiting *front;
    LIST_FOREACH(front, &availability->fronts, others)
    {
        answer_if_waiting(availability, (struct front *)front);
    }
}

/* ---- front ends ---- */

void availability_on_call(struct availability *availability, const struct bus_route *route,
                          const struct availability_call *call)
{
    struct front *front = waiting_of(&availability->fronts, route->link);
    if (!front) {
        front = memory_new_zeroed(1, sizeof(*front));
        front->waiting.route.link = route->link;
        LIST_INSERT_HEAD(&availability->fronts, &front->waiting, others);
    }
    front->must_forward = call->must_forward;
    if (call->known_version != availability->current.version) {
        answer(availability, route); /* an earlier call may still wait */
        return;
    }
    front->waiting.route = *route;
    front->is_waiting = true;
}

void availability_on_gone(struct availability *availability, uint64_t link)
{
    struct front *front = waiting_of(&availability->fronts, link);
    if (front) {
        LIST_REMOVE(&front->waiting, others);
        free(front);
    }
}

bool availability_is_acknowledged(const struct availability *availability)
{
    const struct waiting *front;
    LIST_FOREACH(front, &availability->fronts, others)
    {
        if (!((const struct front *)front)->is_waiting)
            return false;
    }
    return true;
}

bool availability_must_forward(const struct availability *availability, uint64_t link)
{
    const struct front *front = waiting_of(&availability->fronts, link);
    return front && front->must_forward;
}

/* ---- another cluster ---- */

static void on_claim_end(void *context)
{
    struct availability *availability = context;
    logger_info("claim_ended", "reason=\"the other cluster no longer contacts this node\"");
    availability->claim.code[0] = '\0';
}

/* The cluster was created by conure-launch restore or recover, while members of the old cluster may
 * still run. Only such a cluster begins at a high revision. founding.h has the rule for it. */
static bool was_restored(const struct consensus *consensus)
{
    const struct hard_state *state = consensus_hard_state(consensus);
    return state->compacted_index >= REVISIONS_SKIPPED_MIN ||
           state->install.index >= REVISIONS_SKIPPED_MIN;
}

/* A node that started alone may be a member whose disk was replaced. Then it must not answer for
 * keys that its old cluster has. */
void availability_on_claimed(struct availability *availability, const struct peer_hello *claimant)
{
    struct loop *loop = availability->options.loop;
    const struct consensus *consensus = availability->options.consensus;
    if (consensus_membership(consensus)->count != 1 || was_restored(consensus))
        return;
    loop_timer_set(loop, &availability->claim_timer, loop_now_ms(loop) + AVAILABILITY_CLAIM_MS,
                   on_claim_end, availability);
    if (availability->claim.code[0])
        return;
    reason_set(
        &availability->claim, BECAUSE(displaced), claimant->hello.node_id, claimant->raft_address,
        consensus_is_empty(consensus)
            ? "its own cluster is empty, so it is waiting for that cluster to add it"
            : "to keep this node's data, remove the member from that cluster (POST /remove); to "
              "join that cluster instead, stop the node, move its data directory aside and start "
              "it again");
}

/* ---- state ---- */

const struct availability_state *availability_state(const struct availability *availability)
{
    return &availability->current.state;
}

bool availability_is_undecided(const struct availability *availability)
{
    return founding_is_waiting(availability->options.founding);
}

bool availability_has_effect(const struct availability *availability, unsigned effects)
{
    return conditions_with(availability->current.conditions, effects);
}

bool availability_may_serve(const struct availability *availability)
{
    return !is_claimed(availability) && !founding_is_barred(availability->options.founding);
}

struct availability *availability_new(const struct availability_options *options)
{
    struct availability *availability = memory_new_zeroed(1, sizeof(*availability));
    availability->options = *options;
    if (!options->config->bootstrap || !aside_file_read(&availability->without_seeds))
        reason_set(&availability->without_seeds, BECAUSE(no_bootstrap));
    return availability;
}

void availability_free(struct availability *availability)
{
    if (!availability)
        return;
    loop_timer_cancel(availability->options.loop, &availability->claim_timer);
    while (!LIST_EMPTY(&availability->fronts))
        availability_on_gone(availability, LIST_FIRST(&availability->fronts)->route.link);
    free(availability);
}
