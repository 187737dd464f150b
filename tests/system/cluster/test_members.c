/* Members are added and removed while clients write: the leader is removed, a node is removed while
 * it is isolated, and all nodes are replaced one after the other. */
#include "tests/unit/unit.h"

#include "tests/support/harness/clients.h"
#include "tests/support/harness/cluster.h"

#include <stdio.h>
#include <string.h>

#define SERVES_MS_MAX 5000u
/* several election timeouts, enough for a removed node to disrupt the cluster if it could */
#define QUIET_MS 4000u

static void wait_served(struct cluster *cluster, struct clients *clients)
{
    uint64_t since_ns = clients_now_ns();
    CLUSTER_WAIT(cluster, clients_writes_since(clients, since_ns) > 0, SERVES_MS_MAX);
}

static void expect_removed(struct cluster *cluster, unsigned via, unsigned node)
{
    struct answer answer = cluster_post_id(cluster, via, "/remove", cluster->nodes[node].id);
    if (answer.status != 200)
        fprintf(stderr, "remove %s: %d, curl %d: %s\n", cluster->nodes[node].id, answer.status,
                answer.curl_code, answer.body);
    CLUSTER_CHECK(cluster, answer.status == 200);
}

/* A node that is not a member cannot cause an election: leader and term stay the same. */
static void expect_no_disruption(struct cluster *cluster, unsigned leader)
{
    struct node_status before = status_of(&cluster->pages, leader);
    uint64_t until_ms = now_ms() + QUIET_MS;
    CLUSTER_CHECK(cluster, before.is_leader);
    while (now_ms() < until_ms) {
        struct node_status status = status_of(&cluster->pages, leader);
        if (!status.is_leader || status.term != before.term)
            cluster_fail(cluster, __FILE__, __LINE__, "a node that is no member disrupts");
        node_pause();
    }
}

static void finish(struct cluster *cluster, struct clients *clients)
{
    clients_stop(clients);
    clients_read_all(clients);
    clients_check(clients);
    cluster_check_logs(cluster);
    clients_free(clients);
    cluster_free(cluster);
}

/* The leader still serves clients until the membership without it is committed. Then another node
 * leads. */
START_TEST(test_members_the_leader_is_removed)
{
    static struct cluster cluster;
    cluster_make(&cluster, &(struct cluster_options){.count = 3});
    unsigned old = cluster_wait_leader(&cluster, CLUSTER_NONE, SERVES_MS_MAX);
    unsigned other = (old + 1) % 3;
    struct clients *clients =
        clients_start(&cluster, &(struct clients_options){.only_leader = true, .seed = 21});
    wait_served(&cluster, clients);
    expect_removed(&cluster, other, old);
    unsigned leader = cluster_wait_leader(&cluster, (int)old, SERVES_MS_MAX);
    wait_served(&cluster, clients);
    CLUSTER_WAIT(&cluster, members_of(&cluster.pages, leader).voters == 2, SERVES_MS_MAX);
    expect_no_disruption(&cluster, leader);
    /* Both of the other voters are needed, because the removed node does not count. */
    CLUSTER_CHECK(&cluster, !status_of(&cluster.pages, old).is_leader);
    finish(&cluster, clients);
}
END_TEST

/* The node does not learn of its removal, and starts an election as soon as others can hear it. */
START_TEST(test_members_removed_while_isolated_does_not_disrupt)
{
    static struct cluster cluster;
    cluster_make(&cluster, &(struct cluster_options){.count = 3, .has_network = true});
    if (!cluster.has_network) {
        fprintf(stderr, "skipped: nodes cannot be isolated here\n");
        cluster_free(&cluster);
        return;
    }
    unsigned away = cluster_follower(&cluster);
    struct clients *clients = clients_start(&cluster, &(struct clients_options){.seed = 22});
    wait_served(&cluster, clients);
    cluster_isolate(&cluster, away);
    expect_removed(&cluster, (away + 1) % 3, away);
    wait_served(&cluster, clients);
    uint64_t until_ms = now_ms() + QUIET_MS / 2;
    while (now_ms() < until_ms)
        node_pause();
    unsigned leader = cluster_wait_leader(&cluster, CLUSTER_NONE, SERVES_MS_MAX);
    cluster_heal(&cluster);
    expect_no_disruption(&cluster, leader);
    /* it starts elections again and again, and logs this once */
    CLUSTER_CHECK(&cluster, node_log_count(&cluster.nodes[away], "event=role", "role=pre_candidate",
                                           NULL) <= 2);
    finish(&cluster, clients);
}
END_TEST

static bool is_learning(struct cluster *cluster)
{
    return strstr(session_do(&cluster->session, 0, "GET", "/raft/config", NULL, 0, NULL).body,
                  "staging");
}

/* A join waits up to a minute for its node. Other changes of the members must still be possible. */
/* Runs `conure-repl members` on a follower. */
static bool shell_shows(struct cluster *cluster, unsigned via, const char *node, const char *state)
{
    char output[4096], row[64];
    (void)run_command(output, sizeof(output), "%s --server %s members", binary("conure-repl"),
                      cluster->nodes[via].url);
    snprintf(row, sizeof(row), "\n%s ", node);
    const char *found = strstr(output, row);
    return found && strstr(found, state) && strstr(found, state) < strchr(found + 1, '\n');
}

START_TEST(test_members_shows_who_can_be_reached)
{
    static struct cluster cluster;
    cluster_make(&cluster, &(struct cluster_options){.count = 3});
    unsigned leader = cluster_wait_leader(&cluster, CLUSTER_NONE, SERVES_MS_MAX);
    unsigned asked = (leader + 1) % 3, other = (leader + 2) % 3;
    const char *id = cluster.nodes[other].id;
    CLUSTER_WAIT(&cluster, shell_shows(&cluster, asked, id, "connected"), SERVES_MS_MAX);
    CLUSTER_WAIT(&cluster, shell_shows(&cluster, asked, id, " 0 entries"), SERVES_MS_MAX);
    node_kill_all(&cluster.nodes[other]);
    uint64_t last_index = status_of(&cluster.pages, leader).last_log_index;
    CLUSTER_CHECK(&cluster, cluster_takes_a_write(&cluster, asked));
    CLUSTER_WAIT(&cluster, shell_shows(&cluster, asked, id, "unreachable for "), SERVES_MS_MAX);
    /* The write, and usually the time before it. */
    uint64_t entries = status_of(&cluster.pages, leader).last_log_index - last_index;
    CLUSTER_CHECK(&cluster, entries == 1 || entries == 2);
    const char *lag = entries == 1 ? " 1 entry " : " 2 entries ";
    CLUSTER_WAIT(&cluster, shell_shows(&cluster, asked, id, lag), SERVES_MS_MAX);
    cluster_free(&cluster);
}
END_TEST

START_TEST(test_members_node_that_is_killed_while_it_joins_can_be_removed)
{
    static struct cluster cluster;
    char output[512];
    cluster_make(&cluster, &(struct cluster_options){.count = 3});
    unsigned new = cluster_add(&cluster, NULL);
    struct node *node = &cluster.nodes[new];
    node_start(node);
    (void)run_command(
        output, sizeof(output),
        "(curl -sL %s/join -d '{\"ID\":\"%s\",\"RaftAddr\":\"%s\"}' >/dev/null 2>&1 &)",
        cluster.nodes[0].url, node->id, node->raft_address);
    CLUSTER_WAIT(&cluster, is_learning(&cluster), SERVES_MS_MAX);
    node_kill_all(node);
    CLUSTER_WAIT(&cluster, cluster_post_id(&cluster, 0, "/remove", node->id).status == 200,
                 SERVES_MS_MAX);
    CLUSTER_WAIT(&cluster, cluster_has_voters(&cluster, 3), SERVES_MS_MAX);
    cluster_free(&cluster);
}
END_TEST

/* Each of three nodes is replaced by a new one, as in a migration to new machines: add, remove,
 * add, ... */
START_TEST(test_members_all_are_replaced_under_load)
{
    static struct cluster cluster;
    cluster_make(&cluster, &(struct cluster_options){.count = 3});
    CLUSTER_CHECK(&cluster, cluster_put(&cluster, 0, "first", "kept").status == 200);
    struct clients *clients =
        clients_start(&cluster, &(struct clients_options){.count = 8, .seed = 23});
    for (unsigned i = 0; i < 3; i++) {
        unsigned fresh = cluster_add(&cluster, NULL);
        const struct node *node = &cluster.nodes[fresh];
        node_start(&cluster.nodes[fresh]);
        struct answer answer = cluster_post_join(&cluster, i, node->id, node->raft_address);
        ck_assert_msg(answer.status == 200, "join: %d %s", answer.status, answer.body);
        clients_use_nodes(clients, cluster.count); /* before that, it had a cluster of its own */
        expect_removed(&cluster, fresh, i);
        node_stop(&cluster.nodes[i]);
        wait_served(&cluster, clients);
        CLUSTER_WAIT(&cluster, cluster_has_voters(&cluster, 3), CLUSTER_SETTLE_MS);
    }
    clients_stop(clients);
    clients_read_all(clients);
    clients_check(clients);
    CLUSTER_CHECK(&cluster, !strcmp(cluster_get(&cluster, 4, "first").body, "kept"));
    cluster_wait_same(&cluster, CLUSTER_SETTLE_MS);
    cluster_check_logs(&cluster);
    clients_free(clients);
    cluster_free(&cluster);
}
END_TEST

UNIT_MAIN("members", test_members_the_leader_is_removed, test_members_shows_who_can_be_reached,
          test_members_removed_while_isolated_does_not_disrupt,
          test_members_node_that_is_killed_while_it_joins_can_be_removed,
          test_members_all_are_replaced_under_load)
