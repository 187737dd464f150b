/* Mistakes of an operator cost no quorum: removing the wrong member, advertising a wrong address, and
 * cloning a machine. With CLUSTER_PATIENT, no timeout of Raft reveals that a member has failed. */
#include "tests/unit/unit.h"

#include "tests/support/harness/cluster.h"

#include <stdio.h>
#include <string.h>

static struct cluster cluster;
static char output[2048];

static int post(unsigned via, const char *target, unsigned node)
{
    struct answer answer = cluster_post_id(&cluster, via, target, cluster.nodes[node].id);
    snprintf(output, sizeof(output), "%s", answer.body);
    return answer.status;
}

static void expect_refused(unsigned via, unsigned node, const char *text)
{
    CLUSTER_CHECK(&cluster, post(via, "/remove", node) == 409);
    ck_assert_msg(strstr(output, text), "%s", output);
}

static void expect_removed(unsigned via, unsigned node)
{
    CLUSTER_CHECK(&cluster, post(via, "/remove", node) == 200);
    CLUSTER_CHECK(&cluster, cluster_takes_a_write(&cluster, via));
}

START_TEST(test_mistakes_wrong_removal_is_refused_by_every_api)
{
    cluster_make(&cluster,
                 &(struct cluster_options){.count = 3,
                                           .has_etcd = true,
                                           .more = CLUSTER_PATIENT "follower_mode: forward\n"});
    const struct node *follower = &cluster.nodes[1];
    node_freeze(&cluster.nodes[2]);
    expect_refused(0, 1, "node3 is down");
    expect_refused(1, 0, "node3 is down"); /* forwarded, and about the leader itself */
    ck_assert_int_eq(run_command(output, sizeof(output), "%s --server %s remove node2",
                                 binary("conure-repl"), follower->url),
                     1);
    ck_assert_msg(strstr(output, "node3 is down"), "%s", output);
    run_command(output, sizeof(output),
                "url=%s/v3/cluster/member; curl -s $url/list -d {} | "
                "sed 's/.*{\\(.ID.:.[0-9]*.\\),.name.:.node2.*/{\\1}/' | curl -s $url/remove -d @-",
                follower->etcd_url);
    ck_assert_msg(strstr(output, "etcdserver: unhealthy cluster"), "%s", output);
    expect_removed(1, 2);
    cluster_free(&cluster);
}
END_TEST

START_TEST(test_mistakes_quorum_remains_from_five_voters_to_one)
{
    cluster_make(&cluster, &(struct cluster_options){.count = 5, .more = CLUSTER_PATIENT});
    node_kill_all(&cluster.nodes[4]);
    node_freeze(&cluster.nodes[3]);
    CLUSTER_CHECK(&cluster, post(0, "/transfer", 1) == 200);
    expect_refused(1, 2, "node4, node5 are down"); /* right after an election */
    expect_removed(1, 4);
    expect_removed(1, 2); /* two of the remaining three are a quorum */
    expect_refused(1, 0, "node4 is down");
    expect_removed(1, 3);
    node_kill_all(&cluster.nodes[0]);
    expect_refused(1, 1, "node1 is down");
    expect_removed(1, 0);
    expect_refused(1, 1, "the only voter");
    cluster_free(&cluster);
}
END_TEST

START_TEST(test_mistakes_join_needs_a_quorum)
{
    cluster_make(&cluster, &(struct cluster_options){.count = 2, .more = CLUSTER_PATIENT});
    struct node *added = &cluster.nodes[cluster_add(&cluster, CLUSTER_PATIENT)];
    node_start(added);
    node_freeze(&cluster.nodes[1]);
    struct answer answer = cluster_post_join(&cluster, 0, added->id, added->raft_address);
    CLUSTER_CHECK(&cluster, answer.status == 409 && strstr(answer.body, "node2 is down"));
    node_thaw(&cluster.nodes[1]);
    CLUSTER_WAIT(&cluster, cluster_takes_a_write(&cluster, 0), CLUSTER_SETTLE_MS);
    cluster_join(&cluster, 2);
    cluster_free(&cluster);
}
END_TEST

START_TEST(test_mistakes_wrong_address_of_a_needed_voter_is_not_used)
{
    cluster_make(&cluster, &(struct cluster_options){.count = 3, .more = CLUSTER_PATIENT});
    struct node *node = &cluster.nodes[1], unused;
    node_new(&unused, NULL);
    node_stop(&cluster.nodes[2]);
    node_stop(node);
    snprintf(output, sizeof(output), CLUSTER_PATIENT "raft_advertise_addr: %s\n",
             unused.raft_address);
    node_configure(node, output);
    node_start(node);
    CLUSTER_CHECK(&cluster, cluster_takes_a_write(&cluster, 0));
    CLUSTER_CHECK(&cluster,
                  !strcmp(members_of(&cluster.pages, 0).servers[1].address, node->raft_address));
    node_free(&unused);
    cluster_free(&cluster);
}
END_TEST

START_TEST(test_mistakes_known_copy_stays_refused)
{
    cluster_make(&cluster, &(struct cluster_options){.count = 3, .more = CLUSTER_PATIENT});
    struct node *original = &cluster.nodes[2], copy;
    node_new_with(&copy, &(struct node_options){.id = original->id, .more = CLUSTER_PATIENT});
    node_stop(original);
    ck_assert_int_eq(run_command(output, sizeof(output), "cp -aT %s %s", original->data, copy.data),
                     0);
    node_start(original);
    node_launch(&copy);
    NODE_WAIT(&copy, node_log_count(&copy, "child_failed", "raftd", NULL), CLUSTER_SETTLE_MS);
    node_kill_all(&copy);
    (void)run_command(output, sizeof(output),
                      "$CONURE_BIN/conure-launch doctor --config %s | grep data_dir", copy.config);
    ck_assert_msg(strstr(output, "is a clone of another member"), "%s", output);

    node_stop(original);
    CLUSTER_CHECK(&cluster, post(0, "/transfer", 1) == 200);
    unsigned advised =
        node_log_count(&copy, "delete raft/copied to use this copy instead", NULL, NULL);
    node_launch(&copy);
    NODE_WAIT(&copy, node_has_ended(&copy), CLUSTER_SETTLE_MS);
    ck_assert_uint_gt(
        node_log_count(&copy, "delete raft/copied to use this copy instead", NULL, NULL), advised);
    node_start(original);

    node_stop(original); /* forever, so the operator follows the advice */
    ck_assert_int_eq(run_command(output, sizeof(output), "rm %s/raft/copied", copy.data), 0);
    node_start(&copy);
    node_free(&copy);
    cluster_free(&cluster);
}
END_TEST

UNIT_MAIN("mistakes", test_mistakes_wrong_removal_is_refused_by_every_api,
          test_mistakes_quorum_remains_from_five_voters_to_one, test_mistakes_join_needs_a_quorum,
          test_mistakes_wrong_address_of_a_needed_voter_is_not_used,
          test_mistakes_known_copy_stays_refused)
