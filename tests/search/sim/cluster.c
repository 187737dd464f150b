/* One run: a cluster starts, faults happen, everything is repaired, and the cluster must
 * recover. */
#include "tests/search/sim/cluster_private.h"

#include <assert.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

void cluster_violate(struct cluster *cluster, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(cluster->result->violation, sizeof(cluster->result->violation), format, arguments);
    va_end(arguments);
    longjmp(cluster->escape, 1);
}

void cluster_trace(struct cluster *cluster, uint64_t word)
{
    uint64_t hash = (cluster->result->trace ^ word) * 0x9e3779b97f4a7c15u;
    cluster->result->trace = hash ^ hash >> 31;
}

struct node *cluster_node(struct cluster *cluster, uint64_t number)
{
    for (uint32_t i = 0; i < NODES; i++)
        if (cluster->nodes[i].number == number)
            return &cluster->nodes[i];
    return NULL;
}

struct node *cluster_leader(struct cluster *cluster)
{
    struct node *newest = NULL;
    for (uint32_t i = 0; i < NODES; i++) {
        struct node *node = &cluster->nodes[i];
        if (node->is_running && node->raft.role == RAFT_LEADER &&
            (!newest || node->raft.hard_state.term > newest->raft.hard_state.term))
            newest = node;
    }
    return newest;
}

/* Ends all faults except those of large messages: sometimes all those of one node stay lost, and
 * sometimes all are slow. */
static void heal_all(struct cluster *cluster)
{
    cluster->is_healed = true;
    memset(cluster->is_partitioned, 0, sizeof(cluster->is_partitioned));
    cluster->loss = cluster->duplication = 0;
    cluster->delay_ms_max = 5;
    for (uint32_t i = 0; i < NODES; i++) {
        struct node *node = &cluster->nodes[i];
        node->crash_in = 0;
        node->is_paused = node->is_disk_stalled = node->loses_large_messages = false;
        if (!node->is_running)
            node_restart(cluster, node);
        else
            disk_start(cluster, node);
    }
    struct node *leader = cluster_leader(cluster);
    if (chance_is(&cluster->chance, 200))
        cluster->is_slow = true;
    else if (leader && is_replaceable(cluster, leader))
        leader->loses_large_messages = chance_is(&cluster->chance, 300);
}

static bool has_converged(struct cluster *cluster)
{
    const struct node *leader = cluster_leader(cluster);
    if (!leader || !raft_has_committed_own_term(&leader->raft) ||
        leader->raft.configuration.index > leader->raft.commit_index)
        return false;
    for (uint32_t i = 0; i < leader->raft.configuration.members_count; i++) {
        const struct node *node =
            cluster_node(cluster, leader->raft.configuration.members[i].number);
        if (!node || node->store.applied_index != leader->raft.terms.last_index ||
            node->store.hash != leader->store.hash)
            /* A leader whose entries reach a majority stays the leader. */
            return leader->loses_large_messages &&
                   leader->raft.commit_index == leader->raft.terms.last_index;
    }
    return true;
}

static void run_scheduled(struct cluster *cluster, const struct scheduled *scheduled)
{
    static node_fn *const on[] = {
        [TICK] = node_on_tick,
        [DELIVERY] = node_on_delivery,
        [DISK_DONE] = node_on_disk_done,
        [CLIENT_REQUEST] = node_on_request,
        [SNAPSHOT_SENT] = node_on_stream_end,
        [BYTES_ARRIVED] = node_on_bytes_arrived,
        [CRASH_NOTICED] = node_on_crash_noticed,
        [CHANGE] = node_on_change,
    };
    struct node *node = &cluster->nodes[scheduled->node];
    if (scheduled->kind == CLIENT_TURN) {
        client_turn(cluster, scheduled);
    } else if (scheduled->kind == CLIENT_ANSWER) {
        client_answer(cluster, scheduled);
    } else if (scheduled->kind == REPLACEMENT) {
        node_replace(cluster, scheduled->value);
    } else if (scheduled->kind == FAULT) {
        if (!cluster->is_healed) {
            fault_one(cluster);
            timeline_add(cluster, chance_between(&cluster->chance, 1, cluster->fault_pause_ms_max),
                         (struct scheduled){.kind = FAULT});
        }
    } else if (node->is_running &&
               (!scheduled->incarnation || scheduled->incarnation == node->incarnation)) {
        if (node->is_paused) { /* the node handles it when it continues */
            cluster->result->events--;
            timeline_add(cluster, 5 * TICK_MS, *scheduled);
            return;
        }
        node_run(cluster, node, on[scheduled->kind], scheduled);
        if (scheduled->kind == TICK && node->is_running &&
            scheduled->incarnation == node->incarnation)
            timeline_add(cluster, TICK_MS, *scheduled);
    }
    free(scheduled->packet);
}

static void begin(struct cluster *cluster)
{
    struct raft_configuration first = {0};
    fault_heal(cluster);
    faults_choose_weights(cluster);
    first.members_count =
        (uint32_t)(chance_is(&cluster->chance, 800) ? 3 + 2 * chance_below(&cluster->chance, 2)
                                                    : chance_between(&cluster->chance, 1, NODES));
    if (cluster
            /* With four members, two changes of one voter could lead to two separate majorities. */
            ->changes_members_early)
        first.members_count = 4;
    for (uint32_t i = 0; i < first.members_count; i++)
        first.members[i] = (struct raft_member){i + 1, true};
    for (uint32_t i = 0; i < NODES; i++) {
        struct node *node = &cluster->nodes[i];
        node->number = i + 1;
        if (i < first.members_count)
            node->disk.base_configuration = node->checkpoint.configuration = first;
        node_restart(cluster, node);
    }
    for (uint32_t i = 0; i < CLIENTS; i++)
        client_set_turn(cluster, i, i);
    timeline_add(cluster, 300, (struct scheduled){.kind = FAULT});
}

/* After the cluster has recovered, there must be no election for a while: nodes that were removed,
 * or that return with an old term, must not disturb it. */
struct stability {
    uint64_t since_ms; /* 0: not yet */
    uint64_t elections;
    bool is_disturbed;
};

static bool is_stable(struct cluster *cluster, struct stability *stability)
{
    if (!stability->since_ms && has_converged(cluster))
        stability->since_ms = cluster->now_ms;
    if (!stability->since_ms || cluster->now_ms < stability->since_ms + STABLE_AFTER_MS) {
        stability->elections = cluster->result->elections;
    } else if (!stability->is_disturbed) {
        stability->is_disturbed = true;
        fault_false_alarm(cluster);
    } else if (cluster->result->elections != stability->elections) {
        cluster_violate(cluster, "an election %llu ms after the cluster had recovered",
                        (unsigned long long)(cluster->now_ms - stability->since_ms));
    }
    return stability->since_ms &&
           cluster->now_ms >= stability->since_ms + STABLE_AFTER_MS + STABLE_MS;
}

static void run(struct cluster *cluster, uint64_t events_min)
{
    uint64_t converge_until_ms = 0;
    struct stability stability = {0};
    begin(cluster);
    while (cluster->heap_count) {
        struct scheduled scheduled = timeline_next(cluster);
        cluster->now_ms = scheduled.at_ms;
        cluster->result->events++;
        run_scheduled(cluster, &scheduled);
        if (cluster->result->events >= events_min && !converge_until_ms) {
            heal_all(cluster);
            converge_until_ms = cluster->now_ms + CONVERGE_MS_MAX;
        }
        if (converge_until_ms && is_stable(cluster, &stability))
            break;
        if (converge_until_ms && !stability.since_ms && cluster->now_ms > converge_until_ms)
            cluster_violate(cluster, "the cluster has not recovered %u ms after all faults ended",
                            CONVERGE_MS_MAX);
    }
    struct operations_finding finding;
    bool is_linearizable = operations_are_linearizable(&cluster->history, MODEL_KEYS, &finding);
    if (cluster->is_verbose)
        for (uint32_t i = 0; i < cluster->history.count; i++) {
            const struct operation *operation = &cluster->history.operations[i];
            printf("%s key %u value %llu from %llu to %lld outcome %u\n",
                   operation->kind == OPERATION_PUT ? "put" : "get", operation->key,
                   (unsigned long long)operation->value, (unsigned long long)operation->called_at,
                   (long long)operation->answered_at, operation->outcome);
        }
    if (!is_linearizable)
        cluster_violate(cluster, "the answers for key %u are not linearizable", finding.key);
}

static void cluster_free(struct cluster *cluster)
{
    for (uint32_t i = 0; i < cluster->heap_count; i++)
        free(cluster->heap[i].packet);
    for (uint32_t i = 0; i < NODES; i++) {
        node_forget_memory(&cluster->nodes[i]);
        model_log_free(&cluster->nodes[i].disk);
        model_log_free(&cluster->nodes[i].log);
    }
    for (uint32_t i = 0; i < cluster->configurations_count; i++)
        free(cluster->configurations[i]);
    free(cluster->configurations);
    free(cluster->heap);
    free(cluster->leaders);
    free(cluster->committed_hashes);
    model_log_free(&cluster->committed);
    operations_free(&cluster->history);
    free(cluster);
}

void cluster_run(uint64_t seed, const struct cluster_options *options, struct cluster_result *ret)
{
    struct cluster *cluster = calloc(1, sizeof(*cluster));
    assert(cluster);
    *ret = (struct cluster_result){0};
    cluster->chance.state = seed;
    cluster->result = ret;
    cluster->is_verbose = options->is_verbose;
    if (setjmp(cluster->escape) == 0)
        run(cluster, options->events_min);
    cluster_free(cluster);
}
