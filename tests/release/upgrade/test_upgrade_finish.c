/* The end of an upgrade: new commands need all nodes, and end the way back. The
 * upgrade also succeeds if the one before it was never finished. */
#include "tests/unit/unit.h"

#include "common/clock.h"
#include "proto/hello.h"
#include "tests/release/upgrade/upgrade_nodes.h"
#include "tests/release/upgrade/upgrade_work.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* ---- the end of the way back ---- */

static unsigned required_count(const struct cluster *cluster, unsigned messages)
{
    char text[32];
    snprintf(text, sizeof(text), "messages=%u ", messages);
    return cluster_log_count(cluster, "event=release_required", text, NULL);
}

/* The log line passes through the launcher and may arrive later, so its time shows the order. */
static void check_was_required_once(struct cluster *cluster, unsigned messages)
{
    char time_ms[64];
    uint64_t now_ms = clock_wall_ms();
    CLUSTER_WAIT(cluster, required_count(cluster, messages) > 0, CLUSTER_SETTLE_MS);
    ck_assert_uint_eq(required_count(cluster, messages), 1);
    int code =
        run_command(time_ms, sizeof(time_ms),
                    "grep -hoP 'time=\\K\\S+(?= .*event=release_required messages=%u )' "
                    "%s %s %s | date -f - +%%s%%3N",
                    messages, cluster->nodes[0].log, cluster->nodes[1].log, cluster->nodes[2].log);
    ck_assert_msg(code == 0 && time_ms[0], "no time in the log line: %s", time_ms);
    ck_assert_uint_le(strtoull(time_ms, NULL, 10), now_ms);
}

static int finish_upgrade(struct cluster *cluster, unsigned via)
{
    return session_do(&cluster->session, via, "POST", "/finish-upgrade", NULL, 0, NULL).status;
}

/* A command of this release is refused while a node is older, also if that node leads. After it was
 * applied, a node cannot return to the previous release, and has changed nothing when it is
 * upgraded again. */
START_TEST(test_upgrade_new_command_needs_all_nodes_and_ends_downgrades)
{
    static struct cluster cluster;
    struct node *older = &cluster.nodes[0];
    cluster_new(&cluster, &options);
    for (unsigned i = 0; i < NODES; i++)
        install_first(&cluster.nodes[i], i ? this_release() : previous_release());
    cluster_start(&cluster);
    work_prepare(&cluster);
    for (unsigned leader = 0; leader < NODES; leader++) {
        make_leader(&cluster, leader);
        CLUSTER_WAIT(&cluster, cluster_proposes(&cluster, 1, COUNT_VERSIONS, "bad_request"),
                     SERVES_MS_MAX);
        CLUSTER_WAIT(&cluster, finish_upgrade(&cluster, 1) == 409, SERVES_MS_MAX);
        /* The older node finishes only the upgrade to its own release. */
        CLUSTER_WAIT(&cluster, finish_upgrade(&cluster, 0) == 200, SERVES_MS_MAX);
    }
    ck_assert_uint_eq(required_count(&cluster, MESSAGES_VERSION), 0);
    replace_node(&cluster, 0, this_release());
    CLUSTER_WAIT(&cluster, cluster_proposes(&cluster, 1, COUNT_VERSIONS, "ok"), SERVES_MS_MAX);
    use(&cluster);
    node_stop(older);
    install_all(older, previous_release());
    node_launch(older);
    CLUSTER_WAIT(&cluster, node_log_count(older, "event=storaged_refused", NULL, NULL) > 0,
                 CLUSTER_SETTLE_MS);
    CLUSTER_WAIT(&cluster, cluster_takes_a_write(&cluster, 1), SERVES_MS_MAX);
    CLUSTER_WAIT(
        &cluster,
        session_do(&cluster.session, 1, "DELETE", "/kv?prefix=use/", NULL, 0, NULL).status == 200,
        SERVES_MS_MAX);
    CLUSTER_CHECK(&cluster, !node_is_ready(older));
    node_kill_all(older);
    install_all(older, this_release());
    node_start(older);
    use(&cluster);
    cluster_wait_same(&cluster, CLUSTER_SETTLE_MS);
    cluster_free(&cluster);
}
END_TEST

/* ---- an earlier upgrade that was never finished ---- */

/* The cluster was created by 0.3, and runs the previous release, which has finished only the
 * upgrade to the one before it. The last node leads. */
static void start_unfinished(struct cluster *cluster, bool forwards)
{
    char output[512];
    struct cluster_options patient = options;
    patient.more = forwards ? "follower_mode: forward\n" CLUSTER_PATIENT : CLUSTER_PATIENT;
    cluster_new(cluster, &patient);
    const char *data = cluster->nodes[0].data;
    int code =
        run_command(output, sizeof(output),
                    "mkdir -p %s && tar -xf %s -C %s --no-same-owner --strip-components=1 node1",
                    data, FILES_OF_0_3, data);
    ck_assert_msg(code == 0, "%s", output);
    for (unsigned i = 0; i < NODES; i++)
        install_first(&cluster->nodes[i], previous_release());
    cluster_start(cluster);
    make_leader(cluster, NODES - 1);
}

/* Writes through both APIs. There is no retry: each must succeed. */
static void write_strictly(const struct node *node)
{
    static const char txn[] =
        "{\"compare\":[{\"key\":\"ZQ==\",\"target\":\"VALUE\",\"value\":\"MQ==\"}],"
        "\"success\":[{\"request_put\":" PUT_E "}]}";
    struct client *client = client_new(node->url, CLUSTER_SETTLE_MS);
    int statuses[] = {client_do(client, "PUT", "/kv/strict", "1", 1, NULL).status,
                      etcd_call(node, "kv/put", PUT_E, "revision"),
                      etcd_call(node, "kv/txn", txn, "revision")};
    client_free(client);
    for (unsigned i = 0; i < sizeof(statuses) / sizeof(*statuses); i++)
        if (statuses[i] != 200)
            ck_abort_msg("write %u through %s: %d", i, node->id, statuses[i]);
}

/* A client that writes through all nodes, except those whose bits are in `avoided`. */
static struct {
    atomic_uint avoided, rounds;
    atomic_bool is_stopping;
} strict;

static void *write_through_others(void *context)
{
    const struct node *nodes = context;
    for (; !strict.is_stopping; strict.rounds++) {
        for (unsigned i = 0; i < NODES; i++)
            if (!(strict.avoided >> i & 1))
                write_strictly(&nodes[i]);
        usleep(WRITER_PAUSE_MS * 1000);
    }
    return NULL;
}

static void wait_for_whole_round(struct cluster *cluster)
{
    unsigned rounds = strict.rounds;
    CLUSTER_WAIT(cluster, strict.rounds >= rounds + 2, CLUSTER_SETTLE_MS);
}

/* The leader refuses new commands while a member is down, and the next member is stopped as soon as one
 * is ready. Afterwards, the way back to the previous release still remains. */
START_TEST(test_upgrade_after_an_unfinished_one)
{
    static struct cluster cluster;
    pthread_t thread;
    start_unfinished(&cluster, true);
    work_prepare(&cluster);
    ck_assert_int_eq(pthread_create(&thread, NULL, write_through_others, cluster.nodes), 0);
    wait_for_whole_round(&cluster);
    ck_assert_uint_eq(required_count(&cluster, MESSAGES_VERSION_MIN), 0);
    for (unsigned i = 0; i < NODES; i++) {
        strict.avoided |= 1u << i;
        wait_for_whole_round(&cluster);
        node_stop(&cluster.nodes[i]);
        strict.avoided = 1u << i; /* only now does the node before get its first transaction */
        wait_for_whole_round(&cluster);
        install_all(&cluster.nodes[i], this_release());
        node_start(&cluster.nodes[i]);
        check_was_required_once(&cluster, MESSAGES_VERSION_MIN);
    }
    strict.is_stopping = true;
    ck_assert_int_eq(pthread_join(thread, NULL), 0);
    fprintf(stderr, "%u rounds of writes without a failure\n", strict.rounds);
    replace_node(&cluster, 0, previous_release());
    use(&cluster);
    replace_node(&cluster, 0, this_release());
    ck_assert_uint_eq(required_count(&cluster, MESSAGES_VERSION), 0);
    CLUSTER_WAIT(&cluster, finish_upgrade(&cluster, 0) == 200, SERVES_MS_MAX);
    check_was_required_once(&cluster, MESSAGES_VERSION);
    CLUSTER_CHECK(&cluster, cluster_get(&cluster, 2, "last").status == 200); /* from the archive */
    cluster_wait_same(&cluster, CLUSTER_SETTLE_MS);
    cluster_check_logs(&cluster);
    cluster_free(&cluster);
}
END_TEST

static void check_entries_of_delete(struct cluster *cluster, unsigned via)
{
    ck_assert_uint_eq(work_entries_of_delete(cluster, via, false), 2);
    ck_assert_uint_eq(work_entries_of_delete(cluster, via, true), 2);
}

/* A large delete takes a second entry only if the first one had a work limit. */
START_TEST(test_upgrade_after_an_unfinished_one_keeps_work_limits)
{
    static struct cluster cluster;
    start_unfinished(&cluster, true);
    for (unsigned i = 0; i < NODES; i++)
        check_entries_of_delete(&cluster, i);
    replace_node(&cluster, 0, this_release());
    for (unsigned i = 0; i < NODES; i++)
        check_entries_of_delete(&cluster, i);
    for (unsigned i = 1; i < NODES; i++)
        replace_node(&cluster, i, this_release());
    ck_assert_uint_eq(required_count(&cluster, MESSAGES_VERSION), 0);
    CLUSTER_WAIT(&cluster, finish_upgrade(&cluster, 1) == 200, SERVES_MS_MAX);
    check_was_required_once(&cluster, MESSAGES_VERSION);
    /* The leader does not know the release of front ends, so older ones must still work. */
    struct node *node = &cluster.nodes[0];
    node_stop(node);
    install(node, "conure-httpd", previous_release());
    install(node, "conure-etcdd", previous_release());
    node_start(node);
    CLUSTER_WAIT(&cluster, cluster_is_led(&cluster), CLUSTER_SETTLE_MS);
    check_entries_of_delete(&cluster, 0);
    work_prepare(&cluster);
    use(&cluster);
    cluster_wait_same(&cluster, CLUSTER_SETTLE_MS);
    cluster_check_logs(&cluster);
    cluster_free(&cluster);
}
END_TEST

static bool asks_for_transfer(struct cluster *cluster)
{
    struct answer answer =
        session_ask(&cluster->session, 0, "GET", "/readyz?verbose", NULL, 0, NULL);
    return answer.status == 503 && strstr(answer.body, "run: conure-repl transfer node1");
}

/* With a member down, the new node is not ready and changes nothing, until it is made the leader. */
START_TEST(test_upgrade_after_an_unfinished_one_with_a_member_down)
{
    static struct cluster cluster;
    struct node *node = &cluster.nodes[0];
    start_unfinished(&cluster, true);
    node_stop(node);
    write_strictly(&cluster.nodes[2]); /* so the first node cannot win an election */
    node_stop(&cluster.nodes[1]);
    install_all(node, this_release());
    node_launch(node);
    CLUSTER_WAIT(&cluster, asks_for_transfer(&cluster), CLUSTER_SETTLE_MS);
    CLUSTER_WAIT(&cluster, cluster_takes_a_write(&cluster, 0), CLUSTER_SETTLE_MS);
    write_strictly(node);
    /* A command that the cluster does not allow yet is held until its timeout. */
    ck_assert_int_eq(finish_upgrade(&cluster, 0), 503);
    write_strictly(&cluster.nodes[2]);
    CLUSTER_CHECK(&cluster, asks_for_transfer(&cluster));
    ck_assert_uint_eq(required_count(&cluster, MESSAGES_VERSION_MIN), 0);
    make_leader(&cluster, 0);
    CLUSTER_WAIT(&cluster, node_is_ready(node), CLUSTER_SETTLE_MS);
    check_was_required_once(&cluster, MESSAGES_VERSION_MIN);
    write_strictly(node);
    node_start(&cluster.nodes[1]);
    write_strictly(&cluster.nodes[1]);
    cluster_wait_same(&cluster, CLUSTER_SETTLE_MS);
    cluster_free(&cluster);
}
END_TEST

/* The other daemons of the node are still of the previous release, and it redirects its clients. */
START_TEST(test_upgrade_after_an_unfinished_one_begins_with_a_front_end)
{
    static struct cluster cluster;
    static const char *const fronts[] = {"conure-httpd", "conure-etcdd"};
    for (unsigned i = 0; i < 2; i++) {
        start_unfinished(&cluster, false);
        install(&cluster.nodes[0], fronts[i], this_release());
        node_kill_daemon(&cluster.nodes[0], fronts[i] + strlen("conure-"));
        CLUSTER_WAIT(&cluster, required_count(&cluster, MESSAGES_VERSION_MIN) == 1,
                     CLUSTER_SETTLE_MS);
        node_stop(&cluster.nodes[1]);
        ck_assert_int_eq(etcd_call(&cluster.nodes[0], "kv/deleterange", GET_E, "revision"), 200);
        cluster_free(&cluster);
    }
}
END_TEST

/* The front ends are still of the previous release, so they do not ask the leader. */
START_TEST(test_upgrade_after_an_unfinished_one_begins_with_raftd)
{
    static struct cluster cluster;
    struct node *node = &cluster.nodes[0];
    char output[512];
    start_unfinished(&cluster, true);
    install(node, "conure-raftd", this_release());
    node_kill_daemon(node, "raftd");
    CLUSTER_WAIT(&cluster, required_count(&cluster, MESSAGES_VERSION_MIN) == 1, CLUSTER_SETTLE_MS);
    ck_assert_msg(!node_launch_command(node, "start raftd", output, sizeof(output)), "%s", output);
    CLUSTER_WAIT(&cluster, node_is_ready(node), CLUSTER_SETTLE_MS);
    write_strictly(node);
    cluster_wait_same(&cluster, CLUSTER_SETTLE_MS);
    cluster_free(&cluster);
}
END_TEST

UNIT_MAIN_WITHIN(3600, "upgrade_finish",
                 test_upgrade_new_command_needs_all_nodes_and_ends_downgrades,
                 test_upgrade_after_an_unfinished_one,
                 test_upgrade_after_an_unfinished_one_keeps_work_limits,
                 test_upgrade_after_an_unfinished_one_with_a_member_down,
                 test_upgrade_after_an_unfinished_one_begins_with_a_front_end,
                 test_upgrade_after_an_unfinished_one_begins_with_raftd)
