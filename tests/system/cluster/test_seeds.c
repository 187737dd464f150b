/* New nodes with seeds create exactly one cluster, whatever the order in which they start, and do
 * not serve keys before that. */
#include "tests/unit/unit.h"

#include "tests/support/harness/cluster.h"
#include "tests/support/lib/chance.h"

#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#define STARTS 2u
#define STARTS_NIGHTLY 30u

/* The same list for every node, including itself, as from a common template. */
static void write_seeds(struct cluster *cluster, unsigned count)
{
    char more[1024] = "seeds:\n";
    for (unsigned i = 0; i < count; i++) {
        size_t length = strlen(more);
        snprintf(more + length, sizeof(more) - length, "  - %s\n", cluster->nodes[i].url);
    }
    for (unsigned i = 0; i < count; i++)
        node_configure(&cluster->nodes[i], more);
}

static unsigned clusters_created(const struct cluster *cluster)
{
    return cluster_log_count(cluster, "event=cluster_created", NULL, NULL);
}

static void expect_one_cluster(struct cluster *cluster, unsigned count)
{
    CLUSTER_WAIT(cluster, cluster_has_voters(cluster, count), CLUSTER_SETTLE_MS);
    char id[40] = "";
    for (unsigned i = 0; i < cluster->count; i++) {
        if (!cluster_is_up(cluster, i))
            continue;
        struct node_status status = status_of(&cluster->pages, i);
        CLUSTER_CHECK(cluster, !id[0] || !strcmp(id, status.cluster_id));
        strcpy(id, status.cluster_id);
    }
}

static void expect_writes_everywhere(struct cluster *cluster)
{
    for (unsigned i = 0; i < cluster->count; i++) {
        CLUSTER_CHECK(cluster,
                      cluster_put(cluster, i, "seeds", cluster->nodes[i].id).status == 200);
        for (unsigned k = 0; k < cluster->count; k++)
            CLUSTER_CHECK(cluster,
                          !strcmp(cluster_get(cluster, k, "seeds").body, cluster->nodes[i].id));
    }
    cluster_wait_same(cluster, CLUSTER_SETTLE_MS);
}

/* ---- forming a cluster ---- */

static void pause_up_to(struct chance *chance, unsigned ms)
{
    struct timespec pause = {.tv_nsec = (long)(chance_below(chance, ms + 1) * 1000000u)};
    nanosleep(&pause, NULL);
}

static bool has_stored_a_cluster(const struct node *node)
{
    char path[sizeof(node->data) + sizeof("/raft/hard_state")];
    snprintf(path, sizeof(path), "%s/raft/hard_state", node->data);
    return access(path, F_OK) == 0;
}

/* Starts the nodes in a random order with random pauses. One of them may be isolated, and one may
 * be killed and started again. Returns whether the first seed was killed after it had created a
 * cluster, but before that had reached its log. */
static bool start_at_random(struct cluster *cluster, struct chance *chance)
{
    unsigned before = clusters_created(cluster);
    bool is_unlogged = false;
    unsigned first = (unsigned)chance_below(chance, 3),
             step = 1 + (unsigned)chance_below(chance, 2);
    unsigned victim = (unsigned)chance_below(chance, 3);
    bool is_cut = cluster->has_network && chance_below(chance, 2);
    if (is_cut)
        cluster_isolate(cluster, (unsigned)chance_below(chance, 3));
    for (unsigned i = 0; i < 3; i++) {
        node_launch(&cluster->nodes[(first + i * step) % 3]);
        pause_up_to(chance, 400);
    }
    if (chance_below(chance, 2)) {
        pause_up_to(chance, 600);
        node_kill_all(&cluster->nodes[victim]);
        is_unlogged = victim == 0 && has_stored_a_cluster(&cluster->nodes[0]) &&
                      clusters_created(cluster) == before;
        pause_up_to(chance, 300);
        node_launch(&cluster->nodes[victim]);
    }
    pause_up_to(chance, 500);
    if (is_cut)
        cluster_heal(cluster);
    return is_unlogged;
}

START_TEST(test_seeds_nodes_that_start_at_random_form_one_cluster)
{
    static struct cluster cluster;
    unsigned starts = getenv("CONURE_NIGHTLY") ? STARTS_NIGHTLY : STARTS;
    struct chance chance = chance_new();
    cluster_new(&cluster, &(struct cluster_options){.count = 3, .has_network = true});
    write_seeds(&cluster, 3);
    for (unsigned i = 0; i < starts; i++) {
        unsigned before = clusters_created(&cluster);
        bool is_unlogged = start_at_random(&cluster, &chance);
        expect_one_cluster(&cluster, 3);
        CLUSTER_WAIT(&cluster, clusters_created(&cluster) + is_unlogged == before + 1,
                     CLUSTER_SETTLE_MS);
        for (unsigned k = 0; k < 3 && i + 1 < starts; k++) {
            node_kill_all(&cluster.nodes[k]);
            node_wipe(&cluster.nodes[k]);
        }
    }
    expect_writes_everywhere(&cluster);
    cluster_free(&cluster);
}
END_TEST

/* The first seed waits for all seeds. Requests of clients do not change that. */
START_TEST(test_seeds_a_new_node_answers_nothing_until_it_has_a_cluster)
{
    static struct cluster cluster;
    static const struct {
        const char *method, *target, *body;
    } requests[] = {
        {"GET", "/kv/k", NULL},          {"GET", "/kv?key=k&stale=true", NULL},
        {"GET", "/kv?prefix=", NULL},    {"GET", "/kv?prefix=&stale=true", NULL},
        {"PUT", "/kv/k", "v"},           {"DELETE", "/kv/k", NULL},
        {"GET", "/watch?prefix=", NULL}, {"POST", "/txn", "{\"then\":[{\"get\":{\"key\":\"k\"}}]}"},
        {"GET", "/readyz", NULL},        {"POST", "/transfer", ""},
    };
    cluster_new(&cluster, &(struct cluster_options){.count = 3});
    write_seeds(&cluster, 3);
    node_launch(&cluster.nodes[0]);
    CLUSTER_WAIT(&cluster,
                 strstr(session_ask(&cluster.session, 0, "GET", "/kv/k", NULL, 0, NULL).body,
                        "all seeds must confirm that they are empty"),
                 CLUSTER_SETTLE_MS);
    struct answer answer =
        cluster_post_join(&cluster, 0, cluster.nodes[0].id, cluster.nodes[0].raft_address);
    CLUSTER_CHECK(&cluster, answer.status == 503);
    for (unsigned i = 0; i < sizeof(requests) / sizeof(*requests); i++) {
        answer =
            session_ask(&cluster.session, 0, requests[i].method, requests[i].target,
                        requests[i].body, requests[i].body ? strlen(requests[i].body) : 0, NULL);
        ck_assert_msg(answer.status == 503 && strstr(answer.body, "belongs to no cluster yet"),
                      "%s %s: %d %s", requests[i].method, requests[i].target, answer.status,
                      answer.body);
    }
    CLUSTER_CHECK(&cluster, clusters_created(&cluster) == 0);
    node_launch(&cluster.nodes[1]);
    node_launch(&cluster.nodes[2]);
    expect_one_cluster(&cluster, 3);
    CLUSTER_WAIT(&cluster, clusters_created(&cluster) == 1, CLUSTER_SETTLE_MS);
    cluster_free(&cluster);
}
END_TEST

START_TEST(test_seeds_new_nodes_with_different_lists_report_it_and_wait)
{
    static struct cluster cluster;
    char more[256];
    cluster_new(&cluster, &(struct cluster_options){.count = 2});
    for (unsigned i = 0; i < 2; i++) { /* each lists itself first */
        snprintf(more, sizeof(more), "seeds: [\"%s\", \"%s\"]\n", cluster.nodes[i].url,
                 cluster.nodes[1 - i].url);
        node_configure(&cluster.nodes[i], more);
        node_launch(&cluster.nodes[i]);
    }
    for (unsigned i = 0; i < 2; i++)
        CLUSTER_WAIT(&cluster,
                     node_log_count(&cluster.nodes[i], "level=error", "event=seeds_wrong",
                                    "different list of seeds") == 1,
                     CLUSTER_SETTLE_MS);
    CLUSTER_CHECK(&cluster, clusters_created(&cluster) == 0);
    node_stop(&cluster.nodes[1]); /* with corrected lists, they find each other */
    snprintf(more, sizeof(more), "seeds: [\"%s\", \"%s\"]\n", cluster.nodes[0].url,
             cluster.nodes[1].url);
    node_configure(&cluster.nodes[1], more);
    node_launch(&cluster.nodes[1]);
    expect_one_cluster(&cluster, 2);
    cluster_free(&cluster);
}
END_TEST

/* ---- joining an existing cluster ---- */

/* Every node has the address of the first one, as in the README. One more joins later, through a
 * name that the seed itself does not know. An unreachable seed does not prevent this. */
START_TEST(test_seeds_new_nodes_join_the_cluster_that_exists)
{
    static struct cluster cluster;
    char more[256];
    cluster_new(&cluster, &(struct cluster_options){.count = 4});
    snprintf(more, sizeof(more), "seeds: [\"%s\"]\n", cluster.nodes[0].url);
    for (unsigned i = 0; i < 3; i++)
        node_configure(&cluster.nodes[i], more);
    for (unsigned i = 3; i > 0; i--)
        node_launch(&cluster.nodes[i - 1]);
    expect_one_cluster(&cluster, 3);
    CLUSTER_CHECK(&cluster, cluster_put(&cluster, 2, "precious", "data").status == 200);
    snprintf(more, sizeof(more), "seeds: [\"http://127.0.0.1:1\", \"http://third.localhost:%u\"]\n",
             cluster.nodes[2].http_port);
    node_configure(&cluster.nodes[3], more);
    node_launch(&cluster.nodes[3]);
    expect_one_cluster(&cluster, 4);
    CLUSTER_CHECK(&cluster, !strcmp(cluster_get(&cluster, 3, "precious").body, "data"));
    expect_writes_everywhere(&cluster);
    CLUSTER_CHECK(&cluster, cluster_is_quiet(&cluster));
    cluster_free(&cluster);
}
END_TEST

/* A node whose node_id was forgotten in a copied configuration is not added, and learns the reason. */
START_TEST(test_seeds_a_new_node_needs_a_name_of_its_own)
{
    static struct cluster cluster;
    char more[256];
    cluster_new(&cluster, &(struct cluster_options){.count = 3});
    struct node *copied = &cluster.nodes[2];
    snprintf(more, sizeof(more), "seeds: [\"%s\"]\n", cluster.nodes[0].url);
    strcpy(copied->id, cluster.nodes[0].id);
    for (unsigned i = 0; i < 3; i++)
        node_configure(&cluster.nodes[i], more);
    node_start(&cluster.nodes[0]);
    node_start(&cluster.nodes[1]);
    CLUSTER_WAIT(&cluster, members_of(&cluster.pages, 0).voters == 2, CLUSTER_SETTLE_MS);
    /* It is a member already. Until the join of the other node has ended, this is refused with 503. */
    CLUSTER_WAIT(
        &cluster,
        cluster_post_join(&cluster, 0, cluster.nodes[0].id, cluster.nodes[0].raft_address).status ==
            200,
        CLUSTER_SETTLE_MS);
    node_launch(copied);
    CLUSTER_WAIT(&cluster,
                 strstr(session_ask(&cluster.session, 2, "GET", "/readyz", NULL, 0, NULL).body,
                        "has this name; give each node its own node_id"),
                 CLUSTER_SETTLE_MS);
    struct answer answer = cluster_post_join(&cluster, 0, copied->id, copied->raft_address);
    CLUSTER_CHECK(&cluster, answer.status == 409);
    CLUSTER_CHECK(&cluster, members_of(&cluster.pages, 0).voters == 2);
    cluster_free(&cluster);
}
END_TEST

/* Two nodes with data of their own: seeds never merge them, nothing is lost, and both report it. */
START_TEST(test_seeds_never_merge_two_nodes_with_data)
{
    static struct cluster cluster;
    cluster_new(&cluster, &(struct cluster_options){.count = 2});
    cluster_launch(&cluster);
    for (unsigned i = 0; i < 2; i++)
        CLUSTER_CHECK(&cluster, cluster_put(&cluster, i, "own", cluster.nodes[i].id).status == 200);
    for (unsigned i = 0; i < 2; i++)
        node_stop(&cluster.nodes[i]);
    write_seeds(&cluster, 2);
    cluster_launch(&cluster);
    for (unsigned i = 0; i < 2; i++) {
        CLUSTER_WAIT(&cluster,
                     node_log_count(&cluster.nodes[i], "level=error", "event=seeds_wrong",
                                    "belongs to another cluster") == 1,
                     CLUSTER_SETTLE_MS);
        CLUSTER_CHECK(&cluster, members_of(&cluster.pages, i).voters == 1);
        CLUSTER_CHECK(&cluster, node_is_ready(&cluster.nodes[i]));
        CLUSTER_CHECK(&cluster, !strcmp(cluster_get(&cluster, i, "own").body, cluster.nodes[i].id));
    }
    cluster_free(&cluster);
}
END_TEST

UNIT_MAIN_WITHIN(getenv("CONURE_NIGHTLY") ? 7200 : 120, "seeds",
                 test_seeds_nodes_that_start_at_random_form_one_cluster,
                 test_seeds_a_new_node_answers_nothing_until_it_has_a_cluster,
                 test_seeds_new_nodes_with_different_lists_report_it_and_wait,
                 test_seeds_new_nodes_join_the_cluster_that_exists,
                 test_seeds_a_new_node_needs_a_name_of_its_own,
                 test_seeds_never_merge_two_nodes_with_data)
