/* This release and the previous one in one cluster, while clients record every request and answer:
 * all nodes are upgraded and downgraded one at a time, and so are the daemons of one node. Nothing
 * fails or gets lost, and all nodes keep the same state. The bound on the longest pause of
 * writes needs an idle machine. */
#include "tests/unit/unit.h"

#include "tests/release/upgrade/upgrade_nodes.h"
#include "tests/release/upgrade/upgrade_work.h"
#include "tests/support/harness/clients.h"
#include "tests/support/harness/fill.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define JOINER NODES

/* ---- programs written for etcd ---- */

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

/* ---- replacing nodes and daemons ---- */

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
    uint64_t ended_ns = clients_now_ns();
    clients_stop(clients);
    CLUSTER_WAIT(cluster, cluster_is_led(cluster), CLUSTER_SETTLE_MS);
    clients_read_all(clients);
    unsigned gap_ms = clients_longest_gap_ms(clients, began_ns, ended_ns);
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
    for (unsigned i = 0; i < NODES; i++) /* a leader keeps its log while a member is down */
        CLUSTER_WAIT(&cluster, stats_figure(&cluster.pages, i, "first_log_index") > 1,
                     CLUSTER_SETTLE_MS);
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
        install(node, "conure-admin", previous_release()); /* a start needs both of one release */
        node_stop(node);
        node_start(node);
    }
    finish(&cluster, clients, began_ns);
}
END_TEST

/* ---- what the previous release has written ---- */

/* All values that a key has had, with their revisions, times and authors. */
static void read_versions(struct cluster *cluster, unsigned via, char *into, size_t size)
{
    struct answer answer =
        session_do(&cluster->session, via, "GET", "/kv/kept?versions=true", NULL, 0, NULL);
    CLUSTER_CHECK(cluster, answer.status == 200);
    const char *end =
        strstr(answer.body, "{\"count\""); /* the last line has the current revision */
    CLUSTER_CHECK(cluster, end && (size_t)(end - answer.body) < size);
    snprintf(into, size, "%.*s", (int)(end - answer.body), answer.body);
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

UNIT_MAIN_WITHIN(3600, "upgrade", test_upgrade_nodes_one_at_a_time_and_back,
                 test_upgrade_daemons_one_at_a_time, test_upgrade_keeps_what_was_written)
