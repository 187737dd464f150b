#include "tests/release/upgrade/upgrade_nodes.h"

#include "tests/release/upgrade/upgrade_work.h"

#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

const char *const programs[PROGRAMS] = {"conure-launch", "conure-storaged", "conure-raftd",
                                        "conure-httpd", "conure-etcdd"};

const struct cluster_options options = {
    .count = NODES, .has_network = true, .has_etcd = true, .more = "follower_mode: forward\n"};

const char *this_release(void)
{
    return getenv("CONURE_BIN");
}

const char *previous_release(void)
{
    const char *folder = getenv("CONURE_PREVIOUS");
    ck_assert_msg(folder != NULL, "run this test with previous_release.sh");
    return folder;
}

const char *name_of(const char *release)
{
    return release == this_release() ? "this release" : "the previous release";
}

/* ---- replacing programs ---- */

void install(const struct node *node, const char *program, const char *release)
{
    char output[512];
    int code = run_command(output, sizeof(output), "cp %s/%s %s/new && mv %s/new %s/%s", release,
                           program, node->programs, node->programs, node->programs, program);
    ck_assert_msg(code == 0, "%s", output);
}

void install_all(const struct node *node, const char *release)
{
    for (unsigned i = 0; i < PROGRAMS; i++)
        install(node, programs[i], release);
    install(node, "conure-admin", release);
}

void install_first(struct node *node, const char *release)
{
    char output[512];
    snprintf(node->programs, sizeof(node->programs), "%s/programs", node->folder);
    ck_assert_int_eq(run_command(output, sizeof(output), "mkdir -p %s", node->programs), 0);
    install_all(node, release);
}

void replace_node(struct cluster *cluster, unsigned node, const char *release)
{
    fprintf(stderr, "%s: %s\n", cluster->nodes[node].id, name_of(release));
    install_all(&cluster->nodes[node], release);
    node_stop(&cluster->nodes[node]);
    node_start(&cluster->nodes[node]);
    CLUSTER_WAIT(cluster, cluster_is_led(cluster), CLUSTER_SETTLE_MS);
}

/* ---- using the cluster ---- */

int etcd_call(const struct node *node, const char *method, const char *body, const char *text)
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

const char *numbered(const char *text, unsigned number)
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

void make_leader(struct cluster *cluster, unsigned node)
{
    const char *id = cluster->nodes[node].id;
    CLUSTER_WAIT(cluster, cluster_post_id(cluster, node, "/transfer", id).status == 200,
                 CLUSTER_SETTLE_MS);
}

void use(struct cluster *cluster)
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
