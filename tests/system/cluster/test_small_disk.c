/* A follower that was down needs a snapshot, but its disk is nearly full. Without the right to
 * mount a file system, the test prints this and passes. */
#include "tests/unit/unit.h"

#include "tests/support/harness/client.h"
#include "tests/support/harness/cluster.h"
#include "tests/support/harness/disk.h"
#include "tests/support/harness/fill.h"

#include <stdio.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/statvfs.h>

#define FOLLOWER 2u
#define MIB (1u << 20)

static const struct fill first_keys = {.count = 20, .value_bytes = 1000000};
static const struct fill keys = {.count = 260, .value_bytes = 1000000};

/* Resizes the disk. */
static void set_free_space(const struct node *node, unsigned mebibytes)
{
    struct statvfs disk;
    char options[64];
    ck_assert_int_eq(statvfs(node->data, &disk), 0);
    uint64_t used = (disk.f_blocks - disk.f_bfree) * disk.f_frsize;
    snprintf(options, sizeof(options), "size=%llum", (unsigned long long)(used / MIB + mebibytes));
    ck_assert_int_eq(mount(NULL, node->data, NULL, MS_REMOUNT, options), 0);
}

static bool responds(const struct node *node, const char *target, int status, const char *text)
{
    struct client *client = client_new(node->url, CLUSTER_SETTLE_MS);
    struct answer answer = client_do(client, "GET", target, NULL, 0, NULL);
    bool is_so = answer.status == status && strstr(answer.body, text);
    client_free(client);
    return is_so;
}

static uint64_t store_bytes(const struct node *node)
{
    char path[160];
    struct stat status;
    snprintf(path, sizeof(path), "%s/store/conure.db", node->data);
    ck_assert_int_eq(stat(path, &status), 0);
    return (uint64_t)status.st_size;
}

/* The follower has as much history as keys, and the leader's log does not reach back to it. */
static void leave_follower_behind(struct cluster *cluster)
{
    fill_put(cluster, &first_keys);
    fill_put(cluster, &first_keys);
    cluster_wait_same(cluster, CLUSTER_SETTLE_MS);
    uint64_t last = stats_figure(&cluster->pages, FOLLOWER, "last_log_index");
    node_stop(&cluster->nodes[FOLLOWER]);
    fill_put(cluster, &keys);
    for (unsigned i = 0; i < FOLLOWER; i++)
        CLUSTER_WAIT(cluster, stats_figure(&cluster->pages, i, "first_log_index") > last + 2,
                     CLUSTER_SETTLE_MS);
}

static void expect_one_error(struct cluster *cluster)
{
    const struct node *follower = &cluster->nodes[FOLLOWER];
    CLUSTER_WAIT(cluster, responds(follower, "/readyz?verbose", 503, "add disk space"),
                 CLUSTER_SETTLE_MS);
    CLUSTER_WAIT(cluster, node_log_count(follower, "event=snapshot_too_large", NULL, NULL) == 1,
                 CLUSTER_SETTLE_MS);
    CLUSTER_WAIT(cluster, cluster_log_count(cluster, "snapshot_failed", "add disk space", NULL),
                 CLUSTER_SETTLE_MS);
    CLUSTER_CHECK(cluster, store_bytes(follower) < first_keys.count * MIB * 3 / 2);
    CLUSTER_CHECK(cluster, cluster_takes_a_write(cluster, 0));
}

START_TEST(test_small_disk_is_reported_and_history_is_dropped)
{
    static struct cluster cluster;
    static const char watch[] = "/watch?prefix=fill-0&from=10&until=now";
    struct node *follower = &cluster.nodes[FOLLOWER];
    cluster_new(&cluster,
                &(struct cluster_options){.count = 3, .more = CLUSTER_PATIENT "history: 1GiB\n"});
    (void)mkdir(follower->data, 0700);
    if (!disk_mount(follower->data, "tmpfs", 1024)) {
        cluster_free(&cluster);
        return;
    }
    cluster_start(&cluster);
    leave_follower_behind(&cluster);
    set_free_space(follower, 20);
    node_launch(follower);
    expect_one_error(&cluster);

    set_free_space(follower, keys.count + 40);
    CLUSTER_WAIT(&cluster, node_is_ready(follower), CLUSTER_SETTLE_MS);
    cluster_wait_same(&cluster, CLUSTER_SETTLE_MS);
    fill_check(&cluster, &keys, FOLLOWER, 20);
    CLUSTER_WAIT(&cluster, node_log_count(follower, "event=store_replaced", "history=cut", NULL),
                 CLUSTER_SETTLE_MS);
    CLUSTER_CHECK(&cluster, node_log_count(follower, "event=snapshot_too_large", NULL, NULL) == 1);
    CLUSTER_CHECK(&cluster, responds(&cluster.nodes[0], watch, 200, "fill-0"));
    CLUSTER_CHECK(&cluster, responds(follower, watch, 410, ""));
    node_stop(follower);
    disk_unmount(follower->data);
    cluster_free(&cluster);
}
END_TEST

UNIT_MAIN("small_disk", test_small_disk_is_reported_and_history_is_dropped)
