/* Measures how long writes through another node fail after the leader's processes are killed. The
 * other nodes notice at once that their connections are refused, so they do not wait for an
 * election timeout. */
#include "tests/unit/unit.h"

#include "tests/support/harness/cluster.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define RUNS 3u /* for each way to kill */
#define RUNS_NIGHTLY 20u
#define MEDIAN_MS_MAX 200u
#define FAILOVER_MS_MAX (2u * CLUSTER_ELECTION_MS)
#define RESUMPTION_MS_MAX 12000u
#define TRY_MS_MAX 500u /* a client that waits this long sends the request again */

static void kill_raftd(struct node *node)
{
    pid_t pid = node_daemon_pid(node, "raftd");
    ck_assert_int_gt(pid, 0);
    node->killed_ms = now_ms();
    ck_assert_int_eq(kill(pid, SIGKILL), 0);
}

static const struct way {
    const char *name;
    void (*kill)(struct node *node);
    bool ends_launcher;
} ways[] = {
    {"the whole node", node_kill_all, true},
    {"raftd", kill_raftd, false},
    {"all daemons", node_kill_daemons, false},
};
#define WAYS_COUNT (sizeof(ways) / sizeof(*ways))

static bool is_nightly(void)
{
    return getenv("CONURE_NIGHTLY") != NULL;
}

/* A node that has just lost its leader keeps a write until it knows the next leader. Only the
 * killed node may refuse it, because other nodes send redirects to it until they notice its end. */
static bool is_refused_early(const struct session *session, struct answer answer, uint64_t began_ms)
{
    return answer.status == 503 && !session->redirects && now_ms() - began_ms < CLUSTER_ELECTION_MS;
}

/* The time from the kill until a new write through `via` is acknowledged. */
static unsigned fail_over(struct cluster *cluster, struct session *session, const struct way *way,
                          unsigned leader, unsigned via)
{
    static unsigned writes;
    char target[32], value[16];
    snprintf(value, sizeof(value), "%u", writes);
    snprintf(target, sizeof(target), "/kv/failover-%u", writes++);
    way->kill(&cluster->nodes[leader]);
    uint64_t began_ms = cluster->nodes[leader].killed_ms;
    for (;;) {
        struct answer answer = session_do(session, via, "PUT", target, value, strlen(value), NULL);
        if (answer.status == 200)
            return (unsigned)(now_ms() - began_ms);
        CLUSTER_CHECK(cluster, !is_refused_early(session, answer, began_ms));
        if (now_ms() > began_ms + TIMING_PATIENCE_MS)
            cluster_fail(cluster, __FILE__, __LINE__, "no write succeeds after the leader's end");
        node_pause();
    }
}

static int compare(const void *a, const void *b)
{
    const unsigned *x = a, *y = b;
    return (*x > *y) - (*x < *y);
}

static void check_distribution(const struct way *way, unsigned *ms, unsigned count)
{
    qsort(ms, count, sizeof(*ms), compare);
    fprintf(stderr, "failover of %u, %s killed:", count, way->name);
    for (unsigned i = 0; i < count; i++)
        fprintf(stderr, " %u", ms[i]);
    fprintf(stderr, " ms; median %u\n", ms[count / 2]);
    TIMING_BOUND(ms[count / 2], <=, MEDIAN_MS_MAX);
    TIMING_BOUND(ms[count - 1], <=, FAILOVER_MS_MAX);
}

static void measure(struct cluster *cluster, struct session *session, const struct way *way)
{
    unsigned ms[RUNS_NIGHTLY], count = is_nightly() ? RUNS_NIGHTLY : RUNS;
    for (unsigned run = 0; run < count; run++) {
        unsigned leader = cluster_wait_leader(cluster, CLUSTER_NONE, CLUSTER_SETTLE_MS);
        ms[run] = fail_over(cluster, session, way, leader, (leader + 1 + run % 2) % 3);
        if (way->ends_launcher)
            node_launch(&cluster->nodes[leader]);
        CLUSTER_WAIT(cluster, cluster_is_led(cluster), CLUSTER_SETTLE_MS);
        cluster_wait_same(cluster, CLUSTER_SETTLE_MS);
    }
    check_distribution(way, ms, count);
}

START_TEST(test_failover_does_not_wait_for_an_election_timeout)
{
    static struct cluster cluster;
    struct session session;
    cluster_make(&cluster, &(struct cluster_options){.count = 3});
    session_open(&session, cluster.nodes, &cluster.count, TRY_MS_MAX);
    for (unsigned i = 0; i < WAYS_COUNT; i++)
        measure(&cluster, &session, &ways[i]);
    for (unsigned i = 0; i < WAYS_COUNT * (is_nightly() ? RUNS_NIGHTLY : RUNS); i++) {
        char key[32], value[16];
        snprintf(key, sizeof(key), "failover-%u", i);
        snprintf(value, sizeof(value), "%u", i);
        CLUSTER_CHECK(&cluster, !strcmp(cluster_get(&cluster, i % 3, key).body, value));
    }
    cluster_check_logs(&cluster);
    session_close(&session);
    cluster_free(&cluster);
}
END_TEST

/* As with a wrong MTU, heartbeats arrive and entries do not. */
START_TEST(test_failover_of_a_leader_whose_large_packets_are_lost)
{
    static struct cluster cluster;
    static char value[4096];
    cluster_make(&cluster, &(struct cluster_options){.count = 3, .has_network = true});
    cluster_expect_limits(&cluster, "write_time");
    unsigned leader = cluster_wait_leader(&cluster, CLUSTER_NONE, CLUSTER_SETTLE_MS);
    unsigned via = (leader + 1) % 3;
    memset(value, 'v', sizeof(value) - 1);
    if (!cluster.has_network || !network_narrow(leader + 1)) {
        cluster_free(&cluster);
        return;
    }
    uint64_t began_ms = now_ms();
    CLUSTER_WAIT(&cluster, cluster_put(&cluster, via, "large", value).status == 200,
                 RESUMPTION_MS_MAX);
    fprintf(stderr, "writes resume %u ms after large packets are lost\n",
            (unsigned)(now_ms() - began_ms));
    CLUSTER_CHECK(&cluster, cluster_leader(&cluster) != (int)leader);
    cluster_free(&cluster);
}
END_TEST

/* 16 MiB for each of two followers take ten seconds, which is several election timeouts. */
START_TEST(test_failover_is_not_caused_by_a_large_entry_on_a_slow_network)
{
    static struct cluster cluster;
    static char value[16u << 20];
    cluster_make(&cluster, &(struct cluster_options){
                               .count = 3, .has_network = true, .more = "value_bytes_max: 16MiB"});
    unsigned leader = cluster_wait_leader(&cluster, CLUSTER_NONE, CLUSTER_SETTLE_MS);
    uint64_t term = status_of(&cluster.pages, leader).term;
    memset(value, 'v', sizeof(value) - 1);
    if (cluster.has_network && network_slow_down(leader + 1)) {
        (void)cluster_put(&cluster, leader, "large", value); /* no client waits so long */
        uint64_t began_ms = now_ms();
        CLUSTER_WAIT(&cluster, status_of(&cluster.pages, (leader + 1) % 3).keys == 1,
                     2 * CLUSTER_SETTLE_MS);
        fprintf(stderr, "the entry is applied after %u ms\n", (unsigned)(now_ms() - began_ms));
        ck_assert_uint_eq(status_of(&cluster.pages, leader).term, term);
    }
    cluster_free(&cluster);
}
END_TEST

UNIT_MAIN("failover", test_failover_does_not_wait_for_an_election_timeout,
          test_failover_of_a_leader_whose_large_packets_are_lost,
          test_failover_is_not_caused_by_a_large_entry_on_a_slow_network)
