/* Members that return with other addresses find each other through their seeds, as after moving to
 * another network or restarting containers. */
#include "tests/unit/unit.h"

#include "tests/support/harness/cluster.h"

#include <stdio.h>
#include <string.h>

#define MOVES_NIGHTLY 5u
#define RESUME_MS_MAX 5000u /* from the start of the last node to a write */

/* ---- moving ---- */

/* The node listens on this address from its next start on. */
static void move_node(struct node *node, const char *network, unsigned host)
{
    snprintf(node->http_address, sizeof(node->http_address), "%s.%u:%u", network, host,
             node->http_port);
    snprintf(node->raft_address, sizeof(node->raft_address), "%s.%u:%u", network, host,
             node->raft_port);
    snprintf(node->url, sizeof(node->url), "http://%s.%u:%u", network, host, node->http_port);
}

static void stop_all(struct cluster *cluster)
{
    for (unsigned i = 0; i < cluster->count; i++)
        if (cluster->nodes[i].pid)
            node_kill_all(&cluster->nodes[i]);
    session_close(&cluster->session); /* the clients know the old addresses */
    session_close(&cluster->pages);
}

/* Writes a list of seeds for the node: a dead host, and the nodes from `first` to `last`. */
static void write_seeds(const struct cluster *cluster, unsigned node, unsigned first, unsigned last)
{
    char more[1024] = "seeds: [\"http://127.0.0.1:1\"";
    for (unsigned i = first; i <= last; i++) {
        size_t length = strlen(more);
        snprintf(more + length, sizeof(more) - length, ", \"%s\"", cluster->nodes[i].url);
    }
    strcat(more, "]\n");
    node_configure(&cluster->nodes[node], more);
}

/* Starts all nodes, and returns after how many ms the cluster accepts a write. */
static uint64_t start_all(struct cluster *cluster)
{
    session_open(&cluster->session, cluster->nodes, &cluster->count, 2000);
    session_open(&cluster->pages, cluster->nodes, &cluster->count, 2000);
    for (unsigned i = 0; i < cluster->count; i++)
        node_launch(&cluster->nodes[i]);
    uint64_t began_ms = now_ms();
    CLUSTER_WAIT(cluster, cluster_takes_a_write(cluster, 0), CLUSTER_SETTLE_MS);
    return now_ms() - began_ms;
}

/* The configuration that the members replicate contains the present addresses of all nodes. */
static bool knows_addresses(struct cluster *cluster, unsigned via)
{
    struct answer answer = session_do(&cluster->pages, via, "GET", "/raft/config", NULL, 0, NULL);
    for (unsigned i = 0; i < cluster->count; i++)
        if (!strstr(answer.body, cluster->nodes[i].raft_address) ||
            !strstr(answer.body, cluster->nodes[i].url))
            return false;
    return true;
}

static void expect_whole(struct cluster *cluster)
{
    CLUSTER_WAIT(cluster, cluster_has_voters(cluster, cluster->count), CLUSTER_SETTLE_MS);
    for (unsigned i = 0; i < cluster->count; i++) {
        CLUSTER_WAIT(cluster, knows_addresses(cluster, i), CLUSTER_SETTLE_MS);
        CLUSTER_CHECK(cluster, !strcmp(cluster_get(cluster, i, "precious").body, "data"));
    }
    cluster_wait_same(cluster, CLUSTER_SETTLE_MS);
}

/* ---- three nodes ---- */

static const struct move {
    const char *name;
    bool has_key;
    unsigned moved; /* how many nodes get an address that no node has had before */
} moves[] = {
    {"all addresses", false, 3}, {"all addresses, with a key", true, 3},
    {"two addresses", false, 2}, {"two addresses, with a key", true, 2},
    {"one address", false, 1},   {"one address, with a key", true, 1},
};

static uint64_t move_cluster(struct cluster *cluster, const struct move *move)
{
    static unsigned last_host = 1;
    stop_all(cluster);
    for (unsigned i = 0; i < move->moved; i++)
        move_node(&cluster->nodes[(last_host + i) % 3], "127.0.0", last_host + 1 + i);
    last_host = last_host > 200 ? 1 : last_host + move->moved;
    for (unsigned i = 0; i < 3; i++) {
        cluster->nodes[i].is_encrypted = move->has_key;
        write_seeds(cluster, i, 0, 2);
    }
    uint64_t ms = start_all(cluster);
    expect_whole(cluster);
    return ms;
}

START_TEST(test_moved_members_find_each_other)
{
    static struct cluster cluster;
    bool is_long = getenv("CONURE_NIGHTLY") != NULL;
    cluster_make(&cluster, &(struct cluster_options){.count = 3});
    CLUSTER_CHECK(&cluster, cluster_put(&cluster, 0, "precious", "data").status == 200);
    for (unsigned i = 0; i < (is_long ? sizeof(moves) / sizeof(*moves) : 2); i++) {
        uint64_t sum_ms = 0, max_ms = 0;
        unsigned count = is_long ? MOVES_NIGHTLY : 1;
        for (unsigned k = 0; k < count; k++) {
            uint64_t ms = move_cluster(&cluster, &moves[i]);
            sum_ms += ms;
            max_ms = ms > max_ms ? ms : max_ms;
        }
        fprintf(stderr, "%s: a write after %llu ms on average, %llu ms at most, %u times\n",
                moves[i].name, (unsigned long long)(sum_ms / count), (unsigned long long)max_ms,
                count);
        TIMING_BOUND(max_ms, <, RESUME_MS_MAX);
    }
    cluster_free(&cluster);
}
END_TEST

/* Each node gets the address of the next one, and one seed belongs to another cluster. */
START_TEST(test_moved_members_may_exchange_their_addresses)
{
    static struct cluster cluster;
    struct node stranger, first;
    node_new(&stranger, NULL);
    node_start(&stranger);
    cluster_make(&cluster, &(struct cluster_options){.count = 3});
    CLUSTER_CHECK(&cluster, cluster_put(&cluster, 0, "precious", "data").status == 200);
    stop_all(&cluster);
    first = cluster.nodes[0];
    for (unsigned i = 0; i < 3; i++) {
        const struct node *next = i == 2 ? &first : &cluster.nodes[i + 1];
        struct node *node = &cluster.nodes[i];
        memcpy(node->url, next->url, sizeof(node->url));
        memcpy(node->http_address, next->http_address, sizeof(node->http_address));
        memcpy(node->raft_address, next->raft_address, sizeof(node->raft_address));
    }
    for (unsigned i = 0; i < 3; i++) {
        char more[512];
        snprintf(more, sizeof(more), "seeds: [\"%s\", \"%s\", \"%s\", \"%s\"]\n", stranger.url,
                 cluster.nodes[0].url, cluster.nodes[1].url, cluster.nodes[2].url);
        node_configure(&cluster.nodes[i], more);
    }
    (void)start_all(&cluster);
    expect_whole(&cluster);
    ck_assert(node_is_ready(&stranger));
    CLUSTER_CHECK(&cluster, !node_log_count(&stranger, "event=displaced", NULL, NULL));
    node_free(&stranger);
    cluster_free(&cluster);
}
END_TEST

/* The seeds contain only node1, which has none itself. It was off during the last writes, so only
 * the others can lead, and they reach a majority only after node1 has told them about each other. */
START_TEST(test_moved_members_learn_addresses_from_each_other)
{
    static struct cluster cluster;
    cluster_make(&cluster, &(struct cluster_options){.count = 5});
    node_kill_all(&cluster.nodes[0]);
    CLUSTER_WAIT(&cluster, cluster_put(&cluster, 1, "precious", "data").status == 200,
                 CLUSTER_SETTLE_MS);
    stop_all(&cluster);
    for (unsigned i = 0; i < 5; i++)
        move_node(&cluster.nodes[i], "127.0.0", 2 + i);
    node_configure(&cluster.nodes[0], NULL);
    for (unsigned i = 1; i < 5; i++)
        write_seeds(&cluster, i, 0, 0);
    (void)start_all(&cluster);
    expect_whole(&cluster);
    cluster_free(&cluster);
}
END_TEST

static bool takes_a_write_as_admin(const struct cluster *cluster)
{
    char output[512];
    return !run_command(output, sizeof(output), "%s --data-dir %s put color blue",
                        binary("conure-repl"), cluster->nodes[0].data);
}

/* If there are tokens, nodes without a key may not ask their seeds. The log names the key, and with
 * it they find each other. At first, the nodes are stopped instead of killed. Otherwise, they would
 * know the token only when they have a leader. */
START_TEST(test_moved_members_with_tokens_need_a_key)
{
    static struct cluster cluster;
    char output[512];
    cluster_make(&cluster, &(struct cluster_options){.count = 3});
    CLUSTER_CHECK(&cluster, !run_command(output, sizeof(output),
                                         "%s --data-dir %s token create admin --cluster",
                                         binary("conure-repl"), cluster.nodes[0].data));
    for (unsigned i = 0; i < 3; i++)
        CLUSTER_WAIT(&cluster, cluster_get(&cluster, i, "color").status == 401, CLUSTER_SETTLE_MS);
    for (unsigned i = 0; i < 3; i++)
        node_stop(&cluster.nodes[i]);
    for (unsigned has_key = 0; has_key < 2; has_key++) {
        stop_all(&cluster);
        for (unsigned i = 0; i < 3; i++) {
            move_node(&cluster.nodes[i], "127.0.0", 2 + i);
            cluster.nodes[i].is_encrypted = has_key;
        }
        for (unsigned i = 0; i < 3; i++) {
            write_seeds(&cluster, i, 0, 2);
            node_launch(&cluster.nodes[i]);
        }
        for (unsigned i = 0; i < 3 && !has_key; i++)
            CLUSTER_WAIT(&cluster,
                         node_log_count(&cluster.nodes[i], "event=seeds_wrong",
                                        "has no cluster_key_file", NULL),
                         CLUSTER_SETTLE_MS);
    }
    CLUSTER_WAIT(&cluster, takes_a_write_as_admin(&cluster), CLUSTER_SETTLE_MS);
    cluster_free(&cluster);
}
END_TEST

/* Each node is a machine of its own with a new address, and nobody answers at the old ones. Without
 * `insecure`, the nodes may ask each other only because they have the cluster key. */
START_TEST(test_moved_machines_prove_that_they_have_the_key)
{
    static struct cluster cluster;
    cluster_new(&cluster, &(struct cluster_options){.count = 3, .has_network = true});
    if (!cluster.has_network)
        return;
    cluster_start(&cluster);
    stop_all(&cluster);
    for (unsigned i = 0; i < 3; i++) {
        ck_assert(network_ip(i + 1, "addr del 10.77.0.%u/24 dev eth0", i + 1));
        ck_assert(network_ip(i + 1, "addr add 10.77.0.%u/24 dev eth0", i + 11));
        move_node(&cluster.nodes[i], "10.77.0", i + 11);
        cluster.nodes[i].is_open = false;
    }
    for (unsigned i = 0; i < 3; i++)
        write_seeds(&cluster, i, 0, 2);
    for (unsigned i = 0; i < 3; i++)
        node_launch(&cluster.nodes[i]);
    CLUSTER_WAIT(&cluster, takes_a_write_as_admin(&cluster), CLUSTER_SETTLE_MS);
    cluster_free(&cluster);
}
END_TEST

UNIT_MAIN_WITHIN(getenv("CONURE_NIGHTLY") ? 7200 : 120, "moved", test_moved_members_find_each_other,
                 test_moved_members_may_exchange_their_addresses,
                 test_moved_members_learn_addresses_from_each_other,
                 test_moved_members_with_tokens_need_a_key,
                 test_moved_machines_prove_that_they_have_the_key)
