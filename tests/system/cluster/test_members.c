/* What the shell shows about members, and a join that does not end. */
#include "tests/unit/unit.h"

#include "tests/support/harness/cluster.h"

#include <stdio.h>
#include <string.h>

#define SERVES_MS_MAX 5000u

static bool is_learning(struct cluster *cluster)
{
    return strstr(session_do(&cluster->session, 0, "GET", "/raft/config", NULL, 0, NULL).body,
                  "staging");
}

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

/* A join waits up to a minute for its node. Other changes of the members must still be possible. */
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

UNIT_MAIN("members", test_members_shows_who_can_be_reached,
          test_members_node_that_is_killed_while_it_joins_can_be_removed)
