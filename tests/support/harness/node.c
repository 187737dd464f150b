#include "tests/support/harness/node.h"

#include "tests/support/harness/limit_check.h"
#include "tests/support/lib/ports.h"

#include <arpa/inet.h>
#include <check.h>
#include <curl/curl.h>
#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define READY_MS_MAX 60000
#define STOP_MS_MAX 60000
#define TEST_KEY "dGhlIGtleSBvZiBhbGwgaW50ZWdyYXRpb24gdGVzdHM=\n"

uint64_t now_ms(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * 1000u + (uint64_t)now.tv_nsec / 1000000u;
}

void node_pause(void)
{
    struct timespec pause = {.tv_nsec = 5000000};
    (void)nanosleep(&pause, NULL);
}

const char *binary(const char *name)
{
    static char paths[8][512];
    static unsigned next;
    const char *folder = getenv("CONURE_BIN");
    if (!folder) {
        fprintf(stderr, "CONURE_BIN: want the build folder\n");
        exit(EXIT_FAILURE);
    }
    char *path = paths[next++ % 8];
    snprintf(path, sizeof(paths[0]), "%s/%s", folder, name);
    return path;
}

static const char *launcher_of(const struct node *node)
{
    static char path[128];
    snprintf(path, sizeof(path), "%s/conure-launch", node->programs);
    return node->programs[0] ? path : binary("conure-launch");
}

struct chance chance_new(void)
{
    const char *text = getenv("CONURE_TEST_SEED");
    uint64_t seed = text ? strtoull(text, NULL, 10) : (uint64_t)time(NULL) * 1000 + now_ms() % 1000;
    fprintf(stderr, "CONURE_TEST_SEED=%llu\n", (unsigned long long)seed);
    return (struct chance){seed};
}

int run_command(char *ret_output, unsigned output_bytes, const char *format, ...)
{
    char command[2048];
    size_t length = 0;
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(command, sizeof(command) - 8, format, arguments);
    va_end(arguments);
    strcat(command, " 2>&1");
    FILE *pipe = popen(command, "r");
    ck_assert_ptr_nonnull(pipe);
    while (length + 1 < output_bytes) {
        size_t part = fread(ret_output + length, 1, output_bytes - 1 - length, pipe);
        if (part == 0)
            break;
        length += part;
    }
    ret_output[length] = '\0';
    int status = pclose(pipe);
    return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}

void node_print_log(const struct node *node, unsigned lines)
{
    static char tail[40000];
    (void)run_command(tail, sizeof(tail), "tail -n %u %s", lines, node->log);
    fprintf(stderr, "---- end of %s (%s):\n%s----\n", node->log, node->id, tail);
}

static void (*fail_fn)(void *context);
static void *fail_context;

void node_on_fail(void (*fn)(void *context), void *context)
{
    fail_fn = fn;
    fail_context = context;
}

void node_fail(const struct node *node, const char *file, int line, const char *what)
{
    if (fail_fn)
        fail_fn(fail_context);
    else
        node_print_log(node, 60);
    ck_abort_msg("%s:%d: %s (CONURE_BIN=%s and CK_RUN_CASE=NAME repeat it)", file, line, what,
                 getenv("CONURE_BIN"));
}

void node_new(struct node *node, const char *more)
{
    node_new_with(node, &(struct node_options){.more = more});
}

void node_configure(const struct node *node, const char *more)
{
    FILE *file = fopen(node->config, "w");
    ck_assert_ptr_nonnull(file);
    if (node->etcd_port)
        fprintf(file, "etcd_addr: %s\n", node->etcd_url + strlen("http://"));
    fprintf(file, "node_id: %s\ndata_dir: %s\nraft_addr: %s\nhttp_addr: %s\n%s%s%s%s%s", node->id,
            node->data, node->raft_address, node->http_address,
            node->is_open ? "insecure: true\n" : "", node->is_encrypted ? "cluster_key_file: " : "",
            node->is_encrypted ? node->key : "", node->is_encrypted ? "\n" : "", more ? more : "");
    ck_assert_int_eq(fclose(file), 0);
}

void node_write_key(const struct node *node, const char *lines)
{
    char path[128];
    snprintf(path, sizeof(path), "%s.new", node->key);
    int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    ck_assert_int_eq(write(fd, lines, strlen(lines)), (ssize_t)strlen(lines));
    close(fd);
    ck_assert_int_eq(rename(path, node->key), 0);
}

void node_wipe(const struct node *node)
{
    char output[256];
    ck_assert_int_eq(node->pid, 0);
    ck_assert_int_eq(run_command(output, sizeof(output), "rm -rf %s", node->data), 0);
}

void node_new_with(struct node *node, const struct node_options *options)
{
    const char *host = options->host ? options->host : "127.0.0.1";
    *node = (struct node){.folder = "/tmp/conure-node-XXXXXX", .expected_limits = ""};
    ck_assert_ptr_nonnull(mkdtemp(node->folder));
    snprintf(node->id, sizeof(node->id), "%s", options->id ? options->id : "node1");
    node->namespace_fd = options->namespace_fd;
    node->http_port = options->http_port ? options->http_port : free_port();
    node->raft_port = options->raft_port ? options->raft_port : free_port();
    snprintf(node->config, sizeof(node->config), "%s/node.yaml", node->folder);
    snprintf(node->log, sizeof(node->log), "%s/launch.log", node->folder);
    snprintf(node->data, sizeof(node->data), "%s/data", node->folder);
    snprintf(node->url, sizeof(node->url), "http://%s:%u", host, node->http_port);
    node->etcd_port = options->has_etcd ? free_port() : 0;
    snprintf(node->etcd_url, sizeof(node->etcd_url), "http://%s:%u", host, node->etcd_port);
    snprintf(node->raft_address, sizeof(node->raft_address), "%s:%u", host, node->raft_port);
    snprintf(node->http_address, sizeof(node->http_address), "%s",
             options->http_addr ? options->http_addr : node->url + strlen("http://"));
    snprintf(node->key, sizeof(node->key), "%s/keys", node->folder);
    ck_assert_int_eq(mkdir(node->key, 0700), 0);
    strcat(node->key, "/key");
    node->is_encrypted = options->host != NULL;
    node->is_open = options->is_open;
    node_write_key(node, TEST_KEY);
    node_configure(node, options->more);
}

/* The launcher exits with the test, and the daemons exit with the launcher. */
static pid_t start_launcher(const struct node *node)
{
    pid_t parent = getpid(), pid = fork();
    if (pid) {
        ck_assert_int_gt(pid, 0); /* not in the child, where another thread may have locked Check */
        return pid;
    }
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (getppid() != parent || (node->namespace_fd && setns(node->namespace_fd, CLONE_NEWNET) < 0))
        _exit(127);
    int fd = open(node->log, O_WRONLY | O_CREAT | O_APPEND, 0600);
    (void)dup2(fd, STDOUT_FILENO);
    (void)dup2(fd, STDERR_FILENO);
    execl(launcher_of(node), "conure-launch", "--config", node->config, (char *)NULL);
    _exit(127);
}

static size_t discard(char *bytes, size_t size, size_t count, void *context)
{
    (void)bytes;
    (void)context;
    return size * count;
}

bool node_is_ready(const struct node *node)
{
    char url[128];
    long status = 0;
    CURL *curl = curl_easy_init();
    snprintf(url, sizeof(url), "%s/readyz", node->url);
    curl_easy_setopt(curl, CURLOPT_URL, url);
    curl_easy_setopt(curl, CURLOPT_TIMEOUT_MS, 1000L);
    curl_easy_setopt(curl, CURLOPT_NOSIGNAL, 1L);
    curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, discard);
    if (curl_easy_perform(curl) == CURLE_OK)
        curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &status);
    curl_easy_cleanup(curl);
    return status == 200;
}

bool node_has_ended(struct node *node)
{
    int status;
    if (node->pid && waitpid(node->pid, &status, WNOHANG) == node->pid)
        node->pid = 0;
    return node->pid == 0;
}

void node_expect_limits(struct node *node, const char *names)
{
    node->expected_limits = names;
}

void node_launch(struct node *node)
{
    node->pid = start_launcher(node);
}

void node_start(struct node *node)
{
    node_launch(node);
    uint64_t until_ms = now_ms() + READY_MS_MAX;
    while (!node_is_ready(node)) {
        if (node_has_ended(node))
            node_fail(node, __FILE__, __LINE__, "the launcher ended instead of becoming ready");
        if (now_ms() > until_ms)
            node_fail(node, __FILE__, __LINE__, "the node did not become ready");
        node_pause();
    }
}

static bool runs_under_new_pid(const struct node *node, const char *daemon, pid_t old)
{
    pid_t pid = node_daemon_pid(node, daemon);
    return pid > 0 && pid != old;
}

void node_kill_daemon(const struct node *node, const char *daemon)
{
    pid_t pid = 0;
    NODE_WAIT(node, (pid = node_daemon_pid(node, daemon)) > 0, 10000);
    ck_assert_int_eq(kill(pid, SIGKILL), 0);
    NODE_WAIT(node, runs_under_new_pid(node, daemon, pid), 15000);
}

int node_launch_command(const struct node *node, const char *words, char *ret_output,
                        unsigned output_bytes)
{
    return run_command(ret_output, output_bytes, "%s --config %s %s", launcher_of(node),
                       node->config, words);
}

/* Parses the table `DAEMON STATE PID ...`. The pids are followed by zeros. `daemon`: only this one;
 * NULL: all, without the launcher. */
static void daemon_pids(const struct node *node, const char *daemon, pid_t pids[NODE_DAEMONS_MAX])
{
    char table[4096];
    int count = 0;
    memset(pids, 0, NODE_DAEMONS_MAX * sizeof(*pids));
    if (node_launch_command(node, "status", table, sizeof(table)))
        return;
    for (char *rest = NULL, *line = strtok_r(table, "\n", &rest); line;
         line = strtok_r(NULL, "\n", &rest)) {
        char name[32], state[32];
        int pid;
        if (sscanf(line, "%31s %31s %d", name, state, &pid) != 3 || !strcmp(name, "launch") ||
            (daemon && strcmp(name, daemon)))
            continue;
        ck_assert_int_lt(count, NODE_DAEMONS_MAX);
        pids[count++] = pid;
    }
}

pid_t node_daemon_pid(const struct node *node, const char *daemon)
{
    pid_t pids[NODE_DAEMONS_MAX];
    daemon_pids(node, daemon, pids);
    return pids[0];
}

/* An ended process may remain as a zombie until init reaps it. Its files are closed when its last
 * thread has ended. */
static bool is_gone(pid_t pid)
{
    char path[64], line[1024], state = 'Z';
    int threads = 0;
    snprintf(path, sizeof(path), "/proc/%d/stat", pid);
    FILE *file = fopen(path, "r");
    if (file && fgets(line, sizeof(line), file) && strrchr(line, ')'))
        (void)sscanf(strrchr(line, ')'),
                     ") %c %*d %*d %*d %*d %*d %*u %*u %*u %*u %*u %*u %*u %*d %*d %*d %*d %d",
                     &state, &threads);
    if (file)
        (void)fclose(file);
    return (state == 'Z' || state == 'X') && threads <= 1;
}

static bool all_gone(const pid_t pids[NODE_DAEMONS_MAX])
{
    for (int i = 0; i < NODE_DAEMONS_MAX; i++)
        if (pids[i] > 0 && !is_gone(pids[i]))
            return false;
    return true;
}

void node_stop(struct node *node)
{
    pid_t pids[NODE_DAEMONS_MAX];
    int status = 0;
    daemon_pids(node, NULL, pids);
    ck_assert_int_eq(kill(node->pid, SIGTERM), 0);
    uint64_t until_ms = now_ms() + STOP_MS_MAX;
    while (waitpid(node->pid, &status, WNOHANG) == 0) {
        if (now_ms() > until_ms)
            node_fail(node, __FILE__, __LINE__, "the launcher did not stop");
        node_pause();
    }
    node->pid = 0;
    if (!WIFEXITED(status) || WEXITSTATUS(status) != 0)
        node_fail(node, __FILE__, __LINE__, "the launcher did not exit with 0");
    NODE_WAIT(node, all_gone(pids), 5000);
}

static void kill_pids(const pid_t pids[NODE_DAEMONS_MAX])
{
    for (int i = 0; i < NODE_DAEMONS_MAX; i++)
        if (pids[i] > 0)
            (void)kill(pids[i], SIGKILL);
}

void node_kill_daemons(struct node *node)
{
    pid_t pids[NODE_DAEMONS_MAX];
    daemon_pids(node, NULL, pids);
    node->killed_ms = now_ms();
    kill_pids(pids);
}

void node_kill_all(struct node *node)
{
    pid_t pids[NODE_DAEMONS_MAX];
    node_thaw(node);
    daemon_pids(node, NULL, pids);
    node->killed_ms = now_ms();
    /* Kills the launcher last, but stops it first, so that it restarts nothing: its end asks the
     * daemons to exit cleanly, which a power failure does not do. */
    kill(node->pid, SIGSTOP);
    kill_pids(pids);
    kill(node->pid, SIGKILL);
    waitpid(node->pid, NULL, 0);
    node->pid = 0;
    NODE_WAIT(node, all_gone(pids), 10000);
}

/* The launcher first, because otherwise it would restart the daemons. */
void node_freeze(struct node *node)
{
    node->frozen[0] = node->pid;
    daemon_pids(node, NULL, node->frozen + 1);
    for (int i = 0; i <= NODE_DAEMONS_MAX; i++)
        if (node->frozen[i] > 0)
            (void)kill(node->frozen[i], SIGSTOP);
}

void node_thaw(struct node *node)
{
    for (int i = NODE_DAEMONS_MAX; i >= 0; i--) {
        if (node->frozen[i] > 0)
            (void)kill(node->frozen[i], SIGCONT);
        node->frozen[i] = 0;
    }
}

void node_free(struct node *node)
{
    char output[1024];
    node_thaw(node);
    if (node->pid)
        node_stop(node);
    /* The launcher restarts a daemon that a sanitizer has ended, so clients may not notice it. */
    if (node_log_count(node, "SUMMARY: ", "Sanitizer", NULL) ||
        node_log_count(node, ": runtime error: ", NULL, NULL)) {
        node_print_log(node, 60);
        ck_abort_msg("%s contains the report of a sanitizer", node->log);
    }
    limit_check(node->id, node->log, node->expected_limits);
    if (getenv("CONURE_KEEP"))
        fprintf(stderr, "%s: %s\n", node->id, node->folder);
    else
        (void)run_command(output, sizeof(output), "rm -rf %s", node->folder);
}

unsigned node_log_count(const struct node *node, const char *a, const char *b, const char *c)
{
    char line[2048];
    unsigned count = 0;
    FILE *file = fopen(node->log, "r");
    while (file && fgets(line, sizeof(line), file))
        count += (!a || strstr(line, a)) && (!b || strstr(line, b)) && (!c || strstr(line, c));
    if (file)
        (void)fclose(file);
    return count;
}
