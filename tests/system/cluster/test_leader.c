/* A leader that cannot work transfers leadership, so that the cluster continues. */
#include "tests/unit/unit.h"

#include "tests/support/harness/cluster.h"

#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <stdio.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#define RESUMES_MS_MAX 12000u

/* ---- full disks ---- */

/* Each node gets a small disk of its own, in a mount namespace of the test. */
static bool mount_disks(struct cluster *cluster)
{
    if (unshare(CLONE_NEWNS) || mount("none", "/", NULL, MS_REC | MS_PRIVATE, NULL))
        return false;
    for (unsigned i = 0; i < cluster->count; i++) {
        (void)mkdir(cluster->nodes[i].data, 0700);
        if (mount("tmpfs", cluster->nodes[i].data, "tmpfs", 0, "mode=0700,size=192m"))
            return false;
    }
    return true;
}

static void ballast_path(const struct node *node, char into[160])
{
    snprintf(into, 160, "%s/ballast", node->data);
}

static void fill_disk(const struct node *node)
{
    static char zeros[1 << 16];
    char path[160];
    ballast_path(node, path);
    int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    ck_assert_int_ge(fd, 0);
    while (write(fd, zeros, sizeof(zeros)) > 0)
        ;
    close(fd);
}

static void clear_disk(const struct node *node)
{
    char path[160];
    ballast_path(node, path);
    ck_assert_int_eq(unlink(path), 0);
}

static void take_writes(struct cluster *cluster, int other_than)
{
    uint64_t since_ms = now_ms();
    CLUSTER_WAIT(cluster, cluster_takes_a_write(cluster, ((unsigned)other_than + 1) % 3),
                 RESUMES_MS_MAX);
    fprintf(stderr, "writes resumed after %llu ms\n", (unsigned long long)(now_ms() - since_ms));
    CLUSTER_WAIT(cluster, cluster_leader(cluster) != other_than, RESUMES_MS_MAX);
}

START_TEST(test_leader_with_a_full_disk_hands_over)
{
    static struct cluster cluster;
    cluster_new(&cluster, &(struct cluster_options){.count = 3});
    cluster_expect_limits(&cluster, "disk_space");
    if (!mount_disks(&cluster)) {
        printf("skipped: cannot mount a tmpfs: %s\n", strerror(errno));
        return;
    }
    cluster_start(&cluster);
    int leaders[3], count;
    /* two in turn: each time another node becomes the leader */
    for (count = 0; count < 2; count++) {
        leaders[count] = (int)cluster_wait_leader(&cluster, CLUSTER_NONE, CLUSTER_SETTLE_MS);
        fill_disk(&cluster.nodes[leaders[count]]);
        take_writes(&cluster, leaders[count]);
    }
    /* If all disks are full, a transfer would not help: the leader stays, and reads still work. */
    leaders[count] = (int)cluster_wait_leader(&cluster, CLUSTER_NONE, CLUSTER_SETTLE_MS);
    fill_disk(&cluster.nodes[leaders[count]]);
    CLUSTER_WAIT(&cluster, cluster_put(&cluster, 0, "k", "v").status == 503, RESUMES_MS_MAX);
    uint64_t term = status_of(&cluster.pages, (unsigned)leaders[count]).term;
    for (uint64_t until_ms = now_ms() + 3000; now_ms() < until_ms; node_pause())
        (void)cluster_put(&cluster, 0, "k", "v");
    CLUSTER_CHECK(&cluster, cluster_leader(&cluster) == leaders[count]);
    CLUSTER_CHECK(&cluster, status_of(&cluster.pages, (unsigned)leaders[count]).term == term);
    clear_disk(&cluster.nodes[leaders[0]]); /* the only node with free space becomes the leader */
    CLUSTER_WAIT(&cluster, cluster_takes_a_write(&cluster, 0), RESUMES_MS_MAX);
    CLUSTER_CHECK(&cluster, cluster_leader(&cluster) == leaders[0]);
    for (unsigned i = 0; i < 3; i++) {
        node_stop(&cluster.nodes[i]);
        ck_assert_int_eq(umount(cluster.nodes[i].data), 0);
    }
    cluster_free(&cluster);
}
END_TEST

/* ---- a stopped storaged ---- */

/* A leader without storaged cannot serve clients. Another node must replace it, whichever it is. */
START_TEST(test_leader_without_storaged_hands_over)
{
    static struct cluster cluster;
    char output[512];
    cluster_make(&cluster, &(struct cluster_options){.count = 5});
    for (unsigned i = 0; i < 2; i++) {
        unsigned leader = cluster_wait_leader(&cluster, CLUSTER_NONE, CLUSTER_SETTLE_MS);
        struct node *node = &cluster.nodes[leader];
        ck_assert_int_eq(node_launch_command(node, "stop storaged", output, sizeof(output)), 0);
        CLUSTER_WAIT(&cluster, cluster_takes_a_write(&cluster, (leader + 1) % 5),
                     CLUSTER_SETTLE_MS);
        CLUSTER_CHECK(&cluster, !status_of(&cluster.pages, leader).is_leader);
    }
    for (unsigned i = 0; i < 5; i++)
        (void)node_launch_command(&cluster.nodes[i], "start storaged", output, sizeof(output));
    cluster_wait_same(&cluster, CLUSTER_SETTLE_MS);
    cluster_free(&cluster);
}
END_TEST

UNIT_MAIN("leader", test_leader_with_a_full_disk_hands_over,
          test_leader_without_storaged_hands_over)
