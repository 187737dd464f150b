/* What a node that is not the leader answers in each follower_mode. */
#include "tests/unit/httpd/fixture.h"

#include "common/datadir.h"
#include "httpd/backend/status/availability_watch.h"
#include "tests/unit/unit.h"

#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

static struct fixture fixture;

static const char *const targets[] = {
    "/kv?key=a",
    "/kv?key=a%20b%2F%00&stale=false",
    "/kv/a%2fb/../c//d?stale=0",
    "/kv/%e2%82%ac",
    "/kv/\xe2\x82\xac",
    "/kv/a'\"<>&b",
    "/kv/a?",
};
#define TARGETS_COUNT (sizeof(targets) / sizeof(*targets))

static void ask(const char *method, const char *target, const char *body,
                struct fixture_answer *into)
{
    char line[512];
    snprintf(line, sizeof(line), "%s %s", method, target);
    *into = fixture_do(&fixture, line, NULL, body);
}

static void check_leader_members(const struct fixture_answer *answer)
{
    ck_assert_ptr_nonnull(strstr(answer->body, "\"leader\":\"127.0.0.1:7001\""));
    ck_assert_ptr_nonnull(strstr(answer->body, "\"leader_id\":\"node1\""));
    ck_assert_ptr_nonnull(strstr(answer->body, "\"leader_url\":\"http://10.0.0.1:8081\""));
    ck_assert(fixture_has_line(answer, "Content-Type: application/problem+json"));
}

START_TEST(test_follower_redirects_to_the_same_target_at_the_leader)
{
    struct fixture_answer answer;
    char line[512];
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    fixture_follow(&fixture, "http://10.0.0.1:8081");
    for (unsigned i = 0; i < TARGETS_COUNT; i++) {
        ask("GET", targets[i], NULL, &answer);
        snprintf(line, sizeof(line), "Location: http://10.0.0.1:8081%s", targets[i]);
        ck_assert_msg(answer.status == 307 && fixture_has_line(&answer, line), "%s: %s", line,
                      answer.text);
        check_leader_members(&answer);
        fixture_answer_free(&answer);
    }
    ask("PUT", "/kv/a", "value", &answer);
    ck_assert(fixture_has_line(&answer, "Location: http://10.0.0.1:8081/kv/a"));
    ck_assert_int_eq(answer.status, 307);
    fixture_answer_free(&answer);
    ask("POST", "/remove", "{\"ID\":\"node3\"}", &answer);
    ck_assert(fixture_has_line(&answer, "Location: http://10.0.0.1:8081/remove"));
    ck_assert_int_eq(answer.status, 307);
    fixture_answer_free(&answer);
    fixture_close(&fixture);
}
END_TEST

/* The longest key with every byte percent-encoded. */
START_TEST(test_follower_redirects_a_long_target)
{
    static char target[LIMIT_HTTP_URI_BYTES_MAX + 1], line[LIMIT_HTTP_URI_BYTES_MAX + 64];
    static char request[sizeof(target) + 64];
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    fixture_follow(&fixture, "http://10.0.0.1:8081");
    strcpy(target, "/kv/");
    for (size_t at = 4; at + 3 <= 4 + 3 * LIMIT_KEY_BYTES_CAP; at += 3)
        memcpy(target + at, "%41", 4);
    snprintf(request, sizeof(request), "GET %s", target);
    struct fixture_answer answer = fixture_do(&fixture, request, NULL, NULL);
    snprintf(line, sizeof(line), "Location: http://10.0.0.1:8081%s", target);
    ck_assert_int_eq(answer.status, 307);
    ck_assert(fixture_has_line(&answer, line));
    fixture_answer_free(&answer);
    fixture_close(&fixture);
}
END_TEST

START_TEST(test_follower_conflict_names_the_leader)
{
    static const struct {
        const char *method, *target, *body;
    } cases[] = {{"GET", "/kv/a", NULL},
                 {"PUT", "/kv/a", "v"},
                 {"DELETE", "/kv/a", NULL},
                 {"POST", "/transfer", ""}};
    fixture_open(&fixture, FOLLOWER_CONFLICT);
    fixture_follow(&fixture, "http://10.0.0.1:8081");
    for (unsigned i = 0; i < 4; i++) {
        struct fixture_answer answer;
        ask(cases[i].method, cases[i].target, cases[i].body, &answer);
        ck_assert_int_eq(answer.status, 409);
        ck_assert_ptr_null(strstr(answer.text, "Location:"));
        check_leader_members(&answer);
        fixture_answer_free(&answer);
    }
    fixture_close(&fixture);
}
END_TEST

START_TEST(test_follower_without_a_leader_says_503_in_every_mode)
{
    static const enum config_follower_mode modes[] = {FOLLOWER_REDIRECT, FOLLOWER_FORWARD,
                                                      FOLLOWER_CONFLICT};
    for (unsigned i = 0; i < 3; i++) {
        struct fixture_answer answer;
        fixture_open(&fixture, modes[i]);
        fixture.status = PROTO_STATUS_NOT_LEADER;
        for (unsigned k = 0; k < 3; k++) {
            static const char *const methods[] = {"GET", "PUT", "DELETE"};
            ask(methods[k], "/kv/a", k == 1 ? "v" : NULL, &answer);
            ck_assert_int_eq(answer.status, 503);
            ck_assert(fixture_has_line(&answer, "Retry-After: 1"));
            ck_assert_ptr_nonnull(strstr(answer.body, "\"leader\":\"\""));
            ck_assert_ptr_null(strstr(answer.body, "leader_id"));
            fixture_answer_free(&answer);
        }
        fixture_close(&fixture);
    }
}
END_TEST

/* raftd forwards requests to the leader, so the client is never redirected. */
START_TEST(test_follower_that_forwards_says_try_again_when_the_leader_changes)
{
    static const char *const requests[][2] = {{"GET /kv/a", NULL},
                                              {"PUT /kv/a", "v"},
                                              {"GET /kv?prefix=a", NULL},
                                              {"POST /transfer", ""}};
    fixture_open(&fixture, FOLLOWER_FORWARD);
    fixture_follow(&fixture, "http://127.0.0.1:1");
    for (unsigned i = 0; i < 4; i++) {
        struct fixture_answer answer = fixture_do(&fixture, requests[i][0], NULL, requests[i][1]);
        ck_assert_int_eq(answer.status, 503);
        ck_assert(fixture_has_line(&answer, "Retry-After: 1"));
        ck_assert_ptr_null(strstr(answer.text, "Location:"));
        ck_assert_ptr_nonnull(strstr(answer.body, "nothing was done, try again"));
        ck_assert_ptr_nonnull(strstr(answer.body, "\"leader_id\":\"node1\""));
        fixture_answer_free(&answer);
    }
    fixture_close(&fixture);
}
END_TEST

#define STREAMED(line, chunk)                                                                      \
    line " HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\nTransfer-Encoding: "                \
         "chunked\r\n\r\n" chunk "\r\n0\r\n\r\n"
static const char *const streamed[] = {
    STREAMED("PUT /kv/a", "1\r\nv"),
    STREAMED("POST /txn", "21\r\n{\"then\":[{\"delete\":{\"key\":\"a\"}}]}"),
    STREAMED("POST /remove", "b\r\n{\"ID\":\"n3\"}"),
};
#define STREAMED_COUNT (sizeof(streamed) / sizeof(*streamed))

static void expect_status(struct fixture_answer answer, int status)
{
    ck_assert_msg(answer.status == status, "%s", answer.text);
    fixture_answer_free(&answer);
}

/* raftd refuses forwarded requests only if the leader has just changed. */
START_TEST(test_follower_never_redirects_a_streamed_request)
{
    for (int is_conflict = 0; is_conflict < 2; is_conflict++) {
        fixture_open(&fixture, is_conflict ? FOLLOWER_CONFLICT : FOLLOWER_REDIRECT);
        fixture_follow(&fixture, "http://127.0.0.1:1");
        for (unsigned i = 0; i < STREAMED_COUNT; i++) {
            expect_status(fixture_ask(&fixture, streamed[i], strlen(streamed[i])),
                          is_conflict ? 409 : 503);
            ck_assert_int_eq(fixture.last_must_forward, !is_conflict);
            expect_status(fixture_do(&fixture, "PUT /kv/a", NULL, "v"), is_conflict ? 409 : 307);
        }
        ck_assert_uint_eq(fixture.front.server.streamed_count, 0);
        fixture_close(&fixture);
    }
}
END_TEST

static int begin_page(void)
{
    return fixture_send(&fixture, "PUT /kv/a HTTP/1.1\r\nHost: localhost\r\nContent-Length: 0\r\n"
                                  "Origin: http://localhost\r\n\r\n");
}

static int begin_admin(void)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX, .sun_path = DATADIR_ADMIN_PATH};
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    ck_assert_int_eq(connect(fd, (struct sockaddr *)&address, sizeof(address)), 0);
    return fd;
}

static int begin_streamed(void)
{
    fixture.silent = true;
    int fd = fixture_send(&fixture, streamed[0]);
    fixture.silent = false;
    return fd;
}

/* raftd may have refused a request before it was told to forward. No leader has changed then. */
START_TEST(test_follower_names_the_leader_while_it_forwards_for_another_client)
{
    static int (*const begins[])(void) = {begin_page, begin_admin, begin_streamed};
    for (unsigned i = 0; i < sizeof(begins) / sizeof(*begins); i++) {
        fixture_open(&fixture, FOLLOWER_REDIRECT);
        fixture_follow(&fixture, "http://127.0.0.1:1");
        int fd = begins[i]();
        while (!fixture.must_forward)
            fixture_turn(&fixture, 1);
        expect_status(fixture_do(&fixture, "PUT /kv/a", NULL, "v"), 307);
        expect_status(fixture_do(&fixture, "GET /kv/a", NULL, NULL), 307);
        fixture.config.follower_mode = FOLLOWER_CONFLICT;
        expect_status(fixture_do(&fixture, "PUT /kv/a", NULL, "v"), 409);
        close(fd);
        fixture_close(&fixture);
    }
}
END_TEST

START_TEST(test_follower_never_redirects_a_page_that_writes_or_an_administrator)
{
    static const char put[] = "PUT /kv/a HTTP/1.1\r\nHost: localhost\r\nContent-Length: 0\r\n\r\n";
    char status[sizeof("HTTP/1.1 503")] = "";
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    fixture_follow(&fixture, "http://127.0.0.1:1");
    expect_status(fixture_do(&fixture, "PUT /kv/a", "Origin: http://localhost\r\n", "v"), 503);
    expect_status(fixture_do(&fixture, "GET /kv/a", "X-Conure-Page: 1\r\n", NULL), 503);
    int fd = begin_admin();
    ck_assert_int_eq(send(fd, put, strlen(put), MSG_NOSIGNAL), (ssize_t)strlen(put));
    while (recv(fd, status, sizeof(status) - 1, MSG_DONTWAIT) < 0)
        fixture_turn(&fixture, 1);
    ck_assert_str_eq(status, "HTTP/1.1 503");
    close(fd);
    fixture_close(&fixture);
}
END_TEST

/* raftd has not answered the previous call, so httpd cannot tell it at once. */
START_TEST(test_follower_sends_a_streamed_request_after_telling_raftd)
{
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    fixture.holds_availability = true;
    fixture.front.is_forwarding_untold = true;
    availability_tell_forwarding(&fixture.front);
    int fd = fixture_begin(&fixture, streamed[0]);
    while (!fixture.front.server.streamed_count && !fixture.calls)
        fixture_turn(&fixture, 1);
    fixture_turn(&fixture, 20);
    ck_assert_uint_eq(fixture.calls, 0);
    fixture.holds_availability = false;
    fixture_set_leader(&fixture, true);
    while (!fixture.calls)
        fixture_turn(&fixture, 1);
    ck_assert(fixture.last_must_forward);
    close(fd);
    fixture_close(&fixture);
}
END_TEST

UNIT_MAIN("follower", test_follower_redirects_to_the_same_target_at_the_leader,
          test_follower_redirects_a_long_target, test_follower_conflict_names_the_leader,
          test_follower_without_a_leader_says_503_in_every_mode,
          test_follower_that_forwards_says_try_again_when_the_leader_changes,
          test_follower_never_redirects_a_streamed_request,
          test_follower_names_the_leader_while_it_forwards_for_another_client,
          test_follower_never_redirects_a_page_that_writes_or_an_administrator,
          test_follower_sends_a_streamed_request_after_telling_raftd)
