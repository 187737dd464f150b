/* A fourth node joins three nodes that have removed the beginning of their logs, so it gets the
 * state as a snapshot. Writes continue, memory is limited, and the node has the right state. */
#include "tests/unit/unit.h"

#include "tests/support/harness/clients.h"
#include "tests/support/harness/cluster.h"
#include "tests/support/harness/fill.h"
#include "tests/support/harness/raw.h"
#include "tests/support/harness/usage.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define JOINER 3u
#define JOIN_MS_MAX 60000u
#define JOIN_MS_MAX_NIGHTLY 600000u
#define BASELINE_MS 4000u
/* How much a transfer may slow down writes: three times the latency, or a value that is noise on
 * this machine. */
#define P99_FACTOR_MAX 3.0
#define P99_NOISE_MS 100.0
/* raftd passes the snapshot on: its windows, the log entries in memory, and a reserve. */
#define RAFTD_RSS_KIB_MAX (192u << 10)

static bool is_nightly(void)
{
    return getenv("CONURE_NIGHTLY") != NULL;
}

static unsigned join_ms_max(void)
{
    return is_nightly() ? JOIN_MS_MAX_NIGHTLY : JOIN_MS_MAX;
}

/* ---- memory ---- */

static void forget_peaks(struct cluster *cluster)
{
    for (unsigned i = 0; i < JOINER; i++)
        usage_forget_peak(node_daemon_pid(&cluster->nodes[i], "raftd"));
}

static void expect_bounded_memory(struct cluster *cluster)
{
    for (unsigned i = 0; i <= JOINER; i++) {
        unsigned raftd = usage_figure(node_daemon_pid(&cluster->nodes[i], "raftd"), "VmHWM");
        unsigned storaged = usage_figure(node_daemon_pid(&cluster->nodes[i], "storaged"), "VmHWM");
        fprintf(stderr, "%s: peak RSS of raftd %u KiB, of storaged %u KiB\n", cluster->nodes[i].id,
                raftd, storaged);
#ifndef __SANITIZE_ADDRESS__
        ck_assert_uint_gt(raftd, 0);
        ck_assert_uint_le(raftd, RAFTD_RSS_KIB_MAX);
#endif
    }
}

/* ---- the cluster and the new node ---- */

/* Three nodes with the keys, whose leader has removed the beginning of its log, and a fourth that
 * is not started. */
static void prepare(struct cluster *cluster, const struct fill *fill)
{
    cluster_make(cluster, &(struct cluster_options){.count = 3});
    fill_put(cluster, fill);
    unsigned leader = cluster_wait_leader(cluster, CLUSTER_NONE, CLUSTER_SETTLE_MS);
    CLUSTER_WAIT(cluster, stats_figure(&cluster->pages, leader, "first_log_index") > 1,
                 CLUSTER_SETTLE_MS);
    ck_assert_uint_eq(cluster_add(cluster, NULL), JOINER);
}

/* Removes the node, and deletes its data. */
static void remove_joiner(struct cluster *cluster)
{
    struct answer answer = cluster_post_id(cluster, 0, "/remove", cluster->nodes[JOINER].id);
    ck_assert_msg(answer.status == 200, "remove: %d %s", answer.status, answer.body);
    node_kill_all(&cluster->nodes[JOINER]);
    node_wipe(&cluster->nodes[JOINER]);
}

static bool is_voter(struct cluster *cluster)
{
    struct node_members members = members_of(&cluster->pages, 0);
    return members.answered && members.voters == 4;
}

/* The new node has the same data as the others. */
static void expect_complete(struct cluster *cluster, const struct fill *fill)
{
    CLUSTER_WAIT(cluster, cluster_has_voters(cluster, 4), CLUSTER_SETTLE_MS);
    cluster_wait_same(cluster, CLUSTER_SETTLE_MS);
    fill_check(cluster, fill, JOINER, fill->count / 100 + 1);
}

static void expect_by_snapshot(struct cluster *cluster)
{
    CLUSTER_CHECK(cluster, stats_figure(&cluster->pages, JOINER, "last_snapshot_index") > 0);
}

/* The newest change before the snapshot. A client may have read it at any node. */
static void put_newest(struct cluster *cluster, char revision[32])
{
    struct session session;
    session_open(&session, cluster->nodes, &cluster->count, CLUSTER_SETTLE_MS);
    struct answer answer = session_do(&session, 0, "PUT", "/kv?key=newest", "1", 1, NULL);
    ck_assert_msg(answer.status == 200, "%d %s", answer.status, answer.body);
    memcpy(revision, answer.revision, sizeof(answer.revision));
    session_close(&session);
}

/* The new node can send it as an event, although the entry was never in its log. */
static void expect_watch_from(struct cluster *cluster, const char *revision)
{
    char text[2048] = "", event[64];
    size_t length = 0;
    CLUSTER_WAIT(cluster, node_is_ready(&cluster->nodes[JOINER]), CLUSTER_SETTLE_MS);
    int fd = raw_connect(&cluster->nodes[JOINER], 0);
    snprintf(text, sizeof(text), "GET /watch?from=%s HTTP/1.1\r\nHost: localhost\r\n\r\n",
             revision);
    raw_send(fd, text);
    snprintf(event, sizeof(event), "%09llu\nevent: put\n", strtoull(revision, nullptr, 10));
    while (!strstr(text, event)) {
        ssize_t taken = recv(fd, text + length, sizeof(text) - 1 - length, 0);
        CLUSTER_CHECK(cluster, taken > 0);
        length += (size_t)taken;
        text[length] = '\0';
        CLUSTER_CHECK(cluster, !strstr(text, " 410 "));
    }
    close(fd);
}

/* Waits until the new node is a voter, and asks for this repeatedly. Returns how long it took. */
static unsigned join(struct cluster *cluster)
{
    struct node *joiner = &cluster->nodes[JOINER];
    uint64_t began_ms = now_ms();
    struct answer answer = cluster_post_join(cluster, 0, joiner->id, joiner->raft_address);
    ck_assert_msg(answer.status == 200 || answer.status == 504, "join: %d, curl %d: %s",
                  answer.status, answer.curl_code, answer.body);
    CLUSTER_WAIT(cluster, is_voter(cluster), join_ms_max());
    return (unsigned)(now_ms() - began_ms);
}

/* ---- without writes, and with many ---- */

static void join_under_load(struct cluster *cluster)
{
    unsigned before_count, during_count;
    struct clients *clients = clients_start(
        cluster, &(struct clients_options){.nodes = 3, .only_leader = true, .seed = 11});
    uint64_t begin_ns = clients_now_ns();
    while (clients_now_ns() - begin_ns < BASELINE_MS * 1000000ull)
        node_pause();
    uint64_t join_ns = clients_now_ns();
    unsigned ms = join(cluster);
    uint64_t end_ns = clients_now_ns();
    clients_stop(clients);
    double before = clients_write_ms(clients, begin_ns + 1000000000u, join_ns, 0.99, &before_count);
    double during = clients_write_ms(clients, join_ns, end_ns, 0.99, &during_count);
    fprintf(stderr,
            "busy: joined in %u ms; p99 of writes %.1f ms of %u before, %.1f ms of %u meanwhile\n",
            ms, before, before_count, during, during_count);
    CLUSTER_CHECK(cluster, during_count > 0);
    if (during > P99_NOISE_MS)
        TIMING_BOUND(during, <=, P99_FACTOR_MAX * before);
    clients_read_all(clients);
    clients_check(clients);
    clients_free(clients);
}

START_TEST(test_snapshot_join_idle_and_busy)
{
    static struct cluster cluster;
    const struct fill fill = {.count = is_nightly() ? 1000000 : 50000,
                              .value_bytes = 500,
                              .batch = is_nightly() ? 10 : 0};
    char revision[32];
    prepare(&cluster, &fill);
    put_newest(&cluster, revision);
    node_start(&cluster.nodes[JOINER]);
    forget_peaks(&cluster);
    fprintf(stderr, "idle: joined in %u ms\n", join(&cluster));
    expect_by_snapshot(&cluster);
    expect_watch_from(&cluster, revision);
    expect_bounded_memory(&cluster);
    expect_complete(&cluster, &fill);
    remove_joiner(&cluster);
    node_start(&cluster.nodes[JOINER]);
    forget_peaks(&cluster);
    join_under_load(&cluster);
    expect_by_snapshot(&cluster);
    expect_bounded_memory(&cluster);
    expect_complete(&cluster, &fill);
    cluster_check_logs(&cluster);
    cluster_free(&cluster);
}
END_TEST

UNIT_MAIN_WITHIN(is_nightly() ? 3500 : 200, "snapshot_join", test_snapshot_join_idle_and_busy)
