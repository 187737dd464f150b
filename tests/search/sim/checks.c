/* The rules that are checked after every step. */
#include "tests/search/sim/cluster_private.h"

#include "raftd/core/quorum.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

/* While all others work, a node whose entries are lost must let the others campaign first. After a
 * term without a leader, they have done so and split their votes, and then any node may win. */
static void check_futile_elections(struct cluster *cluster, const struct node *elected)
{
    uint32_t last = cluster->leaders_count - 1;
    bool follows_split_vote =
        last && cluster->leaders[last].term > cluster->leaders[last - 1].term + 1;
    if (!cluster->is_healed || !elected->loses_large_messages)
        cluster->futile_elections = 0;
    else if (!follows_split_vote)
        cluster->futile_elections++;
    if (cluster->futile_elections > FUTILE_ELECTIONS_MAX)
        cluster_violate(cluster, "node %llu is elected repeatedly, although its entries are lost",
                        (unsigned long long)elected->number);
}

void check_leader(struct cluster *cluster, struct node *node)
{
    uint64_t term = node->raft.hard_state.term;
    for (uint32_t i = 0; i < cluster->leaders_count; i++)
        if (cluster->leaders[i].term == term) {
            if (cluster->leaders[i].leader != node->number)
                cluster_violate(cluster, "two leaders in term %llu: %llu and %llu",
                                (unsigned long long)term,
                                (unsigned long long)cluster->leaders[i].leader,
                                (unsigned long long)node->number);
            return;
        }
    if (!raft_is_voter(&node->raft.configuration, node->number) &&
        node->raft.configuration.index <= node->raft.commit_index)
        cluster_violate(cluster, "node %llu leads term %llu, but is not a voter",
                        (unsigned long long)node->number, (unsigned long long)term);
    if (cluster->leaders_count == cluster->leaders_capacity) {
        cluster->leaders_capacity = cluster->leaders_capacity ? cluster->leaders_capacity * 2 : 64;
        cluster->leaders =
            realloc(cluster->leaders, cluster->leaders_capacity * sizeof(*cluster->leaders));
        assert(cluster->leaders);
    }
    cluster->leaders[cluster->leaders_count].term = term;
    cluster->leaders[cluster->leaders_count++].leader = node->number;
    cluster->result->elections++;
    check_futile_elections(cluster, node);
    /* Leader completeness (paper 5.4.3). */
    for (uint64_t index = cluster->committed.base_index + 1;
         index <= model_log_last(&cluster->committed); index++)
        if (index > node->raft.terms.base_index &&
            terms_at(&node->raft.terms, index) != model_log_at(&cluster->committed, index)->term &&
            model_log_at(&cluster->committed, index)->committed_in < term)
            cluster_violate(cluster, "leader %llu of term %llu lacks committed entry %llu",
                            (unsigned long long)node->number, (unsigned long long)term,
                            (unsigned long long)index);
}

bool has_on_disk(const struct node *node, uint64_t index, uint64_t term)
{
    const struct model_log *disk = &node->disk;
    return index <= disk->base_index ||
           (index <= model_log_last(disk) && model_log_at(disk, index)->term == term);
}

/* A majority of the leader's voters has the entry on disk (invariants 1 and 2). */
static void check_majority(struct cluster *cluster, const struct node *leader, uint64_t index)
{
    const struct raft_configuration *configuration = &leader->raft.configuration;
    uint64_t term = model_log_at(&leader->log, index)->term;
    uint32_t voters = 0, have = 0;
    for (uint32_t i = 0; i < configuration->members_count; i++) {
        if (!configuration->members[i].voter)
            continue;
        const struct node *node = cluster_node(cluster, configuration->members[i].number);
        voters++;
        have += node && has_on_disk(node, index, term);
    }
    if (have < quorum_of(voters))
        cluster_violate(cluster, "entry %llu of term %llu committed with %u of %u on disk",
                        (unsigned long long)index, (unsigned long long)term, have, voters);
}

/* Only after the configuration is committed may the old member lose its disk. */
static void begin_successors(struct cluster *cluster,
                             const struct raft_configuration *configuration)
{
    for (uint32_t i = 0; i < configuration->members_count; i++)
        if (!cluster_node(cluster, configuration->members[i].number))
            timeline_add(
                cluster, chance_below(&cluster->chance, 100),
                (struct scheduled){.kind = REPLACEMENT, .value = configuration->members[i].number});
}

void check_commit(struct cluster *cluster, struct node *node, uint64_t before)
{
    for (uint64_t index = before + 1; index <= node->raft.commit_index; index++) {
        uint64_t known = model_log_last(&cluster->committed);
        if (index > known + 1 || index <= node->log.base_index)
            continue; /* it came in a snapshot, whose hash is checked */
        const struct model_entry *entry = model_log_at(&node->log, index);
        if (index <= known) {
            const struct model_entry *committed = model_log_at(&cluster->committed, index);
            if (committed->term != entry->term || committed->value != entry->value)
                cluster_violate(
                    cluster, "node %llu commits a different entry %llu: term %llu, not %llu",
                    (unsigned long long)node->number, (unsigned long long)index,
                    (unsigned long long)entry->term, (unsigned long long)committed->term);
            continue;
        }
        if (node->raft.role == RAFT_LEADER)
            check_majority(cluster, node, index);
        struct model_entry committed = *entry;
        committed.committed_in = node->raft.hard_state.term;
        model_log_append(&cluster->committed, &committed);
        cluster->result->commits++;
        if (entry->configuration)
            begin_successors(cluster, entry->configuration);
    }
}

void check_applied(struct cluster *cluster, const struct node *node)
{
    uint64_t index = node->store.applied_index;
    if (index >= cluster->hashes_capacity) {
        uint64_t capacity = index * 2 + 1024;
        cluster->committed_hashes =
            realloc(cluster->committed_hashes, capacity * sizeof(*cluster->committed_hashes));
        assert(cluster->committed_hashes);
        memset(cluster->committed_hashes + cluster->hashes_capacity, 0,
               (capacity - cluster->hashes_capacity) * sizeof(*cluster->committed_hashes));
        cluster->hashes_capacity = capacity;
    }
    if (!cluster->committed_hashes[index])
        cluster->committed_hashes[index] = node->store.hash;
    else if (cluster->committed_hashes[index] != node->store.hash)
        cluster_violate(cluster, "node %llu has a different state at index %llu",
                        (unsigned long long)node->number, (unsigned long long)index);
}

/* No message, however late, may make a leader conclude that a member has lost entries if it has
 * not. */
void check_losses(struct cluster *cluster, const struct node *leader)
{
    for (uint32_t i = 0; i < leader->raft.configuration.members_count; i++) {
        uint64_t number = leader->raft.configuration.members[i].number;
        const struct node *member = cluster_node(cluster, number);
        if (leader->raft.progress[i].has_lost_entries && member && !member->was_restored)
            cluster_violate(cluster,
                            "node %llu wrongly concludes that member %llu has lost entries",
                            (unsigned long long)leader->number, (unsigned long long)number);
    }
}

/* A majority without the leader answers, and has quickly stored all its entries. */
static bool are_followers_healthy(const struct raft *raft)
{
    uint32_t voters = 0, healthy = 0;
    for (uint32_t i = 0; i < raft->configuration.members_count; i++) {
        const struct progress *progress = &raft->progress[i];
        if (!raft->configuration.members[i].voter)
            continue;
        voters++;
        healthy += progress->match == raft->terms.last_index &&
                   progress->silence_ms < raft->timing.election_ms &&
                   progress->last_write_ms <= DISK_MS / 8;
    }
    return healthy >= quorum_of(voters);
}

/* A leader whose disk hangs must step down, and soon if others can do better. Otherwise its
 * heartbeats would prevent elections forever. */
void check_disk(struct cluster *cluster, struct node *node)
{
    bool hangs = node->raft.role == RAFT_LEADER && node->is_disk_stalled && !node->disk_is_busy &&
                 node->jobs_count;
    node->hanging_ms = hangs ? node->hanging_ms + TICK_MS : 0;
    if (hangs &&
        node->hanging_ms > (are_followers_healthy(&node->raft) ? 1 : 15) * DISK_MS + 2 * TICK_MS)
        cluster_violate(cluster, "node %llu stays the leader although its disk hangs",
                        (unsigned long long)node->number);
}

/* A node that knows which entries it has lost must not vote for a log without them. `asked` is the
 * message that it has just answered. */
void check_vote(struct cluster *cluster, const struct node *node, const struct raft_message *asked)
{
    const struct raft *raft = &node->raft;
    const struct raft_update *update = &cluster->update;
    bool is_newer = asked->log_term > raft->lost_term ||
                    (asked->log_term == raft->lost_term && asked->index >= raft->lost_index);
    if ((asked->type == RAFT_VOTE || asked->type == RAFT_PREVOTE) && !is_newer &&
        update->messages_count && update->messages[0].ok)
        cluster_violate(cluster, "node %llu votes for a log without entry %llu, which it has lost",
                        (unsigned long long)node->number, (unsigned long long)raft->lost_index);
}

/* A majority has the leader's last entry in its logs, durable or not. */
static bool is_spread(const struct cluster *cluster, const struct node *leader)
{
    uint64_t last = leader->raft.terms.last_index;
    uint32_t voters = 0, have = 0;
    for (uint32_t i = 0; i < NODES; i++) {
        const struct node *node = &cluster->nodes[i];
        if (!raft_is_voter(&leader->raft.configuration, node->number))
            continue;
        voters++;
        have += node == leader || terms_at(&node->raft.terms, last) == leader->raft.hard_state.term;
    }
    return have >= quorum_of(voters);
}

/* A voter that knows that its leader has crashed starts an election at once, or takes part in
 * one. */
void check_quick_election(struct cluster *cluster, struct node *node)
{
    const struct raft *raft = &node->raft;
    bool is_electable = raft_is_voter(&raft->configuration, node->number) && !node->jobs_count &&
                        !raft_lacks_entries(raft);
    node->orphan_ms = node->orphan_ms && is_electable ? node->orphan_ms + TICK_MS : 0;
    if (node->orphan_ms > QUICK_ELECTION_MS)
        cluster_violate(cluster, "node %llu does nothing although its leader has crashed",
                        (unsigned long long)node->number);
}

/* A leader whose entries are lost must step down. Otherwise its heartbeats would prevent elections
 * forever. */
void check_reach(struct cluster *cluster, struct node *node)
{
    bool is_futile =
        node->raft.role == RAFT_LEADER && node->loses_large_messages && !is_spread(cluster, node);
    node->futile_ms = is_futile ? node->futile_ms + TICK_MS : 0;
    if (node->futile_ms > 3 * DISK_MS)
        cluster_violate(cluster, "node %llu stays the leader although its entries are lost",
                        (unsigned long long)node->number);
}

/* After a promotion that was never committed, a node may need the vote of a learner with a newer log.
 * That learner can neither grant the vote nor campaign itself. */
static uint32_t count_lost_votes(const struct cluster *cluster, const struct raft *candidate)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < NODES; i++) {
        const struct raft *raft = &cluster->nodes[i].raft;
        count += raft_is_voter(&candidate->configuration, raft->self) &&
                 !raft_is_voter(&raft->configuration, raft->self) &&
                 terms_last(&raft->terms) > terms_last(&candidate->terms);
    }
    return count;
}

bool is_replaceable(const struct cluster *cluster, const struct node *node)
{
    for (uint32_t i = 0; i < 2 * NODES; i++) {
        const struct raft *raft = &cluster->nodes[i / 2].raft;
        const struct raft_configuration *configuration =
            i % 2 ? &raft->configuration : &raft->configuration_before;
        uint32_t voters = 0;
        for (uint32_t j = 0; j < configuration->members_count; j++)
            voters += configuration->members[j].voter;
        uint32_t lost = raft_is_voter(configuration, node->number) +
                        (i % 2 ? count_lost_votes(cluster, raft) : 0);
        if (voters && voters < quorum_of(voters) + lost)
            return false;
    }
    return true;
}

/* Everything that a message promises must be on the sender's disk. */
void check_message(struct cluster *cluster, struct node *node, const struct raft_message *message)
{
    if (message->term > node->hard_state.term && message->type != RAFT_PREVOTE &&
        message->type != RAFT_PREVOTE_REPLY)
        cluster_violate(cluster, "node %llu sends term %llu before it is durable",
                        (unsigned long long)node->number, (unsigned long long)message->term);
    if ((message->type == RAFT_VOTE || message->type == RAFT_PREVOTE) &&
        raft_lacks_entries(&node->raft))
        cluster_violate(cluster, "node %llu asks for votes without entry %llu, which it has lost",
                        (unsigned long long)node->number,
                        (unsigned long long)node->raft.lost_index);
    bool gives_vote = message->type == RAFT_VOTE_REPLY && message->ok;
    if (gives_vote || message->type == RAFT_VOTE) {
        uint64_t vote = gives_vote ? message->to : node->number;
        if (node->hard_state.term != message->term || node->hard_state.vote != vote)
            cluster_violate(cluster, "node %llu gives a vote in term %llu that is not durable",
                            (unsigned long long)node->number, (unsigned long long)message->term);
        if (node->voted_term == message->term && node->voted_for != vote)
            cluster_violate(cluster, "node %llu votes twice in term %llu",
                            (unsigned long long)node->number, (unsigned long long)message->term);
        node->voted_term = message->term;
        node->voted_for = vote;
    }
    if (message->type == RAFT_APPEND_REPLY && message->ok &&
        message->index > model_log_last(&node->disk))
        cluster_violate(cluster, "node %llu acknowledges %llu, its disk ends at %llu",
                        (unsigned long long)node->number, (unsigned long long)message->index,
                        (unsigned long long)model_log_last(&node->disk));
}
