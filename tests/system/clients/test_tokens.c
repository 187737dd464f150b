/* Access tokens on real nodes: a deleted token changes nothing any more, lost ones can be replaced,
 * and secrets do not appear anywhere. */
#include "tests/unit/unit.h"

#include "common/buffer.h"
#include "tests/support/harness/clients.h"
#include "tests/support/harness/cluster.h"
#include "tests/support/harness/raw.h"

#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define NODES 3u
#define WRITERS_MAX 1000u

static struct cluster cluster;

/* Runs the shell on a node as its administrator. */
static int run_admin(unsigned node, char output[8192], const char *words)
{
    return run_command(output, 8192, "env -u CONURE_TOKEN %s --data-dir %s %s",
                       binary("conure-repl"), cluster.nodes[node].data, words);
}

/* Creates a token with these options, and stores its Authorization header. */
static void create_token(unsigned node, const char *id_and_rights, char header[256])
{
    char words[256], output[8192];
    snprintf(words, sizeof(words), "token create %s", id_and_rights);
    ck_assert_msg(!run_admin(node, output, words), "%s", output);
    output[strcspn(output, "\n")] = '\0';
    snprintf(header, 256, "Authorization: Bearer %.200s", output);
}

static int status_by(unsigned node, const char *method, const char *target, const char *body,
                     const char *header)
{
    return session_ask(&cluster.session, node, method, target, body, body ? strlen(body) : 0,
                       header)
        .status;
}

/* Without tokens, the functions of the cluster work again. */
static void delete_last_token(const char *id)
{
    char words[64], output[8192];
    snprintf(words, sizeof(words), "token delete %s", id);
    ck_assert_msg(!run_admin(0, output, words), "%s", output);
    CLUSTER_WAIT(&cluster, status_by(1, "GET", "/status", NULL, NULL) == 200, 10000);
    cluster_wait_same(&cluster, CLUSTER_SETTLE_MS);
}

/* ---- deleting a token while clients write with it ---- */

static char victim[256];
static atomic_bool stops;
static atomic_uint written, refused, others;

static void *write_until_stopped(void *context)
{
    unsigned number = (unsigned)(uintptr_t)context;
    struct client *client = client_new(cluster.nodes[number % NODES].url, 20000);
    char target[64];
    for (unsigned i = 0; !stops; i++) {
        snprintf(target, sizeof(target), "/kv/w/%u/%u", number, i);
        struct answer answer = client_do(client, "PUT", target, "v", 1, victim);
        /* 429: too many clients of this address have already been refused. */
        bool is_refused = answer.status == 401 || answer.status == 429;
        if (answer.status != 200 && !is_refused)
            fprintf(stderr, "%s: %d %s\n", target, answer.status, answer.body);
        *(answer.status == 200 ? &written : is_refused ? &refused : &others) += 1;
        if (is_refused)
            break;
    }
    client_free(client);
    return NULL;
}

/* The newest revision of the keys that begin with w/. */
static uint64_t newest_write(const char *header)
{
    struct answer answer =
        session_ask(&cluster.session, 0, "GET", "/kv?prefix=w/&keys_only=true", NULL, 0, header);
    uint64_t newest = 0;
    ck_assert_int_eq(answer.status, 200);
    for (const char *at = answer.body; (at = strstr(at, "\"key\":")); at++) {
        uint64_t revision = strtoull(strstr(at, "\"revision\":") + 11, NULL, 10);
        newest = revision > newest ? revision : newest;
    }
    return newest;
}

START_TEST(test_tokens_deleted_ones_write_nothing)
{
    static pthread_t threads[WRITERS_MAX];
    unsigned count = getenv("CONURE_NIGHTLY") ? WRITERS_MAX : 24;
    char admin[256];
    pthread_attr_t small;
    cluster_make(&cluster, &(struct cluster_options){.count = NODES});
    cluster_expect_limits(&cluster, "wrong_tokens");
    create_token(1, "admin --all", admin);
    create_token(2, "victim --write w/", victim);
    CLUSTER_WAIT(&cluster, status_by(0, "PUT", "/kv/w/0", "v", victim) == 200, 10000);
    CLUSTER_WAIT(&cluster, status_by(1, "PUT", "/kv/w/0", "v", victim) == 200, 10000);
    (void)pthread_attr_init(&small);
    (void)pthread_attr_setstacksize(&small, 256 << 10);
    for (unsigned i = 0; i < count; i++)
        ck_assert_int_eq(
            pthread_create(&threads[i], &small, write_until_stopped, (void *)(uintptr_t)i), 0);
    CLUSTER_WAIT(&cluster, written > 20 * count, 60000);
    struct answer answer =
        session_ask(&cluster.session, 1, "DELETE", "/tokens/victim", NULL, 0, admin);
    ck_assert_int_eq(answer.status, 200);
    uint64_t deleted = strtoull(answer.revision, NULL, 10);
    CLUSTER_WAIT(&cluster, refused >= count, 30000);
    stops = true;
    for (unsigned i = 0; i < count; i++)
        (void)pthread_join(threads[i], NULL);
    uint64_t newest = newest_write(admin);
    fprintf(stderr, "%u clients: %u writes, the last at revision %llu, deleted at %llu\n", count,
            written, (unsigned long long)newest, (unsigned long long)deleted);
    ck_assert_uint_lt(newest, deleted);
    ck_assert_uint_eq(others, 0);
    delete_last_token("admin");
    cluster_free(&cluster);
}
END_TEST

/* ---- losing all tokens ---- */

static void assert_absent(const char *secret, const char *what, const char *where)
{
    char output[8192];
    int code = run_command(output, sizeof(output), "grep -raF -e %s %s", secret, where);
    ck_assert_msg(code == 1, "%s: %s", what, output);
}

START_TEST(test_tokens_lost_ones_are_replaced)
{
    char lost[256], found[256], output[8192], path[160], where[1024];
    cluster_make(&cluster, &(struct cluster_options){.count = NODES});
    create_token(2, "admin --all", lost);
    ck_assert_int_eq(status_by(0, "GET", "/kv/a", NULL, NULL), 401);
    for (unsigned i = 0; i < NODES; i++)
        ck_assert_int_eq(run_admin(i, output, "put a 1"), 0);
    create_token(1, "new --all", found);
    ck_assert_int_eq(run_admin(1, output, "token delete admin"), 0);
    ck_assert_int_eq(status_by(1, "GET", "/kv/a", NULL, lost), 401);
    ck_assert_int_eq(status_by(1, "GET", "/kv/a", NULL, found), 200);
    ck_assert_int_eq(run_admin(1, output, "token list"), 0);
    ck_assert_str_eq(output, "new --read \"\" --write \"\" --cluster --tokens\n");
    /* The shell reads the token from a file, which an editor may have saved, or the environment. */
    const char *token = strstr(found, "conure_"), *secret = token + strlen(token) - 43;
    snprintf(path, sizeof(path), "%s/token", cluster.nodes[0].folder);
    FILE *file = fopen(path, "w");
    fprintf(file, "\xef\xbb\xbf%s \r\n", token);
    ck_assert_int_eq(fclose(file), 0);
    ck_assert_int_eq(run_command(output, sizeof(output), "%s --server %s --token-file %s get a",
                                 binary("conure-repl"), cluster.nodes[1].url, path),
                     0);
    ck_assert_int_eq(setenv("CONURE_TOKEN", token, 1), 0);
    ck_assert_int_eq(run_command(output, sizeof(output), "%s --server %s get a",
                                 binary("conure-repl"), cluster.nodes[1].url),
                     0);
    ck_assert_int_eq(unsetenv("CONURE_TOKEN"), 0);
    ck_assert_int_eq(remove(path), 0);
    snprintf(where, sizeof(where), "%s %s %s", cluster.nodes[0].folder, cluster.nodes[1].folder,
             cluster.nodes[2].folder);
    delete_last_token("new");
    for (unsigned i = 0; i < NODES; i++)
        node_stop(&cluster.nodes[i]);
    assert_absent(secret, "the secret is in a file", where);
    cluster_free(&cluster);
}
END_TEST

/* ---- watches ---- */

struct watcher {
    pthread_t thread;
    unsigned node;
    const char *header;
    int status;
};

static void *watch_until_end(void *context)
{
    struct watcher *watcher = context;
    struct client *client = client_new(cluster.nodes[watcher->node].url, 60000);
    watcher->status = client_do(client, "GET", "/watch", NULL, 0, watcher->header).status;
    client_free(client);
    return NULL;
}

static unsigned watches_of(unsigned node)
{
    char output[8192];
    (void)run_command(output, sizeof(output),
                      "curl -s --unix-socket %s/run/admin.sock localhost/metrics | grep "
                      "'^conure_http_watches '",
                      cluster.nodes[node].data);
    const char *number = strchr(output, ' ');
    return number ? (unsigned)strtoul(number, NULL, 10) : 0;
}

/* The answers end on all nodes when the first token is created, and when the client's token is
 * deleted. */
START_TEST(test_tokens_end_watches)
{
    struct watcher watchers[2 * NODES];
    char reader[256], output[8192];
    cluster_make(&cluster, &(struct cluster_options){.count = NODES});
    for (unsigned i = 0; i < 2 * NODES; i++) {
        if (i == NODES)
            create_token(0, "reader --read \"\"", reader);
        watchers[i] = (struct watcher){.node = i % NODES, .header = i < NODES ? NULL : reader};
        if (i >= NODES)
            CLUSTER_WAIT(&cluster, status_by(i % NODES, "GET", "/", NULL, reader) == 200, 10000);
        ck_assert_int_eq(pthread_create(&watchers[i].thread, NULL, watch_until_end, &watchers[i]),
                         0);
        CLUSTER_WAIT(&cluster, watches_of(i % NODES) == 1, 10000);
    }
    for (unsigned i = 0; i < NODES; i++)
        ck_assert_int_eq(pthread_join(watchers[i].thread, NULL), 0);
    ck_assert_msg(!run_admin(1, output, "token delete reader"), "%s", output);
    for (unsigned i = NODES; i < 2 * NODES; i++)
        ck_assert_int_eq(pthread_join(watchers[i].thread, NULL), 0);
    for (unsigned i = 0; i < 2 * NODES; i++)
        ck_assert_int_eq(watchers[i].status, 200);
    cluster_free(&cluster);
}
END_TEST

/* ---- nodes that are behind ---- */

/* storaged of one node does not run while the first token is created. So its httpd still accepts
 * requests without a token, but they must neither change nor return anything. */
START_TEST(test_tokens_protect_a_node_that_is_behind)
{
    char header[256], body[128], answer[1024] = "";
    cluster_make(&cluster, &(struct cluster_options){.count = NODES});
    unsigned leader = cluster_wait_leader(&cluster, CLUSTER_NONE, CLUSTER_SETTLE_MS);
    unsigned other = (leader + 1) % NODES, behind = (leader + 2) % NODES;
    ck_assert_int_eq(status_by(leader, "PUT", "/kv/a", "secret", NULL), 200);
    cluster_wait_same(&cluster, CLUSTER_SETTLE_MS);
    pid_t storaged = node_daemon_pid(&cluster.nodes[behind], "storaged");
    ck_assert_int_eq(kill(storaged, SIGSTOP), 0);
    create_token(leader, "admin --all", header);
    snprintf(body, sizeof(body), "{\"ID\":\"%s\"}", cluster.nodes[other].id);
    ck_assert_int_eq(status_by(behind, "POST", "/remove", body, NULL), 401);
    ck_assert_int_eq(status_by(behind, "POST", "/transfer", body, NULL), 401);
    int fd = raw_connect(&cluster.nodes[behind], 0);
    raw_send(fd, "GET /kv/a HTTP/1.1\r\nHost: localhost\r\n\r\n");
    /* Then httpd has received the request, too, and waits for storaged. */
    ck_assert_int_eq(status_by(behind, "GET", "/livez", NULL, NULL), 200);
    ck_assert_int_eq(kill(storaged, SIGCONT), 0);
    ck_assert_int_gt(recv(fd, answer, sizeof(answer) - 1, 0), 0);
    ck_assert_msg(!strncmp(answer, "HTTP/1.1 401", 12), "%s", answer);
    close(fd);
    delete_last_token("admin");
    cluster_free(&cluster);
}
END_TEST

/* ---- other machines ---- */

/* An address of this machine that is not a loopback address stands for another machine. */
START_TEST(test_tokens_other_machines_need_one)
{
    struct node node;
    char output[8192], url[64];
    if (!network_enter())
        return;
    ck_assert_int_eq(run_command(output, sizeof(output),
                                 "PATH=$PATH:/usr/sbin:/sbin ip addr add 10.77.0.1 dev lo"),
                     0);
    node_new_with(&node, &(struct node_options){.http_addr = ":8081", .http_port = 8081});
    node_start(&node);
    snprintf(url, sizeof(url), "http://10.77.0.1:%u", node.http_port);
    struct client *far = client_new(url, 10000), *near = client_new(node.url, 10000);
    ck_assert_int_eq(client_do(near, "PUT", "/kv/a", "v", 1, NULL).status, 200);
    ck_assert_int_eq(client_do(far, "GET", "/livez", NULL, 0, NULL).status, 200);
    ck_assert_int_eq(client_do(far, "GET", "/kv/a", NULL, 0, NULL).status, 403);
    ck_assert_int_eq(client_do(far, "POST", "/join", "{}", 2, NULL).status, 403);
    ck_assert_int_eq(run_command(output, sizeof(output), "%s --data-dir %s token create ci --all",
                                 binary("conure-repl"), node.data),
                     0);
    char header[256];
    output[strcspn(output, "\n")] = '\0';
    snprintf(header, sizeof(header), "Authorization: Bearer %.200s", output);
    ck_assert_int_eq(client_do(near, "GET", "/kv/a", NULL, 0, header).status, 200);
    struct answer answer = client_do(far, "GET", "/kv/a", NULL, 0, header);
    ck_assert_int_eq(answer.status, 403);
    ck_assert_ptr_nonnull(strstr(answer.body, "https"));
    node_stop(&node);
    node_configure(&node, "insecure: true\n");
    node_start(&node);
    ck_assert_int_eq(client_do(far, "GET", "/kv/a", NULL, 0, header).status, 200);
    ck_assert_int_eq(client_do(far, "GET", "/kv/a", NULL, 0, NULL).status, 401);
    NODE_WAIT(&node, node_log_count(&node, "event=insecure", NULL, NULL) >= 1, TIMING_PATIENCE_MS);
    client_free(far);
    client_free(near);
    node_free(&node);
}
END_TEST

/* ---- guessing ---- */

#define GUESSERS 100u
#define GUESSES_AT_ONCE 100u
#define ASKS_MAX 100000u

static struct node guessed;
static atomic_bool guesses_end;

static void await_refusals(int fd)
{
    static const char answer[] = "HTTP/1.1 4"; /* 401, then 429 */
    static char text[GUESSES_AT_ONCE * 1024];
    size_t length = 0;
    for (unsigned answers = 0; answers < GUESSES_AT_ONCE;) {
        ssize_t more = recv(fd, text + length, sizeof(text) - 1 - length, 0);
        ck_assert_int_gt(more, 0);
        text[length += (size_t)more] = '\0';
        answers = 0;
        for (const char *at = text; (at = strstr(at, answer)); at++)
            answers++;
    }
}

/* Sends wrong tokens from another address, as fast as the node answers. A connection gets one refusal
 * in each HTTPD_REFRESH_PACE_MS, so a flood needs many. */
static void *guess(void *context)
{
    struct buffer requests = {0};
    unsigned count = *(unsigned *)context;
    int fds[GUESSERS];
    for (unsigned i = 0; i < GUESSERS; i++)
        fds[i] = raw_connect_from(&guessed, 9, 0);
    for (unsigned i = 0; i < GUESSES_AT_ONCE; i++)
        buffer_printf(&requests,
                      "GET /kv/a HTTP/1.1\r\nHost: localhost\r\n"
                      "Authorization: Bearer conure_admin_%043u\r\n\r\n",
                      i);
    buffer_append(&requests, "", 1);
    for (unsigned sent = 0; sent < count; sent += GUESSERS * GUESSES_AT_ONCE) {
        for (unsigned i = 0; i < GUESSERS; i++)
            raw_send(fds[i], (const char *)requests.bytes);
        for (unsigned i = 0; i < GUESSERS; i++)
            await_refusals(fds[i]);
    }
    for (unsigned i = 0; i < GUESSERS; i++)
        close(fds[i]);
    buffer_free(&requests);
    guesses_end = true;
    return NULL;
}

static int compare(const void *a, const void *b)
{
    uint64_t one = *(const uint64_t *)a, other = *(const uint64_t *)b;
    return one < other ? -1 : one > other;
}

/* How many microseconds 99 % of the reads took. */
static unsigned ask_until(struct client *client, const char *header, const atomic_bool *ends,
                          unsigned count_min)
{
    static uint64_t took_ns[ASKS_MAX];
    unsigned count = 0;
    for (; count < ASKS_MAX && (count < count_min || (ends && !*ends)); count++) {
        uint64_t begin_ns = clients_now_ns();
        ck_assert_int_eq(client_do(client, "GET", "/kv/a", NULL, 0, header).status, 200);
        took_ns[count] = clients_now_ns() - begin_ns;
    }
    qsort(took_ns, count, sizeof(*took_ns), compare);
    return (unsigned)(took_ns[count * 99 / 100] / 1000);
}

START_TEST(test_tokens_wrong_ones_do_not_slow_down_other_clients)
{
    unsigned count = getenv("CONURE_NIGHTLY") ? 100000 : 10000;
    char output[8192], header[256];
    pthread_t thread;
    node_new(&guessed, NULL);
    node_expect_limits(&guessed, "wrong_tokens");
    node_start(&guessed);
    int code = run_command(output, sizeof(output), "%s --data-dir %s token create admin --all",
                           binary("conure-repl"), guessed.data);
    ck_assert_int_eq(code, 0);
    output[strcspn(output, "\n")] = '\0';
    snprintf(header, sizeof(header), "Authorization: Bearer %.200s", output);
    struct client *client = client_new(guessed.url, 10000);
    ck_assert_int_eq(client_do(client, "PUT", "/kv/a", "v", 1, header).status, 200);
    unsigned before_us = ask_until(client, header, NULL, 500);
    ck_assert_int_eq(pthread_create(&thread, NULL, guess, &count), 0);
    unsigned during_us = ask_until(client, header, &guesses_end, 100);
    (void)pthread_join(thread, NULL);
    fprintf(stderr, "%u wrong tokens: 99 %% of reads within %u us, before %u us\n", count,
            during_us, before_us);
    TIMING_BOUND(during_us, <, 10 * before_us + 50000);
    client_free(client);
    node_free(&guessed);
}
END_TEST

UNIT_MAIN("tokens", test_tokens_deleted_ones_write_nothing, test_tokens_lost_ones_are_replaced,
          test_tokens_end_watches, test_tokens_protect_a_node_that_is_behind,
          test_tokens_other_machines_need_one,
          test_tokens_wrong_ones_do_not_slow_down_other_clients)
