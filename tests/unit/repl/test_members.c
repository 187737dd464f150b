/* The members of the cluster, and changes of them. */
#include "tests/unit/repl/fixture.h"

#include "tests/unit/unit.h"

#include "repl/client/limits.h"

#include <stdio.h>
#include <string.h>

/* ---- members ---- */

/* The answer of the leader, node1, and that of a follower. */
#define LEADER_SAYS                                                                                \
    "{\"leader\":\"10.0.0.1:7001\",\"last_log_index\":1040,\"servers\":["                          \
    "{\"id\":\"node1\",\"address\":\"10.0.0.1:7001\",\"suffrage\":\"voter\",\"http_url\":\"%s\"}," \
    "{\"id\":\"n2\",\"address\":\"10.0.0.22:7001\",\"suffrage\":\"voter\",\"http_url\":\"http://"  \
    "b:1\","                                                                                       \
    "\"connected\":true,\"match_index\":1040,\"last_contact_ms\":80},"                             \
    "{\"id\":\"n3\",\"address\":\"c:7\",\"suffrage\":\"voter\",\"http_url\":\"http://c:1\","       \
    "\"connected\":false,\"match_index\":1028,\"last_contact_ms\":312000},"                        \
    "{\"id\":\"n4\",\"address\":\"d:7\",\"suffrage\":\"staging\",\"http_url\":\"http://"           \
    "\\u001bd:1\","                                                                                \
    "\"connected\":true,\"match_index\":0,\"last_contact_ms\":61000}]}"
#define FOLLOWER_SAYS                                                                              \
    "{\"leader\":\"10.0.0.1:7001\",\"last_log_index\":1000,\"servers\":["                          \
    "{\"id\":\"node1\",\"address\":\"10.0.0.1:7001\",\"suffrage\":\"voter\",\"http_url\":\"%s\","  \
    "\"connected\":true},"                                                                         \
    "{\"id\":\"n2\",\"address\":\"10.0.0.22:7001\",\"suffrage\":\"voter\",\"http_url\":\"http://"  \
    "b:1\"}]}"

START_TEST(test_members_are_requested_from_the_leader)
{
    char leader_says[2048], follower_says[2048];
    const struct row at_leader[] = {{"GET /raft/config ", "200 OK", leader_says}, {NULL}};
    const struct row at_follower[] = {{"GET /raft/config ", "200 OK", follower_says}, {NULL}};
    struct server leader = {.rows = at_leader}, follower = {.rows = at_follower};
    server_open(&leader);
    server_open(&follower);
    snprintf(leader_says, sizeof(leader_says), LEADER_SAYS, "http://a:1");
    snprintf(follower_says, sizeof(follower_says), FOLLOWER_SAYS, leader.url);
    for (unsigned i = 0; i < 2; i++) {
        ck_assert_int_eq(run("members", i ? leader.url : follower.url, NULL), 0);
        ck_assert_str_eq(output,
                         "ID     ROLE     STATE                  LAG         RAFT ADDRESS    HTTP "
                         "URL\n"
                         "node1  leader   connected              -           10.0.0.1:7001   "
                         "http://a:1\n"
                         "n2     voter    connected              0 entries   10.0.0.22:7001  "
                         "http://b:1\n"
                         "n3     voter    unreachable for 5m12s  12 entries  c:7             "
                         "http://c:1\n"
                         "n4     staging  silent for 1m01s       unknown     d:7             "
                         "http://\\x1bd:1\n");
    }
    ck_assert_int_eq(run("members --json", follower.url, NULL), 0);
    ck_assert_int_eq(strncmp(output, leader_says, strlen(leader_says)), 0);
    server_close(&leader);
    server_close(&follower);
}
END_TEST

/* The table shows what the follower knows, after an error with the reason. */
START_TEST(test_members_are_shown_without_the_leader)
{
    char follower_says[2048];
    const struct row at_follower[] = {{"GET /raft/config ", "200 OK", follower_says}, {NULL}};
    struct server follower = {.rows = at_follower};
    server_open(&follower);
    snprintf(follower_says, sizeof(follower_says), FOLLOWER_SAYS, "http://127.0.0.1:1");
    ck_assert_int_eq(run("members", follower.url, NULL), 0);
    ck_assert_ptr_nonnull(strstr(output, "unavailable: http://127.0.0.1:1: "));
    ck_assert_ptr_nonnull(strstr(output, "node1  leader  connected  -    10.0.0.1:7001 "));
    server_close(&follower);
}
END_TEST

/* Such a node knows no leader. */
START_TEST(test_members_are_not_those_that_a_removed_node_remembers)
{
    static const struct row at_removed[] = {
        {"GET /raft/config ", "200 OK",
         "{\"leader\":\"\",\"servers\":[{\"id\":\"old\",\"address\":\"a:1\",\"connected\":true}]}"},
        {NULL}};
    static const struct row at_member[] = {
        {"GET /raft/config ", "200 OK",
         "{\"leader\":\"b:1\",\"servers\":[{\"id\":\"new\",\"address\":\"b:1\"}]}"},
        {NULL}};
    struct server removed = {.rows = at_removed}, member = {.rows = at_member};
    server_open(&removed);
    server_open(&member);
    ck_assert_int_eq(run("members", removed.url, member.url), 0);
    ck_assert_msg(strstr(output, "\nnew  leader") && !strstr(output, "old"), "%s", output);
    ck_assert_int_eq(run("members", removed.url, NULL), 0);
    ck_assert_msg(strstr(output, "no leader is known") && strstr(output, "\nold"), "%s", output);
    server_close(&removed);
    server_close(&member);
}
END_TEST

START_TEST(test_members_unexpected_answer_is_a_failure)
{
    static const struct row rows[] = {{"GET /raft/config ", "200 OK", "[1]"}, {NULL}};
    struct server server = {.rows = rows};
    server_open(&server);
    ck_assert_int_eq(run("members", server.url, NULL), 1);
    ck_assert_ptr_nonnull(strstr(output, "has no list of servers"));
    server_close(&server);
}
END_TEST

/* ---- several servers ---- */

START_TEST(test_failures_of_all_servers_are_reported)
{
    static const struct row rows[] = {
        {"GET /kv", "503 Service Unavailable", "{\"detail\":\"no leader\"}"}, {NULL}};
    struct server server = {.rows = rows};
    char expected[256];
    server_open(&server);
    ck_assert_int_eq(run("get k", server.url, "http://127.0.0.1:1"), 5);
    server_close(&server);
    snprintf(expected, sizeof(expected), "get: unavailable: %s: no leader (HTTP 503)\n",
             server.url);
    ck_assert_msg(strstr(output, expected) != NULL, "%s", output);
    ck_assert_msg(strstr(output, "get: unavailable: http://127.0.0.1:1: ") != NULL, "%s", output);
}
END_TEST

/* ---- changes ---- */

/* A proxy that cannot reach a node answers 502. */
START_TEST(test_failures_of_a_proxy)
{
    static const char page[] = "<html>Bad Gateway</html>";
    static const struct row at_proxy[] = {
        {"PUT /kv?key=large ", "413 Too Large", page}, {"", "502 Bad Gateway", page}, {NULL}};
    static const struct row at_node[] = {{"", "200 OK", "v"}, {NULL}};
    struct server proxy = {.rows = at_proxy}, node = {.rows = at_node};
    server_open(&proxy);
    server_open(&node);
    ck_assert_int_eq(run("get k", proxy.url, NULL), 5);
    ck_assert_ptr_nonnull(strstr(output, "cannot reach it (HTTP 502)"));
    ck_assert_int_eq(run("put k v --timeout 500ms", proxy.url, NULL), 5);
    ck_assert_ptr_nonnull(strstr(output, "outcome unknown"));
    ck_assert_uint_ge(proxy.requests_count, 3); /* the write was repeated */
    ck_assert_int_eq(run("get k", proxy.url, node.url), 0);
    ck_assert_int_eq(run("put k v", proxy.url, node.url), 0);
    ck_assert_int_eq(run("put large v", proxy.url, NULL), 1);
    ck_assert_ptr_nonnull(strstr(output, "client_max_body_size"));
    server_close(&proxy);
    server_close(&node);
}
END_TEST

START_TEST(test_changes_send_their_operands)
{
    static const struct row rows[] = {{"POST /", "200 OK", "OK\n"}, {NULL}};
    static const struct {
        const char *line, *begin, *body;
    } cases[] = {
        {"join node2 127.0.0.1:7002", "POST /join ",
         "\r\n\r\n{\"ID\":\"node2\",\"RaftAddr\":\"127.0.0.1:7002\"}"},
        {"remove node2", "POST /remove ", "\r\n\r\n{\"ID\":\"node2\"}"},
        {"transfer node3", "POST /transfer ", "\r\n\r\n{\"ID\":\"node3\"}"},
        {"transfer", "POST /transfer ", "\r\n\r\n"},
        {"reset-clock", "POST /reset-clock ", "\r\n\r\n"},
        {"remove \"a\\\"b\"", "POST /remove ", "\r\n\r\n{\"ID\":\"a\\\"b\"}"},
    };
    for (unsigned i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        struct server server = {.rows = rows};
        server_open(&server);
        ck_assert_int_eq(run(cases[i].line, server.url, NULL), 0);
        ck_assert_str_eq(output, "OK\n");
        server_close(&server);
        const char *request = server.requests[0];
        size_t length = strlen(request), tail = strlen(cases[i].body);
        ck_assert_msg(!strncmp(request, cases[i].begin, strlen(cases[i].begin)), "%s", request);
        ck_assert_msg(length > tail && !strcmp(request + length - tail, cases[i].body), "%s",
                      request);
    }
    ck_assert_int_eq(run("remove a\\x00b", "http://127.0.0.1:1", NULL), 2);
    ck_assert_int_eq(run("join node2", "http://127.0.0.1:1", NULL), 2);
    ck_assert_int_eq(run("remove", "http://127.0.0.1:1", NULL), 2);
}
END_TEST

/* Node a responds, and its sample is outdated. tests/release/upgrade/unfinished.py has real nodes. */
START_TEST(test_finish_upgrade_names_older_members)
{
    static const char nodes[] =
        "{\"members\":[{\"id\":\"a\",\"version\":\"0.8.0\"},{\"id\":\"b\",\"version\":\"0.9.0\"},"
        "{\"id\":\"c\",\"version\":\"" CONURE_VERSION "\"},{\"id\":\"d\",\"reachable\":false}]}";
    static const struct {
        const char *response, *version, *is_finished, *named;
        int exit_code;
    } cases[] = {
        {"200 OK", "0.9.0", "null", "ab", 1},
        {"200 OK", "0.9.0", "true", "ab", 1},
        {"409 Conflict", CONURE_VERSION, "false", "bd", 1},
        {"200 OK", CONURE_VERSION, "true", "", 0},
    };
    for (unsigned i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        char status[100], line[32];
        snprintf(status, sizeof(status),
                 "{\"node_id\":\"a\",\"version\":\"%s\",\"upgrade_finished\":%s}", cases[i].version,
                 cases[i].is_finished);
        struct row rows[] = {{"POST /finish-upgrade ", cases[i].response, "OK\n"},
                             {"GET /status ", "200 OK", status},
                             {"GET /nodes ", "200 OK", nodes},
                             {NULL}};
        struct server server = {.rows = rows};
        server_open(&server);
        ck_assert_int_eq(run("finish-upgrade", server.url, NULL), cases[i].exit_code);
        server_close(&server);
        ck_assert_msg(!strstr(output, "OK\n") == (cases[i].exit_code != 0), "%s", output);
        for (const char *id = "abcd"; *id; id++) {
            snprintf(line, sizeof(line), "finish-upgrade: %c ", *id);
            ck_assert_msg(!strstr(output, line) == !strchr(cases[i].named, *id), "%u: %s", i,
                          output);
        }
    }
}
END_TEST

START_TEST(test_changes_failures_have_their_exit_codes)
{
    static const struct {
        const char *status;
        int exit_code;
        const char *part;
    } cases[] = {
        {"400 Bad Request", 1, "the reason (HTTP 400)"},
        {"404 Not Found", 3, "the reason (HTTP 404)"},
        {"409 Conflict", 1, "remove: the reason (HTTP 409)"},
        {"502 Bad Gateway", 1, "remove: the reason (HTTP 502)"},
        {"401 Unauthorized", 1, "remove: the reason (HTTP 401): use --token-file FILE or "},
        {"503 Service Unavailable\r\nRetry-After: 1", 5, "the reason (HTTP 503)"},
        {"504 Gateway Timeout", 5, "outcome unknown"},
    };
    for (unsigned i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        char body[100];
        snprintf(body, sizeof(body),
                 "{\"title\":\"Error\",\"status\":%.3s,\"detail\":\"the reason\"}",
                 cases[i].status);
        struct row rows[] = {{"POST /remove ", cases[i].status, body}, {NULL}};
        struct server server = {.rows = rows};
        server_open(&server);
        ck_assert_int_eq(run("remove node2", server.url, NULL), cases[i].exit_code);
        ck_assert_msg(strstr(output, cases[i].part) != NULL, "%s: %s", cases[i].status, output);
        server_close(&server);
        ck_assert_uint_eq(server.requests_count, 1);
    }
}
END_TEST

/* The shell follows a redirect, and also the answer of a node in follower_mode conflict, which
 * names the leader. */
START_TEST(test_changes_go_to_the_leader_that_is_named)
{
    static const struct row at_leader[] = {{"POST /remove ", "200 OK", "OK\n"}, {NULL}};
    for (unsigned i = 0; i < 2; i++) {
        char status[256], body[256];
        struct server leader = {.rows = at_leader};
        server_open(&leader);
        snprintf(status, sizeof(status), "307 Temporary Redirect\r\nLocation: %s/remove",
                 leader.url);
        snprintf(body, sizeof(body), "{\"leader\":\"x:1\",\"leader_url\":\"%s\"}", leader.url);
        struct row rows[] = {{"POST /remove ", i ? "409 Conflict" : status, i ? body : ""}, {NULL}};
        struct server follower = {.rows = rows};
        server_open(&follower);
        ck_assert_msg(run("remove node2", follower.url, NULL) == 0, "%s", output);
        server_close(&follower);
        server_close(&leader);
        ck_assert_uint_eq(follower.requests_count, 1);
        ck_assert_uint_eq(leader.requests_count, 1);
        ck_assert_ptr_nonnull(strstr(leader.requests[0], "{\"ID\":\"node2\"}"));
    }
}
END_TEST

/* The shell stops following redirects, and the change has not been made. */
START_TEST(test_changes_of_nodes_that_name_each_other_end)
{
    char body[256];
    struct row rows[] = {{"POST /remove ", "409 Conflict", body}, {NULL}};
    struct server server = {.rows = rows};
    server_open(&server);
    snprintf(body, sizeof(body), "{\"leader_url\":\"%s\"}", server.url);
    ck_assert_int_eq(run("remove node2", server.url, NULL), 5);
    ck_assert_ptr_nonnull(strstr(output, "too many redirects"));
    server_close(&server);
    ck_assert_uint_eq(server.requests_count, REPL_REDIRECTS_MAX + 1);
}
END_TEST

UNIT_MAIN("members", test_members_are_requested_from_the_leader,
          test_members_are_shown_without_the_leader, test_failures_of_all_servers_are_reported,
          test_members_are_not_those_that_a_removed_node_remembers,
          test_members_unexpected_answer_is_a_failure, test_failures_of_a_proxy,
          test_changes_send_their_operands, test_finish_upgrade_names_older_members,
          test_changes_failures_have_their_exit_codes, test_changes_go_to_the_leader_that_is_named,
          test_changes_of_nodes_that_name_each_other_end)
