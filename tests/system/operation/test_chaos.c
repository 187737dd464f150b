/* Random faults hit a cluster while clients write and read (lib/chaos.h). */
#include "tests/unit/unit.h"

#include "tests/support/harness/chaos.h"
#include "tests/support/harness/clients.h"
#include "tests/support/lib/operations.h"

#include <signal.h>
#include <stdio.h>
#include <string.h>

#define WHOLE_MS_MAX 20000u /* until a node that was hit has the state of the others */

static void run_chaos(const struct cluster_options *options, unsigned faults_max, uint64_t ms_max)
{
    static struct cluster cluster;
    cluster_make(&cluster, options);
    cluster_expect_limits(&cluster, "read_time write_time backlog");
    chaos_run(&cluster, faults_max, ms_max);
    cluster_free(&cluster);
}

static bool is_nightly(void)
{
    return getenv("CONURE_NIGHTLY") != NULL;
}

START_TEST(test_chaos_one_node_under_kills_stays_linearizable)
{
    run_chaos(&(struct cluster_options){.count = 1}, is_nightly() ? 60 : 4,
              is_nightly() ? 1800000 : 30000);
}
END_TEST

START_TEST(test_chaos_three_nodes_that_forward_stay_linearizable)
{
    run_chaos(&(struct cluster_options){.count = 3,
                                        .has_network = true,
                                        .more = "follower_mode: forward\n"},
              is_nightly() ? 60 : 10, is_nightly() ? 3600000 : 90000);
}
END_TEST

/* Checks that the test can fail: the state of an isolated node, read as if it were that of the
 * cluster, must be reported. */
static uint64_t recorded_value(struct operations *history, struct cluster *cluster, unsigned via,
                               const char *method, const char *target, const char *value)
{
    uint32_t number = operations_call(history, value ? OPERATION_PUT : OPERATION_GET, 0,
                                      value ? strtoull(value, NULL, 10) : 0, clients_now_ns());
    struct answer answer =
        session_do(&cluster->session, via, method, target, value, value ? strlen(value) : 0, NULL);
    CLUSTER_CHECK(cluster, answer.status == 200);
    operations_answer(history, number, OPERATION_DONE, value ? 0 : strtoull(answer.body, NULL, 10),
                      clients_now_ns());
    return history->operations[number].value;
}

START_TEST(test_chaos_would_notice_a_stale_read)
{
    static struct cluster cluster;
    struct operations history = {0};
    struct operations_finding finding;
    cluster_make(&cluster, &(struct cluster_options){.count = 3});
    unsigned deaf = cluster_follower(&cluster);
    (void)recorded_value(&history, &cluster, 0, "PUT", "/kv/stale", "1");
    cluster_wait_same(&cluster, WHOLE_MS_MAX);
    pid_t raftd = node_daemon_pid(&cluster.nodes[deaf], "raftd");
    ck_assert_int_eq(kill(raftd, SIGSTOP), 0);
    (void)recorded_value(&history, &cluster, (deaf + 1) % 3, "PUT", "/kv/stale", "2");
    ck_assert_uint_eq(recorded_value(&history, &cluster, (deaf + 1) % 3, "GET", "/kv/stale", NULL),
                      2);
    ck_assert(operations_are_linearizable(&history, 1, &finding));
    ck_assert_uint_eq(recorded_value(&history, &cluster, deaf, "GET", "/kv/stale?stale=true", NULL),
                      1);
    ck_assert(!operations_are_linearizable(&history, 1, &finding));
    ck_assert_int_eq(kill(raftd, SIGCONT), 0);
    cluster_wait_same(&cluster, WHOLE_MS_MAX);
    operations_free(&history);
    cluster_free(&cluster);
}
END_TEST

UNIT_MAIN_WITHIN(is_nightly() ? 7000 : 280, "chaos", test_chaos_would_notice_a_stale_read,
                 test_chaos_one_node_under_kills_stays_linearizable,
                 test_chaos_three_nodes_that_forward_stay_linearizable)
