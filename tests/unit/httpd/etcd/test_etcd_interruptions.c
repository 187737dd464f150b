/* How a gRPC response ends if a limit or a failure interrupts it. The client's window decides at which byte. */
#include "tests/unit/httpd/http2_client.h"

#include "httpd/etcd/rpc/call.h"
#include "httpd/etcd/rpc/duplex.h"
#include "httpd/http/share.h"
#include "proto/reads/scan.h"

#include <stdio.h>

#define GO "app/1 grpc-go/1.33.3"
#define PYTHON "grpc-python/1.51.1 grpc-c/29.0.0"
#define RANGE "/etcdserverpb.KV/Range"
#define LIST "\0\0\0\0\6\12\1n\22\1o"
#define WATCH "\0\0\0\0\5\12\3\12\1k"
#define VIEW 5u
#define APPLIED 77u
#define MESSAGE_BYTES_MIN 60u

static struct fixture fixture;
static struct http2_client client;
static struct http2_call call, other;
static bool is_large; /* the range is sent while it is read, and its view then expires */
static unsigned passes;

static void play_storaged(struct fixture *which, struct bus_request *request)
{
    static const uint8_t value[2 * ETCD_RANGE_KEPT_BYTES_SOFT / 3], size[4] = {MESSAGE_BYTES_MIN};
    struct scan_chunk_head head = {.index = APPLIED, .keys = 1};
    struct scan_record record = {.key = (const uint8_t *)"n", .key_bytes = 1, .value = value};
    if (request->type != PROTO_SCAN_OPEN && request->type != PROTO_SCAN_NEXT)
        return;
    passes++;
    record.value_bytes = is_large ? sizeof(value) : MESSAGE_BYTES_MIN;
    head.scan = is_large && passes <= 2 ? VIEW : 0;
    head.status = passes > 3 ? PROTO_STATUS_NOT_FOUND : PROTO_STATUS_OK;
    if (passes == 3) { /* the rest is measured */
        record.value = size;
        record.value_bytes = sizeof(size);
    }
    scan_chunk_begin(&which->reply, NULL);
    scan_chunk_add(&which->reply, &record);
    scan_chunk_finish(&which->reply, &head);
    bus_reply(&request->route, PROTO_SCAN_CHUNK, &which->reply);
}

static void begin(void)
{
    static const struct command_result done;
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    fixture.on_storaged = play_storaged;
    fixture.result = &done;
}

static void connect_with(uint32_t window)
{
    passes = 0;
    http2_client_open(&client, &fixture, window);
}

static void disconnect(void)
{
    http2_client_close(&client);
    http2_call_free(&call);
    http2_call_free(&other);
    WAIT_UNTIL(!fixture.front.server.streams_count, fixture_turn(&fixture, 1));
    ck_assert_uint_eq(share_own()->figures.now.response_bytes, 0);
}

static void start(struct http2_call *which, const char *agent, const char *path, const char *frame)
{
    char fields[128];
    snprintf(fields, sizeof(fields), "content-type: application/grpc\nuser-agent: %s\n", agent);
    http2_call_open(which, &client, path, fields);
    http2_call_send(which, frame, 5U + (uint8_t)frame[4], !strstr(path, "Watch"));
}

/* Returns the request, whose response has stopped at the end of the window. */
static struct request *stall(const char *agent, uint32_t window)
{
    connect_with(window);
    start(&call, agent, RANGE, LIST);
    HTTP2_WAIT_FOR(&client, call.answer.length == window);
    return TAILQ_FIRST(&fixture.etcd.calls)->request;
}

static void expect_trailers(void)
{
    HTTP2_WAIT_FOR(&client, call.has_ended);
    ck_assert(http2_has_line(&call.trailers, "grpc-status: 14"));
    ck_assert(!client.is_closed && client.last_id < 0);
}

/* A GOAWAY that excluded the call would let gRPC repeat it, even if it has written. */
static void expect_cut(void)
{
    HTTP2_WAIT_FOR(&client, client.is_closed);
    ck_assert(!call.has_ended);
    ck_assert_int_ge(client.last_id, call.id);
}

START_TEST(test_a_limit_yields_unavailable_at_each_byte)
{
    begin();
    for (uint32_t window = 1; window <= MESSAGE_BYTES_MIN; window++) {
        request_abort(stall(PYTHON, window), OVERRUN_RESPONSE_MEMORY);
        expect_trailers();
        disconnect();
        request_abort(stall(GO, window), OVERRUN_RESPONSE_MEMORY);
        expect_cut();
        disconnect();
    }
    fixture_close(&fixture);
}
END_TEST

START_TEST(test_an_expired_view_yields_unavailable)
{
    begin();
    is_large = true;
    connect_with(0);
    start(&call, PYTHON, RANGE, LIST);
    expect_trailers();
    ck_assert_uint_gt(call.answer.length, ETCD_RANGE_KEPT_BYTES_SOFT);
    disconnect();
    connect_with(0);
    start(&call, GO, RANGE, LIST);
    expect_cut();
    disconnect();
    is_large = false;
    fixture_close(&fixture);
}
END_TEST

START_TEST(test_other_calls_get_their_responses_before_the_connection_ends)
{
    begin();
    struct request *request = stall(GO, MESSAGE_BYTES_MIN);
    fixture.silent = true;
    fixture.calls = 0;
    start(&other, GO, "/etcdserverpb.KV/RangeStream", LIST);
    HTTP2_WAIT_FOR(&client, fixture.calls);
    request_abort(request, OVERRUN_SEND_TIME);
    HTTP2_WAIT_FOR(&client, client.last_id == other.id);
    fixture.on_storaged = NULL;
    call_fail(TAILQ_FIRST(&fixture.etcd.calls), &etcd_no_key);
    expect_cut();
    ck_assert(http2_has_line(&other.head, "grpc-status: 3"));
    disconnect();
    fixture_close(&fixture);
}
END_TEST

/* The client decides how fast it reads a response that is streamed. */
START_TEST(test_a_slow_download_does_not_delay_the_end_of_the_connection)
{
    begin();
    struct request *request = stall(GO, 1);
    passes = 0;
    is_large = true;
    start(&other, GO, RANGE, LIST);
    HTTP2_WAIT_FOR(&client, other.answer.length == 1);
    request_abort(request, OVERRUN_SEND_TIME);
    uint64_t aborts = share_own()->figures.overruns[OVERRUN_SEND_TIME];
    expect_cut();
    ck_assert_uint_eq(share_own()->figures.overruns[OVERRUN_SEND_TIME], aborts);
    disconnect();
    is_large = false;
    fixture_close(&fixture);
}
END_TEST

START_TEST(test_a_lock_waiter_keeps_its_connection)
{
    begin();
    struct request *request = stall(GO, 1);
    fixture.silent = true;
    fixture.calls = 0;
    start(&other, GO, "/v3lockpb.Lock/Lock", "\0\0\0\0\5\12\1n\20\32");
    HTTP2_WAIT_FOR(&client, fixture.calls);
    request_abort(request, OVERRUN_SEND_TIME);
    expect_trailers();
    ck_assert(!other.has_ended);
    disconnect();
    fixture_close(&fixture);
}
END_TEST

/* The client goes on sending until it has the trailers. */
START_TEST(test_a_stream_ends_alone)
{
    begin();
    connect_with(1);
    start(&call, GO, "/etcdserverpb.Watch/Watch", WATCH);
    HTTP2_WAIT_FOR(&client, call.has_head);
    http2_call_send(&call, WATCH, sizeof(WATCH) - 1, false);
    client.is_deaf = true;
    struct request *request = TAILQ_FIRST(&fixture.etcd.streams)->out.request;
    request_abort(request, OVERRUN_RESPONSE_MEMORY);
    HTTP2_WAIT_FOR(&client, !fixture.front.server.streams_count);
    client.is_deaf = false;
    expect_trailers();
    ck_assert_uint_eq(fixture.front.server.bodies_bytes, 0);
    disconnect();
    fixture_close(&fixture);
}
END_TEST

UNIT_MAIN("etcd_interruptions", test_a_limit_yields_unavailable_at_each_byte,
          test_an_expired_view_yields_unavailable,
          test_other_calls_get_their_responses_before_the_connection_ends,
          test_a_slow_download_does_not_delay_the_end_of_the_connection,
          test_a_lock_waiter_keeps_its_connection, test_a_stream_ends_alone)
