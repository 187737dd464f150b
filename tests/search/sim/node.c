/* A node: it starts, handles events, and can crash at any point. */
#include "tests/search/sim/cluster_private.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

void node_crash_point(struct cluster *cluster, struct node *node)
{
    if (node->crash_in && --node->crash_in == 0) {
        cluster->crashing = node;
        longjmp(cluster->crash, 1);
    }
}

void node_trace(const struct cluster *cluster, const struct node *node, const char *what)
{
    if (!cluster->is_verbose)
        return;
    printf("%llu ms node %llu %s: role %d term %llu vote %llu leader %llu last %llu persisted %llu "
           "commit %llu configuration %llu {",
           (unsigned long long)cluster->now_ms, (unsigned long long)node->number, what,
           (int)node->raft.role, (unsigned long long)node->raft.hard_state.term,
           (unsigned long long)node->raft.hard_state.vote, (unsigned long long)node->raft.leader,
           (unsigned long long)node->raft.terms.last_index,
           (unsigned long long)node->raft.persisted_index,
           (unsigned long long)node->raft.commit_index,
           (unsigned long long)node->raft.configuration.index);
    for (uint32_t i = 0; i < node->raft.configuration.members_count; i++)
        printf(" %llu%s", (unsigned long long)node->raft.configuration.members[i].number,
               node->raft.configuration.members[i].voter ? "" : "-");
    printf(" }\n");
}

void node_forget_memory(struct node *node)
{
    while (node->jobs_count)
        disk_pop(node);
    node->disk_is_busy = false;
    node->hanging_ms = node->futile_ms = node->orphan_ms = 0;
    memset(node->puts, 0, sizeof(node->puts));
    memset(node->reads, 0, sizeof(node->reads));
    memset(node->stream_is_open, 0, sizeof(node->stream_is_open));
}

/* The others lose their connections to the node, and notice soon that nobody listens there any
 * more. */
static void report_crash(struct cluster *cluster, const struct node *dead)
{
    for (uint32_t i = 0; i < NODES; i++)
        if (&cluster->nodes[i] != dead)
            timeline_add(cluster, chance_between(&cluster->chance, 10, 40),
                         (struct scheduled){.kind = CRASH_NOTICED,
                                            .node = i,
                                            .incarnation = cluster->nodes[i].incarnation,
                                            .value = dead->number});
}

/* The first of the unfinished writes have reached the disk, the last of them perhaps in part. */
void node_crash(struct cluster *cluster, struct node *node)
{
    uint32_t done = (uint32_t)chance_below(&cluster->chance, node->jobs_count + 1);
    for (uint32_t i = 0; i < done; i++) {
        const struct disk_job *job = &node->jobs[(node->jobs_first + i) % 512];
        uint32_t count = job->count;
        if (i + 1 == done && count)
            count = (uint32_t)chance_below(&cluster->chance, count + 1);
        disk_job_carry_out(node, job, count);
    }
    node_trace(cluster, node, "crashes");
    node_forget_memory(node);
    report_crash(cluster, node);
    node->is_running = node->is_paused = node->is_disk_stalled = false;
    node->crash_in = 0;
    cluster->result->crashes++;
}

static void node_start(struct cluster *cluster, struct node *node)
{
    struct raft_start begin = {
        .self = node->number,
        .timing = {.election_ms = 200, .heartbeat_ms = 60, .disk_ms = DISK_MS},
        .hard_state = node->hard_state,
        .commit_index = node->checkpoint.applied_index,
        .random = chance_next(&cluster->chance),
    };
    node->incarnation++;
    node->is_running = true;
    node->store = node->checkpoint;
    if (model_log_last(&node->disk) < node->checkpoint.applied_index)
        cluster_violate(cluster, "node %llu: the store is ahead of the log",
                        (unsigned long long)node->number);
    model_log_copy(&node->log, &node->disk);
    terms_reset(&begin.terms, node->log.base_index, node->log.base_term);
    for (uint64_t index = node->log.base_index + 1; index <= model_log_last(&node->log); index++)
        terms_append(&begin.terms, model_log_at(&node->log, index)->term, 1);
    begin.configuration = *model_log_configuration(&node->log, model_log_last(&node->log));
    uint64_t before = begin.configuration.index ? begin.configuration.index - 1 : 0;
    if (before >= node->log.base_index && before)
        begin.configuration_before = *model_log_configuration(&node->log, before);
    else
        begin.configuration_before = begin.configuration;
    raft_init(&node->raft, &begin);
    node_trace(cluster, node, "starts");
}

void node_restart(struct cluster *cluster, struct node *node)
{
    node_start(cluster, node);
    timeline_add(cluster, chance_below(&cluster->chance, TICK_MS),
                 (struct scheduled){.kind = TICK,
                                    .node = (uint32_t)(node - cluster->nodes),
                                    .incarnation = node->incarnation});
}

uint64_t node_configuration_index(const struct node *node)
{
    return model_log_configuration(&node->disk, model_log_last(&node->disk))->index;
}

static uint64_t larger(uint64_t a, uint64_t b)
{
    return a > b ? a : b;
}

void node_restore_older_copy(struct cluster *cluster, struct node *node)
{
    uint64_t last = model_log_last(&node->disk);
    uint64_t oldest = larger(larger(node->checkpoint.applied_index, node->disk.base_index),
                             node_configuration_index(node));
    uint64_t kept = chance_between(&cluster->chance, oldest, last);
    uint64_t term =
        kept > node->disk.base_index ? model_log_at(&node->disk, kept)->term : node->disk.base_term;
    node_crash(cluster, node);
    network_drop(cluster, node);
    model_log_truncate(&node->disk, kept + 1);
    node->hard_state = (struct raft_hard_state){.term = term};
    node->was_restored = true;
    cluster->result->restores++;
    node_restart(cluster, node);
}

uint64_t node_successor(const struct node *node)
{
    return node->number + NODES;
}

void node_replace(struct cluster *cluster, uint64_t number)
{
    static const struct raft_configuration nobody;
    struct node *node = &cluster->nodes[(number - 1) % NODES];
    if (node->number >= number)
        return;
    if (node->is_running)
        node_crash(cluster, node);
    network_drop(cluster, node);
    model_log_reset(&node->disk, 0, 0, &nobody);
    node->checkpoint = (struct model_store){0};
    node->hard_state = (struct raft_hard_state){0};
    node->voted_term = node->voted_for = 0;
    node->was_restored = false;
    node->number = number;
    cluster->result->replacements++;
    node_restart(cluster, node);
}

void node_run(struct cluster *cluster, struct node *node, node_fn *fn,
              const struct scheduled *scheduled)
{
    if (setjmp(cluster->crash) == 0) {
        fn(cluster, node, scheduled);
        if (node->raft.role == RAFT_LEADER)
            node_replicate(cluster, node);
    } else {
        node_crash(cluster, cluster->crashing);
    }
}

/* Replaces a member that has lost entries, as raftd does. */
static void replace_member(struct cluster *cluster, struct node *leader)
{
    struct raft_configuration wanted = leader->raft.configuration;
    uint32_t place = 0;
    while (place < wanted.members_count && !leader->raft.progress[place].has_lost_entries)
        place++;
    if (place == wanted.members_count)
        return;
    const struct node *lost = cluster_node(cluster, wanted.members[place].number);
    wanted.members[place] = (struct raft_member){node_successor(lost), false};
    node_step(cluster, leader,
              (struct raft_event){.type = RAFT_ON_PROPOSE_MEMBERS, .configuration = &wanted}, NULL);
}

void node_on_tick(struct cluster *cluster, struct node *node, const struct scheduled *scheduled)
{
    (void)scheduled;
    node_step(cluster, node, (struct raft_event){.type = RAFT_ON_TICK, .elapsed_ms = TICK_MS},
              NULL);
    check_disk(cluster, node);
    check_reach(cluster, node);
    check_quick_election(cluster, node);
    check_losses(cluster, node);
    if (node->raft.role == RAFT_LEADER)
        replace_member(cluster, node);
}

void node_on_disk_done(struct cluster *cluster, struct node *node,
                       const struct scheduled *scheduled)
{
    (void)scheduled;
    const struct disk_job *job = &node->jobs[node->jobs_first];
    disk_job_carry_out(node, job, job->count);
    struct raft_event event = {.type = RAFT_ON_PERSISTED,
                               .index = job->first_index + job->count - 1};
    event.term = job->count ? job->entries[job->count - 1].term : 0;
    disk_pop(node);
    node->disk_is_busy = false;
    node->hanging_ms = 0;
    disk_start(cluster, node);
    node_crash_point(cluster, node);
    if (event.term)
        node_step(cluster, node, event, NULL);
}

static void install(struct cluster *cluster, struct node *node, const struct packet *packet)
{
    const struct model_store *store = &packet->store;
    if (!raft_needs_snapshot(&node->raft, store->applied_index, store->applied_term))
        return;
    node_crash_point(cluster, node);
    node_forget_memory(node);
    node->checkpoint = node->store = *store;
    model_log_reset(&node->log, store->applied_index, store->applied_term, &store->configuration);
    model_log_reset(&node->disk, store->applied_index, store->applied_term, &store->configuration);
    node->incarnation++; /* unfinished writes are void */
    timeline_add(cluster, TICK_MS,
                 (struct scheduled){.kind = TICK,
                                    .node = (uint32_t)(node - cluster->nodes),
                                    .incarnation = node->incarnation});
    check_applied(cluster, node);
    node_step(cluster, node,
              (struct raft_event){.type = RAFT_ON_INSTALLED,
                                  .index = store->applied_index,
                                  .term = store->applied_term,
                                  .configuration = &store->configuration},
              NULL);
}

void node_on_delivery(struct cluster *cluster, struct node *node, const struct scheduled *scheduled)
{
    const struct packet *packet = scheduled->packet;
    struct raft_entry entries[ENTRIES_OF_A_MESSAGE_MAX];
    for (uint32_t i = 0; i < packet->message.count; i++)
        entries[i] = (struct raft_entry){packet->entries[i].term, packet->entries[i].configuration};
    node_step(cluster, node,
              (struct raft_event){
                  .type = RAFT_ON_MESSAGE, .message = &packet->message, .entries = entries},
              packet);
    check_vote(cluster, node, &packet->message);
    if (cluster->update.outcome == RAFT_REFUSED || cluster->update.outcome == RAFT_CONTRADICTION)
        cluster_violate(
            cluster,
            "node %llu refuses a message of type %u: from %llu, term %llu, index %llu, own term "
            "%llu, role %d, commit %llu, base %llu, last %llu",
            (unsigned long long)node->number, packet->message.type,
            (unsigned long long)packet->message.from, (unsigned long long)packet->message.term,
            (unsigned long long)packet->message.index,
            (unsigned long long)node->raft.hard_state.term, (int)node->raft.role,
            (unsigned long long)node->raft.commit_index,
            (unsigned long long)node->raft.terms.base_index,
            (unsigned long long)node->raft.terms.last_index);
    if (packet->message.type == RAFT_SNAPSHOT && cluster->update.outcome == RAFT_DONE)
        install(cluster, node, packet);
}

void node_on_stream_end(struct cluster *cluster, struct node *node,
                        const struct scheduled *scheduled)
{
    node->stream_is_open[scheduled->peer] = false;
    node_step(cluster, node,
              (struct raft_event){.type = RAFT_ON_SNAPSHOT_SENT,
                                  .member = cluster->nodes[scheduled->peer].number,
                                  .index = scheduled->index,
                                  .ok = !chance_is(&cluster->chance, 100)},
              NULL);
}

void node_on_bytes_arrived(struct cluster *cluster, struct node *node,
                           const struct scheduled *scheduled)
{
    node_step(cluster, node,
              (struct raft_event){.type = RAFT_ON_BYTES_ARRIVED, .member = scheduled->value}, NULL);
}

void node_on_crash_noticed(struct cluster *cluster, struct node *node,
                           const struct scheduled *scheduled)
{
    const struct node *dead = cluster_node(cluster, scheduled->value);
    if (!dead || dead->is_running ||
        cluster->is_partitioned[node - cluster->nodes][dead - cluster->nodes] ||
        cluster->is_partitioned[dead - cluster->nodes][node - cluster->nodes])
        return;
    node_step(cluster, node,
              (struct raft_event){.type = RAFT_ON_MEMBER_GONE, .member = scheduled->value}, NULL);
    if (cluster->update.outcome == RAFT_DONE && node->raft.role == RAFT_FOLLOWER)
        node->orphan_ms = TICK_MS;
}

static struct waiting *waiting_slot(struct waiting *list)
{
    for (uint32_t i = 0; i < WAITING_MAX; i++)
        if (!list[i].used)
            return &list[i];
    return NULL;
}

/* A follower forwards a read to its leader, and says in which term it is. */
static bool forward_read(struct cluster *cluster, const struct node *node,
                         const struct scheduled *scheduled)
{
    const struct node *leader = cluster_node(cluster, node->raft.leader);
    struct scheduled forwarded = *scheduled;
    if (scheduled->value || !leader || leader == node)
        return false;
    forwarded.node = (uint32_t)(leader - cluster->nodes);
    forwarded.value = node->number;
    forwarded.index = node->raft.hard_state.term;
    timeline_add(cluster, chance_between(&cluster->chance, 1, cluster->delay_ms_max), forwarded);
    return true;
}

void node_on_request(struct cluster *cluster, struct node *node, const struct scheduled *scheduled)
{
    const struct operation *operation = &cluster->history.operations[scheduled->operation];
    bool is_put = operation->kind == OPERATION_PUT;
    if (!is_put && forward_read(cluster, node, scheduled))
        return;
    struct waiting *waiting = waiting_slot(is_put ? node->puts : node->reads);
    if (!waiting)
        return;
    *waiting = (struct waiting){
        .client = scheduled->client, .operation = scheduled->operation, .used = true};
    if (is_put) {
        struct model_entry command = {
            .kind = RAFT_COMMAND, .key = operation->key, .value = operation->value};
        waiting->id = node->raft.terms.last_index + 1;
        waiting->term = node->raft.hard_state.term;
        node_step_with(cluster, node, (struct raft_event){.type = RAFT_ON_PROPOSE, .count = 1},
                       NULL, &command);
    } else {
        waiting->id = ++cluster->names;
        node_step(cluster, node,
                  (struct raft_event){.type = RAFT_ON_READ,
                                      .read = waiting->id,
                                      .member = scheduled->value,
                                      .term = scheduled->index},
                  NULL);
    }
    if (cluster->update.outcome != RAFT_DONE) {
        waiting->used = false;
        client_send_answer(cluster, scheduled->client, scheduled->operation, OPERATION_REFUSED, 0);
    }
    node_answer_reads(cluster, node);
}
