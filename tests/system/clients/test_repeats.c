/* 32 clients increment 16 counters while daemons of all nodes are killed and their wall clocks
 * change. Each write has an Idempotency-Key and is sent to one node after the other until there is
 * an answer. So a client always knows whether its increment was applied, and at the end, each
 * counter must be exactly the number of increments that were answered with 200. */
#include "tests/unit/unit.h"

#include "tests/support/harness/cluster.h"
#include "tests/support/harness/wall_clock.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define NODES 3u
#define CLIENTS 32u
#define COUNTERS 16u
#define KILLS 6u
#define KILLS_NIGHTLY 90u
#define REQUEST_MS_MAX 2000u /* less than a node needs for a 504 */
#define ANSWER_MS_MAX 60000u /* for one request with all attempts */

struct counting {
    pthread_t thread;
    unsigned number;
    struct client *nodes[NODES];
    unsigned node; /* gets the next request */
    unsigned counted[COUNTERS];
    atomic_uint acknowledged;
    unsigned repeated, lost; /* lost: another client was faster */
};

static struct cluster cluster;
static struct counting clients[CLIENTS];
static atomic_bool stop;

/* ---- requests ---- */

/* Repeats the request through other nodes until its outcome is known. */
static struct answer send_until_known(struct counting *self, const char *method, const char *target,
                                      const char *body, const char *headers)
{
    uint64_t until_ms = now_ms() + ANSWER_MS_MAX;
    for (;;) {
        struct answer answer = client_do(self->nodes[self->node], method, target, body,
                                         body ? strlen(body) : 0, headers);
        if (answer.status != 0 && answer.status != 503 && answer.status != 504)
            return answer;
        ck_assert_uint_lt(now_ms(), until_ms);
        self->repeated += answer.status != 503 && answer.sent;
        self->node = (self->node + 1) % NODES;
        usleep(10000);
    }
}

static unsigned read_counter(struct counting *self, unsigned counter, char etag[32])
{
    char target[32];
    snprintf(target, sizeof(target), "/kv/counter%u", counter);
    struct answer answer = send_until_known(self, "GET", target, NULL, NULL);
    ck_assert_msg(answer.status == 200, "GET: %d %s", answer.status, answer.body);
    snprintf(etag, 32, "%s", answer.etag);
    return (unsigned)strtoul(answer.body, NULL, 10);
}

static void count_up(struct counting *self, unsigned counter, unsigned attempt)
{
    char target[32], etag[32], headers[128], value[16];
    unsigned before = read_counter(self, counter, etag);
    snprintf(target, sizeof(target), "/kv/counter%u", counter);
    snprintf(value, sizeof(value), "%u", before + 1);
    snprintf(headers, sizeof(headers), "If-Match: %s\r\nIdempotency-Key: client %u, attempt %u",
             etag, self->number, attempt);
    struct answer answer = send_until_known(self, "PUT", target, value, headers);
    ck_assert_msg(answer.status == 200 || answer.status == 412, "PUT: %d %s", answer.status,
                  answer.body);
    if (answer.status == 200) {
        self->counted[counter]++;
        atomic_fetch_add(&self->acknowledged, 1);
    } else {
        self->lost++;
    }
}

static void *count(void *context)
{
    struct counting *self = context;
    for (unsigned i = self->number; !atomic_load(&stop); i++)
        count_up(self, i % COUNTERS, i);
    return NULL;
}

/* ---- all clients ---- */

static void begin(void)
{
    char name[32];
    for (unsigned i = 0; i < COUNTERS; i++) {
        snprintf(name, sizeof(name), "counter%u", i);
        CLUSTER_CHECK(&cluster, cluster_put(&cluster, 0, name, "0").status == 200);
    }
    for (unsigned i = 0; i < CLIENTS; i++) {
        clients[i].number = i;
        clients[i].node = i % NODES;
        for (unsigned j = 0; j < NODES; j++)
            clients[i].nodes[j] = client_new(cluster.nodes[j].url, REQUEST_MS_MAX);
        ck_assert_int_eq(pthread_create(&clients[i].thread, NULL, count, &clients[i]), 0);
    }
}

static unsigned counted_by_all(void)
{
    unsigned sum = 0;
    for (unsigned i = 0; i < CLIENTS; i++)
        sum += atomic_load(&clients[i].acknowledged);
    return sum;
}

static void end(void)
{
    unsigned repeated = 0, lost = 0;
    char etag[32];
    atomic_store(&stop, true);
    for (unsigned i = 0; i < CLIENTS; i++) {
        ck_assert_int_eq(pthread_join(clients[i].thread, NULL), 0);
        repeated += clients[i].repeated;
        lost += clients[i].lost;
    }
    for (unsigned i = 0; i < COUNTERS; i++) {
        unsigned sum = 0, found = read_counter(&clients[0], i, etag);
        for (unsigned j = 0; j < CLIENTS; j++)
            sum += clients[j].counted[i];
        ck_assert_msg(found == sum, "counter %u is %u, but was incremented %u times", i, found,
                      sum);
    }
    fprintf(stderr, "%u increments, %u repeated requests, %u times another was faster\n",
            counted_by_all(), repeated, lost);
    ck_assert_uint_gt(repeated, 0);
    for (unsigned i = 0; i < CLIENTS; i++)
        for (unsigned j = 0; j < NODES; j++)
            client_free(clients[i].nodes[j]);
}

START_TEST(test_repeats_are_applied_once)
{
    static const char *const daemons[] = {"raftd", "storaged", "httpd"};
    unsigned kills = getenv("CONURE_NIGHTLY") ? KILLS_NIGHTLY : KILLS;
    wall_clock_prepare();
    cluster_make(&cluster,
                 &(struct cluster_options){.count = NODES, .more = "follower_mode: forward\n"});
    begin();
    for (unsigned i = 0; i < kills; i++) {
        unsigned before = counted_by_all();
        int leader = cluster_leader(&cluster);
        unsigned node = leader != CLUSTER_NONE && i % 3 != 2 ? (unsigned)leader : i % NODES;
        wall_clock_change();
        cluster_kill_daemon(&cluster, node, daemons[i / 2 % 3]);
        CLUSTER_WAIT(&cluster, counted_by_all() > before + CLIENTS, 30000);
    }
    end();
    cluster_wait_same(&cluster, CLUSTER_SETTLE_MS);
    cluster_check_logs(&cluster);
    cluster_free(&cluster);
}
END_TEST

UNIT_MAIN_WITHIN(getenv("CONURE_NIGHTLY") ? 1800 : 280, "repeats", test_repeats_are_applied_once)
