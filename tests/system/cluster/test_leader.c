/* A leader that cannot work transfers leadership, so that the cluster continues. */
#include "tests/unit/unit.h"

#include "tests/support/harness/cluster.h"

#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <signal.h>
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

/* ---- a raftd that hangs, as with a frozen disk ---- */

START_TEST(test_leader_whose_raftd_hangs_refuses_at_once)
{
    static struct cluster cluster;
    cluster_make(&cluster, &(struct cluster_options){.count = 3});
    unsigned leader = cluster_wait_leader(&cluster, CLUSTER_NONE, CLUSTER_SETTLE_MS);
    pid_t raftd = node_daemon_pid(&cluster.nodes[leader], "raftd");
    ck_assert_int_eq(kill(raftd, SIGSTOP), 0);
    struct answer answer;
    /* requests sent before the nodes notice it wait for their time limit and have an unknown
     * outcome */
    do
        answer = session_ask(&cluster.session, leader, "PUT", "/kv/k", "v", 1, NULL);
    while (answer.status == 504);
    for (unsigned i = 0; i < 20; i++) {
        answer = session_ask(&cluster.session, leader, i % 2 ? "PUT" : "GET", "/kv/k",
                             i % 2 ? "v" : NULL, i % 2, NULL);
        ck_assert_msg(
            answer.status == 503 && answer.ms < 100 && strstr(answer.body, "raftd does not answer"),
            "%d after %llu ms: %s", answer.status, (unsigned long long)answer.ms, answer.body);
    }
    CLUSTER_WAIT(&cluster, cluster_takes_a_write(&cluster, (leader + 1) % 3), RESUMES_MS_MAX);
    (void)kill(raftd, SIGCONT); /* the launcher may have replaced the process */
    CLUSTER_WAIT(&cluster, cluster_takes_a_write(&cluster, leader), RESUMES_MS_MAX);
    cluster_free(&cluster);
}
END_TEST

/* ---- nodes that pause for a moment ---- */

static void signal_raftds(const pid_t raftds[3], int without, int signal_number)
{
    for (int i = 0; i < 3; i++)
        if (i != without)
            ck_assert_int_eq(kill(raftds[i], signal_number), 0);
}

/* First all nodes pause, as when their host is suspended. No node hears another one meanwhile, which
 * says nothing about the leader. Then only the followers pause, so the leader steps down. Requests
 * that it gets wait for the next leader. */
START_TEST(test_leader_after_a_pause)
{
    static struct cluster cluster;
    pid_t raftds[3];
    cluster_make(&cluster, &(struct cluster_options){.count = 3});
    for (unsigned i = 0; i < 3; i++)
        raftds[i] = node_daemon_pid(&cluster.nodes[i], "raftd");
    unsigned leader = cluster_wait_leader(&cluster, CLUSTER_NONE, CLUSTER_SETTLE_MS);
    uint64_t term = status_of(&cluster.pages, leader).term;
    signal_raftds(raftds, CLUSTER_NONE, SIGSTOP);
    for (uint64_t until_ms = now_ms() + 2 * CLUSTER_ELECTION_MS; now_ms() < until_ms;)
        node_pause();
    signal_raftds(raftds, CLUSTER_NONE, SIGCONT);
    CLUSTER_CHECK(&cluster, cluster_put(&cluster, leader, "k", "v").status == 200);
    CLUSTER_WAIT(&cluster, cluster_is_led(&cluster), CLUSTER_SETTLE_MS);
    CLUSTER_CHECK(&cluster, status_of(&cluster.pages, leader).term == term);

    uint64_t stopped_ms = now_ms();
    signal_raftds(raftds, (int)leader, SIGSTOP);
    CLUSTER_WAIT(&cluster, !status_of(&cluster.pages, leader).is_leader, RESUMES_MS_MAX);
    signal_raftds(raftds, (int)leader, SIGCONT);
    struct answer answer = cluster_post_id(&cluster, leader, "/remove", "node9");
    ck_assert_msg(answer.status == 404 || now_ms() - stopped_ms > 2 * CLUSTER_ELECTION_MS,
                  "%d after %llu ms: %s", answer.status, (unsigned long long)answer.ms,
                  answer.body);
    CLUSTER_WAIT(&cluster, cluster_takes_a_write(&cluster, leader), RESUMES_MS_MAX);
    cluster_free(&cluster);
}
END_TEST

UNIT_MAIN("leader", test_leader_with_a_full_disk_hands_over,
          test_leader_whose_raftd_hangs_refuses_at_once, test_leader_after_a_pause)
