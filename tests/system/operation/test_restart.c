/* An operator restarts daemons under load, and no request is refused. */
#include "tests/unit/unit.h"

#include "tests/support/harness/client.h"
#include "tests/support/harness/load.h"
#include "tests/support/harness/raw.h"
#include "tests/support/harness/usage.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#define RESTARTS 10u
/* the drain closes a connection after its next answer; it lasts longer than this */
#define DRAIN_MS 300u

/* Clients with kept connections send requests as fast as possible. httpd answers each before it
 * closes the connection, so even a reset fails this test. */
START_TEST(test_restart_httpd_under_load_fails_no_request)
{
    struct node node;
    struct records records;
    char output[4096];
    records_load(&records, 30000);
    node_new(&node, NULL);
    node_start(&node);
    struct load put = {
        .node = &node, .records = &records, .kind = LOAD_PUT, .title = "put under restarts"};
    load_start(&put);
    for (unsigned i = 0; i < RESTARTS; i++) {
        NODE_WAIT(&node, put.done > (i + 1) * 2000u, 60000); /* each in the middle of the load */
        int code = node_launch_command(&node, "restart httpd", output, sizeof(output));
        ck_assert_msg(code == 0, "%s", output);
    }
    unsigned under_load = put.done;
    load_wait(&put);
    fprintf(stderr, "%u restarts during %u of %zu requests, slowest %llu ms\n", RESTARTS,
            under_load, records.count, (unsigned long long)put.ms_max);
    ck_assert_uint_lt(under_load, records.count);
    records_free(&records);
    node_free(&node);
}
END_TEST

static void receive_status(int fd, const char *status)
{
    char text[2048];
    ssize_t got = recv(fd, text, sizeof(text) - 1, 0);
    ck_assert_int_gt(got, 0);
    text[got] = '\0';
    ck_assert_msg(!strncmp(text + strlen("HTTP/1.1 "), status, strlen(status)), "%s", text);
}

/* httpd closes an idle connection in the same turn in which it finds the next request. It must
 * still answer this request. */
START_TEST(test_restart_a_request_that_meets_the_end_of_its_connection_is_answered)
{
    static const char request[] =
        "PUT /kv/a HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1\r\n\r\n1";
    struct node node;
    node_new(&node, NULL);
    node_start(&node);
    int fd = raw_connect(&node, 0);
    raw_send(fd, request);
    receive_status(fd, "200");
    pid_t httpd = node_daemon_pid(&node, "httpd");
    ck_assert_int_eq(kill(httpd, SIGTERM), 0);
    NODE_WAIT(&node, node_log_count(&node, "daemon=httpd", "event=draining", NULL) == 1, 5000);
    ck_assert_int_eq(kill(httpd, SIGSTOP), 0);
    raw_send(fd, request);
    for (uint64_t until_ms = now_ms() + DRAIN_MS; now_ms() < until_ms;)
        node_pause();
    ck_assert_int_eq(kill(httpd, SIGCONT), 0);
    receive_status(fd, "200");
    close(fd);
    node_free(&node);
}
END_TEST

START_TEST(test_stopped_raftd_is_503_and_started_again_serves)
{
    struct node node;
    char output[4096];
    node_new(&node, NULL);
    node_start(&node);
    struct client *client = client_new(node.url, 10000);
    ck_assert_int_eq(client_do(client, "PUT", "/kv/a", "1", 1, NULL).status, 200);
    ck_assert_int_eq(node_launch_command(&node, "stop raftd", output, sizeof(output)), 0);
    struct answer answer = client_do(client, "PUT", "/kv/a", "2", 1, NULL);
    ck_assert_int_eq(answer.status, 503);
    ck_assert_str_eq(answer.retry_after, "1");
    ck_assert_ptr_nonnull(strstr(answer.body, "\"leader\":\"\""));
    ck_assert_int_eq(client_do(client, "GET", "/kv/a", NULL, 0, NULL).status, 503);
    ck_assert_int_eq(client_do(client, "GET", "/kv/a?stale=1", NULL, 0, NULL).status, 200);
    ck_assert_int_eq(client_do(client, "GET", "/readyz", NULL, 0, NULL).status, 503);
    ck_assert_int_eq(client_do(client, "GET", "/livez", NULL, 0, NULL).status, 200);
    ck_assert_int_eq(node_launch_command(&node, "start raftd", output, sizeof(output)), 0);
    NODE_WAIT(&node, node_is_ready(&node), 10000);
    answer = client_do(client, "GET", "/kv/a", NULL, 0, NULL);
    ck_assert_int_eq(answer.status, 200);
    ck_assert_str_eq(answer.body, "1");
    client_free(client);
    node_free(&node);
}
END_TEST

/* httpd gets no CPU while raftd stops. It then finds the request together with raftd's last message,
 * and accepts it before it has seen the end of that connection. */
START_TEST(test_write_that_never_reached_raftd_is_503)
{
    static const char *const requests[] = {
        "PUT /kv/a HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1\r\n\r\n2",
        "DELETE /kv/a HTTP/1.1\r\nHost: localhost\r\nIdempotency-Key: k\r\n\r\n",
        "POST /remove HTTP/1.1\r\nHost: localhost\r\nContent-Length: 10\r\n\r\n{\"ID\":\"b\"}",
    };
    struct node node;
    char output[4096];
    node_new(&node, "http_processes: 1\n");
    node_start(&node);
    pid_t httpd = node_daemon_pid(&node, "httpd");
    struct client *client = client_new(node.url, 10000);
    for (unsigned i = 0; i < sizeof(requests) / sizeof(*requests); i++) {
        int fd = raw_connect(&node, 0);
        raw_send(fd, "PUT /kv/a HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1\r\n\r\n1");
        receive_status(fd, "200");
        ck_assert_int_eq(kill(httpd, SIGSTOP), 0);
        ck_assert_int_eq(node_launch_command(&node, "stop raftd", output, sizeof(output)), 0);
        raw_send(fd, requests[i]);
        ck_assert_int_eq(kill(httpd, SIGCONT), 0);
        receive_status(fd, "503");
        close(fd);
        ck_assert_int_eq(node_launch_command(&node, "start raftd", output, sizeof(output)), 0);
        NODE_WAIT(&node, node_is_ready(&node), 10000);
        ck_assert_str_eq(client_do(client, "GET", "/kv/a", NULL, 0, NULL).body, "1");
    }
    client_free(client);
    node_free(&node);
}
END_TEST

/* etcdd closes the connection, so that the client fails over. An unknown outcome would get a response. */
START_TEST(test_etcd_write_that_never_reached_raftd_fails_over)
{
    static const char put[] = "POST /v3/kv/put HTTP/1.1\r\nHost: localhost\r\n"
                              "Content-Length: 14\r\n\r\n{\"key\":\"YQ==\"}";
    struct node node;
    char output[4096], response[512] = "";
    node_new_with(&node, &(struct node_options){.has_etcd = true, .more = "etcd_processes: 1\n"});
    node_start(&node);
    struct client *client = client_new(node.etcd_url, 10000);
    NODE_WAIT(&node, client_do(client, "GET", "/health", NULL, 0, NULL).status == 200, 10000);
    pid_t etcdd = node_daemon_pid(&node, "etcdd");
    int fd = raw_connect_etcd(&node);
    raw_send(fd, put);
    receive_status(fd, "200");
    ck_assert_int_eq(kill(etcdd, SIGSTOP), 0);
    ck_assert_int_eq(node_launch_command(&node, "stop raftd", output, sizeof(output)), 0);
    raw_send(fd, put);
    ck_assert_int_eq(kill(etcdd, SIGCONT), 0);
    ssize_t got = recv(fd, response, sizeof(response) - 1, 0);
    ck_assert_msg(got == 0 || (got < 0 && errno == ECONNRESET), "%zd: %s", got, response);
    close(fd);
    client_free(client);
    node_free(&node);
}
END_TEST

static void expect_refusal(const struct node *node, const char *method, size_t body_bytes,
                           const char *reason)
{
    static char body[1 << 20];
    struct client *client = client_new(node->url, 20000);
    struct answer answer = client_do(client, method, "/kv/a", body, body_bytes, NULL);
    ck_assert_msg(answer.status == 503 && strstr(answer.body, reason), "%d: %s", answer.status,
                  answer.body);
    ck_assert_str_eq(answer.retry_after, "1");
    client_free(client);
}

/* A crash is not noticed, because httpd returns soon. Then it cannot start any more, and the launcher
 * answers. */
START_TEST(test_restart_httpd_that_cannot_start_is_503)
{
    static const struct rlimit few = {.rlim_cur = 50, .rlim_max = 50};
    struct node node;
    char output[4096];
    node_new(&node, NULL);
    node_start(&node);
    ck_assert_int_eq(kill(node_daemon_pid(&node, "httpd"), SIGKILL), 0);
    struct client *client = client_new(node.url, 20000);
    ck_assert_int_eq(client_do(client, "PUT", "/kv/a", "1", 1, NULL).status, 200);
    client_free(client);
    ck_assert_int_eq(prlimit(node.pid, RLIMIT_NOFILE, &few, NULL), 0);
    ck_assert_int_eq(node_launch_command(&node, "restart httpd", output, sizeof(output)), 1);
    expect_refusal(&node, "GET", 0, "httpd of this node cannot run (exited with code 1)");
    expect_refusal(&node, "PUT", 1 << 20, "httpd of this node cannot run (exited with code 1)");
    ck_assert_int_eq(node_launch_command(&node, "stop httpd", output, sizeof(output)), 0);
    expect_refusal(&node, "GET", 0, "use conure-launch start httpd");
    node_free(&node);
}
END_TEST

/* raftd hangs and exits while a write is in flight. The client gets the answer in time that the
 * outcome is unknown, not that the write failed. */
START_TEST(test_hung_or_killed_raftd_is_504_with_the_outcome_unknown)
{
    struct node node;
    node_new(&node, NULL);
    node_expect_limits(&node, "read_time write_time");
    node_start(&node);
    struct client *client = client_new(node.url, 15000);
    pid_t raftd = node_daemon_pid(&node, "raftd");
    ck_assert_int_eq(kill(raftd, SIGSTOP), 0);
    struct answer answer = client_do(client, "PUT", "/kv/a", "1", 1, NULL);
    ck_assert_int_eq(answer.status, 504);
    ck_assert_ptr_nonnull(strstr(answer.body, "\"outcome\":\"unknown\""));
    ck_assert_uint_ge(answer.ms, 4900);
    TIMING_BOUND(answer.ms, <, 7000);
    ck_assert_int_eq(kill(raftd, SIGCONT), 0); /* before the launcher's watchdog kills it */
    NODE_WAIT(&node, node_is_ready(&node), 10000);
    ck_assert_int_eq(kill(raftd, SIGSTOP), 0);
    answer = client_do(client, "GET", "/kv/a", NULL, 0, NULL);
    ck_assert_int_eq(answer.status, 503); /* a read changes nothing */
    TIMING_BOUND(answer.ms, <, 5000);
    ck_assert_int_eq(kill(raftd, SIGKILL), 0);
    NODE_WAIT(&node, node_is_ready(&node), 10000);
    ck_assert_int_eq(client_do(client, "PUT", "/kv/a", "2", 1, NULL).status, 200);
    ck_assert_str_eq(client_do(client, "GET", "/kv/a", NULL, 0, NULL).body, "2");
    client_free(client);
    node_free(&node);
}
END_TEST

/* Limits the memory of a daemon to what it uses now and half of the next value. */
static void limit_memory(const struct node *node, const char *daemon, size_t value_bytes)
{
    pid_t pid = node_daemon_pid(node, daemon);
    rlim_t bytes = ((rlim_t)usage_figure(pid, "VmSize") << 10) + value_bytes / 2;
    struct rlimit limit = {.rlim_cur = bytes, .rlim_max = bytes};
    ck_assert_int_eq(prlimit(pid, RLIMIT_AS, &limit, NULL), 0);
}

START_TEST(test_daemon_without_memory_says_so_and_is_started_again)
{
#ifdef __SANITIZE_ADDRESS__
    fprintf(stderr, "skipped: at RLIMIT_AS, AddressSanitizer ends the process itself\n");
    return;
#endif
    static const char *const daemons[] = {"storaged", "raftd", "httpd"};
    static char value[1 << 20];
    char name[32];
    for (unsigned i = 0; i < sizeof(daemons) / sizeof(*daemons); i++) {
        struct node node; /* a new one, because daemons reuse the memory of an earlier value */
        node_new(&node, NULL);
        node_start(&node);
        struct client *client = client_new(node.url, 10000);
        snprintf(name, sizeof(name), "daemon=%s", daemons[i]);
        limit_memory(&node, daemons[i], sizeof(value));
        NODE_WAIT(&node,
                  (client_do(client, "PUT", "/kv/a", value, sizeof(value), NULL),
                   node_log_count(&node, name, "event=out_of_memory bytes=", NULL) > 0),
                  20000);
        ck_assert_uint_eq(node_log_count(&node, name, "level=error", "event=out_of_memory"), 1);
        NODE_WAIT(&node, client_do(client, "PUT", "/kv/a", "1", 1, NULL).status == 200, 10000);
        /* A write needs no connection from httpd to storaged, but a read and the metrics do. */
        NODE_WAIT(&node, client_do(client, "GET", "/kv/a", NULL, 0, NULL).status == 200, 10000);
        snprintf(name, sizeof(name), "{daemon=\"%s\"} 1\n", daemons[i]);
        const char *metrics = client_do(client, "GET", "/metrics", NULL, 0, NULL).body;
        const char *restarts = strstr(metrics, "\nconure_daemon_restarts_total{");
        ck_assert_msg(restarts && strstr(restarts, name), "%s", metrics);
        client_free(client);
        node_free(&node);
    }
}
END_TEST

/* A container is stopped while conure-admin still prepares the node. */
START_TEST(test_first_process_keeps_an_early_sigterm)
{
    static const char unshare[] = "unshare --pid --kill-child";
    struct node node;
    char output[2048];
    if (run_command(output, sizeof(output), "%s true", unshare)) {
        printf("skipped: no namespace for processes: %s", output);
        return;
    }
    node_new(&node, "");
    int code =
        run_command(output, sizeof(output),
                    "cp $CONURE_BIN/conure-launch %s && cd %s && "
                    "printf '#!/bin/sh\\nkill $$; exec %s \"$@\"' > conure-admin && "
                    "chmod +x conure-admin && timeout -s KILL %u %s ./conure-launch --config %s",
                    node.folder, node.folder, binary("conure-admin"), TIMING_PATIENCE_MS / 1000,
                    unshare, node.config);
    ck_assert_msg(code == 0 && strstr(output, "event=stopping signal=SIGTERM"), "%d: %s", code,
                  output);
    node_free(&node);
}
END_TEST

UNIT_MAIN("restart", test_hung_or_killed_raftd_is_504_with_the_outcome_unknown,
          test_restart_httpd_under_load_fails_no_request,
          test_restart_httpd_that_cannot_start_is_503,
          test_restart_a_request_that_meets_the_end_of_its_connection_is_answered,
          test_stopped_raftd_is_503_and_started_again_serves,
          test_write_that_never_reached_raftd_is_503,
          test_etcd_write_that_never_reached_raftd_fails_over,
          test_first_process_keeps_an_early_sigterm,
          test_daemon_without_memory_says_so_and_is_started_again)
