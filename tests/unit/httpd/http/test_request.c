#include "httpd/http/request.h"

#include "common/clock.h"
#include "tests/unit/httpd/fixture.h"
#include "tests/unit/unit.h"

#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define WAIT_MS_MAX TIMING_PATIENCE_MS

static struct fixture fixture;

static void wait_for_bodies_bytes(size_t bytes)
{
    uint64_t until_ms = clock_monotonic_ms() + WAIT_MS_MAX;
    while (fixture.front.server.bodies_bytes != bytes) {
        ck_assert_msg(clock_monotonic_ms() < until_ms, "%zu bytes of bodies, not %zu",
                      fixture.front.server.bodies_bytes, bytes);
        loop_turn(fixture.front.loop, 1);
    }
}

START_TEST(test_request_counts_a_body_as_it_arrives)
{
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    int fd = fixture_begin(&fixture, "PUT /kv/a HTTP/1.1\r\nHost: localhost\r\n"
                                     "Content-Length: 1000000\r\n\r\nabc");
    wait_for_bodies_bytes(3);
    ck_assert_int_eq(send(fd, "defg", 4, MSG_NOSIGNAL), 4);
    wait_for_bodies_bytes(7);
    close(fd);
    wait_for_bodies_bytes(0);
    fixture_close(&fixture);
}
END_TEST

static const struct {
    const char *request, *rest; /* METHOD TARGET; the headers after Host, and the body */
    int status;
    const char *part; /* of the answer */
} refusals[] = {
    {"GET /nowhere", "\r\n", 404, "GET /openapi.json lists"},
    {"POST /kv/a", "\r\n", 405, "Allow: GET, HEAD, PUT, DELETE\r\n"},
    {"GET /kv/a?color=red", "\r\n", 400, "unknown query parameter 'color'"},
    {"GET /kv/%zz", "\r\n", 400, "invalid percent-encoding in the key"},
    {"GET /kv", "\r\n", 400, "missing key: use key=K or /kv/K for one key, or prefix=P"},
    {"DELETE /kv", "\r\n", 400, "missing key: use key=K or /kv/K\""},
    {"GET /kv?prefix=p&stale=", "\r\n", 400, "query parameter stale: invalid value: use true"},
    {"GET /kv/a?stale=maybe", "\r\n", 400, "query parameter stale: invalid value: use true"},
    {"PUT /kv/a", "\r\n", 400, "missing value"},
    {"GET /kv/a", "Content-Length: 1\r\n\r\nx", 400, "must not have a body"},
    {"GET /kv/a", "Origin: http://evil.example\r\n\r\n", 403, "another origin"},
};

/* The next request on the same connection is answered, too. */
START_TEST(test_request_that_is_refused_does_not_end_its_connection)
{
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    for (unsigned i = 0; i < sizeof(refusals) / sizeof(*refusals); i++) {
        char text[512];
        int length = snprintf(text, sizeof(text),
                              "%s HTTP/1.1\r\nHost: localhost\r\n%s"
                              "GET /livez HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n",
                              refusals[i].request, refusals[i].rest);
        struct fixture_answer answer = fixture_ask(&fixture, text, (size_t)length);
        ck_assert_msg(answer.status == refusals[i].status && strstr(answer.text, refusals[i].part),
                      "%s: %s", refusals[i].request, answer.text);
        ck_assert_msg(strstr(answer.body, "HTTP/1.1 200 OK"), "%s", answer.text);
        fixture_answer_free(&answer);
    }
    ck_assert_uint_eq(fixture.calls, 0);
    fixture_close(&fixture);
}
END_TEST

/* With and without Content-Length. A body that fits reaches raftd, which answers 412 here. */
START_TEST(test_request_body_over_the_limit_of_all_is_503)
{
    static const struct {
        const char *rest;
        int status;
    } bodies[] = {
        {"Content-Length: 5\r\n\r\nhello", 412},
        {"Content-Length: 6\r\n\r\nhello!", 503},
        {"Transfer-Encoding: chunked\r\n\r\n5\r\nhello\r\n0\r\n\r\n", 412},
        {"Transfer-Encoding: chunked\r\n\r\n5\r\nhello\r\n1\r\n!\r\n0\r\n\r\n", 503},
    };
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    fixture.status = PROTO_STATUS_CONDITION_FAILED;
    /* As if other requests of the same client used them. */
    const uint8_t loopback[16] = {[10] = 0xff, 0xff, 127, 0, 0, 1};
    fixture.front.server.bodies_bytes = HTTPD_BODIES_BYTES_MAX - 5;
    pool_find_client(loopback)->held[POOL_BODY_BYTES] = HTTPD_BODIES_BYTES_MAX - 5;
    for (unsigned i = 0; i < sizeof(bodies) / sizeof(*bodies); i++) {
        char text[256];
        int length = snprintf(text, sizeof(text),
                              "PUT /kv/a HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n%s",
                              bodies[i].rest);
        struct fixture_answer answer = fixture_ask(&fixture, text, (size_t)length);
        ck_assert_msg(answer.status == bodies[i].status, "%u: %s", i, answer.text);
        ck_assert(answer.status == 412 || fixture_has_line(&answer, "Retry-After: 1"));
        fixture_answer_free(&answer);
        wait_for_bodies_bytes(HTTPD_BODIES_BYTES_MAX - 5);
    }
    ck_assert_uint_eq(fixture.calls, 2);
    fixture_close(&fixture);
}
END_TEST

static void receive_until(int fd, char text[4096], const char *end)
{
    uint64_t until_ms = clock_monotonic_ms() + WAIT_MS_MAX;
    memset(text, 0, 4096);
    while (!strstr(text, end)) {
        ck_assert_msg(clock_monotonic_ms() < until_ms, "%s", text);
        loop_turn(fixture.front.loop, 1);
        (void)recv(fd, text + strlen(text), 4095 - strlen(text), MSG_DONTWAIT);
    }
}

START_TEST(test_request_is_refused_if_its_right_ends_before_its_body)
{
    char text[4096];
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    int fd = fixture_begin(&fixture, "POST /remove HTTP/1.1\r\nHost: localhost\r\n"
                                     "Content-Length: 11\r\n\r\n{\"ID\":\"n2\"");
    wait_for_bodies_bytes(10);
    fixture_set_tokens(&fixture, &(struct token){.id = "admin"}, 1);
    ck_assert_int_eq(send(fd, "}", 1, MSG_NOSIGNAL), 1);
    receive_until(fd, text, "\r\n\r\n");
    ck_assert_msg(strstr(text, " 401 "), "%s", text);
    ck_assert_uint_eq(fixture.calls, 0);
    close(fd);
    fixture_close(&fixture);
}
END_TEST

START_TEST(test_request_that_is_complete_gets_no_100_continue)
{
    static const char next[] = "GET /nowhere HTTP/1.1\r\nHost: localhost\r\n\r\n";
    char text[4096];
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    fixture.result = &(struct command_result){.revision = 7};
    int fd =
        fixture_begin(&fixture, "PUT /kv/a HTTP/1.1\r\nHost: localhost\r\nExpect: 100-continue\r\n"
                                "Transfer-Encoding: chunked\r\n\r\n0\r\n\r\n");
    receive_until(fd, text, "OK\n");
    ck_assert_ptr_null(strstr(text, "Continue"));
    ck_assert_int_gt(send(fd, next, sizeof(next) - 1, MSG_NOSIGNAL), 0);
    receive_until(fd, text, " 404 ");
    ck_assert_ptr_null(strstr(text, "Continue"));
    close(fd);
    fixture_close(&fixture);
}
END_TEST

UNIT_MAIN("request", test_request_is_refused_if_its_right_ends_before_its_body,
          test_request_that_is_complete_gets_no_100_continue,
          test_request_counts_a_body_as_it_arrives,
          test_request_that_is_refused_does_not_end_its_connection,
          test_request_body_over_the_limit_of_all_is_503)
