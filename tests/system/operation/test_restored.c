/* The data directory of a member is restored from an older copy, such as a snapshot of a virtual
 * machine. It lacks entries that it had acknowledged, so the node must return as a new member. */
#include "tests/unit/unit.h"

#include "tests/support/harness/cluster.h"

#include <stdio.h>
#include <string.h>

#define WRITES 200u

static void write_keys(struct cluster *cluster, const char *prefix)
{
    char key[32];
    for (unsigned i = 0; i < WRITES; i++) {
        snprintf(key, sizeof(key), "%s-%u", prefix, i);
        CLUSTER_CHECK(cluster, cluster_put(cluster, 0, key, "value").status == 200);
    }
}

static void copy_folder(const char *from, const char *to)
{
    char output[256];
    int code = run_command(output, sizeof(output), "rm -rf '%s' && cp -a '%s' '%s'", to, from, to);
    ck_assert_msg(code == 0, "%s", output);
}

START_TEST(test_restored_member_rejoins_as_a_new_one)
{
    static struct cluster cluster;
    char copy[128];
    cluster_make(&cluster, &(struct cluster_options){.count = 3});
    write_keys(&cluster, "before");
    cluster_wait_same(&cluster, CLUSTER_SETTLE_MS);
    unsigned leader = cluster_wait_leader(&cluster, CLUSTER_NONE, CLUSTER_SETTLE_MS);
    unsigned member = (leader + 1) % 3, other = (leader + 2) % 3;
    struct node *node = &cluster.nodes[member];
    snprintf(copy, sizeof(copy), "%s/copy", node->folder);
    node_stop(node);
    copy_folder(node->data, copy);
    node_start(node);
    write_keys(&cluster, "after");
    cluster_wait_same(&cluster, CLUSTER_SETTLE_MS);
    node_stop(node);
    copy_folder(copy, node->data);
    node_launch(node);
    CLUSTER_WAIT(&cluster, cluster_log_count(&cluster, "event=member_replaced", NULL, NULL) > 0,
                 CLUSTER_SETTLE_MS);
    CLUSTER_WAIT(&cluster, cluster_has_voters(&cluster, 3), CLUSTER_SETTLE_MS);
    cluster_wait_same(&cluster, CLUSTER_SETTLE_MS);
    CLUSTER_WAIT(&cluster,
                 cluster_log_count(&cluster, "level=error", "event=member_lost_entries", NULL),
                 CLUSTER_SETTLE_MS);
    CLUSTER_WAIT(&cluster,
                 node_log_count(node, "level=error", "event=acknowledged_entries_lost", NULL),
                 CLUSTER_SETTLE_MS);
    node_kill_all(&cluster.nodes[other]); /* now every write needs the restored member */
    CLUSTER_WAIT(&cluster, cluster_takes_a_write(&cluster, leader), CLUSTER_SETTLE_MS);
    cluster_free(&cluster);
}
END_TEST

UNIT_MAIN("restored", test_restored_member_rejoins_as_a_new_one)
