/* This release and the previous one in one cluster, while clients record every request and answer:
 * all nodes are upgraded and downgraded one at a time, and so are the daemons of one node. Nothing
 * fails or gets lost, and all nodes keep the same state.
 *
 * previous_release.sh builds the previous release and sets $CONURE_PREVIOUS to its folder. */
#include "tests/unit/unit.h"

#include "proto/hello.h"
#include "tests/integration/cluster/upgrade_reads.h"
#include "tests/integration/cluster/upgrade_status.h"
#include "tests/integration/cluster/upgrade_work.h"
#include "tests/integration/lib/chaos.h"
#include "tests/integration/lib/clients.h"
#include "tests/integration/lib/cluster.h"
#include "tests/integration/lib/fill.h"

#include <inttypes.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define NODES 3u
#define JOINER NODES
#define WRITER_PAUSE_MS 10u
#define SERVES_MS_MAX 5000u /* after a node or a daemon was replaced */

static const char *const programs[] = {"conure-launch", "conure-storaged", "conure-raftd",
                                       "conure-httpd", "conure-etcdd"};
#define PROGRAMS (sizeof(programs) / sizeof(*programs))
#define DAEMONS (PROGRAMS - 1)
#define COMBINATIONS (1u << DAEMONS)

static const char *this_release(void)
{
    return getenv("CONURE_BIN");
}

static const char *previous_release(void)
{
    const char *folder = getenv("CONURE_PREVIOUS");
    ck_assert_msg(folder != NULL, "run this test with previous_release.sh");
    return folder;
}

static const char *name_of(const char *release)
{
    return release == this_release() ? "this release" : "the previous release";
}

/* ---- replacing programs ---- */

/* Like a package: a process that is running keeps the old file. */
static void install(const struct node *node, const char *program, const char *release)
{
    char output[512];
    int code = run_command(output, sizeof(output), "cp %s/%s %s/new && mv %s/new %s/%s", release,
                           program, node->programs, node->programs, node->programs, program);
    ck_assert_msg(code == 0, "%s", output);
}

static void install_all(const struct node *node, const char *release)
{
    for (unsigned i = 0; i < PROGRAMS; i++)
        install(node, programs[i], release);
    install(node, "conure-admin", release);
}

/* The node gets programs of its own. It must not run yet. */
static void install_first(struct node *node, const char *release)
{
    char output[512];
    snprintf(node->programs, sizeof(node->programs), "%s/programs", node->folder);
    ck_assert_int_eq(run_command(output, sizeof(output), "mkdir -p %s", node->programs), 0);
    install_all(node, release);
}

static void replace_node(struct cluster *cluster, unsigned node, const char *release)
{
    fprintf(stderr, "%s: %s\n", cluster->nodes[node].id, name_of(release));
    install_all(&cluster->nodes[node], release);
    node_stop(&cluster->nodes[node]);
    node_start(&cluster->nodes[node]);
    CLUSTER_WAIT(cluster, cluster_is_led(cluster), CLUSTER_SETTLE_MS);
}

/* ---- programs written for etcd ---- */

/* Returns the status. A response with 200 must contain the text. Keys and values are in base64. */
static int etcd_call(const struct node *node, const char *method, const char *body,
                     const char *text)
{
    char target[64];
    struct client *client = client_new(node->etcd_url, CLUSTER_SETTLE_MS);
    snprintf(target, sizeof(target), "/v3/%s", method);
    struct answer answer = client_do(client, "POST", target, body, strlen(body), NULL);
    bool is_right = answer.status == 200 ? strstr(answer.body, text) != NULL
                                         : !answer.status || answer.status >= 503;
    if (!is_right)
        ck_abort_msg("%s %s through %s: %d %s", method, body, node->id, answer.status, answer.body);
    client_free(client);
    return answer.status;
}

/* A client that runs while programs are replaced. It creates one key after the other, and reads each through the next node. */
static struct {
    pthread_t thread;
    atomic_bool is_stopping;
    unsigned keys, reads;
} writer;

static void *write_and_read(void *context)
{
    const struct node *nodes = context;
    char key[32], value[32], body[80];
    bool is_written = false;
    for (unsigned turn = 0; !is_written || !writer.is_stopping; turn++) {
        usleep(WRITER_PAUSE_MS * 1000);
        /* Eight digits are valid base64. */
        snprintf(key, sizeof(key), "\"key\":\"etcd%08u\"", writer.keys);
        snprintf(value, sizeof(value), "\"value\":\"%08u\"", writer.keys);
        snprintf(body, sizeof(body), "{%s,%s}", key, value);
        is_written = etcd_call(&nodes[turn % NODES], "kv/put", body, "revision") == 200;
        if (!is_written)
            continue;
        writer.keys++;
        snprintf(body, sizeof(body), "{%s}", key);
        writer.reads += etcd_call(&nodes[(turn + 1) % NODES], "kv/range", body, value) == 200;
    }
    return NULL;
}

static void writer_start(struct cluster *cluster)
{
    memset(&writer, 0, sizeof(writer));
    ck_assert_int_eq(pthread_create(&writer.thread, NULL, write_and_read, cluster->nodes), 0);
}

static void writer_finish(struct cluster *cluster)
{
    const char *all = "{\"key\":\"etcd\",\"range_end\":\"etce\",\"count_only\":true}";
    char count[32];
    writer.is_stopping = true;
    ck_assert_int_eq(pthread_join(writer.thread, NULL), 0);
    fprintf(stderr, "through etcd's API: %u writes, %u reads\n", writer.keys, writer.reads);
    ck_assert_uint_gt(writer.reads, 0);
    snprintf(count, sizeof(count), "\"count\":\"%u\"", writer.keys);
    for (unsigned i = 0; i < NODES; i++)
        CLUSTER_WAIT(cluster, etcd_call(&cluster->nodes[i], "kv/range", all, count) == 200,
                     SERVES_MS_MAX);
}

/* ---- using the cluster ---- */

/* Requests that together use all kinds of commands. %u is replaced by a number that is never
 * repeated. Access tokens are missing, because from then on all clients would need one. */
static const struct {
    const char *method, *target, *body, *header;
} requests[] = {
    {"PUT", "/kv/use/%u", "1", NULL},
    {"PUT", "/kv/use/%u?ttl=1s", "1", NULL},
    {"PUT", "/kv/same", "1", NULL},
    {"DELETE", "/kv/same", NULL, NULL},
    {"POST", "/leases?ttl=1s", NULL, NULL},
    {"POST", "/locks/%u?ttl=1s", NULL, NULL},
    {"POST", "/txn",
     "{\"then\":[{\"put\":{\"key\":\"t\",\"value\":\"%u\"}},{\"get\":{\"key\":\"t\"}}]}",
     "Idempotency-Key: use-%u"},
    {"GET", "/kv?prefix=use/&limit=10", NULL, NULL},
    {"GET", "/kv/t?versions=true", NULL, NULL},
    {"GET", "/raft/config", NULL, NULL},
};
#define REQUESTS (sizeof(requests) / sizeof(*requests))

/* Replaces %u. */
static const char *numbered(const char *text, unsigned number)
{
    static char texts[3][160];
    static unsigned next;
    if (!text)
        return NULL;
    char *into = texts[next++ % 3];
    const char *at = strstr(text, "%u");
    if (at)
        snprintf(into, sizeof(texts[0]), "%.*s%u%s", (int)(at - text), text, number, at + 2);
    else
        snprintf(into, sizeof(texts[0]), "%s", text);
    return into;
}

static bool succeeds(struct cluster *cluster, unsigned via, unsigned request)
{
    static unsigned number;
    number++;
    const char *body = numbered(requests[request].body, number);
    struct answer answer =
        session_do(&cluster->session, via, requests[request].method,
                   numbered(requests[request].target, number), body, body ? strlen(body) : 0,
                   numbered(requests[request].header, number));
    if (answer.status != 200)
        fprintf(stderr, "%s %s through %s: %d %s\n", requests[request].method,
                requests[request].target, cluster->nodes[via].id, answer.status, answer.body);
    /* After a change of the leader, it may be unknown whether a write was carried out. */
    CLUSTER_CHECK(cluster, answer.status == 200 || answer.status >= 503 || !answer.status);
    return answer.status == 200;
}

#define PUT_E "{\"key\":\"ZQ==\",\"value\":\"MQ==\"}"
#define GET_E "{\"key\":\"ZQ==\"}"

/* The same for etcd's API, with a part of the response. */
static const struct {
    const char *method, *body, *text;
} calls[] = {
    {"kv/put", PUT_E, "revision"},
    {"kv/range", GET_E, "\"value\":\"MQ==\""},
    {"kv/txn", "{\"success\":[{\"request_range\":" GET_E "},{\"request_put\":" PUT_E "}]}",
     "\"value\":\"MQ==\""},
    {"kv/range", "{\"key\":\"ZQ==\",\"range_end\":\"ZQE=\"}", "\"value\":\"MQ==\""},
    {"kv/deleterange", GET_E, "revision"},
    {"lease/grant", "{\"TTL\":2,\"ID\":\"7000000000%u\"}", "\"ID\":\"7000000000"},
    {"lease/keepalive", "{\"ID\":\"5\"}", "\"ID\":\"5\""},
    {"lease/leases", "{}", "revision"},
    {"cluster/member/list", "{}", "node3"},
    {"maintenance/status", "{}", "dbSize"},
};
#define CALLS (sizeof(calls) / sizeof(*calls))

static bool call_succeeds(const struct node *node, unsigned call)
{
    static unsigned number;
    return etcd_call(node, calls[call].method, numbered(calls[call].body, ++number),
                     calls[call].text) == 200;
}

static void make_leader(struct cluster *cluster, unsigned node)
{
    const char *id = cluster->nodes[node].id;
    CLUSTER_WAIT(cluster, cluster_post_id(cluster, node, "/transfer", id).status == 200,
                 CLUSTER_SETTLE_MS);
}

/* Every node leads once, and receives each of the requests. */
static void use(struct cluster *cluster)
{
    for (unsigned leader = 0; leader < NODES; leader++) {
        make_leader(cluster, leader);
        for (unsigned i = 0; i < NODES * REQUESTS; i++)
            CLUSTER_WAIT(cluster, succeeds(cluster, i / REQUESTS, i % REQUESTS), SERVES_MS_MAX);
        for (unsigned i = 0; i < NODES * CALLS; i++)
            CLUSTER_WAIT(cluster, call_succeeds(&cluster->nodes[i / CALLS], i % CALLS),
                         SERVES_MS_MAX);
        work_use(cluster, NODES);
    }
}

/* The node joins with an empty disk, gets the state as a snapshot, and leaves. */
static void join_by_snapshot(struct cluster *cluster, const struct fill *fill, const char *release)
{
    struct node *joiner = &cluster->nodes[JOINER];
    fprintf(stderr, "%s joins: %s\n", joiner->id, name_of(release));
    install_first(joiner, release);
    node_start(joiner);
    cluster_join(cluster, JOINER);
    CLUSTER_WAIT(cluster, cluster_has_voters(cluster, NODES + 1), CLUSTER_SETTLE_MS);
    CLUSTER_CHECK(cluster, stats_figure(&cluster->pages, JOINER, "last_snapshot_index") > 0);
    fill_check(cluster, fill, JOINER, fill->count / 100 + 1);
    ck_assert_int_eq(cluster_post_id(cluster, 0, "/remove", joiner->id).status, 200);
    node_stop(joiner);
    node_wipe(joiner);
}

/* ---- the tests ---- */

static const struct cluster_options options = {
    .count = NODES, .has_network = true, .has_etcd = true, .more = "follower_mode: forward\n"};

/* The previous release creates the cluster, because others cannot return to it. */
static struct clients *start(struct cluster *cluster)
{
    cluster_new(cluster, &options);
    for (unsigned i = 0; i < NODES; i++)
        install_first(&cluster->nodes[i], previous_release());
    cluster_start(cluster);
    work_prepare(cluster);
    writer_start(cluster);
    return clients_start(cluster, &(struct clients_options){.nodes = NODES, .seed = now_ms()});
}

static void finish(struct cluster *cluster, struct clients *clients, uint64_t began_ns)
{
    clients_stop(clients);
    CLUSTER_WAIT(cluster, cluster_is_led(cluster), CLUSTER_SETTLE_MS);
    clients_read_all(clients);
    unsigned gap_ms = clients_longest_gap_ms(clients, began_ns, clients_now_ns());
    fprintf(stderr, "longest time without a write: %u ms\n", gap_ms);
    clients_check(clients);
    writer_finish(cluster);
    /* Nothing has ended the way back. */
    CLUSTER_CHECK(cluster, !cluster_log_count(cluster, "event=release_required", NULL, NULL));
    cluster_wait_same(cluster, CLUSTER_SETTLE_MS);
    cluster_check_logs(cluster);
    ck_assert_uint_lt(gap_ms, SERVES_MS_MAX);
    clients_free(clients);
    cluster_free(cluster);
}

START_TEST(test_upgrade_nodes_one_at_a_time_and_back)
{
    static struct cluster cluster;
    const struct fill fill = {.count = 50000, .value_bytes = 500};
    struct clients *clients = start(&cluster);
    uint64_t began_ns = clients_now_ns();
    fill_put(&cluster, &fill);
    ck_assert_uint_eq(cluster_add(&cluster, NULL), JOINER);
    for (unsigned i = 0; i < NODES; i++) {
        replace_node(&cluster, i, this_release());
        use(&cluster);
    }
    join_by_snapshot(&cluster, &fill, previous_release());
    for (unsigned i = 0; i < NODES; i++) {
        replace_node(&cluster, i, previous_release());
        use(&cluster);
    }
    join_by_snapshot(&cluster, &fill, this_release());
    finish(&cluster, clients, began_ns);
}
END_TEST

static bool sends_backup(struct cluster *cluster)
{
    return session_ask(&cluster->session, 0, "GET", "/backup", NULL, 0, NULL).status == 200;
}

/* The programs of the first node take all combinations of the two releases. */
START_TEST(test_upgrade_daemons_one_at_a_time)
{
    static struct cluster cluster;
    struct clients *clients = start(&cluster);
    uint64_t began_ns = clients_now_ns();
    for (unsigned i = 0; i < NODES; i++)
        replace_node(&cluster, i, this_release());
    struct node *node = &cluster.nodes[0];
    const char *releases[] = {this_release(), previous_release()};
    unsigned old_daemons = 0;
    for (unsigned step = 1; step <= 2 * COMBINATIONS; step++) {
        /* In a Gray code, each step changes one bit. */
        unsigned daemon = step % COMBINATIONS ? (unsigned)__builtin_ctz(step) : DAEMONS - 1;
        const char *program = programs[daemon + 1];
        old_daemons ^= 1u << daemon;
        const char *release = releases[old_daemons >> daemon & 1];
        fprintf(stderr, "%s: %s\n", program, name_of(release));
        install(node, program, release);
        node_kill_daemon(node, program + strlen("conure-"));
        CLUSTER_WAIT(&cluster, cluster_is_led(&cluster), CLUSTER_SETTLE_MS);
        use(&cluster);
        CLUSTER_CHECK(&cluster, sends_backup(&cluster));
        if (step != COMBINATIONS)
            continue;
        install(node, programs[0], previous_release());
        node_stop(node);
        node_start(node);
    }
    finish(&cluster, clients, began_ns);
}
END_TEST

/* First the front ends are newer than storaged, then older, and then all are new. */
START_TEST(test_upgrade_reads_are_the_same_with_mixed_daemons)
{
    static struct cluster cluster;
    struct node *node = &cluster.nodes[0];
    cluster_new(&cluster, &(struct cluster_options){.count = 1, .has_etcd = true});
    install_first(node, previous_release());
    cluster_start(&cluster);
    reads_record(&cluster);
    for (unsigned is_new = 1; is_new <= 3; is_new++) {
        node_stop(node);
        install(node, "conure-httpd", is_new & 1 ? this_release() : previous_release());
        install(node, "conure-etcdd", is_new & 1 ? this_release() : previous_release());
        install(node, "conure-storaged", is_new & 2 ? this_release() : previous_release());
        node_start(node);
        CLUSTER_WAIT(&cluster, cluster_is_led(&cluster), CLUSTER_SETTLE_MS);
        CLUSTER_WAIT(&cluster, etcd_call(node, "kv/range", GET_E, "revision") == 200,
                     SERVES_MS_MAX);
        reads_compare(&cluster);
    }
    cluster_check_logs(&cluster);
    cluster_free(&cluster);
}
END_TEST

START_TEST(test_upgrade_status_is_complete_with_mixed_daemons)
{
    static struct cluster cluster;
    struct node *node = &cluster.nodes[0];
    char more[128];
    cluster_new(&cluster, &(struct cluster_options){.count = NODES, .has_etcd = true});
    snprintf(more, sizeof(more), "backup_dir: %s/backups\n", node->folder);
    node_configure(node, more);
    ck_assert_int_eq(run_command(more, sizeof(more), "mkdir %s/backups", node->folder), 0);
    for (unsigned i = 0; i < NODES; i++)
        install_first(&cluster.nodes[i], previous_release());
    cluster_start(&cluster);
    unsigned new_daemons = 0;
    for (unsigned step = 1; step < COMBINATIONS; step++) {
        unsigned daemon = (unsigned)__builtin_ctz(step); /* a Gray code */
        const char *program = programs[daemon + 1];
        new_daemons ^= 1u << daemon;
        const char *release = new_daemons >> daemon & 1 ? this_release() : previous_release();
        fprintf(stderr, "%s: %s\n", program, name_of(release));
        install(node, program, release);
        node_kill_daemon(node, program + strlen("conure-"));
        CLUSTER_WAIT(&cluster, cluster_takes_a_write(&cluster, 0), CLUSTER_SETTLE_MS);
        status_pages_check(&cluster);
        CLUSTER_WAIT(&cluster, etcd_call(node, "maintenance/status", "{}", "\"dbSize\"") == 200,
                     SERVES_MS_MAX);
    }
    CLUSTER_CHECK(&cluster, !cluster_log_count(&cluster, "message_refused", NULL, NULL));
    cluster_free(&cluster);
}
END_TEST

/* Runs the shell at each node, which uses further requests: tokens, for example, cannot be used while
 * other clients have none. */
static void run_shell(struct cluster *cluster, unsigned leader)
{
    static const char *const commands[] = {
        "put shell/a 1",
        "put shell/a 2 --ttl 60s",
        "log shell/a",
        "revert shell/a",
        "scan shell/",
        "lock shell --ttl 5s --wait 5s -- true",
        "members",
        "token create shell --all",
        "put shell/b 3",
        "token delete shell",
        "delete shell/ --prefix",
    };
    char output[4096];
    for (unsigned i = 0; i < NODES * sizeof(commands) / sizeof(*commands); i++) {
        const char *command = commands[i / NODES];
        const struct node *node = &cluster->nodes[i % NODES];
        if (strstr(command, "token") && i % NODES != leader)
            continue; /* there is only one token with this name */
        int code = run_command(output, sizeof(output), "%s --data-dir %s %s", binary("conure-repl"),
                               node->data, command);
        if (code)
            fprintf(stderr, "%s: %s: %s\n", node->id, command, output);
        CLUSTER_CHECK(cluster, code == 0);
    }
}

START_TEST(test_upgrade_shell_in_a_mixed_cluster)
{
    static struct cluster cluster;
    cluster_new(&cluster, &options);
    install_first(&cluster.nodes[0], previous_release());
    cluster_start(&cluster);
    for (unsigned leader = 0; leader < NODES; leader++) {
        make_leader(&cluster, leader);
        run_shell(&cluster, leader);
        cluster_wait_same(&cluster, CLUSTER_SETTLE_MS);
    }
    cluster_check_logs(&cluster);
    cluster_free(&cluster);
}
END_TEST

/* ---- the end of the way back ---- */

static unsigned required_count(const struct cluster *cluster, unsigned messages)
{
    char text[32];
    snprintf(text, sizeof(text), "messages=%u ", messages);
    return cluster_log_count(cluster, "event=release_required", text, NULL);
}

static int finish_upgrade(struct cluster *cluster, unsigned via)
{
    return session_do(&cluster->session, via, "POST", "/finish-upgrade", NULL, 0, NULL).status;
}

/* A command of this release is refused while a node is older, also if that node leads. After it was
 * applied, a node cannot return to the previous release, and has changed nothing when it is
 * upgraded again. */
START_TEST(test_upgrade_new_command_needs_all_nodes_and_ends_downgrades)
{
    static struct cluster cluster;
    struct node *older = &cluster.nodes[0];
    cluster_new(&cluster, &options);
    for (unsigned i = 0; i < NODES; i++)
        install_first(&cluster.nodes[i], i ? this_release() : previous_release());
    cluster_start(&cluster);
    work_prepare(&cluster);
    for (unsigned leader = 0; leader < NODES; leader++) {
        make_leader(&cluster, leader);
        CLUSTER_WAIT(&cluster, cluster_proposes(&cluster, 1, COUNT_VERSIONS, "bad_request"),
                     SERVES_MS_MAX);
        CLUSTER_WAIT(&cluster, finish_upgrade(&cluster, 1) == 409, SERVES_MS_MAX);
        /* The older node finishes only the upgrade to its own release. */
        CLUSTER_WAIT(&cluster, finish_upgrade(&cluster, 0) == 200, SERVES_MS_MAX);
    }
    ck_assert_uint_eq(required_count(&cluster, MESSAGES_VERSION), 0);
    replace_node(&cluster, 0, this_release());
    CLUSTER_WAIT(&cluster, cluster_proposes(&cluster, 1, COUNT_VERSIONS, "ok"), SERVES_MS_MAX);
    use(&cluster);
    node_stop(older);
    install_all(older, previous_release());
    node_launch(older);
    CLUSTER_WAIT(&cluster, node_log_count(older, "has format version 5", NULL, NULL) > 0,
                 CLUSTER_SETTLE_MS);
    CLUSTER_WAIT(&cluster, cluster_takes_a_write(&cluster, 1), SERVES_MS_MAX);
    CLUSTER_WAIT(
        &cluster,
        session_do(&cluster.session, 1, "DELETE", "/kv?prefix=use/", NULL, 0, NULL).status == 200,
        SERVES_MS_MAX);
    CLUSTER_CHECK(&cluster, !node_is_ready(older));
    node_kill_all(older);
    install_all(older, this_release());
    node_start(older);
    use(&cluster);
    cluster_wait_same(&cluster, CLUSTER_SETTLE_MS);
    cluster_free(&cluster);
}
END_TEST

static void check_entries_of_delete(struct cluster *cluster, unsigned via, uint64_t expected)
{
    ck_assert_uint_eq(work_entries_of_delete(cluster, via, false), expected);
    ck_assert_uint_eq(work_entries_of_delete(cluster, via, true), expected);
}

/* A large delete takes a second entry only if the first one had a work limit. */
START_TEST(test_upgrade_work_limits_begin_when_it_is_finished)
{
    static struct cluster cluster;
    struct cluster_options patient = options;
    patient.more = "follower_mode: forward\n" CLUSTER_PATIENT;
    cluster_new(&cluster, &patient);
    for (unsigned i = 0; i < NODES; i++)
        install_first(&cluster.nodes[i], previous_release());
    cluster_start(&cluster);
    for (unsigned i = 0; i < NODES; i++)
        replace_node(&cluster, i, this_release());
    for (unsigned i = 0; i < NODES; i++)
        check_entries_of_delete(&cluster, i, 1);
    ck_assert_uint_eq(required_count(&cluster, MESSAGES_VERSION), 0);
    CLUSTER_WAIT(&cluster, finish_upgrade(&cluster, 1) == 200, SERVES_MS_MAX);
    ck_assert_uint_eq(required_count(&cluster, MESSAGES_VERSION), 1);
    for (unsigned i = 0; i < NODES; i++)
        check_entries_of_delete(&cluster, i, 2);
    /* The leader does not know the release of front ends, so older ones must still work. */
    struct node *node = &cluster.nodes[0];
    node_stop(node);
    install(node, "conure-httpd", previous_release());
    install(node, "conure-etcdd", previous_release());
    node_start(node);
    CLUSTER_WAIT(&cluster, cluster_is_led(&cluster), CLUSTER_SETTLE_MS);
    check_entries_of_delete(&cluster, 0, 1);
    work_prepare(&cluster);
    use(&cluster);
    cluster_wait_same(&cluster, CLUSTER_SETTLE_MS);
    cluster_check_logs(&cluster);
    cluster_free(&cluster);
}
END_TEST

/* ---- an earlier upgrade that was never finished ---- */

/* The cluster was created by 0.3, and runs the previous release. Its last node leads. */
static void start_unfinished(struct cluster *cluster, bool forwards)
{
    char output[512];
    struct cluster_options patient = options;
    patient.more = forwards ? "follower_mode: forward\n" CLUSTER_PATIENT : CLUSTER_PATIENT;
    cluster_new(cluster, &patient);
    const char *data = cluster->nodes[0].data;
    int code =
        run_command(output, sizeof(output),
                    "mkdir -p %s && tar -xf %s -C %s --no-same-owner --strip-components=1 node1",
                    data, FILES_OF_0_3, data);
    ck_assert_msg(code == 0, "%s", output);
    for (unsigned i = 0; i < NODES; i++)
        install_first(&cluster->nodes[i], previous_release());
    cluster_start(cluster);
    make_leader(cluster, NODES - 1);
}

/* Writes through both APIs. There is no retry: each must succeed. */
static void write_strictly(const struct node *node)
{
    static const char txn[] =
        "{\"compare\":[{\"key\":\"ZQ==\",\"target\":\"VALUE\",\"value\":\"MQ==\"}],"
        "\"success\":[{\"request_put\":" PUT_E "}]}";
    struct client *client = client_new(node->url, CLUSTER_SETTLE_MS);
    int statuses[] = {client_do(client, "PUT", "/kv/strict", "1", 1, NULL).status,
                      etcd_call(node, "kv/put", PUT_E, "revision"),
                      etcd_call(node, "kv/txn", txn, "revision")};
    client_free(client);
    for (unsigned i = 0; i < sizeof(statuses) / sizeof(*statuses); i++)
        if (statuses[i] != 200)
            ck_abort_msg("write %u through %s: %d", i, node->id, statuses[i]);
}

/* A client that writes through all nodes, except those whose bits are in `avoided`. */
static struct {
    atomic_uint avoided, rounds;
    atomic_bool is_stopping;
} strict;

static void *write_through_others(void *context)
{
    const struct node *nodes = context;
    for (; !strict.is_stopping; strict.rounds++) {
        for (unsigned i = 0; i < NODES; i++)
            if (!(strict.avoided >> i & 1))
                write_strictly(&nodes[i]);
        usleep(WRITER_PAUSE_MS * 1000);
    }
    return NULL;
}

static void wait_for_whole_round(struct cluster *cluster)
{
    unsigned rounds = strict.rounds;
    CLUSTER_WAIT(cluster, strict.rounds >= rounds + 2, CLUSTER_SETTLE_MS);
}

/* The leader refuses new commands while a member is down, and the next member is stopped as soon as one
 * is ready. Afterwards, the way back to the previous release still remains. */
START_TEST(test_upgrade_after_an_unfinished_one)
{
    static struct cluster cluster;
    pthread_t thread;
    start_unfinished(&cluster, true);
    work_prepare(&cluster);
    ck_assert_int_eq(pthread_create(&thread, NULL, write_through_others, cluster.nodes), 0);
    wait_for_whole_round(&cluster);
    ck_assert_uint_eq(required_count(&cluster, MESSAGES_VERSION_MIN), 0);
    for (unsigned i = 0; i < NODES; i++) {
        strict.avoided |= 1u << i;
        wait_for_whole_round(&cluster);
        node_stop(&cluster.nodes[i]);
        strict.avoided = 1u << i; /* only now does the node before get its first transaction */
        wait_for_whole_round(&cluster);
        install_all(&cluster.nodes[i], this_release());
        node_start(&cluster.nodes[i]);
        ck_assert_uint_eq(required_count(&cluster, MESSAGES_VERSION_MIN), 1);
    }
    strict.is_stopping = true;
    ck_assert_int_eq(pthread_join(thread, NULL), 0);
    fprintf(stderr, "%u rounds of writes without a failure\n", strict.rounds);
    replace_node(&cluster, 0, previous_release());
    use(&cluster);
    replace_node(&cluster, 0, this_release());
    ck_assert_uint_eq(required_count(&cluster, MESSAGES_VERSION), 0);
    CLUSTER_WAIT(&cluster, finish_upgrade(&cluster, 0) == 200, SERVES_MS_MAX);
    ck_assert_uint_eq(required_count(&cluster, MESSAGES_VERSION), 1);
    CLUSTER_CHECK(&cluster, cluster_get(&cluster, 2, "last").status == 200); /* from the archive */
    cluster_wait_same(&cluster, CLUSTER_SETTLE_MS);
    cluster_check_logs(&cluster);
    cluster_free(&cluster);
}
END_TEST

static bool asks_for_transfer(struct cluster *cluster)
{
    struct answer answer =
        session_ask(&cluster->session, 0, "GET", "/readyz?verbose", NULL, 0, NULL);
    return answer.status == 503 && strstr(answer.body, "run: conure-repl transfer node1");
}

/* With a member down, the new node is not ready and changes nothing, until it is made the leader. */
START_TEST(test_upgrade_after_an_unfinished_one_with_a_member_down)
{
    static struct cluster cluster;
    struct node *node = &cluster.nodes[0];
    start_unfinished(&cluster, true);
    node_stop(node);
    write_strictly(&cluster.nodes[2]); /* so the first node cannot win an election */
    node_stop(&cluster.nodes[1]);
    install_all(node, this_release());
    node_launch(node);
    CLUSTER_WAIT(&cluster, asks_for_transfer(&cluster), CLUSTER_SETTLE_MS);
    CLUSTER_WAIT(&cluster, cluster_takes_a_write(&cluster, 0), CLUSTER_SETTLE_MS);
    /* UNAVAILABLE closes a JSON connection, so that the client tries another node. */
    ck_assert_int_eq(etcd_call(node, "kv/deleterange", GET_E, ""), 0);
    write_strictly(&cluster.nodes[2]);
    CLUSTER_CHECK(&cluster, asks_for_transfer(&cluster));
    ck_assert_uint_eq(required_count(&cluster, MESSAGES_VERSION_MIN), 0);
    make_leader(&cluster, 0);
    CLUSTER_WAIT(&cluster, node_is_ready(node), CLUSTER_SETTLE_MS);
    ck_assert_uint_eq(required_count(&cluster, MESSAGES_VERSION_MIN), 1);
    write_strictly(node);
    node_start(&cluster.nodes[1]);
    write_strictly(&cluster.nodes[1]);
    cluster_wait_same(&cluster, CLUSTER_SETTLE_MS);
    cluster_free(&cluster);
}
END_TEST

/* The other daemons of the node are still of the previous release, and it redirects its clients. */
START_TEST(test_upgrade_after_an_unfinished_one_begins_with_a_front_end)
{
    static struct cluster cluster;
    static const char *const fronts[] = {"conure-httpd", "conure-etcdd"};
    for (unsigned i = 0; i < 2; i++) {
        start_unfinished(&cluster, false);
        install(&cluster.nodes[0], fronts[i], this_release());
        node_kill_daemon(&cluster.nodes[0], fronts[i] + strlen("conure-"));
        CLUSTER_WAIT(&cluster, required_count(&cluster, MESSAGES_VERSION_MIN) == 1,
                     CLUSTER_SETTLE_MS);
        node_stop(&cluster.nodes[1]);
        ck_assert_int_eq(etcd_call(&cluster.nodes[0], "kv/deleterange", GET_E, "revision"), 200);
        cluster_free(&cluster);
    }
}
END_TEST

/* The front ends are still of the previous release, so they do not ask the leader. */
START_TEST(test_upgrade_after_an_unfinished_one_begins_with_raftd)
{
    static struct cluster cluster;
    struct node *node = &cluster.nodes[0];
    char output[512];
    start_unfinished(&cluster, true);
    install(node, "conure-raftd", this_release());
    node_kill_daemon(node, "raftd");
    CLUSTER_WAIT(&cluster, required_count(&cluster, MESSAGES_VERSION_MIN) == 1, CLUSTER_SETTLE_MS);
    ck_assert_msg(!node_launch_command(node, "start raftd", output, sizeof(output)), "%s", output);
    CLUSTER_WAIT(&cluster, node_is_ready(node), CLUSTER_SETTLE_MS);
    write_strictly(node);
    cluster_wait_same(&cluster, CLUSTER_SETTLE_MS);
    cluster_free(&cluster);
}
END_TEST

/* ---- what the previous release has written ---- */

/* All values that a key has had, with their revisions and times. 0.4 has no field for authors. */
static void read_versions(struct cluster *cluster, unsigned via, char *into, size_t size)
{
    struct answer answer =
        session_do(&cluster->session, via, "GET", "/kv/kept?versions=true", NULL, 0, NULL);
    CLUSTER_CHECK(cluster, answer.status == 200);
    const char *end =
        strstr(answer.body, "{\"count\""); /* the last line has the current revision */
    CLUSTER_CHECK(cluster, end && (size_t)(end - answer.body) < size);
    snprintf(into, size, "%.*s", (int)(end - answer.body), answer.body);
    static const char no_author[] = ",\"author\":null";
    for (char *at = into; (at = strstr(at, no_author));)
        memmove(at, at + strlen(no_author), strlen(at) - strlen(no_author) + 1);
}

static unsigned long long number_after(const struct answer *answer, const char *name)
{
    const char *at = answer->status ? strstr(answer->body, name) : NULL;
    ck_assert_msg(at, "%d: no %s", answer->status, name);
    return strtoull(at + strlen(name), NULL, 10);
}

/* A lease with the key "leased". */
static unsigned long long create_lease(struct cluster *cluster)
{
    char target[64];
    struct answer answer =
        session_do(&cluster->session, 0, "POST", "/leases?ttl=1h", NULL, 0, NULL);
    unsigned long long lease = number_after(&answer, "\"id\":");
    snprintf(target, sizeof(target), "/kv/leased?lease=%llu", lease);
    answer = session_do(&cluster->session, 0, "PUT", target, "v", 1, NULL);
    ck_assert_int_eq(answer.status, 200);
    return lease;
}

/* Returns the fence number of the owner, which is the first one who asked. */
static unsigned long long take_lock(struct cluster *cluster)
{
    struct answer answer =
        session_do(&cluster->session, 1, "POST", "/locks/kept?ttl=1h", NULL, 0, NULL);
    return number_after(&answer, answer.status == 200 ? "\"fence\":" : "the fence number ");
}

/* Keys remain with their history and versions, and so do leases and locks. */
START_TEST(test_upgrade_keeps_what_was_written)
{
    static struct cluster cluster;
    static char before[8192], after[8192];
    struct clients *clients = start(&cluster);
    uint64_t began_ns = clients_now_ns();
    for (unsigned i = 0; i < 30; i++)
        CLUSTER_CHECK(&cluster,
                      cluster_put(&cluster, i % NODES, "kept", numbered("v%u", i)).status == 200);
    read_versions(&cluster, 0, before, sizeof(before));
    unsigned long long lease = create_lease(&cluster);
    unsigned long long fence = take_lock(&cluster);
    for (unsigned i = NODES; i-- > 0;) {
        make_leader(&cluster, 0); /* it is upgraded last */
        CLUSTER_CHECK(&cluster, etcd_call(&cluster.nodes[i], "kv/put", PUT_E, "revision") == 200);
        replace_node(&cluster, i, this_release());
    }
    for (unsigned i = 0; i < NODES; i++) {
        CLUSTER_WAIT(&cluster,
                     etcd_call(&cluster.nodes[i], "kv/range", GET_E, "\"version\":\"3\"") == 200,
                     SERVES_MS_MAX);
        read_versions(&cluster, i, after, sizeof(after));
        ck_assert_str_eq(after, before);
    }
    snprintf(after, sizeof(after), "{\"ID\":\"%llu\",\"keys\":true}", lease);
    CLUSTER_CHECK(&cluster, etcd_call(&cluster.nodes[2], "lease/timetolive", after,
                                      "\"keys\":[\"bGVhc2Vk\"]") == 200);
    ck_assert_uint_eq(take_lock(&cluster), fence);
    finish(&cluster, clients, began_ns);
}
END_TEST

/* Random faults hit a cluster in which the first nodes have the previous release. */
static void run_chaos(unsigned old_nodes)
{
    static struct cluster cluster;
    bool is_nightly = getenv("CONURE_NIGHTLY") != NULL;
    cluster_new(&cluster, &options);
    for (unsigned i = 0; i < old_nodes; i++)
        install_first(&cluster.nodes[i], previous_release());
    cluster_start(&cluster);
    chaos_run(&cluster, is_nightly ? 30 : 10, is_nightly ? 1200000 : 90000);
    cluster_free(&cluster);
}

START_TEST(test_upgrade_one_old_node_of_three_under_faults)
{
    run_chaos(1);
}
END_TEST

START_TEST(test_upgrade_two_old_nodes_of_three_under_faults)
{
    run_chaos(2);
}
END_TEST

UNIT_MAIN_WITHIN(
    3600, "upgrade", test_upgrade_nodes_one_at_a_time_and_back, test_upgrade_daemons_one_at_a_time,
    test_upgrade_reads_are_the_same_with_mixed_daemons,
    test_upgrade_status_is_complete_with_mixed_daemons, test_upgrade_shell_in_a_mixed_cluster,
    test_upgrade_new_command_needs_all_nodes_and_ends_downgrades,
    test_upgrade_work_limits_begin_when_it_is_finished, test_upgrade_after_an_unfinished_one,
    test_upgrade_after_an_unfinished_one_with_a_member_down,
    test_upgrade_after_an_unfinished_one_begins_with_a_front_end,
    test_upgrade_after_an_unfinished_one_begins_with_raftd, test_upgrade_keeps_what_was_written,
    test_upgrade_one_old_node_of_three_under_faults,
    test_upgrade_two_old_nodes_of_three_under_faults)
