/* What `conure-repl lock` runs. Every job locks the same file with flock, and all its processes
 * inherit this lock. So a job notices by itself if anything of another job still runs. */
#include "tests/unit/unit.h"

#include "tests/support/harness/client.h"
#include "tests/support/harness/cluster.h"
#include "tests/support/harness/terminal.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pty.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

static struct node node;

/* ---- jobs ---- */

/* Some of its processes are in the background, have a session of their own and no parent, or ignore
 * SIGTERM. $1: how long it lasts. If the test fails, they all end by themselves after a minute. */
static const char job[] =
    "cd \"$(dirname \"$0\")\"; exec 9>> running\n"
    "flock -n 9 || echo \"$$ runs beside another job\" >> violations\n"
    "(setsid sh -c \"sleep $1 & sleep $1\" &)\n"
    "sh -c 'trap \"\" HUP INT TERM; for i in $(seq 600); do sleep 0.1; done' & stubborn=$!\n"
    "echo $$ $PPID > owner.new; mv owner.new owner\n"
    "sleep $1\n"
    "echo $$ >> ends; kill -9 $stubborn\n";

static void write_job(const char *folder)
{
    char path[128];
    snprintf(path, sizeof(path), "%s/job", folder);
    FILE *file = fopen(path, "w");
    ck_assert(file && fputs(job, file) >= 0 && !fclose(file));
}

/* Starts `conure-repl lock job --ttl TTL --wait 60s -- sh job SECONDS` in a process group of its
 * own. */
static pid_t start_job(const char *servers, const char *folder, const char *ttl,
                       const char *seconds)
{
    char path[128], log[128];
    snprintf(path, sizeof(path), "%s/job", folder);
    snprintf(log, sizeof(log), "%s/jobs.log", folder);
    pid_t pid = fork();
    if (pid)
        return pid;
    int fd = open(log, O_WRONLY | O_CREAT | O_APPEND, 0600);
    (void)setpgid(0, 0);
    (void)dup2(fd, STDOUT_FILENO);
    (void)dup2(fd, STDERR_FILENO);
    execl(binary("conure-repl"), "conure-repl", "--server", servers, "lock", "job", "--ttl", ttl,
          "--wait", "60s", "--", "sh", path, seconds, (char *)NULL);
    _exit(127);
}

static bool file_exists(const char *folder, const char *name)
{
    char path[128];
    struct stat status;
    snprintf(path, sizeof(path), "%s/%s", folder, name);
    return !stat(path, &status);
}

/* The job that runs, and its parent. Returns false if none does. */
static bool read_owner(const char *folder, pid_t *ret_job, pid_t *ret_parent)
{
    char path[128];
    snprintf(path, sizeof(path), "%s/owner", folder);
    FILE *file = fopen(path, "r");
    bool is_there = file && fscanf(file, "%d %d", ret_job, ret_parent) == 2;
    if (file)
        (void)fclose(file);
    return is_there;
}

static void check_no_violation(const char *folder)
{
    char output[2000];
    if (file_exists(folder, "violations")) {
        (void)run_command(output, sizeof(output), "cat %s/violations; tail -20 %s/jobs.log", folder,
                          folder);
        ck_abort_msg("%s", output);
    }
}

/* The next client gets the lock, and nothing holds the file any more. */
static void check_nothing_runs(const char *what)
{
    char output[2000];
    int exit_code = run_command(output, sizeof(output),
                                "%s --server %s lock job --wait 30s -- flock -n %s/running true",
                                binary("conure-repl"), node.url, node.folder);
    ck_assert_msg(exit_code == 0, "%s: exit code %d: %s", what, exit_code, output);
    ck_assert_msg(!file_exists(node.folder, "ends"), "%s: the job continued", what);
}

static int wait_for(pid_t pid)
{
    int status;
    ck_assert_int_eq(waitpid(pid, &status, 0), pid);
    return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}

static unsigned long long owner_of(struct client *client)
{
    unsigned long long lease = 0;
    (void)sscanf(client_do(client, "GET", "/locks/job", NULL, 0, NULL).body,
                 "{\"owner\":{\"lease\":%llu", &lease);
    return lease;
}

static void delete_lease(struct client *client, unsigned long long lease)
{
    char target[64];
    snprintf(target, sizeof(target), "/leases/%llu", lease);
    ck_assert_int_eq(client_do(client, "DELETE", target, NULL, 0, NULL).status, 200);
}

/* Of the lease that owns the lock. `header` may be NULL. */
static double remaining_s(struct client *client, const char *header)
{
    static const char name[] = "\"remaining_s\":";
    const char *field = strstr(client_do(client, "GET", "/locks", NULL, 0, header).body, name);
    ck_assert_ptr_nonnull(field);
    return strtod(field + strlen(name), NULL);
}

/* Waits for two, because the first may have been sent earlier. */
static void wait_for_renewals(struct client *client, const char *header)
{
    double before, now = remaining_s(client, header);
    for (unsigned i = 0; i < 2; i++)
        NODE_WAIT(&node, (before = now, now = remaining_s(client, header), now > before), 10000);
}

/* ---- the end of a job ---- */

enum victim { FRONT, PARENT, JOB, LOCK };

static const struct {
    const char *name;
    enum victim victim;
    int signal_number;
    int exit_code;
} ends[] = {
    {"SIGTERM for conure-repl", FRONT, SIGTERM, 128 + SIGTERM},
    {"SIGKILL for conure-repl", FRONT, SIGKILL, 128 + SIGKILL},
    {"SIGKILL for its second process", PARENT, SIGKILL, 5},
    {"SIGSTOP for its second process", PARENT, SIGSTOP, 5},
    {"SIGKILL for the job", JOB, SIGKILL, 128 + SIGKILL},
    {"the lock is taken away", LOCK, 0, 5},
};

START_TEST(test_guard_ends_everything_before_the_next_owner)
{
    node_new(&node, NULL);
    node_start(&node);
    write_job(node.folder);
    struct client *client = client_new(node.url, 10000);
    for (unsigned i = 0; i < sizeof(ends) / sizeof(*ends); i++) {
        char output[100];
        /* Only the second process releases the lock; without it, the lock has to expire. */
        const char *ttl = ends[i].victim == PARENT ? "2s" : "600s";
        pid_t pids[3] = {start_job(node.url, node.folder, ttl, "60")};
        NODE_WAIT(&node, read_owner(node.folder, &pids[JOB], &pids[PARENT]), 10000);
        if (ends[i].victim == LOCK)
            delete_lease(client, owner_of(client));
        else
            ck_assert_int_eq(kill(pids[ends[i].victim], ends[i].signal_number), 0);
        if (ends[i].victim != LOCK) /* otherwise, the lock is free before its owner knows it */
            check_nothing_runs(ends[i].name);
        int exit_code = wait_for(pids[FRONT]);
        check_nothing_runs(ends[i].name);
        ck_assert_msg(exit_code == ends[i].exit_code, "%s: %d", ends[i].name, exit_code);
        (void)run_command(output, sizeof(output), "rm %s/owner", node.folder);
    }
    check_no_violation(node.folder);
    client_free(client);
    node_free(&node);
}
END_TEST

/* Lists the process and all that descend from it, children first. */
static unsigned list_tree(pid_t pid, pid_t *into, unsigned count)
{
    char path[64];
    int child;
    snprintf(path, sizeof(path), "/proc/%d/task/%d/children", pid, pid);
    FILE *children = fopen(path, "r");
    while (children && fscanf(children, "%d", &child) == 1)
        count = list_tree(child, into, count);
    if (children)
        (void)fclose(children);
    into[count] = pid;
    return count + 1;
}

static long size_of(const char *name)
{
    char path[128];
    struct stat status;
    snprintf(path, sizeof(path), "%s/%s", node.folder, name);
    return stat(path, &status) ? 0 : (long)status.st_size;
}

/* Like a machine that is suspended: all processes stop, and continue after another client got the
 * lock. The program continues first. If the time to live is long, the lock is taken away: then the
 * clocks do not show that it was lost, as after the pause of a virtual machine. */
static void pause_for_too_long(struct client *client, const char *ttl, bool is_taken)
{
    char output[2000];
    pid_t tree[20], pid = fork();
    if (!pid) {
        execl(binary("conure-repl"), "conure-repl", "--server", node.url, "lock", "job", "--ttl",
              ttl, "--", "sh", "-c", "while printf x >> \"$0/ticks\"; do sleep 0.05; done",
              node.folder, (char *)NULL);
        _exit(127);
    }
    long before = size_of("ticks");
    NODE_WAIT(&node, size_of("ticks") > before, 10000);
    unsigned count = list_tree(pid, tree, 0);
    for (unsigned i = count; i-- > 0;)
        ck_assert_int_eq(kill(tree[i], SIGSTOP), 0);
    if (is_taken)
        delete_lease(client, owner_of(client));
    int exit_code = run_command(output, sizeof(output), "%s --server %s lock job --wait 30s true",
                                binary("conure-repl"), node.url);
    ck_assert_msg(exit_code == 0, "%d: %s", exit_code, output);
    before = size_of("ticks");
    for (unsigned i = 0; i < count; i++)
        (void)kill(tree[i], SIGCONT);
    ck_assert_int_eq(wait_for(pid), 5);
    fprintf(stderr, "--ttl %s: %ld ticks after the pause\n", ttl, size_of("ticks") - before);
    TIMING_BOUND(size_of("ticks") - before, <=, 20); /* of at least 50 ms */
}

START_TEST(test_guard_ends_a_program_that_was_paused_for_too_long)
{
    node_new(&node, NULL);
    node_start(&node);
    struct client *client = client_new(node.url, 10000);
    pause_for_too_long(client, "1s", false);
    pause_for_too_long(client, "60s", true);
    client_free(client);
    node_free(&node);
}
END_TEST

/* Asking, renewing and releasing all need it. */
START_TEST(test_guard_sends_the_access_token)
{
    char token[200], header[256];
    pid_t owner, parent;
    node_new(&node, NULL);
    node_start(&node);
    ck_assert_int_eq(run_command(token, sizeof(token), "%s --server %s token create t --all",
                                 binary("conure-repl"), node.url),
                     0);
    token[strcspn(token, "\n")] = '\0';
    snprintf(header, sizeof(header), "Authorization: Bearer %s", token);
    ck_assert_int_eq(setenv("CONURE_TOKEN", token, 1), 0);
    write_job(node.folder);
    struct client *client = client_new(node.url, 10000);
    pid_t pid = start_job(node.url, node.folder, "600s", "60");
    NODE_WAIT(&node, read_owner(node.folder, &owner, &parent), 10000);
    wait_for_renewals(client, header);
    ck_assert_int_eq(kill(pid, SIGTERM), 0);
    ck_assert_int_eq(wait_for(pid), 128 + SIGTERM);
    check_nothing_runs("with a token");
    client_free(client);
    node_free(&node);
}
END_TEST

/* ---- clients that wait ---- */

static void start_waiting(const struct node *at, const char *command, pid_t *ret_pid)
{
    *ret_pid = fork();
    if (!*ret_pid) {
        char words[500];
        snprintf(words, sizeof(words), command, binary("conure-repl"), at->url);
        (void)!freopen("/dev/null", "w", stderr);
        execl("/bin/sh", "sh", "-c", words, (char *)NULL);
        _exit(127);
    }
}

#define REPL_WAITS "exec %s --server %s lock job --ttl 60s --wait 60s -- true"
#define CURL_WAITS "exec curl -s -o /dev/null -X POST '%.0s%s/locks/job?ttl=60s&wait=60s'"

static const struct {
    const char *name, *command;
    int signal_number; /* 0: httpd is killed instead */
    bool leaves;       /* it is not in the queue any more when it has ended */
} waits[] = {
    {"Ctrl-C", REPL_WAITS, SIGINT, true},
    {"SIGTERM", REPL_WAITS, SIGTERM, true},
    {"SIGKILL", REPL_WAITS, SIGKILL, false},
    {"curl and Ctrl-C", CURL_WAITS, SIGINT, false},
    {"curl and SIGKILL", CURL_WAITS, SIGKILL, false},
    {"curl and a failed httpd", CURL_WAITS, 0, false},
};

static bool has_queue(struct client *client)
{
    return !strstr(client_do(client, "GET", "/locks/job", NULL, 0, NULL).body, "\"queue\":[]");
}

START_TEST(test_guard_gives_no_lock_to_clients_that_have_left)
{
    char output[2000];
    node_new(&node, NULL);
    node_start(&node);
    for (unsigned i = 0; i < sizeof(waits) / sizeof(*waits); i++) {
        pid_t pid;
        struct client *client = client_new(node.url, 10000);
        ck_assert_int_eq(client_do(client, "POST", "/locks/job?ttl=600s", NULL, 0, NULL).status,
                         200);
        start_waiting(&node, waits[i].command, &pid);
        NODE_WAIT(&node, has_queue(client), 10000);
        if (waits[i].signal_number)
            ck_assert_int_eq(kill(pid, waits[i].signal_number), 0);
        else
            node_kill_daemon(&node, "httpd");
        (void)wait_for(pid);
        if (waits[i].leaves)
            NODE_WAIT(&node, !has_queue(client), 10000);
        NODE_WAIT(&node, node_is_ready(&node), 10000);
        delete_lease(client, owner_of(client));
        int exit_code =
            run_command(output, sizeof(output), "%s --server %s lock job --wait 10s -- true",
                        binary("conure-repl"), node.url);
        ck_assert_msg(exit_code == 0, "%s: exit code %d: %s", waits[i].name, exit_code, output);
        client_free(client);
    }
    node_free(&node);
}
END_TEST

/* ---- a terminal ---- */

/* The prompt shows how the last command has ended. */
static pid_t open_bash(int *ret_terminal)
{
    char command[200];
    pid_t pid = forkpty(ret_terminal, NULL, NULL, NULL);
    if (pid)
        return pid;
    snprintf(command, sizeof(command), "%s --server %s", binary("conure-repl"), node.url);
    (void)setenv("REPL", command, 1);
    (void)setenv("PS1", "[$?]> ", 1);
    execlp("bash", "bash", "--norc", "--noprofile", "-i", (char *)NULL);
    _exit(127);
}

/* Input for a program that has just been started ends with LF. While bash gives the terminal back, nobody
 * turns a CR into an LF. */
static const struct {
    const char *typed, *shown;
} dialogue[] = {
    {"", "[0]> "},
    {"$REPL lock job --ttl 9m -- sh -c 'read a; echo 1-$a; read b; echo 2-$b; cat'\r", "cat'\r\n"},
    {"one\n", "1-one"},
    {"\032", "[148]> "}, /* Ctrl-Z */
    {NULL, NULL},        /* the lock is still renewed */
    {"fg\r", "cat'\r\n"},
    {"two\n", "2-two"},
    {"x\r", "x\r\nx\r\n"}, /* cat runs */
    {"\003", "[130]> "},   /* Ctrl-C */
    /* bash ends the whole loop only if the command has died by SIGINT. */
    {"for i in 1 2 3; do $REPL lock job -- sh -c 'echo r-$0; cat' $i; done\r", "r-1"},
    {"x\r", "x\r\nx\r\n"},
    {"\003", "[130]> "},
    /* In the background, it stops when it reads. */
    {"$REPL lock job -- sh -c 'read a; echo 3-$a; exit 7' &\r", "[0]> "},
    {"until jobs | grep Stop[p]ed; do sleep 0.1; done\r", "[0]> "},
    {"jobs -l | grep 'tty input'\r", "[0]> "},
    {"fg\r", "exit 7'\r\n"},
    {"three\n", "3-three\r\n"},
    {"\r", "[7]> "},
    {"exit\r", "exit\r\n"},
};

START_TEST(test_guard_works_like_the_program_on_a_terminal)
{
    int terminal;
    node_new(&node, NULL);
    node_start(&node);
    struct client *client = client_new(node.url, 10000);
    pid_t pid = open_bash(&terminal);
    if (pid < 0)
        fprintf(stderr, "skipped: no pseudo-terminals here: job control is not tested\n");
    for (unsigned i = 0; pid > 0 && i < sizeof(dialogue) / sizeof(*dialogue); i++) {
        if (dialogue[i].typed) {
            type(terminal, dialogue[i].typed);
            expect(&node, terminal, dialogue[i].shown);
            continue;
        }
        unsigned long long lease = owner_of(client);
        wait_for_renewals(client, NULL);
        ck_assert_uint_ne(lease, 0);
        ck_assert_uint_eq(owner_of(client), lease);
    }
    if (pid > 0) {
        (void)wait_for(pid);
        close(terminal);
    }
    client_free(client);
    node_free(&node);
}
END_TEST

/* ---- random faults ---- */

#define NODES 3u
#define CLIENTS 4u
#define FAULTS 12u
#define FAULTS_NIGHTLY 60u
#define PAUSE_MS_MAX 3000u /* longer than the time to live of the lock, which is 2 s */

static struct cluster cluster;
static pid_t clients[CLIENTS];
static unsigned jobs_begun;

/* Starts a client for each one that has ended. */
static void start_clients(const char *servers, const char *folder)
{
    for (unsigned i = 0; i < CLIENTS; i++) {
        if (clients[i] && waitpid(clients[i], NULL, WNOHANG) == 0)
            continue;
        clients[i] = start_job(servers, folder, "2s", "1");
        jobs_begun++;
    }
}

/* The node that has answered last hangs, but another one can renew the lock. */
START_TEST(test_guard_keeps_the_lock_if_a_node_hangs)
{
    cluster_make(&cluster, &(struct cluster_options){.count = NODES});
    unsigned victim = cluster_follower(&cluster), other = (victim + 1) % NODES;
    const char *folder = cluster.nodes[0].folder;
    char servers[2 * sizeof(cluster.nodes[0].url)];
    pid_t owner, parent;
    snprintf(servers, sizeof(servers), "%s,%s", cluster.nodes[victim].url,
             cluster.nodes[other].url);
    write_job(folder);
    pid_t pid = start_job(servers, folder, "4s", "6");
    CLUSTER_WAIT(&cluster, read_owner(folder, &owner, &parent), 10000);
    node_freeze(&cluster.nodes[victim]);
    ck_assert_int_eq(wait_for(pid), 0);
    node_thaw(&cluster.nodes[victim]);
    cluster_free(&cluster);
}
END_TEST

/* A process of the client whose job runs: conure-repl, its second process, the job, or one that the
 * job has started. 0: none. */
static pid_t choose_process(struct chance *chance, const char *folder)
{
    pid_t owner, parent, tree[50];
    if (!read_owner(folder, &owner, &parent))
        return 0;
    for (unsigned i = 0; i < CLIENTS; i++) {
        unsigned count = list_tree(clients[i], tree, 0), at = 0;
        while (at < count && tree[at] != owner)
            at++;
        if (at < count)
            return chance_is(chance, 300) ? clients[i] : tree[chance_below(chance, count)];
    }
    return 0;
}

static void hurt_process(struct chance *chance, const char *servers, const char *folder)
{
    static const int signal_numbers[] = {SIGKILL, SIGTERM, SIGSTOP, SIGSTOP};
    int signal_number = signal_numbers[chance_below(chance, 4)];
    pid_t pid;
    CLUSTER_WAIT(&cluster,
                 (start_clients(servers, folder), pid = choose_process(chance, folder)) &&
                     !kill(pid, signal_number),
                 60000);
    if (signal_number == SIGSTOP) {
        usleep((useconds_t)chance_below(chance, PAUSE_MS_MAX) * 1000);
        (void)kill(pid, SIGCONT);
    }
}

static void hurt_node(struct chance *chance)
{
    struct node *victim = &cluster.nodes[chance_below(chance, NODES)];
    CLUSTER_WAIT(&cluster, cluster_is_led(&cluster), CLUSTER_SETTLE_MS);
    if (chance_is(chance, 500)) {
        node_kill_daemons(victim);
        return;
    }
    node_freeze(victim);
    usleep((useconds_t)chance_below(chance, PAUSE_MS_MAX) * 1000);
    node_thaw(victim);
}

START_TEST(test_guard_lets_only_one_job_run_under_random_faults)
{
    unsigned faults = getenv("CONURE_NIGHTLY") ? FAULTS_NIGHTLY : FAULTS;
    char servers[3 * sizeof(cluster.nodes[0].url)], output[100];
    cluster_make(&cluster, &(struct cluster_options){.count = NODES});
    const char *folder = cluster.nodes[0].folder;
    struct chance chance = chance_new();
    snprintf(servers, sizeof(servers), "%s,%s,%s", cluster.nodes[0].url, cluster.nodes[1].url,
             cluster.nodes[2].url);
    write_job(folder);
    for (unsigned i = 0; i < faults; i++) {
        start_clients(servers, folder);
        usleep((useconds_t)chance_below(&chance, 1000) * 1000);
        if (chance_is(&chance, 700))
            hurt_process(&chance, servers, folder);
        else
            hurt_node(&chance);
        check_no_violation(folder);
    }
    /* Afterwards, another job still gets the lock, and completes. */
    (void)run_command(output, sizeof(output), "rm -f %s/ends", folder);
    start_clients(servers, folder);
    CLUSTER_WAIT(&cluster, file_exists(folder, "ends"), 60000);
    for (unsigned i = 0; i < CLIENTS; i++) {
        (void)kill(clients[i], SIGTERM);
        (void)wait_for(clients[i]);
    }
    check_no_violation(folder);
    fprintf(stderr, "%u faults, %u clients\n", faults, jobs_begun);
    cluster_free(&cluster);
}
END_TEST

UNIT_MAIN_WITHIN(getenv("CONURE_NIGHTLY") ? 3600 : 140, "guard",
                 test_guard_ends_everything_before_the_next_owner,
                 test_guard_ends_a_program_that_was_paused_for_too_long,
                 test_guard_sends_the_access_token,
                 test_guard_gives_no_lock_to_clients_that_have_left,
                 test_guard_works_like_the_program_on_a_terminal,
                 test_guard_keeps_the_lock_if_a_node_hangs,
                 test_guard_lets_only_one_job_run_under_random_faults)
