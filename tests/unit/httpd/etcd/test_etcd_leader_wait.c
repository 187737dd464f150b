/* What clients of etcdd get without a leader, and when the port refuses them. The test advances the clock. */
#include "httpd/etcd/rpc/call.h"
#include "proto/commands/eval.h"
#include "proto/commands/once.h"
#include "tests/unit/httpd/http2_client.h"
#include "tests/unit/injected_clock.h"

#include <netinet/in.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define PUT "/etcdserverpb.KV/Put"
#define KEEP_ALIVE "/etcdserverpb.Lease/LeaseKeepAlive"
#define WATCH "/etcdserverpb.Watch/Watch"
#define JSON_WATCH                                                                                 \
    "POST /v3/watch HTTP/1.1\r\nHost: localhost\r\nGrpc-Metadata-hasleader: true\r\n"              \
    "Content-Length: 2\r\n\r\n{}"
#define KEY "\0\0\0\0\3\n\1k"
#define SERIALIZABLE_KEY "\0\0\0\0\5\n\1k\x38\1"
#define CREATE_WATCH "\0\0\0\0\5\n\3\n\1k"
#define LEASE "\0\0\0\0\2\10\32"
#define NO_LEADER "etcdserver: no leader"
#define STEP_MS 100u
#define LATE_MS_MAX 1500u /* a last attempt, and a few steps */
#define RANGE "/etcdserverpb.KV/Range"
#define LIST "\0\0\0\0\6\12\1n\22\1o"

static const struct {
    const char *path, *frame, *json_path, *json;
} calls[] = {
    {PUT, KEY, "kv/put", "{\"key\":\"aw==\"}"},
    {"/etcdserverpb.Lease/LeaseTimeToLive", LEASE, "lease/timetolive", "{\"ID\":26}"},
    {KEEP_ALIVE, LEASE, "lease/keepalive", "{\"ID\":26}"},
};
#define CALLS_COUNT (sizeof(calls) / sizeof(*calls))

static struct fixture fixture;
static struct http2_client client;
static struct http2_call call;
static char response[4096];

/* ---- helpers ---- */

static void set_leader(bool has_leader)
{
    fixture.status = has_leader ? PROTO_STATUS_OK : PROTO_STATUS_UNAVAILABLE;
    fixture_set_leader(&fixture, has_leader);
    WAIT_UNTIL(!(fixture.front.availability.conditions & IS(no_leader)) == has_leader,
               fixture_turn(&fixture, 1));
}

static bool is_greeted(void)
{
    return nghttp2_session_get_remote_settings(
               client.session, NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE) == HTTPD_STREAM_WINDOW_BYTES;
}

static void begin(enum availability_others others)
{
    static const struct command_result done;
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    fixture.config.election_timeout_ms = TIMEOUTS_ELECTION_MS;
    fixture.front.read_ms_max = LIMIT_ETCD_WAIT_MS;
    fixture.lease.ttl_ms = 5000;
    fixture.result = &done;
    fixture.availability.others = (uint8_t)others;
    http2_client_open(&client, &fixture, 0);
    HTTP2_WAIT_FOR(&client, is_greeted());
    clock_stop_after_ms(0);
    set_leader(false);
}

static void end(void)
{
    clock_resume();
    http2_call_free(&call);
    http2_client_close(&client);
    fixture_close(&fixture);
}

/* Several turns carry a request to raftd, and its refusal back. */
static void pass(uint64_t ms)
{
    for (uint64_t passed_ms = 0; passed_ms < ms; passed_ms += STEP_MS) {
        for (unsigned i = 0; i < 8; i++)
            http2_client_turn(&client);
        clock_advance_us(1000ULL * STEP_MS);
    }
}

#define PASS_UNTIL(condition) WAIT_UNTIL(condition, pass(STEP_MS))

static void send_grpc(const char *path, const char *frame, const char *fields)
{
    http2_call_free(&call);
    http2_call_open(&call, &client, path, fields);
    http2_call_send(&call, frame, 5u + (uint8_t)frame[4], true);
}

static bool has_ended_with(const char *line)
{
    return http2_has_line(&call.head, line) || http2_has_line(&call.trailers, line);
}

static int send_json(size_t row, const char *fields)
{
    char request[512];
    snprintf(request, sizeof(request),
             "POST /v3/%s HTTP/1.1\r\nHost: localhost\r\n%sContent-Length: %zu\r\n\r\n%s",
             calls[row].json_path, fields, strlen(calls[row].json), calls[row].json);
    return fixture_begin(&fixture, request);
}

/* Also true if the connection was closed, and the response is then empty. */
static bool has_response(int fd)
{
    memset(response, 0, sizeof(response));
    return recv(fd, response, sizeof(response) - 1, MSG_DONTWAIT | MSG_PEEK) >= 0;
}

static void expect_json(int fd, const char *status, const char *part)
{
    PASS_UNTIL(has_response(fd));
    ck_assert_msg(strstr(response, status) && strstr(response, part), "%s", response);
    close(fd);
}

static bool is_listening(void)
{
    struct sockaddr_in address = {.sin_family = AF_INET,
                                  .sin_port = htons(fixture.port),
                                  .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    bool yes = !connect(fd, (struct sockaddr *)&address, sizeof(address));
    close(fd);
    return yes;
}

/* ---- waiting ---- */

START_TEST(test_calls_are_served_when_a_leader_appears_in_time)
{
    for (size_t i = 0; i < CALLS_COUNT; i++) {
        begin(OTHERS_NONE);
        send_grpc(calls[i].path, calls[i].frame, NULL);
        int fd = send_json(i, "");
        pass(LIMIT_WRITE_MS_MAX + 1000);
        ck_assert(!call.has_ended && !has_response(fd));
        set_leader(true);
        PASS_UNTIL(call.has_ended);
        ck_assert(has_ended_with("grpc-status: 0"));
        expect_json(fd, "200 OK", "");
        end();
    }
}
END_TEST

/* A closed connection would make nginx avoid this node, although no other one is better. */
START_TEST(test_calls_fail_with_a_response_when_their_time_is_over)
{
    for (size_t i = 0; i < CALLS_COUNT; i++) {
        begin(OTHERS_NONE);
        uint64_t begun_ms = clock_monotonic_ms();
        send_grpc(calls[i].path, calls[i].frame, NULL);
        int fd = send_json(i, "");
        PASS_UNTIL(call.has_ended);
        ck_assert_uint_ge(clock_monotonic_ms() - begun_ms, LIMIT_ETCD_WAIT_MS);
        ck_assert(has_ended_with("grpc-message: " NO_LEADER));
        expect_json(fd, "503 ", NO_LEADER);
        end();
    }
}
END_TEST

/* A storaged that lags: it refuses a scan when its time to wait is over. */
static struct bus_route scan_route;
static struct loop_timer scan_timer;

static void refuse_scan(void *context)
{
    (void)context;
    scan_chunk_begin(&fixture.reply, NULL);
    scan_chunk_finish(&fixture.reply, &(struct scan_chunk_head){.status = PROTO_STATUS_TIMEOUT});
    bus_reply(&scan_route, PROTO_SCAN_CHUNK, &fixture.reply);
}

static void lag(struct fixture *which, struct bus_request *request)
{
    struct scan_open open;
    if (request->type != PROTO_SCAN_OPEN)
        return;
    ck_assert_int_eq(scan_open_decode(&request->body, &open), 0);
    scan_route = request->route;
    loop_timer_set(which->front.loop, &scan_timer, clock_monotonic_ms() + open.wait_ms, refuse_scan,
                   NULL);
}

/* The leader appears just in time, and then nothing is answered. */
static void expect_one_time_limit(const char *path, const char *frame, bool is_raftd_silent)
{
    begin(OTHERS_NONE);
    uint64_t begun_ms = clock_monotonic_ms();
    send_grpc(path, frame, NULL);
    pass(LIMIT_ETCD_WAIT_MS - 2000);
    fixture.silent = is_raftd_silent;
    fixture.on_storaged = lag;
    set_leader(true);
    PASS_UNTIL(call.has_ended);
    uint64_t took_ms = clock_monotonic_ms() - begun_ms;
    ck_assert_msg(took_ms >= LIMIT_ETCD_WAIT_MS && took_ms < LIMIT_ETCD_WAIT_MS + LATE_MS_MAX,
                  "%s: %u ms", path, (unsigned)took_ms);
    ck_assert(has_ended_with("grpc-status: 14"));
}

START_TEST(test_a_call_that_begins_again_keeps_its_time_limit)
{
    static const char *const reads[][2] = {
        {RANGE, KEY}, {RANGE, LIST}, {"/etcdserverpb.KV/Txn", "\0\0\0\0\0"}};
    for (size_t i = 0; i < 2 * (sizeof(reads) / sizeof(*reads)); i++) {
        expect_one_time_limit(reads[i / 2][0], reads[i / 2][1], i % 2);
        end();
    }
    expect_one_time_limit(calls[1].path, calls[1].frame, true);
    end();
    expect_one_time_limit(PUT, KEY, true);
    end();
}
END_TEST

START_TEST(test_a_json_renewal_that_begins_again_keeps_its_time_limit)
{
    begin(OTHERS_NONE);
    int fd = send_json(2, "");
    pass(LIMIT_ETCD_WAIT_MS - 2000);
    fixture.silent = true;
    set_leader(true);
    pass(2000 + LATE_MS_MAX);
    ck_assert_int_gt(recv(fd, response, sizeof(response), MSG_DONTWAIT), 0); /* the head */
    ck_assert_int_eq(recv(fd, response, sizeof(response), MSG_DONTWAIT), 0);
    close(fd);
    end();
}
END_TEST

START_TEST(test_a_write_has_an_unknown_outcome_exactly_if_it_was_sent)
{
    for (unsigned is_sent = 0; is_sent < 2; is_sent++) {
        begin(OTHERS_NONE);
        set_leader(true);
        send_grpc(PUT, KEY, NULL);
        PASS_UNTIL(call.has_ended);
        set_leader(false);
        send_grpc(PUT, KEY, NULL);
        pass(LIMIT_ETCD_WAIT_MS - STEP_MS);
        fixture.silent = true;
        fixture.calls = 0;
        if (is_sent)
            set_leader(true);
        else
            fixture_set_conditions(&fixture, IS(no_leader) | IS(raftd_stopped));
        pass(LATE_MS_MAX);
        ck_assert(call.has_ended);
        ck_assert_uint_eq(fixture.calls, is_sent);
        ck_assert(http2_has_line(&call.head, "grpc-message: etcdserver: request timed out") ==
                  is_sent);
        end();
    }
}
END_TEST

static void show_an_earlier_waiter(struct fixture *which, struct bus_request *request)
{
    static const char *const keys[] = {"n/01", "n/1a"};
    if (request->type != PROTO_SCAN_OPEN)
        return;
    scan_chunk_begin(&which->reply, NULL);
    for (unsigned i = 0; i < 2; i++)
        scan_chunk_add(&which->reply, &(struct scan_record){.revision = 76 + i,
                                                            .key = (const uint8_t *)keys[i],
                                                            .key_bytes = 4,
                                                            .lineage.created = 76 + i});
    scan_chunk_finish(&which->reply, &(struct scan_chunk_head){.index = 77, .keys = 2});
    bus_reply(&request->route, PROTO_SCAN_CHUNK, &which->reply);
}

START_TEST(test_a_lock_that_has_begun_again_waits_without_a_limit)
{
    struct buffer result = {0}, once = {0};
    eval_result_begin(&result, &(struct eval_result){.entry = 77});
    eval_result_add(&result, &(struct eval_outcome){.count = 1});
    eval_result_add(&result, &(struct eval_outcome){.count = 1});
    once_result_encode(
        &once,
        &(struct once_result){.index = 77, .result = result.bytes, .result_bytes = result.length});
    begin(OTHERS_NONE);
    fixture.txn_result = &once;
    fixture.on_storaged = show_an_earlier_waiter;
    send_grpc("/v3lockpb.Lock/Lock", "\0\0\0\0\5\12\1n\20\32", NULL);
    pass(LIMIT_ETCD_WAIT_MS - 1000);
    set_leader(true);
    pass(3 * LIMIT_ETCD_WAIT_MS);
    ck_assert(!call.has_ended);
    const struct call *lock = TAILQ_FIRST(&fixture.etcd.calls);
    ck_assert(lock->is_queued); /* its next write gets the whole time */
    ck_assert_uint_eq(request_time_left_ms(lock->request, LIMIT_ETCD_WAIT_MS), LIMIT_ETCD_WAIT_MS);
    end();
    buffer_free(&result);
    buffer_free(&once);
}
END_TEST

START_TEST(test_a_call_that_has_left_is_not_served_later)
{
    begin(OTHERS_NONE);
    send_grpc(PUT, KEY, "grpc-timeout: 2S\n");
    PASS_UNTIL(call.has_ended);
    ck_assert(has_ended_with("grpc-status: 4"));
    fixture.calls = 0;
    set_leader(true);
    pass(1000);
    ck_assert_uint_eq(fixture.calls, 0);
    end();
}
END_TEST

START_TEST(test_clients_that_require_a_leader_do_not_wait)
{
    begin(OTHERS_NONE);
    send_grpc(PUT, KEY, "hasleader: true\n");
    HTTP2_WAIT_FOR(&client, call.has_ended);
    ck_assert(has_ended_with("grpc-message: " NO_LEADER));
    int fd = send_json(0, "Grpc-Metadata-hasleader: true\r\n");
    HTTP2_WAIT_FOR(&client, has_response(fd));
    expect_json(fd, "503 ", NO_LEADER);
    pass(3 * fixture.config.election_timeout_ms + STEP_MS);
    send_grpc("/etcdserverpb.KV/Range", SERIALIZABLE_KEY, "hasleader: true\n");
    HTTP2_WAIT_FOR(&client, call.has_ended);
    ck_assert(has_ended_with("grpc-message: " NO_LEADER));
    end();
}
END_TEST

static void forbid_watches(struct fixture *unused, struct bus_request *request)
{
    (void)unused;
    ck_assert_uint_ne(request->type, PROTO_WATCH);
}

/* If storaged were asked for the watch's revision, the client could get "created" before the error. */
START_TEST(test_a_new_stream_that_requires_a_leader_gets_only_the_error)
{
    begin(OTHERS_NONE);
    pass(3 * fixture.config.election_timeout_ms + STEP_MS);
    fixture.on_storaged = forbid_watches;
    send_grpc(WATCH, CREATE_WATCH, "hasleader: true\n");
    HTTP2_WAIT_FOR(&client, call.has_ended);
    ck_assert(has_ended_with("grpc-message: " NO_LEADER));
    ck_assert_uint_eq(call.answer.length, 0);
    pass(STEP_MS);
    end();
}
END_TEST

/* Kubernetes lists all objects again if its watches end with this error. */
START_TEST(test_the_restart_of_raftd_does_not_count_as_time_without_a_leader)
{
    begin(OTHERS_NONE);
    set_leader(true);
    http2_call_open(&call, &client, WATCH, "hasleader: true\n");
    HTTP2_WAIT_FOR(&client, call.has_head);
    fixture_set_conditions(&fixture, IS(raftd_stopped));
    pass(STEP_MS);
    fixture_end_raftd(&fixture);
    fixture.availability.conditions = IS(no_leader);
    strcpy(fixture.availability.state.reason.code, "election");
    fixture_start_raftd(&fixture);
    pass(TIMEOUTS_DAEMON_MS + 2 * fixture.config.election_timeout_ms);
    ck_assert(!call.has_ended);
    PASS_UNTIL(call.has_ended);
    ck_assert(has_ended_with("grpc-message: " NO_LEADER));
    end();
}
END_TEST

/* ---- in a partition ---- */

/* Patroni stays with a node that responds. nginx opens a connection for each request. */
START_TEST(test_waiting_calls_are_sent_away_except_those_of_a_proxy)
{
    begin(OTHERS_MAY_SERVE);
    send_grpc(PUT, KEY, NULL);
    int patroni = send_json(2, ""), nginx = send_json(0, "Connection: close\r\n");
    PASS_UNTIL(call.has_ended && has_response(patroni));
    ck_assert_str_eq(response, "");
    close(patroni);
    ck_assert_uint_eq(call.code, NGHTTP2_REFUSED_STREAM);

    http2_client_close(&client);
    http2_client_open(&client, &fixture, 0);
    send_grpc(PUT, KEY, NULL);
    pass(1000);
    ck_assert(!call.has_ended && !has_response(nginx));
    set_leader(true);
    PASS_UNTIL(call.has_ended);
    ck_assert(has_ended_with("grpc-status: 0"));
    expect_json(nginx, "200 OK", "");
    end();
}
END_TEST

/* gRPC retries a refused call only once, as soon as it has a connection. */
START_TEST(test_a_client_that_returns_gets_its_connection_with_the_leader_or_after_the_time_limit)
{
    for (unsigned heals = 0; heals < 2; heals++) {
        begin(OTHERS_MAY_SERVE);
        uint64_t end_ms = clock_monotonic_ms() + LIMIT_ETCD_WAIT_MS;
        PASS_UNTIL(fixture.front.server.port.state == PORT_DRAINED);
        http2_client_close(&client);
        http2_client_open(&client, &fixture, 0);
        pass(end_ms - 1000 - clock_monotonic_ms());
        ck_assert(!is_greeted());
        if (heals)
            set_leader(true);
        else
            pass(1000 + 2 * STEP_MS);
        HTTP2_WAIT_FOR(&client, is_greeted());
        end();
    }
}
END_TEST

/* A library resumes a stream that is sent away, so its application would learn nothing. */
START_TEST(test_streams_that_require_a_leader_learn_of_the_partition)
{
    struct http2_call plain;
    begin(OTHERS_MAY_SERVE);
    http2_call_open(&plain, &client, WATCH, NULL);
    http2_call_open(&call, &client, WATCH, "hasleader: true\n");
    int fd = fixture_begin(&fixture, JSON_WATCH);
    PASS_UNTIL(call.has_ended && plain.has_ended);
    ck_assert(has_ended_with("grpc-message: " NO_LEADER));
    ck_assert(http2_has_line(&plain.trailers, "grpc-message: etcdserver: server stopped"));
    expect_json(fd, "200 OK", NO_LEADER);
    expect_json(fixture_begin(&fixture, JSON_WATCH), "503 ", NO_LEADER);
    http2_call_free(&plain);
    end();
}
END_TEST

/* gRPC retries a refused call at another endpoint, if it has one. */
START_TEST(test_a_client_that_returns_learns_of_the_partition_only_on_such_a_stream)
{
    begin(OTHERS_MAY_SERVE);
    PASS_UNTIL(fixture.front.server.port.state == PORT_DRAINED);
    http2_client_close(&client);
    http2_client_open(&client, &fixture, 0);
    PASS_UNTIL(is_greeted());
    send_grpc(KEEP_ALIVE, LEASE, "hasleader: true\n");
    PASS_UNTIL(call.has_ended);
    ck_assert(has_ended_with("grpc-message: " NO_LEADER));
    send_grpc(PUT, KEY, "hasleader: true\n");
    PASS_UNTIL(call.has_ended);
    ck_assert_uint_eq(call.code, NGHTTP2_REFUSED_STREAM);
    end();
}
END_TEST

/* ---- the port ---- */

START_TEST(test_the_port_is_shut_while_the_node_is_removed)
{
    begin(OTHERS_MAY_SERVE);
    fixture.availability.state.kind = AVAILABILITY_REMOVED;
    fixture_set_conditions(&fixture, IS(not_member));
    PASS_UNTIL(!is_listening());
    fixture.availability.state.kind = AVAILABILITY_MEMBER;
    set_leader(true);
    PASS_UNTIL(is_listening());
    expect_json(send_json(0, ""), "200 OK", "");
    end();
}
END_TEST

START_TEST(test_a_process_that_works_opens_the_port_that_others_have_shut)
{
    begin(OTHERS_MAY_SERVE);
    set_leader(true);
    for (unsigned i = 0; i < 2; i++) {
        struct server other = {.loop = fixture.front.loop, .listen_fd = fixture.listen_fd};
        server_set_port(&other, (struct port){PORT_CLOSED});
        ck_assert(!is_listening());
    }
    PASS_UNTIL(is_listening());
    int fd = fixture_begin(&fixture, "GET /version HTTP/1.1\r\n");
    pass(2 * STEP_MS);
    ck_assert(!has_response(fd));
    ck_assert_int_gt(send(fd, "Host: localhost\r\n\r\n", 19, MSG_NOSIGNAL), 0);
    expect_json(fd, "200 OK", "");
    end();
}
END_TEST

UNIT_MAIN("etcd_leader_wait", test_calls_are_served_when_a_leader_appears_in_time,
          test_calls_fail_with_a_response_when_their_time_is_over,
          test_a_call_that_begins_again_keeps_its_time_limit,
          test_a_json_renewal_that_begins_again_keeps_its_time_limit,
          test_a_write_has_an_unknown_outcome_exactly_if_it_was_sent,
          test_a_lock_that_has_begun_again_waits_without_a_limit,
          test_a_call_that_has_left_is_not_served_later,
          test_clients_that_require_a_leader_do_not_wait,
          test_a_new_stream_that_requires_a_leader_gets_only_the_error,
          test_the_restart_of_raftd_does_not_count_as_time_without_a_leader,
          test_waiting_calls_are_sent_away_except_those_of_a_proxy,
          test_a_client_that_returns_gets_its_connection_with_the_leader_or_after_the_time_limit,
          test_streams_that_require_a_leader_learn_of_the_partition,
          test_a_client_that_returns_learns_of_the_partition_only_on_such_a_stream,
          test_the_port_is_shut_while_the_node_is_removed,
          test_a_process_that_works_opens_the_port_that_others_have_shut)
