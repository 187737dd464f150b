/* The harness fails a test whose node has reached a limit that the test does not expect. */
#include "tests/support/harness/client.h"
#include "tests/support/harness/cluster.h"
#include "tests/unit/unit.h"

#include <signal.h>
#include <string.h>

#define MESSAGE_BYTES_MAX 4096
#define LONG_KEY_BYTES 1025

static struct node node;

static int get(const struct node *from, const char *target)
{
    struct client *client = client_new(from->url, TIMING_PATIENCE_MS);
    int status = client_do(client, "GET", target, NULL, 0, NULL).status;
    client_free(client);
    return status;
}

static void reach_request_size(const struct node *from)
{
    char target[sizeof("/kv/") + LONG_KEY_BYTES];
    (void)snprintf(target, sizeof(target), "/kv/%0*d", LONG_KEY_BYTES, 0);
    ck_assert_int_eq(get(from, target), 413);
}

START_TEST(free_the_node)
{
    node_free(&node);
}
END_TEST

/* Calls node_free for the stopped node in a case of its own, which must fail. The directory of the
 * node therefore remains. */
static void expect_failure(const char *limit)
{
    Suite *suite = suite_create("inner");
    TCase *group = tcase_create("inner");
    tcase_set_timeout(group, 0);
    tcase_add_test(group, free_the_node);
    suite_add_tcase(suite, group);
    SRunner *runner = srunner_create(suite);
    srunner_set_fork_status(runner, CK_FORK);
    srunner_run(runner, "inner", "inner", CK_SILENT);
    TestResult **results = srunner_results(runner);
    char message[MESSAGE_BYTES_MAX];
    (void)snprintf(message, sizeof(message), "%s", tr_msg(results[0]));
    ck_assert_int_eq(tr_rtype(results[0]), CK_FAILURE);
    free((void *)results);
    srunner_free(runner);

    const char *const parts[] = {"node1 has reached the limit ", limit, node.log,
                                 "event=limit_reached", "node_expect_limits"};
    for (size_t i = 0; i < sizeof(parts) / sizeof(*parts); i++)
        ck_assert_msg(strstr(message, parts[i]), "\"%s\" is missing in: %s", parts[i], message);
}

START_TEST(test_only_the_exact_name_excuses_a_limit)
{
    node_new(&node, NULL);
    node_start(&node);
    reach_request_size(&node);
    node_stop(&node);
    expect_failure("request_size");
    node_expect_limits(&node, "header_size request_sizes my_request_size");
    expect_failure("request_size");
    node_expect_limits(&node, "header_size request_size frames");
    node_free(&node);
}
END_TEST

/* The launcher is frozen, so the line is still in the pipe of httpd when the kill begins. */
START_TEST(test_limit_outlasts_a_kill_and_a_restart)
{
    node_new(&node, NULL);
    node_start(&node);
    node.frozen[0] = node.pid;
    ck_assert_int_eq(kill(node.pid, SIGSTOP), 0);
    reach_request_size(&node);
    node_kill_all(&node);
    node_start(&node);
    node_stop(&node);
    expect_failure("request_size");
    node_expect_limits(&node, "request_size");
    node_free(&node);
}
END_TEST

START_TEST(test_timeout_counts_only_where_time_bounds_do)
{
    node_new(&node, "barrier_timeout: 200ms\n");
    node_start(&node);
    pid_t raftd = node_daemon_pid(&node, "raftd");
    ck_assert_int_gt(raftd, 0);
    ck_assert_int_eq(kill(raftd, SIGSTOP), 0);
    NODE_WAIT(&node,
              get(&node, "/kv/a") && node_log_count(&node, "limit=read_time", NULL, NULL) > 0,
              CLUSTER_SETTLE_MS);
    node_kill_all(&node);
    ck_assert_int_eq(setenv("CONURE_BENCH", "1", 1), 0);
    expect_failure("read_time");
    ck_assert_int_eq(unsetenv("CONURE_BENCH"), 0);
    node_free(&node);
}
END_TEST

START_TEST(test_cluster_expects_limits_of_present_and_later_nodes)
{
    struct cluster cluster;
    cluster_new(&cluster, &(struct cluster_options){.count = 1});
    cluster_expect_limits(&cluster, "request_size");
    (void)cluster_add(&cluster, NULL);
    cluster_launch(&cluster);
    reach_request_size(&cluster.nodes[0]);
    reach_request_size(&cluster.nodes[1]);
    cluster_free(&cluster);
}
END_TEST

UNIT_MAIN("unexpected_limits", test_only_the_exact_name_excuses_a_limit,
          test_limit_outlasts_a_kill_and_a_restart, test_timeout_counts_only_where_time_bounds_do,
          test_cluster_expects_limits_of_present_and_later_nodes)
