/* HTTP/2 with real connections: the routes of httpd, and some that behave like methods of gRPC. */
#include "httpd/http/http2.h"

#include "httpd/backend/front.h"
#include "httpd/http/exchange.h"
#include "httpd/http/output.h"
#include "tests/unit/httpd/http/http2_routes.h"
#include "tests/unit/httpd/http2_client.h"

#include <errno.h>
#include <malloc.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define WATCHES 10000u

static struct fixture fixture;
static struct http2_client client;

static const struct command_result stored = {.revision = 77};

static struct server *begin(uint32_t window)
{
    struct server *server = &fixture.front.server;
    unsigned count = ROUTES_COUNT;
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    fixture.result = &stored;
    for (const struct route *route = server->routes; route->path; route++)
        http2_routes[count++] = *route;
    ck_assert_uint_lt(count, METRICS_ROUTES_MAX);
    server->routes = http2_routes;
    server->http2 = &http2_functions;
    TAILQ_INIT(&held);
    held_count = ended_count = 0;
    http2_client_open(&client, &fixture, window);
    return server;
}

static void end(void)
{
    http2_client_close(&client);
    fixture_close(&fixture);
}

static struct http2 *connection_of_client(void)
{
    struct connection *connection = TAILQ_FIRST(&fixture.front.server.connections);
    ck_assert_ptr_nonnull(connection);
    return connection->http2;
}

static uint64_t response_bytes(void)
{
    return share_own()->figures.now.response_bytes;
}

/* Runs the check of all time limits now. */
static void check_times(void)
{
    struct loop_timer *timer = &fixture.front.server.http2_timer;
    loop_timer_set(fixture.front.loop, timer, loop_now_ms(fixture.front.loop), timer->fn,
                   timer->context);
}

/* ---- ordinary requests ---- */

static const struct {
    const char *method, *path, *fields, *body; /* fields: as for http2_call_begin */
    int status;
} requests[] = {
    {"GET", "/livez", NULL, NULL, 200},
    {"HEAD", "/livez", NULL, NULL, 200},
    {"GET", "/openapi.json", NULL, NULL, 200},
    {"PUT", "/kv/a", NULL, "value", 200},
    {"PUT", "/kv/a", "if-none-match: *\n", "value", 200},
    {"PUT", "/kv/a", "if-match: x\n", "value", 400},
    {"POST", "/kv/a", NULL, "value", 405},
    {"GET", "/nowhere", NULL, NULL, 404},
    {"GET", "/nowhere", NULL, "body", 404},
    {"GET", "/kv/%zz", NULL, NULL, 400},
    {"GET", "/livez?color=red", NULL, NULL, 400},
    {"GET", "/kv/a", "origin: http://evil.example\n", NULL, 403},
    {"POST", "/txn", NULL, "{", 400},
    {"BREW", "/livez", NULL, NULL, 405},
};

/* Whether each line of the answer of HTTP/1.1 is also in the one of HTTP/2, except for those that
 * describe the connection. */
static void expect_same_fields(const struct fixture_answer *one, const struct http2_call *two)
{
    char name[64], value[256], line[512];
    const char *at = strstr(one->text, "\r\n") + 2;
    for (; at < one->body - 2; at = strstr(at, "\r\n") + 2) {
        ck_assert_int_eq(sscanf(at, "%63[^:]: %255[^\r]", name, value), 2);
        for (char *letter = name; *letter; letter++)
            *letter |= 0x20;
        snprintf(line, sizeof(line), "%s: %s", name, value);
        if (strcmp(name, "connection") && strcmp(name, "date"))
            ck_assert_msg(http2_has_line(&two->head, line), "%s is missing", line);
    }
}

START_TEST(test_http2_answers_are_those_of_http_1_1)
{
    begin(0);
    for (unsigned i = 0; i < sizeof(requests) / sizeof(*requests); i++) {
        struct http2_call call;
        char target[128], lines[128] = "", status[32];
        snprintf(target, sizeof(target), "%s %s", requests[i].method, requests[i].path);
        if (requests[i].fields)
            snprintf(lines, sizeof(lines), "%.*s\r\n", (int)strlen(requests[i].fields) - 1,
                     requests[i].fields);
        http2_call_begin(&call, &client, requests[i].method, requests[i].path, requests[i].fields,
                         requests[i].body);
        HTTP2_WAIT_FOR(&client, call.has_ended);
        struct fixture_answer answer = fixture_do(&fixture, target, lines, requests[i].body);
        ck_assert_int_eq(answer.status, requests[i].status);
        snprintf(status, sizeof(status), ":status: %d", answer.status);
        ck_assert_msg(http2_has_line(&call.head, status), "%s: %.*s", target, (int)call.head.length,
                      (const char *)call.head.bytes);
        ck_assert_uint_eq(call.answer.length, answer.body_bytes);
        ck_assert_int_eq(memcmp(call.answer.bytes ? call.answer.bytes : (const uint8_t *)"",
                                answer.body, answer.body_bytes),
                         0);
        expect_same_fields(&answer, &call);
        fixture_answer_free(&answer);
        http2_call_free(&call);
    }
    end();
}
END_TEST

START_TEST(test_http2_trailers_follow_the_body)
{
    struct http2_call call, failed;
    begin(0);
    http2_call_begin(&call, &client, "POST", "/test/echo", "te: trailers\n", "hello");
    http2_call_begin(&failed, &client, "POST", "/test/fail", NULL, "hello");
    HTTP2_WAIT_FOR(&client, client.ended == 2);
    ck_assert(http2_has_line(&call.head, "content-type: application/grpc"));
    ck_assert_uint_eq(call.answer.length, 5);
    ck_assert(http2_has_line(&call.trailers, "grpc-status: 0"));
    ck_assert(http2_has_line(&call.trailers, "grpc-message: fine"));
    ck_assert(http2_has_line(&failed.head, "grpc-status: 5")); /* "trailers only" */
    ck_assert_uint_eq(failed.answer.length + failed.trailers.length, 0);
    http2_call_free(&call);
    http2_call_free(&failed);
    end();
}
END_TEST

START_TEST(test_http2_large_bodies_in_both_directions)
{
    struct http2_call call;
    struct server *server = begin(0);
    struct buffer body = {0};
    for (uint32_t i = 0; i < BIG_BYTES / 4; i++)
        buffer_append(&body, &i, sizeof(i));
    http2_call_open(&call, &client, "/test/echo", NULL);
    http2_call_send(&call, body.bytes, body.length, true);
    HTTP2_WAIT_FOR(&client, call.has_ended);
    ck_assert_uint_eq(call.answer.length, body.length);
    ck_assert_int_eq(memcmp(call.answer.bytes, body.bytes, body.length), 0);
    ck_assert(http2_has_line(&call.trailers, "grpc-status: 0"));
    ck_assert_uint_eq(server->bodies_bytes + response_bytes(), 0);
    buffer_free(&body);
    http2_call_free(&call);
    end();
}
END_TEST

/* ---- streams ---- */

/* The output refers to responses that end before it is written. Freed memory is overwritten here. */
START_TEST(test_http2_responses_share_writes_and_survive_a_full_socket)
{
    enum { CALLS = 400, BYTES_MAX = 150000 };
    static const size_t sizes[] = {1, OUTPUT_BORROWED_BYTES_MIN - 1, 16384, 16385, BYTES_MAX};
    static struct http2_call calls[CALLS];
    static uint8_t text[CALLS + BYTES_MAX];
    size_t lengths[CALLS];
    (void)mallopt(M_PERTURB, 0x55);
    for (size_t i = 0; i < sizeof(text); i++)
        text[i] = (uint8_t)(i % 251);
    begin(BIG_BYTES);
    ck_assert_int_eq(nghttp2_session_set_local_window_size(client.session, 0, 0, BIG_BYTES), 0);
    HTTP2_WAIT_FOR(&client, nghttp2_session_get_remote_window_size(client.session) ==
                                HTTPD_CONNECTION_WINDOW_BYTES);
    client.is_deaf = true;
    for (unsigned i = 0; i < CALLS; i++) {
        lengths[i] = i < 80 ? sizes[i % 5] : OUTPUT_BORROWED_BYTES_MIN; /* the most parts */
        http2_call_open(&calls[i], &client, "/test/echo", NULL);
        http2_call_send(&calls[i], text + i, lengths[i], true);
        if (i == 79)
            HTTP2_WAIT_FOR(&client, connection_of_client()->outbox.unsent.length);
    }
    HTTP2_WAIT_FOR(&client, fixture.front.server.streams_count >= CALLS - 80);
    client.is_deaf = false;
    HTTP2_WAIT_FOR(&client, client.ended == CALLS && !response_bytes());
    for (unsigned i = 0; i < CALLS; i++) {
        ck_assert(
            !bytes_compare(buffer_bytes(&calls[i].answer), (struct bytes){text + i, lengths[i]}));
        http2_call_free(&calls[i]);
    }
    end();
}
END_TEST

START_TEST(test_http2_stream_answers_while_its_body_arrives)
{
    struct http2_call call;
    struct server *server = begin(0);
    http2_call_open(&call, &client, "/test/talk", NULL);
    HTTP2_WAIT_FOR(&client, call.has_head);
    for (unsigned i = 1; i <= 1000; i++) {
        http2_call_send(&call, "0123456789", 10, false);
        HTTP2_WAIT_FOR(&client, call.answer.length == 10 * i);
    }
    ck_assert_uint_eq(server->bodies_bytes, 0);
    http2_call_send(&call, "end", 3, true);
    HTTP2_WAIT_FOR(&client, call.has_ended);
    ck_assert_uint_eq(call.answer.length, 10003);
    ck_assert(http2_has_line(&call.trailers, "grpc-status: 0"));
    http2_call_free(&call);
    end();
}
END_TEST

/* As test_scans_continue_after_the_requests_of_others. */
START_TEST(test_http2_long_answers_continue_after_the_requests_of_others)
{
    struct http2_call call;
    struct server *server = begin(0);
    http2_call_begin(&call, &client, "GET", "/test/long", NULL, NULL);
    HTTP2_WAIT_FOR(&client, !TAILQ_EMPTY(&server->streaming));
    unsigned before = rendered;
    server_run(server);
    ck_assert_uint_eq(rendered, before);
    server_run_streams(server, 0);
    ck_assert_uint_eq(rendered, before + 1);
    HTTP2_WAIT_FOR(&client, call.has_ended);
    ck_assert_uint_eq(call.answer.length, LONG_STEPS * HTTPD_STREAM_STEP_BYTES);
    http2_call_free(&call);
    end();
}
END_TEST

START_TEST(test_http2_client_waits_for_a_route_that_takes_nothing)
{
    static const char bytes[1000000];
    struct http2_call call;
    struct server *server = begin(0);
    http2_call_open(&call, &client, "/test/lazy", NULL);
    http2_call_send(&call, bytes, sizeof(bytes), true);
    HTTP2_WAIT_FOR(&client, server->bodies_bytes >= LAZY_BYTES_MAX);
    for (unsigned i = 0; i < 100; i++)
        http2_client_turn(&client);
    ck_assert_uint_le(server->bodies_bytes, LAZY_BYTES_MAX + HTTPD_STREAM_WINDOW_BYTES);
    ck_assert(!lazy->has_whole_body);
    while (!lazy->has_whole_body) {
        request_use_body(lazy, lazy->body.length);
        http2_client_turn(&client);
    }
    serve_failure(lazy);
    HTTP2_WAIT_FOR(&client, call.has_ended);
    ck_assert_uint_eq(call.code, 0);
    http2_call_free(&call);
    end();
}
END_TEST

/* ---- windows for large requests ---- */

static const uint8_t zeros[3 << 19]; /* the largest value of etcd, by default */

/* The window that the client has for a new stream, after all that the server has queued. */
static uint32_t initial_window(void)
{
    unsigned pongs = client.pongs;
    ck_assert_int_eq(nghttp2_submit_ping(client.session, NGHTTP2_FLAG_NONE, NULL), 0);
    HTTP2_WAIT_FOR(&client, client.pongs > pongs);
    return nghttp2_session_get_remote_settings(client.session,
                                               NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE);
}

static void post(const char *path, size_t bytes)
{
    struct http2_call call;
    http2_call_open(&call, &client, path, NULL);
    http2_call_send(&call, zeros, bytes, true);
    HTTP2_WAIT_FOR(&client, call.has_ended);
    http2_call_free(&call);
}

START_TEST(test_http2_windows_grow_only_for_a_large_request_that_is_admitted)
{
    begin(0);
    post("/test/echo", HTTPD_STREAM_WINDOW_BYTES / 2);
    post("/test/talk", sizeof(zeros));
    post("/nowhere", sizeof(zeros));
    ck_assert_uint_eq(initial_window(), HTTPD_STREAM_WINDOW_BYTES);
    post("/test/echo", HTTPD_STREAM_WINDOW_BYTES);
    ck_assert_uint_eq(initial_window(), HTTPD_WIDE_WINDOW_BYTES);
    end();
}
END_TEST

/* The client hears nothing while it sends a request, so each takes one round trip. Together, they
 * exceed the window of the connection several times. */
START_TEST(test_http2_further_large_requests_need_no_window_update)
{
    struct server *server = begin(0);
    post("/test/echo", sizeof(zeros));
    for (unsigned i = 0; i < 8; i++) {
        struct http2_call call;
        client.is_deaf = true;
        http2_call_open(&call, &client, "/test/echo", NULL);
        http2_call_send(&call, zeros, sizeof(zeros), true);
        HTTP2_WAIT_FOR(&client, response_bytes() >= sizeof(zeros));
        client.is_deaf = false;
        HTTP2_WAIT_FOR(&client, call.has_ended && !response_bytes());
        ck_assert_uint_eq(call.answer.length, sizeof(zeros));
        http2_call_free(&call);
    }
    post("/test/talk", sizeof(zeros));
    ck_assert_uint_eq(server->bodies_bytes, 0);
    for (unsigned limit = 0; limit < OVERRUNS_COUNT; limit++)
        ck_assert_uint_eq(share_own()->figures.overruns[limit], 0);
    end();
}
END_TEST

START_TEST(test_http2_wide_windows_do_not_raise_the_limit_of_unread_messages)
{
    enum { FITTING = HTTPD_BODIES_BYTES_MAX / 2 / sizeof(zeros), PIECE = sizeof(zeros) / 16 };
    struct http2_call calls[FITTING + 1];
    struct server *server = begin(0);
    post("/test/echo", sizeof(zeros));
    for (unsigned i = 0; i <= FITTING; i++) {
        ck_assert(!share_own()->figures.overruns[OVERRUN_STREAM_BACKLOG]);
        http2_call_open(&calls[i], &client, "/test/lazy", NULL);
        for (size_t sent = PIECE; sent <= sizeof(zeros) && !calls[i].has_head; sent += PIECE) {
            http2_call_send(&calls[i], zeros, PIECE, false);
            HTTP2_WAIT_FOR(&client,
                           server->bodies_bytes == i * sizeof(zeros) + sent || calls[i].has_head);
            ck_assert_uint_le(server->bodies_bytes, HTTPD_BODIES_BYTES_MAX / 2);
        }
    }
    ck_assert(share_own()->figures.overruns[OVERRUN_STREAM_BACKLOG]);
    post("/test/echo", sizeof(zeros));
    ck_assert(!share_own()->figures.overruns[OVERRUN_REQUEST_MEMORY]);
    for (unsigned i = 0; i <= FITTING; i++)
        http2_call_free(&calls[i]);
    end();
}
END_TEST

/* ---- many streams, and their end ---- */

START_TEST(test_http2_ten_thousand_streams_on_one_connection)
{
    static struct http2_call calls[WATCHES];
    struct server *server = begin(0);
    for (unsigned i = 0; i < WATCHES; i++)
        http2_call_begin(&calls[i], &client, "GET", "/test/hold", NULL, NULL);
    HTTP2_WAIT_FOR(&client, held_count == WATCHES);
    for (unsigned i = 0; i < WATCHES / 2; i++)
        request_answer(TAILQ_FIRST(&held), HTTP_OK, reply_ok());
    HTTP2_WAIT_FOR(&client, client.ended == WATCHES / 2);
    ck_assert_uint_eq(server->streams_count, WATCHES / 2);
    for (unsigned i = 0; i < WATCHES; i++)
        if (!calls[i].has_ended)
            http2_call_cancel(&calls[i]);
    HTTP2_WAIT_FOR(&client, ended_count == WATCHES);
    ck_assert_uint_eq(server->streams_count, 0);
    ck_assert(TAILQ_EMPTY(&held));
    ck_assert_int_eq(client.last_id, -1); /* nobody has complained */
    for (unsigned i = 0; i < WATCHES; i++)
        http2_call_free(&calls[i]);
    end();
}
END_TEST

START_TEST(test_http2_reset_or_lost_connection_ends_requests)
{
    struct http2_call calls[3];
    struct server *server = begin(0);
    http2_call_open(&calls[0], &client, "/test/talk", NULL);
    http2_call_begin(&calls[1], &client, "GET", "/test/hold", NULL, NULL);
    http2_call_begin(&calls[2], &client, "GET", "/test/hold", NULL, NULL);
    HTTP2_WAIT_FOR(&client, calls[0].has_head && held_count == 2);
    ck_assert(!request_is_disconnected(TAILQ_FIRST(&held)));
    http2_call_cancel(&calls[0]);
    http2_call_cancel(&calls[1]);
    HTTP2_WAIT_FOR(&client, ended_count == 2);
    ck_assert_uint_eq(server->streams_count, 1);
    ck_assert_int_eq(shutdown(client.fd, SHUT_RDWR), 0);
    ck_assert(request_is_disconnected(TAILQ_FIRST(&held)));
    while (ended_count < 3)
        loop_turn(fixture.front.loop, 1);
    ck_assert(TAILQ_EMPTY(&server->connections));
    for (unsigned i = 0; i < 3; i++)
        http2_call_free(&calls[i]);
    end();
}
END_TEST

/* ---- the connection ---- */

START_TEST(test_http2_pings_of_both_sides)
{
    struct http2_call call;
    begin(0);
    http2_call_begin(&call, &client, "GET", "/test/hold", NULL, NULL);
    HTTP2_WAIT_FOR(&client, held_count == 1);
    ck_assert_int_eq(nghttp2_submit_ping(client.session, 0, NULL), 0);
    HTTP2_WAIT_FOR(&client, client.pongs == 1);
    struct http2 *http2 = connection_of_client();
    http2->received_ms -= HTTPD_PING_MS; /* instead of waiting */
    uint64_t received_ms = http2->received_ms;
    check_times();
    HTTP2_WAIT_FOR(&client, http2->received_ms > received_ms);
    http2->received_ms -= 2 * HTTPD_PING_MS;
    check_times();
    HTTP2_WAIT_FOR(&client, client.is_closed);
    ck_assert_uint_eq(share_own()->figures.overruns[OVERRUN_PING_TIME], 1);
    http2_call_free(&call);
    end();
}
END_TEST

START_TEST(test_http2_long_answer_confirms_ping_early)
{
    struct http2_call call;
    begin(0);
    http2_call_begin(&call, &client, "GET", "/livez", NULL, NULL);
    ck_assert_int_eq(nghttp2_submit_ping(client.session, 0, NULL), 0);
    HTTP2_WAIT_FOR(&client, call.has_ended);
    http2_call_free(&call);
    struct loop_timer *timer = &connection_of_client()->ping_timer;
    HTTP2_WAIT_FOR(&client, loop_timer_is_set(timer));
    loop_timer_set(fixture.front.loop, timer, UINT64_MAX, timer->fn, timer->context);
    http2_call_begin(&call, &client, "GET", "/livez", NULL, NULL);
    HTTP2_WAIT_FOR(&client, call.has_ended);
    http2_call_free(&call);
    ck_assert_uint_eq(client.pongs, 0);
    http2_call_begin(&call, &client, "GET", "/test/big", NULL, NULL);
    HTTP2_WAIT_FOR(&client, client.pongs == 1);
    ck_assert_uint_le(client.bytes_before_pong, 2 * HTTPD_PING_BYTES); /* Go's sample */
    http2_call_free(&call);
    end();
}
END_TEST

/* Between two responses, the client may be opening a stream. */
START_TEST(test_http2_ping_after_a_long_answer_waits_for_the_next_one)
{
    struct http2_call call;
    begin(0);
    http2_call_begin(&call, &client, "GET", "/test/big", NULL, NULL);
    HTTP2_WAIT_FOR(&client, call.has_ended);
    http2_call_free(&call);
    struct http2 *http2 = connection_of_client();
    struct loop_timer *timer = &http2->ping_timer;
    static const uint8_t ping[8] = {1};
    ck_assert_int_eq(nghttp2_submit_ping(client.session, 0, ping), 0);
    HTTP2_WAIT_FOR(&client, !memcmp(http2->ping, ping, sizeof(ping)));
    ck_assert(loop_timer_is_set(timer));
    loop_timer_set(fixture.front.loop, timer, UINT64_MAX, timer->fn, timer->context);
    http2_call_begin(&call, &client, "GET", "/livez", NULL, NULL);
    HTTP2_WAIT_FOR(&client, client.pongs == 1);
    http2_call_free(&call);
    end();
}
END_TEST

START_TEST(test_http2_drain_answers_what_has_arrived)
{
    struct http2_call held_call;
    begin(0);
    http2_call_begin(&held_call, &client, "GET", "/test/hold", NULL, NULL);
    HTTP2_WAIT_FOR(&client, held_count == 1);
    front_drain(&fixture.front);
    HTTP2_WAIT_FOR(&client, client.last_id == INT32_MAX); /* requests may be on their way */
    HTTP2_WAIT_FOR(&client, client.last_id == held_call.id);
    ck_assert_uint_eq(client.goaway, NGHTTP2_NO_ERROR);
    ck_assert(!held_call.has_ended);
    request_answer(TAILQ_FIRST(&held), HTTP_OK, reply_ok());
    HTTP2_WAIT_FOR(&client, client.is_closed);
    ck_assert(http2_has_line(&held_call.head, ":status: 200"));
    ck_assert_uint_eq(held_call.answer.length, 3);
    http2_call_free(&held_call);
    end();
}
END_TEST

START_TEST(test_http2_answer_does_not_shorten_the_time_between_goaways)
{
    struct http2_call held_call;
    struct server *server = begin(0);
    http2_call_begin(&held_call, &client, "GET", "/test/hold", NULL, NULL);
    HTTP2_WAIT_FOR(&client, held_count == 1);
    front_drain(&fixture.front);
    request_answer(TAILQ_FIRST(&held), HTTP_OK, reply_ok());
    HTTP2_WAIT_FOR(&client, client.is_closed);
    ck_assert_uint_ge(loop_now_ms(server->loop) - server->drain_started_ms,
                      HTTPD_DRAIN_IDLE_MS_MAX);
    http2_call_free(&held_call);
    end();
}
END_TEST

START_TEST(test_http2_idle_connection_gives_its_place_to_another_one)
{
    struct http2_call call;
    struct server *server = begin(0);
    server->admission.regular_max = 4; /* three of them for one client */
    http2_call_begin(&call, &client, "GET", "/livez", NULL, NULL);
    HTTP2_WAIT_FOR(&client, call.has_ended);
    int others[2] = {fixture_begin(&fixture, ""), fixture_begin(&fixture, "")};
    HTTP2_WAIT_FOR(&client, server->admission.regular_count == 3);
    TAILQ_FIRST(&server->connections)->idle_since_ms -= HTTPD_IDLE_MS_MIN; /* instead of waiting */
    struct fixture_answer answer = fixture_do(&fixture, "GET /livez", NULL, NULL);
    ck_assert_int_eq(answer.status, 200);
    HTTP2_WAIT_FOR(&client, client.is_closed);
    ck_assert_uint_eq(client.goaway, NGHTTP2_NO_ERROR);
    fixture_answer_free(&answer);
    http2_call_free(&call);
    ck_assert_uint_eq(share_own()->figures.overruns[OVERRUN_IDLE_CONNECTIONS], 1);
    close(others[0]);
    close(others[1]);
    end();
}
END_TEST

/* The kernel of the client sends the second part of a request when the first one was confirmed. Without
 * TCP_QUICKACK, this takes 40 ms for most requests. */
START_TEST(test_http2_server_confirms_a_part_of_a_request_of_http_1_1)
{
    static const char head[] = "POST /test/fail HTTP/1.1\r\nHost: a\r\nContent-Length: 2\r\n\r\n";
    char answer[1024];
    unsigned slow_count = 0;
    begin(0);
    int fd = fixture_begin(&fixture, "");
    for (unsigned i = 0; i < 50; i++) {
        uint64_t began_us = clock_monotonic_us();
        ck_assert_int_eq(send(fd, head, sizeof(head) - 1, 0), sizeof(head) - 1);
        ck_assert_int_eq(send(fd, "a", 1, 0), 1);
        ck_assert_int_eq(send(fd, "b", 1, 0), 1);
        while (recv(fd, answer, sizeof(answer), 0) <= 0)
            loop_turn(fixture.front.loop, 1);
        slow_count += clock_monotonic_us() - began_us >= 35000;
    }
    TIMING_BOUND(slow_count, <, 25);
    close(fd);
    end();
}
END_TEST

/* ---- limits ---- */

START_TEST(test_http2_long_heads_are_refused)
{
    struct http2_call long_field, many_fields, twice;
    char value[HTTPD_HEADER_BYTES_MAX], field[sizeof(value) + 16];
    struct buffer fields = {0};
    begin(0);
    memset(value, 'v', sizeof(value));
    snprintf(field, sizeof(field), "name: %.*s\n", (int)sizeof(value), value);
    for (unsigned i = 0; i < HTTPD_FIELDS_MAX; i++)
        buffer_printf(&fields, "name%u: value\n", i);
    buffer_append(&fields, "", 1);
    http2_call_begin(&long_field, &client, "GET", "/livez", field, NULL);
    http2_call_begin(&many_fields, &client, "GET", "/livez", (const char *)fields.bytes, NULL);
    http2_call_begin(&twice, &client, "GET", "/livez", "origin: a\norigin: b\n", NULL);
    HTTP2_WAIT_FOR(&client, client.ended == 3);
    ck_assert(http2_has_line(&long_field.head, ":status: 431"));
    ck_assert(http2_has_line(&many_fields.head, ":status: 431"));
    ck_assert(http2_has_line(&twice.head, ":status: 400"));
    /* With an announced limit, libnghttp2 1.72 resets the stream instead. */
    ck_assert_uint_eq(
        nghttp2_session_get_remote_settings(client.session, NGHTTP2_SETTINGS_MAX_HEADER_LIST_SIZE),
        UINT32_MAX);
    buffer_free(&fields);
    http2_call_free(&long_field);
    http2_call_free(&many_fields);
    http2_call_free(&twice);
    end();
}
END_TEST

START_TEST(test_http2_answers_that_nobody_reads_do_not_fill_the_memory)
{
    enum { FIT = 2 }; /* into the share of one connection */
    struct http2_call calls[2 * FIT];
    begin(1);
    for (unsigned i = 0; i < 2 * FIT; i++)
        http2_call_begin(&calls[i], &client, "GET", "/test/big", NULL, NULL);
    HTTP2_WAIT_FOR(&client, calls[FIT - 1].answer.length == 1);
    ck_assert_uint_eq(response_bytes(), FIT * BIG_BYTES);
    ck_assert_uint_eq(share_own()->figures.now.response_waits, FIT);
    ck_assert_uint_eq(client.ended, 0);
    for (unsigned ended = FIT; ended <= 2 * FIT; ended += FIT) {
        struct exchange *exchange;
        HTTP2_WAIT_FOR(&client, calls[ended - 1].answer.length == 1);
        TAILQ_FOREACH(exchange, &connection_of_client()->open, link)
        {
            exchange->sent_ms -= HTTPD_SEND_MS_MAX; /* instead of waiting */
        }
        check_times();
        HTTP2_WAIT_FOR(&client, client.ended == ended);
    }
    ck_assert_uint_eq(calls[0].code, NGHTTP2_INTERNAL_ERROR);
    ck_assert_uint_eq(response_bytes(), 0);
    ck_assert_uint_eq(share_own()->figures.overruns[OVERRUN_SEND_TIME], 2 * FIT);
    for (unsigned i = 0; i < 2 * FIT; i++)
        http2_call_free(&calls[i]);
    end();
}
END_TEST

START_TEST(test_http2_refusals_stay_refusals_when_memory_is_short)
{
    enum { UNREAD = 8, REFUSED = 4 };
    struct http2_call calls[UNREAD + REFUSED], *refused = calls + UNREAD;
    begin(1);
    for (unsigned i = 0; i < UNREAD; i++)
        http2_call_begin(&calls[i], &client, "GET", "/test/big", NULL, NULL);
    http2_call_begin(&refused[0], &client, "GET", "/test/hold?color=red", NULL, NULL);
    http2_call_begin(&refused[1], &client, "GET", "/test/hold", NULL, "body");
    http2_call_begin(&refused[2], &client, "PUT", "/kv/a", "origin: http://evil.example\n", "v");
    http2_call_begin(&refused[3], &client, "GET", "/nowhere", NULL, NULL);
    for (unsigned i = 0; i < REFUSED; i++)
        HTTP2_WAIT_FOR(&client, refused[i].has_head || refused[i].has_ended);
    ck_assert_uint_eq(held_count + fixture.calls, 0);
    for (unsigned i = 0; i < UNREAD + REFUSED; i++)
        http2_call_free(&calls[i]);
    end();
}
END_TEST

START_TEST(test_http2_client_that_receives_nothing_is_disconnected)
{
    enum { COUNT = 6 }; /* more than sockets take */
    struct http2_call calls[COUNT];
    begin(BIG_BYTES);
    client.is_deaf = true;
    ck_assert_int_eq(nghttp2_session_set_local_window_size(client.session, 0, 0, COUNT * BIG_BYTES),
                     0);
    for (unsigned i = 0; i < COUNT; i++)
        http2_call_begin(&calls[i], &client, "GET", "/test/big", NULL, NULL);
    HTTP2_WAIT_FOR(&client, response_bytes() && connection_of_client()->outbox.unsent.length);
    connection_of_client()->outbox.sent_ms -= HTTPD_SEND_MS_MAX; /* instead of waiting */
    check_times();
    HTTP2_WAIT_FOR(&client, TAILQ_EMPTY(&fixture.front.server.connections));
    for (unsigned i = 0; i < COUNT; i++)
        http2_call_free(&calls[i]);
    end();
}
END_TEST

START_TEST(test_http2_body_that_does_not_arrive_is_408)
{
    struct http2_call call;
    begin(0);
    http2_call_open(&call, &client, "/test/echo", NULL);
    http2_call_send(&call, "a", 1, false);
    HTTP2_WAIT_FOR(&client, fixture.front.server.bodies_bytes == 1);
    TAILQ_FIRST(&connection_of_client()->open)->started_ms -= 2 * HTTPD_BODY_MS_MAX;
    check_times();
    HTTP2_WAIT_FOR(&client, call.answer.length > 0);
    ck_assert(http2_has_line(&call.head, ":status: 408"));
    ck_assert(http2_has_line(&call.head, "x-conure-limit: request_time"));
    http2_call_free(&call);
    end();
}
END_TEST

/* A client may send its bodies one after the other, although it has begun all their requests. */
START_TEST(test_http2_body_may_wait_for_the_other_bodies_of_its_connection)
{
    static const uint8_t minute[60 * HTTPD_BODY_BYTES_PER_S_MIN];
    struct http2_call waiting, other;
    begin(0);
    http2_call_open(&waiting, &client, "/test/echo", NULL);
    http2_call_open(&other, &client, "/test/echo", NULL);
    http2_call_send(&other, minute, sizeof(minute), true);
    HTTP2_WAIT_FOR(&client, other.has_ended);
    struct exchange *exchange = TAILQ_FIRST(&connection_of_client()->open);
    exchange->started_ms = loop_now_ms(fixture.front.loop) - 60000;
    exchange_check(exchange);
    ck_assert(!request_has_answer(&exchange->request));
    exchange->started_ms -= HTTPD_BODY_MS_MAX;
    check_times();
    HTTP2_WAIT_FOR(&client, waiting.answer.length > 0);
    ck_assert(http2_has_line(&waiting.head, ":status: 408"));
    http2_call_free(&waiting);
    http2_call_free(&other);
    end();
}
END_TEST

START_TEST(test_http2_busy_connection_does_not_excuse_a_missing_body_for_ever)
{
    struct http2_call call;
    begin(0);
    http2_call_open(&call, &client, "/test/echo", NULL);
    HTTP2_WAIT_FOR(&client, fixture.front.server.streams_count == 1);
    struct http2 *http2 = connection_of_client();
    http2->body_bytes += 2ULL * HTTPD_BODIES_BYTES_MAX; /* instead of sending and waiting */
    TAILQ_FIRST(&http2->open)->started_ms -=
        HTTPD_BODY_MS_MAX + 1000ULL * HTTPD_BODIES_BYTES_MAX / HTTPD_BODY_BYTES_PER_S_MIN;
    check_times();
    HTTP2_WAIT_FOR(&client, call.answer.length > 0);
    ck_assert(http2_has_line(&call.head, ":status: 408"));
    http2_call_free(&call);
    end();
}
END_TEST

/* With large windows, a client has no reason to send anything while it reads. */
START_TEST(test_http2_client_that_reads_need_not_answer_a_ping)
{
    struct http2_call call;
    begin(1 << 30);
    ck_assert_int_eq(nghttp2_session_set_local_window_size(client.session, 0, 0, 1 << 30), 0);
    http2_call_begin(&call, &client, "GET", "/test/long", NULL, NULL);
    HTTP2_WAIT_FOR(&client, call.answer.length > 0);
    struct loop_timer *timer = &fixture.front.server.http2_timer;
    connection_of_client()->received_ms -= 2 * HTTPD_PING_MS;
    timer->fn(timer->context);
    HTTP2_WAIT_FOR(&client, call.has_ended || client.is_closed);
    ck_assert_uint_eq(call.answer.length, (size_t)LONG_STEPS * HTTPD_STREAM_STEP_BYTES);
    http2_call_free(&call);
    end();
}
END_TEST

UNIT_MAIN("http2", test_http2_answers_are_those_of_http_1_1, test_http2_trailers_follow_the_body,
          test_http2_large_bodies_in_both_directions,
          test_http2_responses_share_writes_and_survive_a_full_socket,
          test_http2_stream_answers_while_its_body_arrives,
          test_http2_long_answers_continue_after_the_requests_of_others,
          test_http2_client_waits_for_a_route_that_takes_nothing,
          test_http2_windows_grow_only_for_a_large_request_that_is_admitted,
          test_http2_further_large_requests_need_no_window_update,
          test_http2_wide_windows_do_not_raise_the_limit_of_unread_messages,
          test_http2_ten_thousand_streams_on_one_connection,
          test_http2_reset_or_lost_connection_ends_requests, test_http2_pings_of_both_sides,
          test_http2_long_answer_confirms_ping_early,
          test_http2_ping_after_a_long_answer_waits_for_the_next_one,
          test_http2_drain_answers_what_has_arrived,
          test_http2_answer_does_not_shorten_the_time_between_goaways,
          test_http2_idle_connection_gives_its_place_to_another_one,
          test_http2_server_confirms_a_part_of_a_request_of_http_1_1,
          test_http2_long_heads_are_refused,
          test_http2_answers_that_nobody_reads_do_not_fill_the_memory,
          test_http2_refusals_stay_refusals_when_memory_is_short,
          test_http2_client_that_receives_nothing_is_disconnected,
          test_http2_body_that_does_not_arrive_is_408,
          test_http2_body_may_wait_for_the_other_bodies_of_its_connection,
          test_http2_busy_connection_does_not_excuse_a_missing_body_for_ever,
          test_http2_client_that_reads_need_not_answer_a_ping)
