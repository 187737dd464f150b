#include "raftd/formation/formation.h"

#include <assert.h>
#include <string.h>

/* ---- existing clusters ---- */

/* The first seed that belongs to another cluster than `cluster_id`. Seeds whose cluster has several
 * members or data are preferred. Returns the number of seeds if there is none. */
static uint32_t find_other_cluster(const struct formation_own *own,
                                   const struct seed_answer *answers, const char *cluster_id)
{
    uint32_t count = own->config->seeds_count, found = count;
    for (uint32_t i = 0; i < count; i++) {
        bool is_other = answers[i].state == SEED_IN_CLUSTER && !answers[i].is_self &&
                        strcmp(answers[i].cluster_id, cluster_id) != 0;
        if (is_other && (found == count || (answers[found].is_empty && !answers[i].is_empty)))
            found = i;
    }
    return found;
}

static void join_cluster(const struct formation_own *own, const struct seed_answer *answers,
                         uint32_t seed, struct formation *formation)
{
    uint32_t other = find_other_cluster(own, answers, answers[seed].cluster_id);
    if (other == own->config->seeds_count || answers[other].is_empty) {
        formation->step = FORMATION_JOIN;
        formation->seed = seed;
        return;
    }
    formation->is_misconfigured = true;
    reason_set(&formation->reason, BECAUSE(seeds_in_two_clusters), own->config->seeds[seed],
               own->config->seeds[other]);
}

/* This node already has a cluster. It leaves it for that of a seed only if it is alone and empty;
 * of two such nodes, the one that is later in the list leaves. */
static void compare_clusters(const struct formation_own *own, const struct seed_answer *answers,
                             struct formation *formation)
{
    uint32_t count = own->config->seeds_count, self = 0;
    uint32_t other = find_other_cluster(own, answers, own->cluster_id);
    while (self < count && !answers[self].is_self)
        self++;
    if (other == count) {
        formation->step = FORMATION_DONE;
        for (uint32_t i = 0; i < count; i++)
            if (answers[i].state == SEED_SILENT)
                formation->step = FORMATION_WAIT;
    } else if (own->is_empty && (!answers[other].is_empty || other < self)) {
        join_cluster(own, answers, other, formation);
    } else {
        formation->is_misconfigured = !answers[other].is_empty;
        reason_set(&formation->reason, BECAUSE(seed_in_other_cluster), own->config->seeds[other],
                   answers[other].cluster_id);
    }
}

/* ---- founding a cluster with data ---- */

static bool has_data(const struct seed_answer *answer)
{
    return answer->state == SEED_IN_CLUSTER && !answer->is_self && !answer->is_empty;
}

/* Whether the running members of this node's cluster only lack this node for a quorum. */
static bool completes_quorum(const struct formation_own *own, const struct seed_answer *answers)
{
    uint32_t count = 1;
    for (uint32_t i = 0; i < own->config->seeds_count; i++) {
        uint32_t first = 0; /* a node may answer at several URLs */
        while (strcmp(answers[first].node_id, answers[i].node_id) != 0)
            first++;
        count +=
            first == i && answers[i].is_member && !strcmp(answers[i].cluster_id, own->cluster_id);
    }
    return count > own->voters / 2;
}

/* A member without a quorum is a stray, which stops nobody. Only a restore is refused, because that
 * member has newer data than a backup. Of two founders at the same stage, the lower cluster id wins. */
static bool is_rival(const struct formation_own *own, const struct seed_answer *answers,
                     uint32_t seed)
{
    const struct seed_answer *other = &answers[seed];
    bool serves = other->has_leader || other->is_electing;
    int order = strcmp(other->cluster_id, own->cluster_id);
    if (!has_data(other))
        return false;
    if (own->origin == ORIGIN_RESTORE)
        return true;
    if (own->origin == ORIGIN_RECOVER)
        return serves || (!order && completes_quorum(own, answers));
    if (!serves || !order)
        return false;
    if (own->origin == ORIGIN_FOUNDING)
        return !other->is_founding || order < 0;
    assert(own->origin == ORIGIN_ALONE);
    return !other->is_alone || (!other->is_founding && other->has_same_seeds && order < 0);
}

/* A rival stays one until it reports itself that it has given up. It may only be restarting, or
 * its seed may be a load balancer that has chosen this node. */
static bool is_still_rival(const struct formation_own *own, const struct seed_answer *answers,
                           uint32_t seed)
{
    const struct seed_answer *other = &answers[seed];
    bool is_unknown = other->state == SEED_SILENT || other->state == SEED_CLOSED || other->is_self;
    return own->rival && !strcmp(own->rival, own->config->seeds[seed]) &&
           (is_unknown ? !other->is_excluded : has_data(other));
}

static bool must_yield(const struct formation_own *own, const struct seed_answer *answers,
                       struct formation *formation)
{
    uint32_t count = own->config->seeds_count, found = count;
    for (uint32_t i = 0; i < count && own->origin != ORIGIN_NONE; i++)
        if (is_still_rival(own, answers, i) || (found == count && is_rival(own, answers, i)))
            found = i;
    if (found == count)
        return false;
    formation->step = FORMATION_YIELD;
    formation->seed = found;
    return true;
}

/* ---- creating an empty cluster ---- */

/* For example, if the list contains http://localhost:8081 and several machines use it: then each of
 * them would consider itself the first seed. */
static bool is_listed_twice(const struct formation_own *own, const struct seed_answer *answers,
                            struct formation *formation)
{
    const struct config *config = own->config;
    uint32_t first = config->seeds_count;
    for (uint32_t i = 0; i < config->seeds_count; i++) {
        if (answers[i].is_self && first < i) {
            formation->is_misconfigured = true;
            reason_set(&formation->reason, BECAUSE(seed_listed_twice), config->seeds[first],
                       config->seeds[i]);
            return true;
        }
        if (answers[i].is_self)
            first = i;
    }
    return false;
}

/* If two new nodes have different lists, each of them could consider itself the first seed. */
static bool is_misconfigured(const struct formation_own *own, const struct seed_answer *answers,
                             struct formation *formation)
{
    const struct config *config = own->config;
    for (uint32_t i = 0; i < config->seeds_count; i++) {
        if (answers[i].state != SEED_NEW || answers[i].is_self)
            continue;
        formation->is_misconfigured = true;
        if (!strcmp(answers[i].node_id, config->node_id)) {
            reason_set(&formation->reason, BECAUSE(seed_has_own_id), config->seeds[i],
                       config->node_id);
            return true;
        }
        if (!answers[i].has_same_seeds) {
            reason_set(&formation->reason, BECAUSE(seeds_differ), config->seeds[i]);
            return true;
        }
    }
    formation->is_misconfigured = false;
    return false;
}

static void count_answers(const struct formation_own *own, const struct seed_answer *answers,
                          struct formation *formation)
{
    const struct config *config = own->config;
    uint32_t answering = 0, silent = config->seeds_count;
    for (uint32_t i = 0; i < config->seeds_count; i++) {
        answering += answers[i].state != SEED_SILENT;
        if (answers[i].state == SEED_SILENT && silent == config->seeds_count)
            silent = i;
    }
    assert(!formation->has_doubt && !own->cluster_id[0]); /* or there would be two clusters */
    if (answering >= config_seeds_needed(config))
        formation->step = FORMATION_CREATE;
    else
        reason_set(&formation->reason, BECAUSE(too_few_seeds), answering, config->seeds_count,
                   config_seeds_needed(config), config->seeds[silent]);
}

static void wait_for_first_seed(const struct config *config, const struct seed_answer *answers,
                                struct formation *formation)
{
    if (answers[0].state == SEED_SILENT)
        reason_set(&formation->reason, BECAUSE(first_seed_silent), config->seeds[0]);
    else
        reason_set(&formation->reason, BECAUSE(first_seed_waits), config->seeds[0]);
}

/* ---- bootstrap_quorum: all ---- */

/* The id of a silent seed is not known, so each one may be one of the listed nodes. The first seed
 * waits for these anyway, unless it is the one that is silent, during `restore --if-new`. */
static bool has_doubt(const struct formation_own *own, const struct seed_answer *answers,
                      struct formation *formation)
{
    if (!own->census)
        return false;
    const char *survivor = census_find_data(own->census);
    char unknown[LIMIT_NODE_ID_BYTES_MAX + 1];
    uint32_t silent = 0;
    bool is_seed = false;
    for (uint32_t i = 0; i < own->config->seeds_count; i++) {
        silent += answers[i].state == SEED_SILENT;
        is_seed = is_seed || answers[i].is_self;
    }
    if (survivor)
        reason_set(&formation->reason, BECAUSE(node_has_data), survivor);
    else if (own->has_just_started)
        reason_set(&formation->reason, BECAUSE(just_started));
    else if (own->config->members_file[0] && !own->census->listed->ids[0])
        reason_set(&formation->reason, BECAUSE(members_file_unread));
    else if (is_seed && census_count_unknown(own->census, unknown) > silent)
        reason_set(&formation->reason, BECAUSE(listed_node_silent), unknown);
    else
        return false;
    return true;
}

static bool lacks_answer(const struct config *config, const struct seed_answer *answers,
                         struct formation *formation)
{
    for (uint32_t i = 0; i < config->seeds_count; i++) {
        if (answers[i].is_excluded)
            reason_set(&formation->reason, BECAUSE(seed_excluded), config->seeds[i]);
        else if (answers[i].state == SEED_SILENT && config->bootstrap_needs_all)
            reason_set(&formation->reason, BECAUSE(seed_silent), config->seeds[i]);
        else
            continue;
        return true;
    }
    return false;
}

/* The name of a seed that is down may still resolve to an address that another seed has now. */
static bool lacks_consent(const struct config *config, const struct seed_answer *answers,
                          struct formation *formation)
{
    for (uint32_t i = 0; i < config->seeds_count; i++) {
        for (uint32_t k = 0; k < i; k++)
            if (!strcmp(answers[k].node_id, answers[i].node_id)) {
                formation->is_misconfigured = true;
                reason_set(&formation->reason, BECAUSE(seeds_have_same_id), config->seeds[k],
                           config->seeds[i], answers[i].node_id);
                return true;
            }
        if (answers[i].has_doubt && !answers[i].is_self) {
            reason_set(&formation->reason, BECAUSE(seed_has_doubt), config->seeds[i]);
            return true;
        }
    }
    return false;
}

/* Of several reasons, the operator gets the one to deal with first. */
static bool must_wait_for_all(const struct formation_own *own, const struct seed_answer *answers,
                              struct formation *formation)
{
    formation->has_doubt = has_doubt(own, answers, formation);
    return is_listed_twice(own, answers, formation) || is_misconfigured(own, answers, formation) ||
           lacks_answer(own->config, answers, formation) || formation->has_doubt ||
           lacks_consent(own->config, answers, formation);
}

/* ---- the decision ---- */

static bool must_wait_for_majority(const struct formation_own *own,
                                   const struct seed_answer *answers, struct formation *formation)
{
    if (!own->seen_member)
        return is_listed_twice(own, answers, formation) ||
               is_misconfigured(own, answers, formation) ||
               lacks_answer(own->config, answers, formation);
    reason_set(&formation->reason, BECAUSE(member_silent), own->seen_member);
    return true;
}

/* The list of a node that only joins cannot be wrong in the ways that matter to a founder. It may name
 * a load balancer, which is silent, or leads to any node, including this one. */
static void wait_without_bootstrap(const struct formation_own *own,
                                   const struct seed_answer *answers, struct formation *formation)
{
    const struct config *config = own->config;
    bool is_first = answers[0].is_self && config->seeds_count > 1;
    formation->has_doubt = config->bootstrap_needs_all && has_doubt(own, answers, formation);
    for (uint32_t i = 0; i < config->seeds_count; i++) {
        is_first = is_first && (!i || !answers[i].is_self);
        if (answers[i].is_excluded) {
            reason_set(&formation->reason, BECAUSE(seed_excluded), config->seeds[i]);
            return;
        }
    }
    if (formation->has_doubt)
        return;
    if (is_first)
        reason_set(&formation->reason, BECAUSE(first_seed_without_bootstrap));
    else
        reason_set(&formation->reason, BECAUSE(no_cluster_found));
}

void formation_decide(const struct formation_own *own, const struct seed_answer *answers,
                      struct formation *ret_formation)
{
    const struct config *config = own->config;
    *ret_formation = (struct formation){.step = FORMATION_WAIT};
    if (must_yield(own, answers, ret_formation))
        return;
    if (own->origin == ORIGIN_RESTORE || own->origin == ORIGIN_RECOVER) {
        ret_formation->step = FORMATION_CREATE;
        return;
    }
    if (own->cluster_id[0]) {
        compare_clusters(own, answers, ret_formation);
        return;
    }
    uint32_t other = find_other_cluster(own, answers, "");
    if (other < config->seeds_count) {
        join_cluster(own, answers, other, ret_formation);
    } else if (own->aside) {
        ret_formation->has_doubt = true;
        ret_formation->reason = *own->aside;
    } else if (!config->bootstrap) {
        wait_without_bootstrap(own, answers, ret_formation);
    } else if (config->bootstrap_needs_all ? must_wait_for_all(own, answers, ret_formation)
                                           : must_wait_for_majority(own, answers, ret_formation)) {
        return;
    } else if (answers[0].is_self) {
        count_answers(own, answers, ret_formation);
    } else {
        wait_for_first_seed(config, answers, ret_formation);
    }
}
