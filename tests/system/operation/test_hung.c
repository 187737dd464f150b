/* A daemon of the leader hangs: writes succeed again soon, and the launcher replaces the daemon. */
#include "tests/unit/unit.h"

#include "tests/support/harness/cluster.h"

#include <signal.h>
#include <stdio.h>

#define RESUMES_MS_MAX 12000u /* the watchdog's 10 seconds, and the start */

static bool runs_again(const struct node *node, const char *daemon, pid_t old)
{
    pid_t pid = node_daemon_pid(node, daemon);
    return pid > 0 && pid != old;
}

static void hang(const char *daemon)
{
    static struct cluster cluster;
    char child[32];
    cluster_make(&cluster, &(struct cluster_options){.count = 3});
    cluster_expect_limits(&cluster, "write_time");
    unsigned leader = cluster_wait_leader(&cluster, CLUSTER_NONE, CLUSTER_SETTLE_MS);
    struct node *node = &cluster.nodes[leader];
    pid_t pid = node_daemon_pid(node, daemon);
    uint64_t began_ms = now_ms();
    ck_assert_int_eq(kill(pid, SIGSTOP), 0);
    CLUSTER_WAIT(&cluster, cluster_takes_a_write(&cluster, (leader + 1) % 3), RESUMES_MS_MAX);
    fprintf(stderr, "%s of the leader hangs: a write after %llu ms\n", daemon,
            (unsigned long long)(now_ms() - began_ms));
    TIMING_BOUND(now_ms() - began_ms, <, RESUMES_MS_MAX);
    CLUSTER_WAIT(&cluster, runs_again(node, daemon, pid), CLUSTER_SETTLE_MS);
    snprintf(child, sizeof(child), "child=%s", daemon);
    CLUSTER_CHECK(&cluster, node_log_count(node, "event=child_killed", child, "hung") == 1);
    CLUSTER_CHECK(&cluster, node_log_count(node, "event=child_killed", NULL, NULL) == 1);
    CLUSTER_WAIT(&cluster, cluster_has_voters(&cluster, 3), CLUSTER_SETTLE_MS);
    cluster_wait_same(&cluster, CLUSTER_SETTLE_MS);
    cluster_free(&cluster);
}

START_TEST(test_hung_httpd)
{
    hang("httpd");
}
END_TEST

START_TEST(test_hung_raftd)
{
    hang("raftd");
}
END_TEST

START_TEST(test_hung_storaged)
{
    hang("storaged");
}
END_TEST

UNIT_MAIN("hung", test_hung_httpd, test_hung_raftd, test_hung_storaged)
