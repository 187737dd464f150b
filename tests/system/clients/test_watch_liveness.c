/* GET /watch is live or ended: invariant 19 in proto/README.md. */
#include "tests/unit/unit.h"

#include "tests/support/harness/cluster.h"
#include "tests/support/harness/raw.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#define PATIENCE_MS 30000u
#define BACKLOG 40u

static struct cluster cluster;
static char text[16u << 20];

static int ask(unsigned node, const char *query, const char *headers)
{
    char request[256];
    int fd = raw_connect(&cluster.nodes[node], 65536);
    snprintf(request, sizeof(request), "GET /watch%s HTTP/1.0\r\nHost: localhost\r\n%s\r\n", query,
             headers);
    raw_send(fd, request);
    return fd;
}

/* Reads until `part` has arrived; NULL: until the end. */
static void receive(int fd, const char *part)
{
    uint64_t until_ms = now_ms() + PATIENCE_MS;
    size_t length = 0;
    ssize_t got;
    do {
        got = recv(fd, text + length, sizeof(text) - length - 1, 0);
        ck_assert_msg(got >= (part ? 1 : 0) && now_ms() < until_ms, "after: %.500s", text);
        length += (size_t)got;
        text[length] = '\0';
    } while (part ? !strstr(text, part) : got > 0);
}

static void expect_end(int fd, const char *part)
{
    receive(fd, NULL);
    ck_assert_msg(strstr(text, part), "no %s in %.500s", part, text);
    close(fd);
}

static int open_watch(unsigned node, const char *query)
{
    int fd = ask(node, query, "");
    receive(fd, "\nid: ");
    return fd;
}

static bool accepts_watch(unsigned node)
{
    int fd = ask(node, "", "");
    receive(fd, "\r\n");
    close(fd);
    return strstr(text, " 200 ");
}

static void expect_refusals(unsigned node)
{
    expect_end(ask(node, "", ""), " 503 ");
    expect_end(ask(node, "", "Accept: text/event-stream\r\n"), "\r\n\r\n: unavailable: ");
    ck_assert_ptr_nonnull(strstr(text, " 200 "));
}

static void put(unsigned node, const char *key, const char *value)
{
    CLUSTER_WAIT(&cluster, cluster_put(&cluster, node, key, value).status == 200, PATIENCE_MS);
}

static bool shell_printed(const char *part)
{
    return !run_command(text, 4096, "grep -q '%s' %s/shell", part, cluster.nodes[0].folder);
}

/* Returns when the shell watches the first node. */
static pid_t start_shell(unsigned first, unsigned second)
{
    char command[1024];
    snprintf(command, sizeof(command), "exec %s --server %s,%s watch w > %s/shell 2>&1",
             binary("conure-repl"), cluster.nodes[first].url, cluster.nodes[second].url,
             cluster.nodes[0].folder);
    pid_t pid = fork();
    ck_assert_int_ge(pid, 0);
    if (!pid) {
        (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
        execl("/bin/sh", "sh", "-c", command, (char *)NULL);
        _exit(127);
    }
    CLUSTER_WAIT(&cluster, (put(second, "w", "first"), shell_printed("first")), PATIENCE_MS);
    return pid;
}

/* The shell must still be watching. */
static void finish_shell(pid_t pid, unsigned via)
{
    put(via, "w", "last");
    CLUSTER_WAIT(&cluster, shell_printed("last"), PATIENCE_MS);
    ck_assert_int_eq(kill(pid, SIGINT), 0);
    ck_assert_int_eq(waitpid(pid, NULL, 0), pid);
}

START_TEST(test_removed_node_delivers_its_backlog_and_ends)
{
    static char value[300000];
    cluster_make(&cluster, &(struct cluster_options){.count = 3});
    pid_t shell = start_shell(2, 0);
    int paused = open_watch(2, "?prefix=big"), idle = open_watch(2, "?key=idle");
    memset(value, 'v', sizeof(value) - 1);
    for (unsigned i = 1; i <= BACKLOG; i++)
        put(0, i < BACKLOG ? "big" : "biggest", value);
    cluster_wait_same(&cluster, PATIENCE_MS);
    ck_assert_int_eq(cluster_post_id(&cluster, 0, "/remove", "node3").status, 200);
    expect_end(idle, ": unavailable: this node was removed");
    expect_end(paused, ": unavailable: this node was removed");
    ck_assert_ptr_nonnull(strstr(text, "biggest"));
    expect_refusals(2);
    finish_shell(shell, 0);
    ck_assert(shell_printed("was removed"));
    cluster_free(&cluster);
}
END_TEST

/* Four separate nodes, whose launchers are stopped so that they repair nothing. */
START_TEST(test_watch_ends_without_a_daemon)
{
    static const char *const daemons[] = {"raftd", "storaged"};
    int fds[4];
    pid_t pids[4];
    cluster_new(&cluster, &(struct cluster_options){.count = 4});
    cluster_launch(&cluster);
    for (unsigned i = 0; i < 4; i++) {
        fds[i] = open_watch(i, "");
        pids[i] = node_daemon_pid(&cluster.nodes[i], daemons[i % 2]);
        ck_assert_int_gt(pids[i], 0);
        ck_assert_int_eq(kill(cluster.nodes[i].pid, SIGSTOP), 0);
        ck_assert_int_eq(kill(pids[i], i < 2 ? SIGKILL : SIGSTOP), 0);
    }
    for (unsigned i = 0; i < 4; i++) {
        expect_end(fds[i], daemons[i % 2]);
        expect_refusals(i);
        ck_assert_int_eq(kill(pids[i], SIGCONT), 0);
        ck_assert_int_eq(kill(cluster.nodes[i].pid, SIGCONT), 0);
        CLUSTER_WAIT(&cluster, accepts_watch(i), PATIENCE_MS);
    }
    cluster_free(&cluster);
}
END_TEST

/* Five heartbeats take longer than the shell's limit for silence, and than its timeout. */
START_TEST(test_idle_shell_reports_nothing)
{
    cluster_make(&cluster, &(struct cluster_options){.count = 3});
    pid_t shell = start_shell(2, 0);
    int fd = open_watch(2, "?key=idle");
    for (unsigned i = 0; i < 5; i++)
        receive(fd, ":\n\n");
    close(fd);
    node_kill_all(&cluster.nodes[2]);
    finish_shell(shell, 0);
    ck_assert(!shell_printed("http://"));
    cluster_free(&cluster);
}
END_TEST

UNIT_MAIN("watch_liveness", test_removed_node_delivers_its_backlog_and_ends,
          test_watch_ends_without_a_daemon, test_idle_shell_reports_nothing)
