/* follower_mode forward: every node answers every request, and a client cannot tell which one leads. */
#include "tests/unit/unit.h"

#include "tests/support/harness/cluster.h"
#include "tests/support/harness/usage.h"

#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define NODES 3u
#define VALUE_BYTES (16u << 20)
#define READS 1000u
#define WRITERS (2 * NODES)
#define TRANSFERS 6u
#define REFUSED_MAX 8u /* each after several seconds */

static struct cluster cluster;

static void make_cluster(void)
{
    cluster_make(&cluster, &(struct cluster_options){.count = NODES,
                                                     .more = "follower_mode: forward\n"
                                                             "value_bytes_max: 16MiB\n"});
}

static void end_cluster(void)
{
    cluster_wait_same(&cluster, CLUSTER_SETTLE_MS);
    cluster_check_logs(&cluster);
    cluster_free(&cluster);
}

static struct answer ask(unsigned node, const char *method, const char *target, const char *body,
                         const char *header)
{
    return session_ask(&cluster.session, node, method, target, body, body ? strlen(body) : 0,
                       header);
}

/* ---- the time of an entry ---- */

#define CLOCK_MS_MAX 10000u /* the leader writes the time about once a second */

static bool put_changes_time(unsigned node, const char *time)
{
    struct answer put = ask(node, "PUT", "/kv/time", "v", NULL);
    struct answer got = ask(node, "GET", "/kv/time", NULL, NULL);
    ck_assert_int_eq(put.status, 200);
    ck_assert_str_eq(put.revision, got.revision);
    return strcmp(status_of(&cluster.pages, node).applied_time, time) > 0;
}

/* The times are entries as well, between those of the writes. */
START_TEST(test_forward_every_node_knows_the_time_of_an_entry)
{
    make_cluster();
    struct node_status before = status_of(&cluster.pages, 0);
    CLUSTER_CHECK(&cluster, before.applied_time[0]);
    for (unsigned node = 0; node < NODES; node++)
        CLUSTER_WAIT(&cluster, put_changes_time(node, before.applied_time), CLOCK_MS_MAX);
    cluster_wait_same(&cluster, CLUSTER_SETTLE_MS);
    for (unsigned node = 1; node < NODES; node++) {
        struct node_status other = status_of(&cluster.pages, node);
        struct node_status first = status_of(&cluster.pages, 0);
        ck_assert_str_eq(other.applied_time, first.applied_time);
    }
    end_cluster();
}
END_TEST

/* ---- the commit index ---- */

#define HEARTBEAT_MS 60000u /* the maximum */

/* After the last write, there is no further entry that could tell the followers that it is
 * committed. They must not wait for the next heartbeat. */
START_TEST(test_forward_followers_apply_the_last_write_soon)
{
    cluster_make(&cluster, &(struct cluster_options){.count = NODES,
                                                     .more = "heartbeat_interval: 60s\n"
                                                             "election_timeout: 180s\n"});
    ck_assert_int_eq(cluster_put(&cluster, 0, "last", "1").status, 200);
    uint64_t since_ms = now_ms();
    for (unsigned node = 0; node < NODES; node++)
        CLUSTER_WAIT(&cluster, ask(node, "GET", "/kv/last?stale=true", NULL, NULL).status == 200,
                     HEARTBEAT_MS);
    ck_assert_uint_lt(now_ms() - since_ms, HEARTBEAT_MS / 2);
    cluster_free(&cluster);
}
END_TEST

/* ---- errors ---- */

static const struct {
    const char *method, *target, *body, *header;
    int status;
} errors[] = {
    {"GET", "/kv/missing", NULL, NULL, 404},
    {"GET", "/kv", NULL, NULL, 400},
    {"PUT", "/kv/present", "x", "If-None-Match: *", 412},
    {"DELETE", "/kv/present", NULL, "If-Match: \"1\"", 412},
    {"POST", "/txn", "{\"then\":[{\"put\":{}}]}", NULL, 400},
    {"POST", "/join", "{\"ID\":\"node9\",\"RaftAddr\":\"127.0.0.1:1\"}", NULL, 502},
    {"POST", "/join", "{\"ID\":\"node9\"}", NULL, 400},
    {"POST", "/remove", "{\"ID\":\"node9\"}", NULL, 404},
    {"POST", "/transfer", "{\"ID\":\"node9\"}", NULL, 404},
};

START_TEST(test_forward_errors_are_the_same_at_every_node)
{
    make_cluster();
    CLUSTER_CHECK(&cluster, ask(0, "PUT", "/kv/present", "v", NULL).status == 200);
    for (unsigned i = 0; i < sizeof(errors) / sizeof(*errors); i++) {
        char first[1024] = "";
        for (unsigned node = 0; node < NODES; node++) {
            struct answer answer =
                ask(node, errors[i].method, errors[i].target, errors[i].body, errors[i].header);
            ck_assert_msg(answer.status == errors[i].status, "node %u: %s %s: %d %s", node,
                          errors[i].method, errors[i].target, answer.status, answer.body);
            if (node == 0)
                snprintf(first, sizeof(first), "%s", answer.body);
            ck_assert_str_eq(answer.body, first);
        }
    }
    end_cluster();
}
END_TEST

/* ---- values ---- */

/* On a busy machine, such a value may take longer than a write may (504), or long enough for an
 * election (503). Both are correct, and the request is repeated. */
static bool put_large(unsigned node, const char *value)
{
    struct answer put =
        session_ask(&cluster.session, node, "PUT", "/kv/large", value, VALUE_BYTES, NULL);
    ck_assert_msg(put.status == 200 || put.status == 503 || put.status == 504, "node %u: %d %s",
                  node, put.status, put.body);
    return put.status == 200;
}

static bool get_large(unsigned node, const char *value)
{
    struct answer got = ask(node, "GET", "/kv/large", NULL, NULL);
    ck_assert_msg(got.status == 200 || got.status == 503, "node %u: %d", node, got.status);
    if (got.status != 200)
        return false;
    ck_assert_uint_eq(got.body_bytes, VALUE_BYTES);
    ck_assert_msg(!memcmp(got.body, value, VALUE_BYTES), "from node %u", node);
    return true;
}

START_TEST(test_forward_carries_the_largest_values)
{
    make_cluster();
    char *value = malloc(VALUE_BYTES);
    for (unsigned node = 0; node < NODES; node++) {
        for (size_t i = 0; i < VALUE_BYTES; i++)
            value[i] = (char)(i * 31 + (i >> 12) + node);
        CLUSTER_WAIT(&cluster, put_large(node, value), CLUSTER_SETTLE_MS);
        for (unsigned other = 0; other < NODES; other++)
            CLUSTER_WAIT(&cluster, get_large(other, value), CLUSTER_SETTLE_MS);
    }
    free(value);
    end_cluster();
}
END_TEST

/* The leader's raftd handles one message for each read, and no PING before it. Without requests, it
 * waits about 50 times a second. */
START_TEST(test_forward_reads_take_one_round_trip)
{
    make_cluster();
    ck_assert_int_eq(ask(0, "PUT", "/kv/k", "v", NULL).status, 200);
    unsigned leader = cluster_wait_leader(&cluster, CLUSTER_NONE, CLUSTER_SETTLE_MS);
    pid_t raftd = node_daemon_pid(&cluster.nodes[leader], "raftd");
    unsigned before = usage_figure(raftd, "voluntary_ctxt_switches");
    uint64_t since_ms = now_ms();
    for (unsigned i = 0; i < READS; i++)
        ck_assert_int_eq(ask((leader + 1) % NODES, "GET", "/kv/k", NULL, NULL).status, 200);
    unsigned waits = usage_figure(raftd, "voluntary_ctxt_switches") - before;
    ck_assert_msg(waits < READS * 6 / 5 + (now_ms() - since_ms) / 10, "raftd has waited %u times",
                  waits);
    end_cluster();
}
END_TEST

/* ---- changes of the leader ---- */

struct writer {
    struct client *client;
    atomic_bool *has_to_stop;
    unsigned acknowledged;
    struct answer failure; /* the first answer that is not 200 */
};

static void *write_until_stopped(void *context)
{
    struct writer *writer = context;
    while (!atomic_load(writer->has_to_stop) && !writer->failure.status) {
        struct answer answer = client_do(writer->client, "PUT", "/kv/k", "v", 1, NULL);
        if (answer.status == 200)
            writer->acknowledged++;
        else
            writer->failure = answer;
    }
    return NULL;
}

/* Clients of every node write while leadership is transferred. They notice nothing, and a retry
 * is still recognized. */
START_TEST(test_forward_hides_a_transfer)
{
    atomic_bool has_to_stop = false;
    struct writer writers[WRITERS] = {0};
    pthread_t threads[WRITERS];
    make_cluster();
    struct answer first = ask(0, "PUT", "/kv/once", "v", "Idempotency-Key: 1");
    ck_assert_int_eq(first.status, 200);
    for (unsigned i = 0; i < WRITERS; i++) {
        writers[i].client = client_new(cluster.nodes[i % NODES].url, CLUSTER_SETTLE_MS);
        writers[i].has_to_stop = &has_to_stop;
        ck_assert_int_eq(pthread_create(&threads[i], NULL, write_until_stopped, &writers[i]), 0);
    }
    for (unsigned i = 0; i < TRANSFERS; i++) {
        unsigned leader = cluster_wait_leader(&cluster, CLUSTER_NONE, CLUSTER_SETTLE_MS);
        const char *own_id = cluster.nodes[leader].id;
        ck_assert_int_eq(cluster_post_id(&cluster, i % NODES, "/transfer", own_id).status, 200);
        ck_assert_int_eq(cluster_leader(&cluster), leader);
        ck_assert_int_eq(ask(i % NODES, "POST", "/transfer", "{}", NULL).status, 200);
        (void)cluster_wait_leader(&cluster, (int)leader, CLUSTER_SETTLE_MS);
    }
    struct answer again = ask(1, "PUT", "/kv/once", "v", "Idempotency-Key: 1");
    ck_assert_str_eq(again.revision, first.revision);
    atomic_store(&has_to_stop, true);
    for (unsigned i = 0; i < WRITERS; i++) {
        ck_assert_int_eq(pthread_join(threads[i], NULL), 0);
        ck_assert_msg(!writers[i].failure.status, "node %u: %d %s", i % NODES,
                      writers[i].failure.status, writers[i].failure.body);
        ck_assert_uint_gt(writers[i].acknowledged, 0);
        client_free(writers[i].client);
    }
    end_cluster();
}
END_TEST

/* The leader's raftd hangs, and a client of another node repeats a request until it succeeds. The
 * request waits for the next leader. A write is not sent to the old one, so its outcome is never
 * unknown. Returns how often it was refused. */
static unsigned write_while_leader_hangs(void)
{
    unsigned leader = cluster_wait_leader(&cluster, CLUSTER_NONE, CLUSTER_SETTLE_MS);
    unsigned refused = 0;
    pid_t raftd = node_daemon_pid(&cluster.nodes[leader], "raftd");
    ck_assert_int_eq(kill(raftd, SIGSTOP), 0);
    for (int status = 503; status != 200; refused += status == 503) {
        struct answer answer = ask((leader + 1) % NODES, "PUT", "/kv/k", "v", NULL);
        status = answer.status;
        ck_assert_msg(status == 200 || status == 503, "%d %s", status, answer.body);
    }
    (void)kill(raftd, SIGCONT); /* the launcher may have replaced the process */
    CLUSTER_WAIT(&cluster, cluster_is_led(&cluster), CLUSTER_SETTLE_MS);
    return refused;
}

/* The connection to the leader is closed long before the election, which is later than the time
 * limit of a write. */
START_TEST(test_forward_refuses_slowly_before_a_late_election)
{
    cluster_make(&cluster, &(struct cluster_options){.count = NODES,
                                                     .more = "follower_mode: forward\n"
                                                             "election_timeout: 6s\n"});
    ck_assert_uint_le(write_while_leader_hangs(), REFUSED_MAX);
    cluster_wait_same(&cluster, CLUSTER_SETTLE_MS);
    cluster_free(&cluster);
}
END_TEST

UNIT_MAIN("forward", test_forward_every_node_knows_the_time_of_an_entry,
          test_forward_followers_apply_the_last_write_soon,
          test_forward_errors_are_the_same_at_every_node, test_forward_carries_the_largest_values,
          test_forward_reads_take_one_round_trip, test_forward_hides_a_transfer,
          test_forward_refuses_slowly_before_a_late_election)
