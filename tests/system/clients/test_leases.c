/* Keys that expire, and leases: on one node, and on three that redirect or forward requests to the
 * leader. Every request goes to another node than the one before. tests/search/cluster has the
 * faults. */
#include "tests/unit/unit.h"

#include "tests/support/harness/client.h"
#include "tests/support/harness/cluster.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define TTL_MS 2000u
#define LATE_MS_MAX 20000u /* on a busy machine; the time to live begins again with a new leader */

static struct cluster cluster;
static unsigned via;

static struct answer ask(const char *method, const char *body, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

static struct answer ask(const char *method, const char *body, const char *format, ...)
{
    char target[256];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(target, sizeof(target), format, arguments);
    va_end(arguments);
    via = (via + 1) % cluster.count;
    return session_do(&cluster.session, via, method, target, body, body ? strlen(body) : 0, NULL);
}

static struct answer expect(int status, struct answer answer)
{
    ck_assert_msg(answer.status == status, "%d instead of %d: %s", answer.status, status,
                  answer.body);
    return answer;
}

static bool exists(const char *key)
{
    int status = ask("GET", NULL, "/kv/%s", key).status;
    ck_assert(status == 200 || status == 404);
    return status == 200;
}

static unsigned long long create(unsigned ttl_ms)
{
    unsigned long long id = 0;
    struct answer answer = expect(200, ask("POST", NULL, "/leases?ttl=%ums", ttl_ms));
    ck_assert_msg(sscanf(answer.body, "{\"id\":%llu,\"ttl_s\":", &id) == 1, "%s", answer.body);
    ck_assert_uint_gt(id, 0);
    return id;
}

/* Whether a watch that begins at the revision gets this text within half a second. */
static bool watch_shows(const char *prefix, const char *revision, const char *part)
{
    char target[128];
    struct client *client = client_new(cluster.nodes[0].url, 500);
    snprintf(target, sizeof(target), "/watch?prefix=%s&from=%s", prefix, revision);
    bool is_shown = strstr(client_do(client, "GET", target, NULL, 0, NULL).body, part) != NULL;
    client_free(client);
    return is_shown;
}

/* ---- what is the same everywhere ---- */

/* The key lives as long as it should, and not much longer. */
static void check_ttl(void)
{
    char revision[32];
    uint64_t begin_ms = now_ms();
    strcpy(revision, expect(200, ask("PUT", "v", "/kv/ttl-a?ttl=%ums", TTL_MS)).revision);
    expect(200, ask("PUT", "v", "/kv/ttl-b?ttl=%ums", TTL_MS));
    expect(200, ask("PUT", "v", "/kv/ttl-b")); /* written again: it does not expire any more */
    expect(200,
           ask("POST", "{\"then\":[{\"put\":{\"key\":\"ttl-c\",\"value\":\"\",\"ttl\":\"2s\"}}]}",
               "/txn"));
    CLUSTER_WAIT(&cluster, !exists("ttl-a"), TTL_MS + LATE_MS_MAX);
    ck_assert_uint_ge(now_ms() - begin_ms, TTL_MS);
    CLUSTER_WAIT(&cluster, !exists("ttl-c"), LATE_MS_MAX);
    ck_assert(exists("ttl-b"));
    CLUSTER_WAIT(&cluster,
                 watch_shows("ttl-a", revision, "data: {\"key\":\"ttl-a\",\"expired\":true,"),
                 LATE_MS_MAX);
}

/* A lease lives three times as long as its time to live, because it is renewed. */
static void check_renewal(void)
{
    unsigned long long id;
    uint64_t begin_ms;
    struct answer put;
    do { /* again if this test was too slow */
        begin_ms = now_ms();
        id = create(TTL_MS);
        put = ask("PUT", "v", "/kv/renewed?lease=%llu", id);
    } while (put.status == 404 && now_ms() >= begin_ms + TTL_MS);
    expect(200, put);
    uint64_t renewed_ms = begin_ms;
    while (now_ms() < begin_ms + 3 * TTL_MS) {
        uint64_t now = now_ms();
        struct answer answer = ask("POST", NULL, "/leases/%llu", id);
        if (answer.status == 404 && now_ms() > renewed_ms + TTL_MS)
            return; /* this test was too slow */
        expect(200, answer);
        ck_assert_ptr_nonnull(strstr(answer.body, "\"ttl_s\":2,\"remaining_s\":"));
        renewed_ms = now;
        node_pause();
    }
    CLUSTER_WAIT(&cluster, !exists("renewed"), TTL_MS + LATE_MS_MAX);
    ck_assert_uint_ge(now_ms() - renewed_ms, TTL_MS);
    expect(404, ask("POST", NULL, "/leases/%llu", id));
    expect(404, ask("PUT", "v", "/kv/renewed?lease=%llu", id));
}

/* All keys of a lease are deleted with one revision. */
static void check_delete(void)
{
    static const char *const keys[] = {"lease-a", "lease-b"};
    char revision[32], event[128];
    unsigned long long id = create(600000);
    for (unsigned i = 0; i < 2; i++)
        expect(200, ask("PUT", "v", "/kv/%s?lease=%llu", keys[i], id));
    expect(200, ask("PUT", "v", "/kv/lease-c"));
    struct answer shown = expect(200, ask("GET", NULL, "/leases/%llu", id));
    ck_assert_msg(strstr(shown.body, "\"keys_count\":2,\"keys\":[{\"key\":\"lease-a\"},"
                                     "{\"key\":\"lease-b\"}]}"),
                  "%s", shown.body);
    strcpy(revision, expect(200, ask("DELETE", NULL, "/leases/%llu", id)).revision);
    ck_assert(!exists("lease-a") && !exists("lease-b") && exists("lease-c"));
    for (unsigned i = 0; i < 2; i++) {
        snprintf(event, sizeof(event), "data: {\"key\":\"%s\",\"revision\":%s}", keys[i], revision);
        CLUSTER_WAIT(&cluster, watch_shows("lease-", revision, event), LATE_MS_MAX);
    }
    expect(404, ask("DELETE", NULL, "/leases/%llu", id));
    expect(404, ask("GET", NULL, "/leases/%llu", id));
}

static void check_all(unsigned nodes, const char *more)
{
    cluster_make(&cluster, &(struct cluster_options){.count = nodes, .more = more});
    check_ttl();
    check_renewal();
    check_delete();
    cluster_wait_same(&cluster, CLUSTER_SETTLE_MS);
    cluster_check_logs(&cluster);
    cluster_free(&cluster);
}

START_TEST(test_leases_of_one_node)
{
    check_all(1, NULL);
}
END_TEST

START_TEST(test_leases_with_redirects)
{
    check_all(3, "follower_mode: redirect\n");
}
END_TEST

START_TEST(test_leases_with_forwarding)
{
    check_all(3, "follower_mode: forward\n");
}
END_TEST

/* ---- the shell ---- */

START_TEST(test_leases_in_the_shell)
{
    static const struct {
        const char *words; /* "$id" is the id of the lease */
        const char *output;
    } cases[] = {
        {"put a v --lease $id", "OK\n"},
        {"put b v --ttl 10m", "OK\n"},
        {"lease renew $id", "id               "},
        {"lease show $id | tail -1", "keys             [{\"key\":\"a\"}]\n"},
        {"lease delete $id", "OK\n"},
        {"scan --keys", "b\n"},
        {"lease show $id", "conure-repl: lease: there is no lease "},
    };
    char output[1024];
    struct node node;
    node_new(&node, NULL);
    node_start(&node);
    ck_assert_int_eq(run_command(output, sizeof(output),
                                 "timeout 30 %s --server %s lease create 10m",
                                 binary("conure-repl"), node.url),
                     0);
    unsigned long long id = strtoull(output, NULL, 10);
    ck_assert_msg(id > 0, "%s", output);
    for (unsigned i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        (void)run_command(output, sizeof(output), "id=%llu; timeout 30 %s --server %s %s", id,
                          binary("conure-repl"), node.url, cases[i].words);
        ck_assert_msg(!strncmp(output, cases[i].output, strlen(cases[i].output)), "%s: %s",
                      cases[i].words, output);
    }
    node_free(&node);
}
END_TEST

UNIT_MAIN("leases", test_leases_of_one_node, test_leases_with_redirects,
          test_leases_with_forwarding, test_leases_in_the_shell)
