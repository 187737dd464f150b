/* The faults. */
#include "tests/search/sim/cluster_private.h"

#include "raftd/core/quorum.h"

#include <string.h>

static struct node *any_running(struct cluster *cluster)
{
    uint32_t begin = (uint32_t)chance_below(&cluster->chance, NODES);
    for (uint32_t i = 0; i < NODES; i++)
        if (cluster->nodes[(begin + i) % NODES].is_running)
            return &cluster->nodes[(begin + i) % NODES];
    return NULL;
}

static void fault_restart(struct cluster *cluster)
{
    uint32_t begin = (uint32_t)chance_below(&cluster->chance, NODES);
    for (uint32_t i = 0; i < NODES; i++) {
        struct node *node = &cluster->nodes[(begin + i) % NODES];
        if (!node->is_running) {
            node_restart(cluster, node);
            return;
        }
    }
}

static void fault_crash(struct cluster *cluster)
{
    struct node *node =
        chance_is(&cluster->chance, 400) ? cluster_leader(cluster) : any_running(cluster);
    if (node)
        node->crash_in = chance_between(&cluster->chance, 1, 30);
}

/* Two halves; one node alone; one node that cannot send; or a ring where each node reaches its
 * neighbours. */
static void fault_partition(struct cluster *cluster)
{
    uint64_t shape = chance_below(&cluster->chance, 4);
    uint64_t side = chance_next(&cluster->chance);
    uint32_t alone = (uint32_t)chance_below(&cluster->chance, NODES);
    for (uint32_t i = 0; i < NODES; i++)
        for (uint32_t j = 0; j < NODES; j++) {
            bool is_partitioned = false;
            if (shape == 0)
                is_partitioned = (side >> i & 1) != (side >> j & 1);
            else if (shape == 1)
                is_partitioned = (i == alone) != (j == alone);
            else if (shape == 2)
                is_partitioned = i == alone && j != alone;
            else
                is_partitioned = i != j && (i + 1) % NODES != j && (j + 1) % NODES != i;
            cluster->is_partitioned[i][j] = is_partitioned;
        }
}

void fault_heal(struct cluster *cluster)
{
    memset(cluster->is_partitioned, 0, sizeof(cluster->is_partitioned));
    cluster->loss = (unsigned)chance_below(&cluster->chance, 80);
    cluster->duplication = (unsigned)chance_below(&cluster->chance, 80);
    cluster->delay_ms_max = chance_between(&cluster->chance, 2, 40);
    for (uint32_t i = 0; i < NODES; i++)
        cluster->nodes[i].loses_large_messages = false;
}

static void fault_pause(struct cluster *cluster)
{
    struct node *node = any_running(cluster);
    if (node)
        node->is_paused = !node->is_paused;
}

static void fault_stall_disk(struct cluster *cluster)
{
    struct node *node = any_running(cluster);
    if (!node)
        return;
    node->is_disk_stalled = !node->is_disk_stalled;
    disk_start(cluster, node);
}

/* Large packets are lost, for example because of a wrong MTU. */
static void fault_lose_large_messages(struct cluster *cluster)
{
    struct node *node =
        chance_is(&cluster->chance, 500) ? cluster_leader(cluster) : any_running(cluster);
    if (node)
        node->loses_large_messages = !node->loses_large_messages;
}

void fault_false_alarm(struct cluster *cluster)
{
    struct node *node = any_running(cluster);
    if (node && node->raft.leader)
        node_step(cluster, node,
                  (struct raft_event){.type = RAFT_ON_MEMBER_GONE, .member = node->raft.leader},
                  NULL);
}

static void fault_checkpoint(struct cluster *cluster)
{
    struct node *node = any_running(cluster);
    if (node)
        node->checkpoint = node->store;
}

/* Below the store's durable index (invariant 6). */
static void fault_compact(struct cluster *cluster)
{
    struct node *node = any_running(cluster);
    if (!node || node->checkpoint.applied_index <= node->log.base_index)
        return;
    uint64_t index =
        chance_between(&cluster->chance, node->log.base_index + 1, node->checkpoint.applied_index);
    if (model_log_last(&node->disk) < index)
        return;
    struct raft_configuration base = *model_log_configuration(&node->log, index);
    model_log_compact(&node->log, index, &base);
    model_log_compact(&node->disk, index, &base);
    node_step(cluster, node, (struct raft_event){.type = RAFT_ON_COMPACTED, .index = index}, NULL);
}

static uint64_t any_number(struct cluster *cluster)
{
    return cluster->nodes[chance_below(&cluster->chance, NODES)].number;
}

/* Adds a member, changes a vote, or removes one. A restored node is not added, because its
 * successor may be a member already. */
static void change_member(struct cluster *cluster, struct raft_configuration *wanted)
{
    uint64_t number = any_number(cluster);
    uint32_t at = 0;
    while (at < wanted->members_count && wanted->members[at].number != number)
        at++;
    if (at == wanted->members_count && cluster_node(cluster, number)->was_restored)
        return;
    if (at == wanted->members_count)
        wanted->members[wanted->members_count++] = (struct raft_member){
            number, chance_is(&cluster->chance, cluster->changes_members_early ? 900 : 300)};
    else if (chance_is(&cluster->chance, 600))
        wanted->members[at].voter = !wanted->members[at].voter;
    else
        wanted->members[at] = wanted->members[--wanted->members_count];
}

/* Changes of several voters at once must be refused. */
static void propose_members(struct cluster *cluster, struct node *leader)
{
    struct raft_configuration wanted = leader->raft.configuration;
    do
        change_member(cluster, &wanted);
    while (chance_is(&cluster->chance, 200));
    node_step(cluster, leader,
              (struct raft_event){.type = RAFT_ON_PROPOSE_MEMBERS, .configuration = &wanted}, NULL);
    cluster->result->changes += cluster->update.outcome == RAFT_DONE;
}

/* Also asks a leader that was deposed and does not know it yet. */
static void fault_members(struct cluster *cluster)
{
    struct node *leader =
        chance_is(&cluster->chance, 500) ? cluster_leader(cluster) : any_running(cluster);
    if (leader)
        propose_members(cluster, leader);
}

/* The change reaches one other member, perhaps a new one, and the others elect a leader that wants
 * another change. */
void node_on_change(struct cluster *cluster, struct node *leader, const struct scheduled *scheduled)
{
    (void)scheduled;
    if (cluster->is_healed)
        return;
    propose_members(cluster, leader);
    const struct raft_configuration *members = &leader->raft.configuration;
    uint64_t reached =
        members->members[chance_below(&cluster->chance, members->members_count)].number;
    for (uint32_t i = 0; i < NODES; i++)
        for (uint32_t j = 0; j < NODES; j++) {
            const struct node *one = &cluster->nodes[i], *other = &cluster->nodes[j];
            cluster->is_partitioned[i][j] = (one == leader || one->number == reached) !=
                                            (other == leader || other->number == reached);
        }
}

static void fault_transfer(struct cluster *cluster)
{
    struct node *leader = cluster_leader(cluster);
    if (!leader)
        return;
    node_step(cluster, leader,
              (struct raft_event){.type = RAFT_ON_TRANSFER, .member = any_number(cluster)}, NULL);
    cluster->result->transfers += cluster->update.outcome == RAFT_DONE;
}

static void fault_unreachable(struct cluster *cluster)
{
    struct node *leader = cluster_leader(cluster);
    if (leader)
        node_step(cluster, leader,
                  (struct raft_event){.type = RAFT_ON_UNREACHABLE, .member = any_number(cluster)},
                  NULL);
}

/* Votes that the node forgets do not matter any more: all nodes that could request votes are in its
 * term or a later one, and none is waiting for votes. */
static bool are_votes_over(const struct cluster *cluster, const struct node *node)
{
    for (uint32_t i = 0; i < NODES; i++) {
        const struct node *other = &cluster->nodes[i];
        const struct model_log *disk = &other->disk;
        if (other != node && model_log_configuration(disk, model_log_last(disk))->members_count &&
            (other->hard_state.term < node->hard_state.term ||
             (other->is_running && other->raft.role == RAFT_CANDIDATE)))
            return false;
    }
    return true;
}

/* All entries on the node's disk are committed, and a majority of the voters has them without
 * counting the node. The node also knows the newest configuration, so it cannot elect a leader with
 * old members. */
static bool is_dispensable(struct cluster *cluster, const struct node *node)
{
    const struct node *leader = cluster_leader(cluster);
    uint64_t last = model_log_last(&node->disk);
    uint32_t voters = 0, have = 0;
    if (!leader || leader == node || leader->raft.commit_index < last ||
        !raft_progress(&leader->raft, node->number) ||
        leader->raft.configuration.index > leader->raft.commit_index ||
        leader->raft.configuration.index != node_configuration_index(node))
        return false;
    uint64_t term = node->disk.count ? model_log_at(&node->disk, last)->term : node->disk.base_term;
    for (uint32_t i = 0; i < leader->raft.configuration.members_count; i++) {
        const struct raft_member *member = &leader->raft.configuration.members[i];
        const struct node *other = cluster_node(cluster, member->number);
        voters += member->voter;
        have += member->voter && other && other != node && has_on_disk(other, last, term);
    }
    return voters && have >= quorum_of(voters);
}

/* Only if the node is dispensable: otherwise data would be lost, and Raft could not prevent it. */
static void fault_restore(struct cluster *cluster)
{
    struct node *node = any_running(cluster);
    if (node && is_dispensable(cluster, node) && are_votes_over(cluster, node))
        node_restore_older_copy(cluster, node);
}

static void fault_restart_all(struct cluster *cluster)
{
    for (uint32_t i = 0; i < NODES; i++)
        if (!cluster->nodes[i].is_running)
            node_restart(cluster, &cluster->nodes[i]);
}

static void (*const faults[])(struct cluster *) = {
    fault_restart,     fault_restart_all,
    fault_crash,       fault_heal,
    fault_partition,   fault_pause,
    fault_stall_disk,  fault_checkpoint,
    fault_compact,     fault_members,
    fault_transfer,    fault_unreachable,
    fault_restore,     fault_lose_large_messages,
    fault_false_alarm,
};
#define FAULTS_COUNT (sizeof(faults) / sizeof(*faults))
_Static_assert(FAULTS_COUNT <= FAULTS_MAX, "every fault has a weight");

/* Each seed has a different mix of faults. */
void faults_choose_weights(struct cluster *cluster)
{
    static const uint64_t pauses_ms[] = {15, 50, 150, 500};
    cluster->fault_pause_ms_max = pauses_ms[chance_below(&cluster->chance, 4)];
    cluster->changes_members_early = chance_is(&cluster->chance, 300);
    cluster->entries_of_a_message_max =
        chance_is(&cluster->chance, 500) ? ENTRIES_OF_A_MESSAGE_MAX : 1;
    for (unsigned i = 0; i < FAULTS_COUNT; i++)
        cluster->weights[i] = (unsigned)chance_below(&cluster->chance, 8);
    for (unsigned i = 0; i < 4; i++)
        cluster->weights[i] += 2; /* restarts, crashes and repairs always happen */
}

static void fault(struct cluster *cluster)
{
    unsigned sum = 0, which = 0;
    for (unsigned i = 0; i < FAULTS_COUNT; i++)
        sum += cluster->weights[i];
    uint64_t at = chance_below(&cluster->chance, sum);
    while (at >= cluster->weights[which])
        at -= cluster->weights[which++];
    faults[which](cluster);
}

void fault_one(struct cluster *cluster)
{
    if (setjmp(cluster->crash) == 0)
        fault(cluster);
    else
        node_crash(cluster, cluster->crashing);
}
