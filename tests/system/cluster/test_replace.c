/* The disk of a member is replaced. It never answers for keys that it
 * does not have. If nothing can be lost, it joins its cluster again without a command. */
#include "tests/unit/unit.h"

#include "tests/support/harness/cluster.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#define BACK_MS_MAX 10000u /* until a replaced member is a voter again */
#define REPLACE_MS 500u    /* the leader invites a node so often (CHANGES_REPLACE_MS) */
#define OWN_MS_MAX                                                                                 \
    1000u /* the longest time in which a node without seeds answers for its own cluster */

/* ---- a client that sends a thousand requests per second to a node from its start on ---- */

struct asker {
    const struct node *node;
    pthread_t thread;
    atomic_bool is_done;
    unsigned asked, answered;
    unsigned wrong; /* the node did not find the key that the cluster has */
    uint64_t first_wrong_ms, last_wrong_ms;
};

static void *ask_on(void *context)
{
    struct asker *asker = context;
    static const struct timespec pause = {.tv_nsec = 300000};
    struct client *client = client_new(asker->node->url, 1000);
    for (; !atomic_load(&asker->is_done); asker->asked++, nanosleep(&pause, NULL)) {
        const char *target = asker->asked % 2 ? "/kv/lock" : "/kv/lock?stale=true";
        struct answer answer = client_do(client, "GET", target, NULL, 0, NULL);
        asker->answered += answer.status != 0;
        if (answer.status != 404 && (answer.status != 200 || !strcmp(answer.body, "held")))
            continue;
        asker->last_wrong_ms = now_ms();
        if (!asker->wrong++)
            asker->first_wrong_ms = asker->last_wrong_ms;
    }
    client_free(client);
    return NULL;
}

static void asker_start(struct asker *asker, const struct node *node)
{
    *asker = (struct asker){.node = node};
    ck_assert_int_eq(pthread_create(&asker->thread, NULL, ask_on, asker), 0);
}

static void asker_stop(struct asker *asker)
{
    atomic_store(&asker->is_done, true);
    ck_assert_int_eq(pthread_join(asker->thread, NULL), 0);
    fprintf(stderr, "asked %u times, answered %u, wrong %u\n", asker->asked, asker->answered,
            asker->wrong);
    ck_assert_uint_gt(asker->answered, 0);
}

/* ---- helpers ---- */

static void wipe(struct node *node)
{
    node_kill_all(node);
    node_wipe(node);
}

static void expect_replaced(struct cluster *cluster, uint64_t since_ms)
{
    CLUSTER_WAIT(cluster, cluster_has_voters(cluster, 3), BACK_MS_MAX);
    cluster_wait_same(cluster, BACK_MS_MAX);
    fprintf(stderr, "a voter with an equal state after %llu ms\n",
            (unsigned long long)(now_ms() - since_ms));
    TIMING_BOUND(now_ms() - since_ms, <, BACK_MS_MAX);
}

/* Of three members, the leader is replaced in one round, a follower in the other. */
START_TEST(test_replace_a_wiped_member_with_seeds_rejoins_by_itself)
{
    static struct cluster cluster;
    struct asker asker;
    char more[256];
    cluster_new(&cluster, &(struct cluster_options){.count = 3});
    snprintf(more, sizeof(more), "seeds: [\"%s\", \"%s\", \"%s\"]\n", cluster.nodes[0].url,
             cluster.nodes[1].url, cluster.nodes[2].url);
    for (unsigned i = 0; i < 3; i++) {
        node_configure(&cluster.nodes[i], more);
        node_launch(&cluster.nodes[i]);
    }
    CLUSTER_WAIT(&cluster, cluster_has_voters(&cluster, 3), CLUSTER_SETTLE_MS);
    CLUSTER_CHECK(&cluster, cluster_put(&cluster, 0, "lock", "held").status == 200);
    for (unsigned round = 0; round < 2; round++) {
        unsigned leader = cluster_wait_leader(&cluster, CLUSTER_NONE, CLUSTER_SETTLE_MS);
        struct node *node = &cluster.nodes[round ? (leader + 1) % 3 : leader];
        wipe(node);
        asker_start(&asker, node);
        uint64_t since_ms = now_ms();
        node_launch(node);
        expect_replaced(&cluster, since_ms);
        asker_stop(&asker);
        ck_assert_uint_eq(asker.wrong, 0);
    }
    cluster_free(&cluster);
}
END_TEST

/* Without seeds, the node first creates a cluster of its own, until the members of the old cluster
 * contact it. It is the node that created the old cluster, because the other nodes knew its address
 * before it was a member. */
START_TEST(test_replace_a_wiped_member_without_seeds_answers_for_itself_for_a_second_at_most)
{
    static struct cluster cluster;
    struct asker asker;
    cluster_make(&cluster, &(struct cluster_options){.count = 3});
    CLUSTER_CHECK(&cluster, cluster_put(&cluster, 0, "lock", "held").status == 200);
    struct node *node = &cluster.nodes[0];
    wipe(node);
    asker_start(&asker, node);
    uint64_t since_ms = now_ms();
    node_launch(node);
    expect_replaced(&cluster, since_ms);
    asker_stop(&asker);
    TIMING_BOUND(asker.last_wrong_ms - asker.first_wrong_ms, <=, OWN_MS_MAX);
    cluster_free(&cluster);
}
END_TEST

/* The same, but a client stores a key in the node before the others contact it. This key is never
 * deleted, and never shown as data of the cluster. */
START_TEST(test_replace_a_node_with_other_data_serves_nothing_and_keeps_it)
{
    static struct cluster cluster;
    cluster_make(&cluster, &(struct cluster_options){.count = 3});
    struct node *node = &cluster.nodes[0];
    wipe(node);
    for (unsigned i = 1; i < 3; i++)
        node_freeze(&cluster.nodes[i]);
    node_start(node);
    CLUSTER_CHECK(&cluster, cluster_put(&cluster, 0, "own", "data").status == 200);
    for (unsigned i = 1; i < 3; i++)
        node_thaw(&cluster.nodes[i]);
    CLUSTER_WAIT(&cluster, !node_is_ready(node), CLUSTER_SETTLE_MS);
    struct answer answer = session_ask(&cluster.session, 0, "GET", "/kv/own", NULL, 0, NULL);
    ck_assert_msg(answer.status == 503 && strstr(answer.body, "belongs to the cluster of"), "%d %s",
                  answer.status, answer.body);
    answer = session_ask(&cluster.session, 0, "GET", "/kv/own?stale=true", NULL, 0, NULL);
    CLUSTER_CHECK(&cluster, answer.status == 503);
    CLUSTER_WAIT(&cluster, node_log_count(node, "level=error", "event=displaced", NULL) == 1,
                 CLUSTER_SETTLE_MS);
    CLUSTER_WAIT(
        &cluster,
        cluster_log_count(&cluster, "event=member_not_replaced", "with data in it", NULL) == 1,
        CLUSTER_SETTLE_MS);
    unsigned before = node_log_count(node, "event=feeding", NULL, NULL);
    for (uint64_t until_ms = now_ms() + 3 * REPLACE_MS; now_ms() < until_ms;)
        node_pause(); /* the leader invites the node again and again, which changes nothing */
    CLUSTER_CHECK(&cluster, node_log_count(node, "event=feeding", NULL, NULL) == before);
    CLUSTER_CHECK(&cluster, status_of(&cluster.pages, 0).keys == 1);
    cluster_free(&cluster);
}
END_TEST

/* ---- the old disk returns ---- */

static void expect_removed_state(struct cluster *cluster, unsigned node)
{
    CLUSTER_WAIT(cluster,
                 strstr(session_ask(&cluster->session, node, "GET", "/status", NULL, 0, NULL).body,
                        "\"membership\":\"removed\""),
                 CLUSTER_SETTLE_MS);
    CLUSTER_CHECK(cluster, !node_is_ready(&cluster->nodes[node]));
    CLUSTER_WAIT(cluster, node_log_count(&cluster->nodes[node], "event=removed", NULL, NULL) == 1,
                 CLUSTER_SETTLE_MS);
    struct answer answer =
        session_ask(&cluster->session, node, "GET", "/kv/lock?stale=true", NULL, 0, NULL);
    ck_assert_msg(answer.status == 503 && strstr(answer.body, "was removed from its cluster"),
                  "%d %s", answer.status, answer.body);
}

START_TEST(test_replace_the_old_disk_is_refused_and_says_why)
{
    static struct cluster cluster;
    char output[256];
    cluster_make(&cluster, &(struct cluster_options){.count = 3});
    CLUSTER_CHECK(&cluster, cluster_put(&cluster, 0, "lock", "held").status == 200);
    struct node *node = &cluster.nodes[2];
    node_kill_all(node);
    ck_assert_int_eq(run_command(output, sizeof(output), "cp -a %s %s.old", node->data, node->data),
                     0);
    node_wipe(node);
    uint64_t since_ms = now_ms();
    node_launch(node);
    expect_replaced(&cluster, since_ms);
    node_kill_all(node);
    ck_assert_int_eq(run_command(output, sizeof(output), "rm -rf %s && mv %s.old %s", node->data,
                                 node->data, node->data),
                     0);
    node_launch(node);
    expect_removed_state(&cluster, 2);
    cluster_free(&cluster);
}
END_TEST

UNIT_MAIN("replace", test_replace_a_wiped_member_with_seeds_rejoins_by_itself,
          test_replace_a_wiped_member_without_seeds_answers_for_itself_for_a_second_at_most,
          test_replace_a_node_with_other_data_serves_nothing_and_keeps_it,
          test_replace_the_old_disk_is_refused_and_says_why)
