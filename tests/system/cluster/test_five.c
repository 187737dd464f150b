/* Five nodes: with two of them down, the others continue. With three down, no write is acknowledged
 * and only stale reads are answered, until one node is back. */
#include "tests/unit/unit.h"

#include "tests/support/harness/clients.h"
#include "tests/support/harness/cluster.h"

#include <stdio.h>
#include <string.h>

#define SERVES_MS_MAX 5000u
#define MINORITY_MS 6000u /* longer than the server's own time limit for a write */

static void wait_served(struct cluster *cluster, struct clients *clients)
{
    uint64_t since_ns = clients_now_ns();
    CLUSTER_WAIT(cluster, clients_writes_since(clients, since_ns) > 0, SERVES_MS_MAX);
}

/* Sends every kind of request to the two remaining nodes. */
static void expect_minority(struct cluster *cluster, const unsigned left[2])
{
    for (unsigned i = 0; i < 2; i++) {
        struct answer put = cluster_put(cluster, left[i], "minority", "never");
        ck_assert_msg(put.status == 503 || put.status == 504, "PUT: %d %s", put.status, put.body);
        struct answer get = cluster_get(cluster, left[i], "settled");
        ck_assert_msg(get.status == 503, "GET: %d %s", get.status, get.body);
        struct answer stale =
            session_ask(&cluster->session, left[i], "GET", "/kv/settled?stale=true", NULL, 0, NULL);
        ck_assert_msg(stale.status == 200 && !strcmp(stale.body, "value"), "stale GET: %d %s",
                      stale.status, stale.body);
        CLUSTER_CHECK(cluster, cluster_post_id(cluster, left[i], "/remove", "node5").status >= 500);
        CLUSTER_CHECK(cluster, !node_is_ready(&cluster->nodes[left[i]]));
    }
}

/* Each node logs once that the majority is lost and once that it is back, and gives clients the
 * reason. */
static void expect_explained(struct cluster *cluster, const unsigned left[2])
{
    static const char reason[] = "2 of 5 members are reachable, 3 are needed; start the others";
    for (unsigned i = 0; i < 2; i++) {
        const struct node *node = &cluster->nodes[left[i]];
        CLUSTER_WAIT(cluster, strstr(cluster_get(cluster, left[i], "settled").body, reason),
                     SERVES_MS_MAX);
        CLUSTER_WAIT(cluster, node_log_count(node, "event=majority_lost", reason, NULL) == 1,
                     SERVES_MS_MAX);
    }
}

/* They have noticed it. */
static bool knows_no_leader(struct cluster *cluster, const unsigned left[2])
{
    return !status_of(&cluster->pages, left[0]).leader_id[0] &&
           !status_of(&cluster->pages, left[1]).leader_id[0];
}

/* `first` and the nodes after it; node 0 follows the last one. */
static unsigned behind(unsigned first, unsigned steps)
{
    return (first + steps) % 5;
}

START_TEST(test_five_nodes_work_without_two_and_stop_without_three)
{
    static struct cluster cluster;
    cluster_make(&cluster, &(struct cluster_options){.count = 5});
    struct clients *clients = clients_start(&cluster, &(struct clients_options){.seed = 5});
    CLUSTER_CHECK(&cluster, cluster_put(&cluster, 0, "settled", "value").status == 200);
    cluster_wait_leader(&cluster, CLUSTER_NONE, SERVES_MS_MAX);
    /* The leader and another node, at once. */
    unsigned leader = cluster_wait_leader(&cluster, CLUSTER_NONE, SERVES_MS_MAX);
    node_kill_all(&cluster.nodes[leader]);
    node_kill_all(&cluster.nodes[behind(leader, 1)]);
    wait_served(&cluster, clients);
    /* And the new leader. Now no node can be elected. */
    unsigned second = cluster_wait_leader(&cluster, CLUSTER_NONE, SERVES_MS_MAX);
    node_kill_all(&cluster.nodes[second]);
    uint64_t alone_ns = clients_now_ns();
    unsigned left[2], count = 0;
    for (unsigned i = 0; i < 5; i++)
        if (cluster.nodes[i].pid)
            left[count++] = i;
    CLUSTER_WAIT(&cluster, knows_no_leader(&cluster, left), SERVES_MS_MAX);
    expect_minority(&cluster, left);
    expect_explained(&cluster, left);
    while (clients_now_ns() - alone_ns < MINORITY_MS * 1000000ull)
        node_pause();
    ck_assert_uint_eq(clients_writes_since(clients, alone_ns), 0);
    /* First one node returns, then all. */
    node_launch(&cluster.nodes[second]);
    wait_served(&cluster, clients);
    node_launch(&cluster.nodes[leader]);
    node_launch(&cluster.nodes[behind(leader, 1)]);
    CLUSTER_WAIT(&cluster, cluster_has_voters(&cluster, 5), CLUSTER_SETTLE_MS);
    for (unsigned i = 0; i < 2; i++)
        CLUSTER_WAIT(&cluster,
                     node_log_count(&cluster.nodes[left[i]], "event=majority_back", NULL, NULL) ==
                         1,
                     CLUSTER_SETTLE_MS);
    clients_stop(clients);
    CLUSTER_WAIT(&cluster, cluster_is_led(&cluster), CLUSTER_SETTLE_MS);
    clients_read_all(clients);
    clients_check(clients);
    cluster_wait_same(&cluster, CLUSTER_SETTLE_MS);
    cluster_check_logs(&cluster);
    clients_free(clients);
    cluster_free(&cluster);
}
END_TEST

UNIT_MAIN("five", test_five_nodes_work_without_two_and_stop_without_three)
