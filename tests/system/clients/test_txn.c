/* Transactions on a real node: their statuses, limits and results. */
#include "tests/unit/unit.h"

#include "tests/support/harness/client.h"
#include "tests/support/harness/node.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static struct node node;

static struct answer txn(struct client *client, const char *body)
{
    return client_do(client, "POST", "/txn", body, strlen(body), NULL);
}

/* ---- the API ---- */

static const struct {
    const char *body;
    int status;
    const char *part;
} rows[] = {
    {"{\"if\":[{\"key\":\"k\",\"exists\":false}],\"then\":[{\"put\":{\"key\":\"k\",\"value\":\"v\"}"
     "},"
     "{\"put\":{\"key\":\"l\",\"value\":\"w\"}}]}",
     200, "{\"succeeded\":true,\"revision\":"},
    {"{\"if\":[{\"key\":\"k\",\"value\":\"v\"},{\"key\":\"l\",\"exists\":true}],\"then\":["
     "{\"get\":{\"key\":\"k\"}},{\"delete\":{\"key\":\"l\"}},{\"get\":{\"key\":\"l\"}}]}",
     200, "{\"delete\":{\"existed\":true}},{\"get\":{\"key\":\"l\",\"exists\":false}}]}\n"},
    {"{\"if\":[{\"key\":\"k\",\"revision\":1}],\"then\":[{\"put\":{\"key\":\"k\",\"value\":\"x\"}}]"
     ","
     "\"else\":[{\"get\":{\"key\":\"k\"}}]}",
     200, "{\"succeeded\":false,\"revision\":"},
    {"{\"then\":[{\"get\":{\"key\":\"k\"}}]}", 200,
     "\"exists\":true,\"value\":\"v\",\"revision\":"},
    {"{\"then\":[{\"put\":{\"key\":\"k\"}}]}", 400, "then[0].put: missing value"},
    {"no JSON", 400, "expected a JSON object"},
};

static char large[1100000];

START_TEST(test_txn_statuses_and_results)
{
    node_new(&node, NULL);
    node_expect_limits(&node, "request_size");
    node_start(&node);
    struct client *client = client_new(node.url, 10000);
    for (unsigned i = 0; i < sizeof(rows) / sizeof(*rows); i++) {
        struct answer answer = txn(client, rows[i].body);
        ck_assert_msg(answer.status == rows[i].status && strstr(answer.body, rows[i].part),
                      "%s: %d %s", rows[i].body, answer.status, answer.body);
        ck_assert_str_eq(answer.content_type,
                         rows[i].status == 200 ? "application/json" : "application/problem+json");
        ck_assert_int_eq(answer.revision[0] != '\0', rows[i].status == 200);
    }
    /* a value over the limit: nothing is stored */
    size_t length =
        (size_t)sprintf(large, "{\"then\":[{\"put\":{\"key\":\"small\",\"value\":\"1\"}},"
                               "{\"put\":{\"key\":\"big\",\"value\":\"");
    memset(large + length, 'v', (1 << 20) + 1);
    strcpy(large + length + (1 << 20) + 1, "\"}}]}");
    ck_assert_int_eq(txn(client, large).status, 413);
    ck_assert_int_eq(client_do(client, "GET", "/kv/small", NULL, 0, NULL).status, 404);
    strcpy(large + length + (1 << 20), "\"}}]}");
    ck_assert_int_eq(txn(client, large).status, 200);
    ck_assert_int_eq(client_do(client, "GET", "/kv/small", NULL, 0, NULL).status, 200);
    ck_assert_int_eq(client_do(client, "GET", "/txn", NULL, 0, NULL).status, 405);
    client_free(client);
    node_free(&node);
}
END_TEST

START_TEST(test_txn_of_1024_operations)
{
    node_new(&node, NULL);
    node_expect_limits(&node, "request_size");
    node_start(&node);
    struct client *client = client_new(node.url, 30000);
    for (unsigned count = 1024; count <= 1025; count++) {
        size_t length = (size_t)sprintf(large, "{\"then\":[");
        for (unsigned i = 0; i < count; i++)
            length +=
                (size_t)sprintf(large + length, "%s{\"put\":{\"key\":\"%u-%u\",\"value\":\"\"}}",
                                i ? "," : "", count, i);
        strcpy(large + length, "]}");
        ck_assert_int_eq(txn(client, large).status, count == 1024 ? 200 : 413);
    }
    struct answer answer = client_do(client, "GET", "/kv?prefix=&count_only=1", NULL, 0, NULL);
    ck_assert_msg(strstr(answer.body, "{\"count\":1024,"), "%s", answer.body);
    client_free(client);
    node_free(&node);
}
END_TEST

START_TEST(test_txn_deletes_a_range)
{
    char target[32], expected[128];
    node_new(&node, NULL);
    node_start(&node);
    struct client *client = client_new(node.url, 10000);
    for (unsigned i = 0; i < 300; i++) {
        snprintf(target, sizeof(target), "/kv/%c%u", 'a' + i % 3, i);
        ck_assert_int_eq(client_do(client, "PUT", target, "v", 1, NULL).status, 200);
    }
    struct answer answer = client_do(client, "DELETE", "/kv?prefix=b", NULL, 0, NULL);
    snprintf(expected, sizeof(expected), "{\"deleted\":100,\"revision\":%s}\n", answer.revision);
    ck_assert_str_eq(answer.body, expected);
    answer = client_do(client, "DELETE", "/kv?prefix=b", NULL, 0, NULL);
    ck_assert_msg(strstr(answer.body, "{\"deleted\":0,"), "%s", answer.body);
    answer = client_do(client, "GET", "/kv?prefix=&count_only=1", NULL, 0, NULL);
    ck_assert_msg(strstr(answer.body, "{\"count\":200,"), "%s", answer.body);
    answer = client_do(client, "DELETE", "/kv?start=&end=", NULL, 0, NULL);
    ck_assert_msg(strstr(answer.body, "{\"deleted\":200,"), "%s", answer.body);
    client_free(client);
    node_free(&node);
}
END_TEST

/* ---- results that need several messages ---- */

static atomic_uint answered;

static void *get_large(void *context)
{
    char text[256];
    struct client *client = client_new(node.url, 30000);
    (void)context;
    for (unsigned i = 0; i < 30; i++) {
        snprintf(
            text, sizeof(text),
            "{\"then\":[{\"get\":{\"key\":\"large\"}},{\"put\":{\"key\":\"n%p\",\"value\":\"%u\"}},"
            "{\"get\":{\"key\":\"n%p\"}}]}",
            (void *)client, i, (void *)client);
        struct answer answer = txn(client, text);
        ck_assert_msg(answer.status == 200, "%d %.200s", answer.status, answer.body);
        ck_assert_uint_gt(answer.body_bytes, 300000);
        snprintf(text, sizeof(text), "\"exists\":true,\"value\":\"%u\",", i);
        ck_assert_ptr_nonnull(strstr(answer.body + 300000, text));
        answered++;
    }
    client_free(client);
    return NULL;
}

START_TEST(test_txn_large_results_are_complete)
{
    enum { GETTERS = 16 };
    pthread_t threads[GETTERS];
    node_new(&node, NULL);
    node_start(&node);
    struct client *client = client_new(node.url, 30000);
    memset(large, 'v', 300000);
    ck_assert_int_eq(client_do(client, "PUT", "/kv/large", large, 300000, NULL).status, 200);
    for (unsigned i = 0; i < GETTERS; i++)
        ck_assert_int_eq(pthread_create(&threads[i], NULL, get_large, NULL), 0);
    for (unsigned i = 0; i < GETTERS; i++)
        ck_assert_int_eq(pthread_join(threads[i], NULL), 0);
    ck_assert_uint_eq(answered, GETTERS * 30);
    client_free(client);
    node_free(&node);
}
END_TEST

UNIT_MAIN("txn", test_txn_statuses_and_results, test_txn_of_1024_operations,
          test_txn_deletes_a_range, test_txn_large_results_are_complete)
