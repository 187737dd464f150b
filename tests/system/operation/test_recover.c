/* Most nodes of a cluster are lost forever, and a new cluster begins with the data of a survivor. */
#include "tests/unit/unit.h"

#include "tests/support/harness/cluster.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define WRITERS 4u
#define FOUND_MIN 100u
#define WRITES_MAX 20000u

/* Acknowledged writes: key `writer-N` has this revision. */
struct writer {
    const struct cluster *cluster;
    pthread_t thread;
    unsigned number, count;
    uint64_t revisions[WRITES_MAX];
};

static struct writer writers[WRITERS];
static atomic_bool must_stop;

static void name_key(char into[64], const struct writer *writer, unsigned i)
{
    snprintf(into, 64, "/kv/writer%u-%u", writer->number, i);
}

static void *write_keys(void *context)
{
    struct writer *writer = context;
    struct session session;
    session_open(&session, writer->cluster->nodes, &writer->cluster->count, 2000);
    while (!atomic_load(&must_stop) && writer->count < WRITES_MAX) {
        char key[64];
        name_key(key, writer, writer->count);
        struct answer answer =
            session_do(&session, session.answered_by, "PUT", key, "value", 5, NULL);
        if (answer.status != 200)
            break; /* the key may exist or not */
        writer->revisions[writer->count++] = strtoull(answer.revision, NULL, 10);
    }
    session_close(&session);
    return NULL;
}

/* Returns when every node has enough acknowledged writes for check_writes(). */
static void start_writers(struct cluster *cluster)
{
    atomic_store(&must_stop, false);
    for (unsigned i = 0; i < WRITERS; i++) {
        writers[i] = (struct writer){.cluster = cluster, .number = i};
        ck_assert_int_eq(pthread_create(&writers[i].thread, NULL, write_keys, &writers[i]), 0);
    }
    for (unsigned i = 0; i < cluster->count; i++)
        CLUSTER_WAIT(cluster, status_of(&cluster->pages, i).keys > FOUND_MIN + WRITERS,
                     CLUSTER_SETTLE_MS);
}

static void stop_writers(void)
{
    atomic_store(&must_stop, true);
    for (unsigned i = 0; i < WRITERS; i++)
        pthread_join(writers[i].thread, NULL);
}

/* Every write up to this revision is there, and the later ones are missing. */
static void check_writes(struct cluster *cluster, unsigned node, unsigned long long last)
{
    unsigned found = 0, missing = 0;
    for (unsigned w = 0; w < WRITERS; w++) {
        for (unsigned i = 0; i < writers[w].count; i++) {
            char key[64];
            name_key(key, &writers[w], i);
            struct answer answer = session_do(&cluster->session, node, "GET", key, NULL, 0, NULL);
            bool is_expected = writers[w].revisions[i] <= last;
            found += is_expected;
            missing += !is_expected;
            CLUSTER_CHECK(cluster, answer.status == (is_expected ? 200 : 404));
        }
    }
    fprintf(stderr, "%u acknowledged writes, %u of them missing as announced\n", found + missing,
            missing);
    CLUSTER_CHECK(cluster, found > FOUND_MIN);
}

/* Shows what the node has, without changing anything. */
static void survey(struct cluster *cluster, unsigned node, unsigned long long *last,
                   unsigned long long *term)
{
    char output[4096];
    int code =
        node_launch_command(&cluster->nodes[node], "recover < /dev/null", output, sizeof(output));
    const char *line = strstr(output, "last revision");
    fprintf(stderr, "%s", output);
    CLUSTER_CHECK(cluster, code == 1 && line && strstr(output, "Nothing was changed"));
    CLUSTER_CHECK(cluster, sscanf(line, "last revision %llu, in term %llu", last, term) == 2);
}

static void recover(struct cluster *cluster, unsigned node)
{
    char output[4096];
    int code = node_launch_command(&cluster->nodes[node], "recover --yes", output, sizeof(output));
    fprintf(stderr, "%s", output);
    CLUSTER_CHECK(cluster, code == 0);
}

START_TEST(test_recover_three_of_five_nodes_are_destroyed)
{
    static struct cluster cluster;
    unsigned long long last[2], term[2];
    char output[4096];
    cluster_make(&cluster, &(struct cluster_options){.count = 5});
    unsigned leader = cluster_wait_leader(&cluster, CLUSTER_NONE, CLUSTER_SETTLE_MS);
    start_writers(&cluster);
    usleep(1500000);
    unsigned survivors[2] = {(leader + 1) % 5, (leader + 2) % 5};
    CLUSTER_CHECK(&cluster, node_launch_command(&cluster.nodes[survivors[0]], "recover --yes",
                                                output, sizeof(output)) == 1);
    CLUSTER_CHECK(&cluster, strstr(output, "is running there") != NULL);
    /* The others continue for a moment, so the survivors lack acknowledged writes. */
    for (unsigned i = 0; i < 2; i++)
        node_kill_all(&cluster.nodes[survivors[i]]);
    usleep(500000);
    for (unsigned i = 0; i < 5; i++)
        if (i != survivors[0] && i != survivors[1])
            node_kill_all(&cluster.nodes[i]);
    stop_writers();
    for (unsigned i = 0; i < 2; i++)
        survey(&cluster, survivors[i], &last[i], &term[i]);
    unsigned best = term[1] > term[0] || (term[1] == term[0] && last[1] > last[0]);
    unsigned node = survivors[best], other = survivors[!best];
    recover(&cluster, node);
    CLUSTER_CHECK(&cluster, node_launch_command(&cluster.nodes[node], "recover --yes", output,
                                                sizeof(output)) == 1);
    CLUSTER_CHECK(&cluster, strstr(output, "nothing to do") != NULL);

    /* The other survivor still belongs to the old cluster, and does not become a member by itself. */
    node_launch(&cluster.nodes[other]);
    node_start(&cluster.nodes[node]);
    check_writes(&cluster, node, last[best]);
    CLUSTER_CHECK(&cluster, members_of(&cluster.pages, node).voters == 1);
    CLUSTER_CHECK(&cluster, !node_is_ready(&cluster.nodes[other]));
    CLUSTER_CHECK(&cluster, cluster_post_join(&cluster, node, cluster.nodes[other].id,
                                              cluster.nodes[other].raft_address)
                                    .status == 409);
    node_kill_all(&cluster.nodes[other]);

    for (unsigned i = 0; i < 5; i++) {
        if (i == node)
            continue;
        node_wipe(&cluster.nodes[i]);
        node_start(&cluster.nodes[i]);
        CLUSTER_CHECK(&cluster, cluster_post_join(&cluster, node, cluster.nodes[i].id,
                                                  cluster.nodes[i].raft_address)
                                        .status == 200);
    }
    CLUSTER_WAIT(&cluster, cluster_has_voters(&cluster, 5), CLUSTER_SETTLE_MS);
    cluster_wait_same(&cluster, CLUSTER_SETTLE_MS);
    check_writes(&cluster, other, last[best]);
    cluster_free(&cluster);
}
END_TEST

START_TEST(test_recover_one_of_two_nodes_loses_no_write)
{
    static struct cluster cluster;
    unsigned long long last, term;
    char output[4096];
    cluster_make(&cluster, &(struct cluster_options){.count = 2});
    unsigned leader = cluster_wait_leader(&cluster, CLUSTER_NONE, CLUSTER_SETTLE_MS);
    start_writers(&cluster);
    usleep(500000);
    node_kill_all(&cluster.nodes[leader]);
    stop_writers();
    node_kill_all(&cluster.nodes[!leader]);
    survey(&cluster, !leader, &last, &term);
    int code =
        node_launch_command(&cluster.nodes[!leader], "recover --yes", output, sizeof(output));
    CLUSTER_CHECK(&cluster, code == 0 && strstr(output, "No acknowledged write is missing"));
    node_start(&cluster.nodes[!leader]);
    check_writes(&cluster, !leader, UINT64_MAX);
    cluster_free(&cluster);
}
END_TEST

/* The node was not told, and the other one has acknowledged writes without it. */
START_TEST(test_recover_a_removed_node_does_not_promise_all_writes)
{
    static struct cluster cluster;
    char output[4096];
    cluster_make(&cluster, &(struct cluster_options){.count = 2});
    unsigned leader = cluster_wait_leader(&cluster, CLUSTER_NONE, CLUSTER_SETTLE_MS);
    struct node *removed = &cluster.nodes[!leader];
    int code = run_command(output, sizeof(output), "%s --server %s remove %s",
                           binary("conure-repl"), cluster.nodes[leader].url, removed->id);
    CLUSTER_CHECK(&cluster, code == 0);
    CLUSTER_CHECK(&cluster, cluster_put(&cluster, leader, "later", "value").status == 200);
    node_stop(removed);
    node_stop(&cluster.nodes[leader]);
    code = node_launch_command(removed, "recover --yes", output, sizeof(output));
    CLUSTER_CHECK(&cluster, code == 0 && !strstr(output, "each one needed this node"));
    CLUSTER_CHECK(&cluster, strstr(output, "are missing") != NULL);
    cluster_free(&cluster);
}
END_TEST

/* Each round kills the command a little later, until it is complete. The node always starts again with
 * all its data, in the old cluster or in the new one. The steps grow with the delay: on a slow machine,
 * each round takes longer, so there must not also be many more of them. */
START_TEST(test_recover_killed_leaves_the_old_or_the_new_cluster)
{
    static struct cluster cluster;
    char output[1024];
    unsigned rounds = 0;
    cluster_new(&cluster, &(struct cluster_options){.count = 1});
    struct node *node = &cluster.nodes[0];
    node_start(node);
    for (unsigned i = 0; i < 200; i++) {
        char key[32];
        snprintf(key, sizeof(key), "key-%u", i);
        CLUSTER_CHECK(&cluster, cluster_put(&cluster, 0, key, "value").status == 200);
    }
    struct node_status before = status_of(&cluster.pages, 0), after;
    unsigned step_ms = getenv("CONURE_NIGHTLY") ? 1 : 9;
    for (unsigned after_ms = 1;; after_ms += step_ms + after_ms / 32, rounds++) {
        node_kill_all(node); /* so that the store lacks entries of the log */
        (void)run_command(output, sizeof(output),
                          "timeout -s KILL %u.%03u %s --config %s recover --yes", after_ms / 1000,
                          after_ms % 1000, binary("conure-launch"), node->config);
        node_start(node);
        /* A node is ready before it has applied its whole log. */
        CLUSTER_WAIT(&cluster, (after = status_of(&cluster.pages, 0)).keys == 200,
                     CLUSTER_SETTLE_MS);
        CLUSTER_CHECK(&cluster, !strcmp(before.state_hash, after.state_hash));
        if (strcmp(before.cluster_id, after.cluster_id))
            break;
    }
    fprintf(stderr, "%u rounds in the old cluster\n", rounds);
    CLUSTER_CHECK(&cluster, rounds > 0 && after.applied_index > 100000000000ull);
    cluster_free(&cluster);
}
END_TEST

UNIT_MAIN("recover", test_recover_three_of_five_nodes_are_destroyed,
          test_recover_one_of_two_nodes_loses_no_write,
          test_recover_a_removed_node_does_not_promise_all_writes,
          test_recover_killed_leaves_the_old_or_the_new_cluster)
