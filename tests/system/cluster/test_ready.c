/* A node is ready only when it has caught up, according to each of the ways to ask. */
#include "tests/unit/unit.h"

#include "tests/support/harness/cluster.h"
#include "tests/support/harness/fill.h"

#include <stdio.h>
#include <string.h>

static struct cluster cluster;
static char output[2048];

static unsigned announcements(const struct node *node)
{
    return node_log_count(node, "daemon=launch event=ready", NULL, NULL);
}

static void launch_until_announced(struct node *node)
{
    unsigned before = announcements(node);
    node_launch(node);
    NODE_WAIT(node, announcements(node) > before, CLUSTER_SETTLE_MS);
}

static void launch_until_healthy(struct node *node)
{
    node_launch(node);
    NODE_WAIT(node, !run_command(output, sizeof(output), "curl -sf %s/health", node->etcd_url),
              CLUSTER_SETTLE_MS);
}

static void command(const struct node *node, const char *words)
{
    ck_assert_msg(!node_launch_command(node, words, output, sizeof(output)), "%s", output);
}

/* Returns the index that a returning node must reach. */
static uint64_t write_much(void)
{
    fill_put(&cluster, &(struct fill){.count = 800, .value_bytes = 50000, .batch = 10});
    return status_of(&cluster.pages, 0).commit_index;
}

START_TEST(test_ready_returning_node_has_the_data)
{
    static void (*const starts[])(struct node *) = {node_start, launch_until_announced,
                                                    launch_until_healthy};
    cluster_make(&cluster,
                 &(struct cluster_options){.count = 3, .has_etcd = true, .more = CLUSTER_PATIENT});
    for (unsigned i = 0; i < sizeof(starts) / sizeof(*starts); i++) {
        node_stop(&cluster.nodes[2]);
        uint64_t index = write_much();
        starts[i](&cluster.nodes[2]);
        ck_assert_uint_ge(status_of(&cluster.pages, 2).applied_index, index);
    }
    cluster_free(&cluster);
}
END_TEST

START_TEST(test_ready_started_daemon_serves_reads)
{
    static const char *const commands[][2] = {{"stop raftd", "restart raftd"},
                                              {"stop storaged", "start storaged"}};
    cluster_make(&cluster, &(struct cluster_options){
                               .count = 3, .more = CLUSTER_PATIENT "follower_mode: forward\n"});
    for (unsigned i = 0; i < sizeof(commands) / sizeof(*commands); i++) {
        command(&cluster.nodes[2], commands[i][0]);
        uint64_t index = write_much();
        command(&cluster.nodes[2], commands[i][1]);
        ck_assert_uint_ge(status_of(&cluster.pages, 2).applied_index, index);
        CLUSTER_CHECK(&cluster, cluster_get(&cluster, 2, "missing").status == 404);
    }
    cluster_free(&cluster);
}
END_TEST

START_TEST(test_ready_stopped_cluster_starts_one_node_at_a_time)
{
    cluster_make(&cluster, &(struct cluster_options){.count = 3});
    struct node *first = &cluster.nodes[0];
    for (unsigned i = 0; i < cluster.count; i++)
        node_stop(&cluster.nodes[i]);
    launch_until_announced(first);
    CLUSTER_CHECK(&cluster,
                  node_log_count(first, "caught_up=false", NULL, NULL) && !node_is_ready(first));
    command(first, "restart raftd");
    ck_assert_msg(strstr(output, "cannot catch up"), "%s", output);
    launch_until_announced(&cluster.nodes[1]);
    launch_until_announced(&cluster.nodes[2]);
    CLUSTER_WAIT(&cluster, cluster_is_led(&cluster), CLUSTER_SETTLE_MS);
    cluster_free(&cluster);
}
END_TEST

UNIT_MAIN("ready", test_ready_returning_node_has_the_data, test_ready_started_daemon_serves_reads,
          test_ready_stopped_cluster_starts_one_node_at_a_time)
