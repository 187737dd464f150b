/* The command top: reading /metrics, and the page. */
#include "tests/unit/repl/fixture.h"

#include "tests/unit/unit.h"

#include "repl/commands/top/sample.h"

#include <stdio.h>
#include <string.h>

#define KV "{path=\"/kv/{key}\",method=\"PUT\""

/* 90 requests below 1 ms, 9 up to 5 ms, and one above; of these, 3 have failed. */
static const char metrics[] =
    "# HELP conure_daemon_memory_bytes Memory.\n"
    "conure_daemon_memory_bytes{daemon=\"httpd\"} 1048576\n"
    "conure_daemon_memory_bytes{daemon=\"raftd\"} 2097152\n"
    "conure_daemon_restarts_total{daemon=\"raftd\"} 4\n"
    "conure_disk_free_bytes 1073741824\nconure_disk_bytes 4294967296\n"
    "conure_http_requests_total" KV ",code=\"200\"} 97\n"
    "conure_http_requests_total" KV ",code=\"503\"} 3\n"
    "conure_http_request_duration_seconds_bucket" KV ",le=\"0.001\"} 90\n"
    "conure_http_request_duration_seconds_bucket" KV ",le=\"0.005\"} 99\n"
    "conure_http_request_duration_seconds_bucket" KV ",le=\"+Inf\"} 100\n"
    "conure_http_request_duration_seconds_sum" KV "} 0.2\n"
    "conure_http_requests_total{path=\"other\",method=\"other\",code=\"404\"} 1\n"
    "broken{path=\"x\nnonsense\nconure_disk_bytes nan\n\n";

START_TEST(test_top_reads_metrics)
{
    struct sample sample, none = {0}, sum = {0};
    sample_read(&sample, metrics, 5);
    ck_assert_double_eq(sample.memory_bytes, 3145728);
    ck_assert_double_eq(sample.restarts, 4);
    ck_assert_double_eq(sample.disk_bytes, 4294967296);
    ck_assert_uint_eq(sample.kinds_count, 2);
    ck_assert_str_eq(sample.kinds[0].name, "PUT /kv/{key}");
    ck_assert_str_eq(sample.kinds[1].name, "other");
    ck_assert_double_eq(sample.kinds[0].count, 100);
    ck_assert_double_eq(sample.kinds[0].failed, 3);
    ck_assert_double_eq_tol(sample_quantile(&sample.kinds[0], 0.45), 0.0005, 1e-9);
    ck_assert_double_eq_tol(sample_quantile(&sample.kinds[0], 0.99), 0.005, 1e-9);
    ck_assert_double_eq_tol(sample_quantile(&sample.kinds[0], 0.999), 0.005, 1e-9);
    sample_add_difference(&sum, &none, &sample);   /* nothing before */
    sample_add_difference(&sum, &sample, &sample); /* no requests */
    ck_assert_double_eq(sum.kinds[0].count, 100);
    ck_assert_double_eq(sum.kinds[0].buckets[1], 99);
    struct sample later = sample;
    later.kinds[0].count = 7; /* httpd was restarted */
    sample_add_difference(&sum, &sample, &later);
    ck_assert_double_eq(sum.kinds[0].count, 107);
}
END_TEST

static void check_lines(const char *const *lines)
{
    for (; *lines; lines++)
        ck_assert_msg(strstr(output, *lines) != NULL, "no \"%s\" in:\n%s", *lines, output);
}

/* One node cannot be reached, and one has no HTTP address. The texts contain control characters. */
START_TEST(test_top_shows_nodes_that_do_not_answer)
{
    static const char configuration[] =
        "{\"leader\":\"a:1\",\"last_log_index\":100,\"servers\":["
        "{\"id\":\"node1\",\"address\":\"a:1\",\"suffrage\":\"voter\",\"http_url\":\"http://x:1\"},"
        "{\"id\":\"\\u001b[2J\",\"address\":\"b:1\",\"suffrage\":\"voter\","
        "\"http_url\":\"http://127.0.0.1:1\",\"connected\":false,\"match_index\":58},"
        "{\"id\":\"node3\",\"suffrage\":\"staging\",\"http_url\":\"\",\"connected\":false}]}";
    static const char status[] =
        "{\"is_leader\":true,\"state\":\"leader\",\"term\":7,\"keys\":12,\"raftd_up\":true,"
        "\"storaged_up\":true,\"membership\":\"member\",\"file_bytes\":8192,"
        "\"unavailable_reason\":\"too few \\u0007 members\",\"busy_prefixes\":["
        "{\"prefix\":\"a\\u001b/\",\"reads_per_second\":12.5,\"writes_per_second\":3,"
        "\"work_per_second\":15.5},"
        "{\"prefix\":\"\\u0000/\"},{\"prefix_base64\":\"/y8=\"},{\"prefix\":\"\\\\u0000\"}],"
        "\"busy_clients\":[{\"client\":\"cert:\\u001b\",\"address\":\"::1\",\"prefix\":\"\","
        "\"reads_per_second\":1,\"bytes_per_second\":2048,\"work_per_second\":900}]}";
    static const struct row rows[] = {{"GET /raft/config ", "200 OK", configuration},
                                      {"GET /status ", "200 OK", status},
                                      {"GET /metrics ", "200 OK", metrics},
                                      {NULL}};
    static const char *const lines[] = {
        "leader node1, term 7, keys 12, members 3\n",
        "\nnode1    leader   up ",
        "3.0 MiB  8.0 KiB    1.0 GiB  25 %         4\n",
        "\n\\x1b[2J  voter    no answer   42 ",
        "\nnode1: too few \\x07 members\n",
        "\n\\x1b[2J: http://127.0.0.1:1: ",
        "\nnode3: its HTTP address is not known\n",
        "\na\\x1b/       12       3.0        -      16\n",
        "\n\\x00/ ",
        "\n\\xff/ ",
        "\n\\u0000 ",
        "\ncert:\\x1b  ::1      (all keys)       1.0         0  2.0 KiB     900\n",
        NULL};
    struct server server = {.rows = rows};
    server_open(&server);
    ck_assert_int_eq(run("top", server.url, NULL), 0);
    check_lines(lines);
    server_close(&server);
}
END_TEST

/* Another node says who leads. Texts of any length are truncated. */
START_TEST(test_top_shows_long_texts)
{
    static const char format[] =
        "{\"leader_id\":\"%0*d\",\"state\":\"%0*d\",\"membership\":\"%0*d\","
        "\"raftd_up\":true,\"storaged_up\":true,"
        "\"unavailable_reason\":\"%0*d\"}";
    static char status[4000];
    static const struct row rows[] = {
        {"GET /raft/config ", "200 OK", "{\"servers\":[{\"id\":\"node1\",\"http_url\":\"x:1\"}]}"},
        {"GET /status ", "200 OK", status},
        {"GET /metrics ", "200 OK", metrics},
        {NULL}};
    struct server server = {.rows = rows};
    snprintf(status, sizeof(status), format, 1100, 1, 1100, 2, 10, 3, 1100, 4);
    server_open(&server);
    ck_assert_int_eq(run("top", server.url, NULL), 0);
    ck_assert_int_eq(strncmp(output, "leader 0000", 11), 0);
    ck_assert_ptr_nonnull(strstr(output, "\nnode1: 0000"));
    ck_assert_ptr_nonnull(strstr(output, "use a token that may read all keys"));
    server_close(&server);
}
END_TEST

START_TEST(test_top_without_a_cluster_is_a_failure)
{
    static const struct row rows[] = {{"GET /raft/config ", "200 OK", "{\"servers\":[]}"}, {NULL}};
    struct server server = {.rows = rows};
    server_open(&server);
    ck_assert_int_eq(run("top", server.url, NULL), 1);
    ck_assert_ptr_nonnull(strstr(output, "does not belong to a cluster yet"));
    server_close(&server);
    ck_assert_int_eq(run("top", "http://127.0.0.1:1", NULL), 5);
}
END_TEST

UNIT_MAIN("top", test_top_reads_metrics, test_top_shows_nodes_that_do_not_answer,
          test_top_shows_long_texts, test_top_without_a_cluster_is_a_failure)
