#include "raftd/members/formation.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

__attribute__((format(printf, 2, 3))) static void wait_for(struct formation *formation,
                                                           const char *format, ...)
{
    va_list arguments;
    formation->step = FORMATION_WAIT;
    va_start(arguments, format);
    (void)vsnprintf(formation->reason, sizeof(formation->reason), format, arguments);
    va_end(arguments);
}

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
    formation->step = FORMATION_JOIN;
    formation->seed = seed;
    if (other == own->config->seeds_count || answers[other].is_empty)
        return;
    formation->is_misconfigured = true;
    wait_for(formation,
             "the seeds %s and %s belong to different clusters; remove one of them from "
             "the list",
             own->config->seeds[seed], own->config->seeds[other]);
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
    formation->step = FORMATION_DONE;
    for (uint32_t i = 0; i < count; i++)
        if (answers[i].state == SEED_SILENT)
            wait_for(formation, "%s", "");
    if (other == count)
        return;
    if (own->is_empty && (!answers[other].is_empty || other < self)) {
        join_cluster(own, answers, other, formation);
        return;
    }
    formation->is_misconfigured = !answers[other].is_empty;
    wait_for(formation, "the seed %s belongs to another cluster, %s", own->config->seeds[other],
             answers[other].cluster_id);
}

/* ---- creating a cluster ---- */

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
            wait_for(formation,
                     "the seeds %s and %s are both this node; list each node once, by an address "
                     "that is correct on all machines",
                     config->seeds[first], config->seeds[i]);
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
            wait_for(formation,
                     "the new node at %s is also called %s; give each node its own "
                     "node_id",
                     config->seeds[i], config->node_id);
            return true;
        }
        if (!answers[i].has_same_seeds) {
            wait_for(formation,
                     "the new node at %s has a different list of seeds; new nodes "
                     "create a cluster only if their lists are equal",
                     config->seeds[i]);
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
    if (answering >= config_seeds_needed(config))
        formation->step = FORMATION_CREATE;
    else
        wait_for(formation,
                 "%u of %u seeds answer, %u are needed to create the cluster; no answer "
                 "from %s",
                 answering, config->seeds_count, config_seeds_needed(config),
                 config->seeds[silent]);
}

void formation_decide(const struct formation_own *own, const struct seed_answer *answers,
                      struct formation *ret_formation)
{
    const struct config *config = own->config;
    *ret_formation = (struct formation){.step = FORMATION_WAIT};
    if (own->cluster_id[0]) {
        compare_clusters(own, answers, ret_formation);
        return;
    }
    uint32_t other = find_other_cluster(own, answers, "");
    if (other < config->seeds_count)
        join_cluster(own, answers, other, ret_formation);
    else if (own->seen_member)
        wait_for(
            ret_formation,
            "%s belongs to a cluster with data, but does not answer now. If that data is lost, "
            "restart this node to create a new cluster",
            own->seen_member);
    else if (is_listed_twice(own, answers, ret_formation) ||
             is_misconfigured(own, answers, ret_formation))
        return;
    else if (answers[0].is_self && config->bootstrap)
        count_answers(own, answers, ret_formation);
    else if (answers[0].is_self)
        wait_for(ret_formation, "bootstrap is false on this node, the first seed, so it does not "
                                "create the cluster");
    else if (answers[0].state == SEED_SILENT)
        wait_for(ret_formation, "the first seed, %s, does not answer", config->seeds[0]);
    else
        wait_for(ret_formation, "the first seed, %s, has not created the cluster yet",
                 config->seeds[0]);
}
