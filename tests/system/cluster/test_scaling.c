/* The members follow members_file, which changes as a ConfigMap of Kubernetes does: a link is replaced,
 * on each node at another time. */
#include "tests/unit/unit.h"

#include "tests/support/harness/clients.h"

#include <stdio.h>
#include <string.h>

#define THREE "node1\nnode2\nnode3\n"
#define FOUR THREE "node4\n"
#define FIVE FOUR "node5\n"

static struct cluster cluster;
static char output[16384];

#define WAIT(condition) CLUSTER_WAIT(&cluster, condition, CLUSTER_SETTLE_MS)
#define CHECK(condition) CLUSTER_CHECK(&cluster, condition)

static void list_on(unsigned node, const char *ids)
{
    CHECK(!run_command(output, sizeof(output),
                       "mkdir -p %s/list && cd %s/list && new=$(mktemp -d ..XXXXXX) && "
                       "printf '%s' > $new/members && ln -s $new ..next && mv -T ..next ..data && "
                       "ln -sfn ..data/members members",
                       cluster.nodes[node].folder, cluster.nodes[node].folder, ids));
}

static void list_on_all(const char *ids)
{
    for (unsigned i = 0; i < cluster.count; i++)
        list_on(i, ids);
}

static unsigned logged(unsigned node, const char *event, const char *text)
{
    return node_log_count(&cluster.nodes[node], event, text, NULL);
}

static unsigned events(const char *event)
{
    return cluster_log_count(&cluster, event, NULL, NULL);
}

/* Creates the nodes, with the first three as seeds, and starts the listed ones. */
static void start(struct cluster_options options, const char *ids)
{
    unsigned running = 0;
    cluster_new(&cluster, &options);
    list_on_all(ids);
    for (unsigned i = 0; i < cluster.count; i++) {
        char more[512];
        snprintf(more, sizeof(more), "seeds: [%s, %s, %s]\nmembers_file: %s/list/members\n",
                 cluster.nodes[0].url, cluster.nodes[1].url, cluster.nodes[2].url,
                 cluster.nodes[i].folder);
        node_configure(&cluster.nodes[i], more);
        if (strstr(ids, cluster.nodes[i].id)) {
            node_launch(&cluster.nodes[i]);
            running++;
        }
    }
    WAIT(cluster_has_voters(&cluster, running));
}

static bool leads(unsigned node)
{
    (void)cluster_post_id(&cluster, node, "/transfer", cluster.nodes[node].id);
    return cluster_leader(&cluster) == (int)node;
}

static void expect_five_without_loss(struct clients *clients)
{
    WAIT(cluster_has_voters(&cluster, 5));
    clients_stop(clients);
    clients_read_all(clients);
    clients_check(clients);
    clients_free(clients);
    cluster_wait_same(&cluster, CLUSTER_SETTLE_MS);
    WAIT(events("event=cluster_created") == 1);
    CHECK(!events("event=seeds_wrong"));
    cluster_free(&cluster);
}

/* The two pods are gone before the new file arrives, and come back with their disks. */
START_TEST(test_scaling_up_and_down_loses_no_write)
{
    start((struct cluster_options){.count = 5}, THREE);
    struct clients *clients =
        clients_start(&cluster, &(struct clients_options){.count = 4, .nodes = 3});
    for (unsigned round = 0; round < 2; round++) {
        for (unsigned i = 3; i < 5; i++) {
            unsigned refusals = logged(i, "event=joining", "does not list it");
            list_on(i, FIVE);
            node_launch(&cluster.nodes[i]);
            WAIT(logged(i, "event=joining", "does not list it") > refusals);
        }
        list_on_all(FIVE);
        WAIT(cluster_has_voters(&cluster, 5));
        WAIT(events("event=returning") >= 2 * round);
        node_stop(&cluster.nodes[3]);
        node_kill_all(&cluster.nodes[4]);
        list_on_all(THREE);
        WAIT(cluster_has_voters(&cluster, 3));
    }
    node_stop(&cluster.nodes[0]); /* two of five would be no quorum */
    uint64_t since_ns = clients_now_ns();
    WAIT(clients_writes_since(clients, since_ns));
    node_wipe(&cluster.nodes[0]);
    list_on_all(FIVE);
    node_launch(&cluster.nodes[0]);
    node_launch(&cluster.nodes[3]);
    node_launch(&cluster.nodes[4]);
    expect_five_without_loss(clients);
}
END_TEST

/* Each step interrupts the one before at a random point, and reaches only some of the nodes. */
START_TEST(test_scaling_converges_after_quick_changes)
{
    struct chance chance = chance_new();
    unsigned steps = getenv("CONURE_NIGHTLY") ? 61 : 7;
    start((struct cluster_options){.count = 5}, THREE);
    struct clients *clients =
        clients_start(&cluster, &(struct clients_options){.count = 2, .nodes = 3});
    for (unsigned step = 0; step < steps; step++) {
        bool is_up = step % 2 == 0;
        for (unsigned i = 0; i < 5; i++) {
            if (i >= 3 || chance_below(&chance, 8))
                list_on(i, is_up ? FIVE : THREE);
            if (i >= 3)
                (is_up ? node_launch : node_kill_all)(&cluster.nodes[i]);
        }
        (void)cluster_post_id(&cluster, 0, "/transfer", cluster.nodes[chance_below(&chance, 3)].id);
        for (uint64_t pauses = chance_below(&chance, is_up ? 600 : 300); pauses; pauses--)
            node_pause();
    }
    list_on_all(FIVE);
    expect_five_without_loss(clients);
}
END_TEST

START_TEST(test_scaling_ignores_stale_and_invalid_files)
{
    static const char *const files[][3] = {
        {THREE, "event=removal_waits", "node1 has a different"},
        {"", "event=members_file_invalid", "no node id"},
        {"node2\nnode", "event=removal_waits", "node1 has a different"}, /* half written */
        {"other\n", "event=members_file_invalid", "none of the voters"},
    };
    start((struct cluster_options){.count = 4}, THREE);
    list_on(0, FOUR);
    list_on(3, FOUR);
    node_launch(&cluster.nodes[3]);
    WAIT(leads(0) && cluster_has_voters(&cluster, 4));
    for (unsigned i = 0; i < sizeof(files) / sizeof(*files); i++) {
        unsigned before = logged(1, files[i][1], files[i][2]);
        list_on(1, files[i][0]);
        WAIT(leads(1) && logged(1, files[i][1], files[i][2]) > before);
    }
    /* The only node with the new file is down. */
    list_on(1, THREE);
    list_on(3, THREE);
    node_stop(&cluster.nodes[0]);
    WAIT(leads(1) && logged(1, "event=removal_waits", "node1 is listed"));
    CHECK(node_launch_command(&cluster.nodes[1], "doctor", output, sizeof(output)) &&
          strstr(output, "node4 is a member, but members_file does not list it"));
    list_on(0, "");
    CHECK(node_launch_command(&cluster.nodes[0], "", output, sizeof(output)) == 2 &&
          strstr(output, "no node id"));
    list_on(0, FOUR);
    node_launch(&cluster.nodes[0]);
    WAIT(cluster_has_voters(&cluster, 4));
    CHECK(!events("event=member_removed") && !events("event=returning"));
    cluster_free(&cluster);
}
END_TEST

START_TEST(test_scaling_keeps_members_in_restarts_and_partitions)
{
    start((struct cluster_options){.count = 3, .has_network = true}, THREE);
    if (cluster.has_network) {
        WAIT(leads(0));
        cluster_isolate(&cluster, 0);
        list_on(0, "node1\n");
        WAIT(logged(0, "event=members_listed", "node_ids=node1\n") &&
             cluster_takes_a_write(&cluster, 1));
        list_on(0, THREE);
        WAIT(logged(0, "event=majority_lost", NULL));
        cluster_heal(&cluster);
        WAIT(cluster_has_voters(&cluster, 3));
    }
    for (unsigned i = 0; i < 3; i++)
        node_kill_all(&cluster.nodes[i]);
    node_launch(&cluster.nodes[1]);
    node_launch(&cluster.nodes[2]);
    WAIT(cluster_has_voters(&cluster, 3) && cluster_takes_a_write(&cluster, 1));
    node_launch(&cluster.nodes[0]);
    WAIT(cluster_has_voters(&cluster, 3));
    CHECK(!events("event=member_removed") && !events("event=returning"));
    cluster_free(&cluster);
}
END_TEST

START_TEST(test_scaling_removes_the_leader_until_it_is_listed_again)
{
    start((struct cluster_options){.count = 4}, FOUR);
    WAIT(leads(3));
    list_on_all(THREE);
    WAIT(logged(3, "event=removed", NULL) && members_of(&cluster.pages, 0).voters == 3);
    WAIT(cluster_put(&cluster, 0, "key", "new").status == 200);
    struct answer answer = cluster_post_join(&cluster, 0, "node4", cluster.nodes[3].raft_address);
    CHECK(answer.status == 409 && strstr(answer.body, "does not list it"));
    for (unsigned i = 0; i < 3; i++)
        list_on(i, FOUR);
    WAIT(strstr(cluster_post_join(&cluster, 0, "node4", cluster.nodes[3].raft_address).body,
                "removed or replaced"));
    list_on(3, FOUR);
    WAIT(cluster_has_voters(&cluster, 4));
    WAIT(!strcmp(session_ask(&cluster.session, 3, "GET", "/kv/key?stale=true", NULL, 0, NULL).body,
                 "new"));
    /* A removal by hand does not last. */
    unsigned returns = logged(3, "event=returning", NULL);
    WAIT(cluster_post_id(&cluster, 0, "/remove", "node4").status == 200);
    WAIT(logged(3, "event=returning", NULL) > returns && cluster_has_voters(&cluster, 4));
    cluster_free(&cluster);
}
END_TEST

/* The node does not know the leader, so nobody tells it that it was removed. */
START_TEST(test_scaling_returns_a_node_that_knows_no_leader)
{
    start((struct cluster_options){.count = 4}, FOUR);
    node_kill_all(&cluster.nodes[3]);
    list_on_all(THREE);
    WAIT(cluster_has_voters(&cluster, 3));
    node_kill_all(&cluster.nodes[0]);
    node_wipe(&cluster.nodes[0]);
    node_launch(&cluster.nodes[0]);
    WAIT(cluster_has_voters(&cluster, 3) && leads(0));
    list_on_all(FOUR);
    node_launch(&cluster.nodes[3]);
    WAIT(cluster_has_voters(&cluster, 4));
    WAIT(logged(3, "event=returning", NULL));
    cluster_wait_same(&cluster, CLUSTER_SETTLE_MS);
    cluster_free(&cluster);
}
END_TEST

UNIT_MAIN("scaling", test_scaling_up_and_down_loses_no_write,
          test_scaling_converges_after_quick_changes, test_scaling_ignores_stale_and_invalid_files,
          test_scaling_keeps_members_in_restarts_and_partitions,
          test_scaling_removes_the_leader_until_it_is_listed_again,
          test_scaling_returns_a_node_that_knows_no_leader)
