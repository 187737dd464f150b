/* One node with several httpds (http_processes). Clients cannot tell which of them answers. */
#include "tests/unit/unit.h"

#include "tests/support/harness/client.h"
#include "tests/support/harness/load.h"
#include "tests/support/harness/node.h"
#include "tests/support/harness/raw.h"
#include "tests/support/harness/usage.h"

#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

enum { PROCESSES = 4, CLIENTS = 4 * PROCESSES };

static struct node node;
static struct client *clients[CLIENTS]; /* spread over all processes */

static struct answer ask(unsigned client, const char *method, const char *target, const char *body,
                         const char *header)
{
    return client_do(clients[client], method, target, body, body ? strlen(body) : 0, header);
}

static void open_node(void)
{
    node_new(&node, "http_processes: 4\n");
    node_start(&node);
    for (unsigned i = 0; i < CLIENTS; i++) {
        clients[i] = client_new(node.url, 20000);
        ck_assert_int_eq(ask(i, "GET", "/kv/none", NULL, NULL).status, 404);
    }
}

static void close_node(void)
{
    for (unsigned i = 0; i < CLIENTS; i++)
        client_free(clients[i]);
    node_free(&node);
}

static double figure(unsigned client, const char *name)
{
    struct answer answer = ask(client, "GET", "/metrics", NULL, NULL);
    const char *line = answer.status == 200 ? strstr(answer.body, name) : NULL;
    ck_assert_msg(line != NULL, "no %s", name);
    return strtod(line + strlen(name), NULL);
}

static const char not_found[] =
    "\nconure_http_requests_total{path=\"/kv/{key}\",method=\"GET\",code=\"404\"} ";

START_TEST(test_processes_have_the_figures_of_the_node)
{
    open_node();
    for (unsigned i = 0; i < CLIENTS; i++) {
        ck_assert_double_eq(figure(i, "\nconure_http_connections "), CLIENTS);
        ck_assert_double_eq(figure(i, not_found), CLIENTS);
    }
    node_kill_daemon(&node, "httpd2");
    ck_assert_double_eq(figure(0, not_found), CLIENTS);
    close_node();
}
END_TEST

START_TEST(test_processes_all_refuse_a_deleted_token)
{
    char output[1024], header[300];
    open_node();
    for (unsigned round = 0; round < 5; round++) {
        int code = run_command(output, sizeof(output), "%s --data-dir %s token create ci --read ''",
                               binary("conure-repl"), node.data);
        ck_assert_msg(!code, "%s", output);
        output[strcspn(output, "\n")] = '\0';
        snprintf(header, sizeof(header), "Authorization: Bearer %.200s", output);
        for (unsigned i = 0; i < CLIENTS; i++)
            ck_assert_int_eq(ask(i, "GET", "/kv/none", NULL, header).status, 404);
        code = run_command(output, sizeof(output), "%s --data-dir %s token delete ci",
                           binary("conure-repl"), node.data);
        ck_assert_msg(!code, "%s", output);
        for (unsigned i = 0; i < 3; i++) /* few, because wrong tokens are limited */
            ck_assert_int_eq(ask((round + 5 * i) % CLIENTS, "GET", "/kv/none", NULL, header).status,
                             401);
    }
    close_node();
}
END_TEST

/* The limit is 20 for an address. */
START_TEST(test_processes_count_wrong_tokens_together)
{
    unsigned refused = 0;
    open_node();
    node_expect_limits(&node, "wrong_tokens");
    for (unsigned i = 0; i < 2 * CLIENTS; i++) {
        int status = ask(i % CLIENTS, "GET", "/kv/a", NULL,
                         "Authorization: Bearer conure_x_"
                         "0123456789012345678901234567890123456789012")
                         .status;
        ck_assert(status == 401 || status == 429);
        refused += status == 429;
    }
    ck_assert_uint_eq(refused, 2 * CLIENTS - 20);
    close_node();
}
END_TEST

/* Of 256 connections, one address may have 192. */
START_TEST(test_processes_limit_the_connections_of_an_address)
{
    enum { ALL = 256, OF_ONE = 192 };
    struct rlimit files = {.rlim_cur = 2 * ALL, .rlim_max = 2 * ALL};
    int connections[OF_ONE + 8];
    char answer[16];
    ck_assert_int_eq(setrlimit(RLIMIT_NOFILE, &files), 0);
    node_new(&node, "http_processes: 4\n");
    node_expect_limits(&node, "address_connections");
    node_start(&node);
    for (unsigned i = 0; i < OF_ONE + 8; i++) {
        connections[i] = raw_connect(&node, 0);
        raw_send(connections[i], "GET /kv/a HTTP/1.1\r\nHost: localhost\r\n\r\n");
        ck_assert_int_eq(recv(connections[i], answer, 12, MSG_WAITALL), 12);
        answer[12] = '\0';
        ck_assert_str_eq(answer, i < OF_ONE ? "HTTP/1.1 404" : "HTTP/1.1 429");
    }
    for (unsigned i = 0; i < OF_ONE + 8; i++)
        (void)close(connections[i]);
    node_free(&node);
}
END_TEST

/* All clients wait for one lock, in different processes, and get it one after the other. */
START_TEST(test_processes_pass_a_lock_on)
{
    int connections[CLIENTS];
    char text[2048], *lease;
    node_new(&node, "http_processes: 4\n");
    node_start(&node);
    for (unsigned i = 0; i < CLIENTS; i++) {
        connections[i] = raw_connect(&node, 0);
        raw_send(connections[i], "POST /locks/job?ttl=60s&wait=60s HTTP/1.1\r\nHost: localhost\r\n"
                                 "Content-Length: 0\r\n\r\n");
    }
    for (unsigned done = 0; done < CLIENTS; done++) {
        struct pollfd polls[CLIENTS];
        unsigned owner = 0;
        for (unsigned i = 0; i < CLIENTS; i++)
            polls[i] = (struct pollfd){.fd = connections[i], .events = POLLIN};
        ck_assert_int_eq(poll(polls, CLIENTS, 15000), 1); /* never two */
        while (!polls[owner].revents)
            owner++;
        ssize_t length = recv(connections[owner], text, sizeof(text) - 1, 0);
        ck_assert_int_gt(length, 0);
        text[length] = '\0';
        ck_assert_msg(!strncmp(text, "HTTP/1.1 200", 12) && (lease = strstr(text, "\"lease\":")),
                      "%s", text);
        (void)close(connections[owner]);
        connections[owner] = -1;
        snprintf(text, sizeof(text), "/locks/job?lease=%llu", strtoull(lease + 8, NULL, 10));
        struct client *client = client_new(node.url, 20000);
        ck_assert_int_eq(client_do(client, "DELETE", text, NULL, 0, NULL).status, 200);
        client_free(client);
    }
    node_free(&node);
}
END_TEST

START_TEST(test_processes_know_repeated_writes_of_each_other)
{
    char revision[32];
    open_node();
    struct answer first = ask(0, "PUT", "/kv/a", "1", "Idempotency-Key: once");
    ck_assert_int_eq(first.status, 200);
    strcpy(revision, first.revision);
    for (unsigned i = 1; i < CLIENTS; i++) {
        struct answer again = ask(i, "PUT", "/kv/a", "1", "Idempotency-Key: once");
        ck_assert_int_eq(again.status, 200);
        ck_assert_str_eq(again.revision, revision);
    }
    close_node();
}
END_TEST

/* New connections go to the others, although the hung process has the fewest. */
START_TEST(test_processes_replace_one_that_hangs)
{
    struct client *more[4 * CLIENTS];
    open_node();
    pid_t pid = node_daemon_pid(&node, "httpd3");
    ck_assert_int_eq(kill(pid, SIGSTOP), 0);
    for (unsigned i = 0; i < 4 * CLIENTS; i++) {
        more[i] = client_new(node.url, 2000);
        ck_assert_int_eq(client_do(more[i], "PUT", "/kv/a", "v", 1, NULL).status, 200);
        ck_assert_int_eq(client_do(more[i], "GET", "/kv/a", NULL, 0, NULL).status, 200);
    }
    for (unsigned i = 0; i < 4 * CLIENTS; i++)
        client_free(more[i]);
    ck_assert_int_eq(kill(pid, SIGCONT), 0);
    close_node();
}
END_TEST

static bool is_spread(void)
{
    unsigned least = UINT_MAX, most = 0;
    for (unsigned i = 1; i <= PROCESSES; i++) {
        char name[32] = "httpd";
        if (i > 1)
            snprintf(name, sizeof(name), "httpd%u", i);
        unsigned count = usage_descriptors(node_daemon_pid(&node, name));
        least = count < least ? count : least;
        most = count > most ? count : most;
    }
    return most - least < LOAD_CLIENTS / 2;
}

/* After a restart, the first process that is ready gets most clients, but does not keep them. A
 * request fails only if its process is killed while it handles this request. */
START_TEST(test_processes_replace_each_other_under_load)
{
    enum { ROUNDS = 4, OF_ROUND = 500 };
    static const char *const killed[ROUNDS] = {"httpd", "httpd2", "httpd3", "httpd4"};
    struct records records;
    char output[4096];
    records_load(&records, 20000);
    unsigned *attempts = calloc(records.count, sizeof(*attempts));
    unsigned *acked = calloc(records.count, sizeof(*acked));
    node_new(&node, "http_processes: 4\n");
    node_start(&node);
    struct load put = {.node = &node,
                       .records = &records,
                       .kind = LOAD_PUT,
                       .attempts = attempts,
                       .acked = acked,
                       .retry = true,
                       .rate_max = 1500,
                       .title = "put while processes end"};
    load_start(&put);
    for (unsigned round = 0; round < ROUNDS; round++) {
        NODE_WAIT(&node, put.done > 2 * round * OF_ROUND, 60000);
        unsigned broken = put.broken;
        int code = node_launch_command(&node, "restart httpd", output, sizeof(output));
        ck_assert_msg(code == 0, "%s", output);
        NODE_WAIT(&node, put.done > (2 * round + 1) * OF_ROUND, 60000);
        ck_assert_uint_eq(put.broken, broken);
        NODE_WAIT(&node, is_spread(), 10000);
        ck_assert_uint_lt(put.done, records.count); /* the clients are still there */
        node_kill_daemon(&node, killed[round]);
    }
    put.rate_max = 0; /* the rest as fast as possible */
    load_wait(&put);
    fprintf(stderr, "%u kills broke %u requests\n", ROUNDS, put.broken);
    ck_assert_uint_eq(put.retries_503 + put.outcomes_504, 0);
    ck_assert_uint_le(put.broken, ROUNDS * LOAD_CLIENTS / 2);
    struct load check = {
        .node = &node, .records = &records, .kind = LOAD_CHECK, .acked = acked, .title = "check"};
    load_run(&check);
    free(attempts);
    free(acked);
    records_free(&records);
    node_free(&node);
}
END_TEST

UNIT_MAIN("processes", test_processes_have_the_figures_of_the_node,
          test_processes_limit_the_connections_of_an_address, test_processes_pass_a_lock_on,
          test_processes_all_refuse_a_deleted_token, test_processes_count_wrong_tokens_together,
          test_processes_know_repeated_writes_of_each_other, test_processes_replace_one_that_hangs,
          test_processes_replace_each_other_under_load)
