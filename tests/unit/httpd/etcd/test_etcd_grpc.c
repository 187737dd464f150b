/* What gRPC requires of every method, and how streams and long waits end. Every lock has an owner. */
#include "tests/unit/httpd/http2_client.h"

#include "httpd/backend/drain.h"
#include "httpd/backend/front.h"
#include "httpd/etcd/rpc/errors.h"
#include "httpd/http/share.h"
#include "proto/commands/eval.h"
#include "proto/commands/once.h"
#include "proto/reads/scan.h"
#include "tests/unit/injected_clock.h"

#include <stdio.h>
#include <string.h>

#define COUNT(table) (sizeof(table) / sizeof(*(table)))
#define BYTES(text) ((struct bytes){(const uint8_t *)(text), sizeof(text) - 1})
#define EMPTY BYTES("\0\0\0\0\0")
#define LEASE BYTES("\0\0\0\0\2\10\32")
#define LOCK BYTES("\0\0\0\0\5\12\1n\20\32") /* the key is n/1a */
#define NAME BYTES("\0\0\0\0\3\12\1n")
#define LIST BYTES("\0\0\0\0\6\12\1n\22\1o")
#define SERVING "\0\0\0\0\2\10\1"
#define NOT_SERVING "\0\0\0\0\2\10\2"
#define SERVICE_UNKNOWN "\0\0\0\0\2\10\3"

#define UNARY "/etcdserverpb.Lease/LeaseTimeToLive"
#define STREAM "/etcdserverpb.Lease/LeaseKeepAlive"
#define PUT "/etcdserverpb.KV/Put"
#define RANGE "/etcdserverpb.KV/Range"
#define TXN "/etcdserverpb.KV/Txn"
#define HEALTH "/grpc.health.v1.Health/"

static const char *const both[] = {UNARY, STREAM};
static const struct token token = {.id = "a"};

static struct fixture fixture;
static struct http2_client client;
static struct http2_call call;
static struct buffer txn_result;
static bool is_watching;

static void play_storaged(struct fixture *which, struct bus_request *request)
{
    static const char *const keys[] = {"n/01", "n/1a"};
    struct buffer reply = {0};
    (void)which;
    is_watching = is_watching || request->type == PROTO_WATCH;
    if (request->type != PROTO_SCAN_OPEN)
        return;
    scan_chunk_begin(&reply, NULL);
    for (unsigned i = 0; i < COUNT(keys); i++)
        scan_chunk_add(&reply, &(struct scan_record){.revision = 76 + i,
                                                     .key = (const uint8_t *)keys[i],
                                                     .key_bytes = strlen(keys[i]),
                                                     .lineage.created = 76 + i});
    scan_chunk_finish(&reply, &(struct scan_chunk_head){.index = 77, .keys = COUNT(keys)});
    bus_reply(&request->route, PROTO_SCAN_CHUNK, &reply);
    buffer_free(&reply);
}

static void begin(void)
{
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    fixture.on_storaged = play_storaged;
    fixture.lease.ttl_ms = 5000;
    struct buffer result = {0};
    eval_result_begin(&result, &(struct eval_result){.entry = 77});
    eval_result_add(&result, &(struct eval_outcome){.count = 1}); /* the lease has no key yet */
    eval_result_add(&result, &(struct eval_outcome){.count = 1});
    once_result_encode(
        &txn_result,
        &(struct once_result){.index = 77, .result = result.bytes, .result_bytes = result.length});
    buffer_free(&result);
    fixture.txn_result = &txn_result;
    is_watching = false;
    http2_client_open(&client, &fixture, 0);
}

static void end(void)
{
    http2_client_close(&client);
    http2_call_free(&call);
    fixture_close(&fixture);
    buffer_free(&txn_result);
}

static void send_call(const char *path, const char *fields, struct bytes body, bool ends)
{
    char all[256];
    snprintf(all, sizeof(all), "%scontent-type: application/%s\n", fields,
             strchr(path, '.') ? "grpc" : "json");
    http2_call_free(&call);
    http2_call_open(&call, &client, path, all);
    http2_call_send(&call, body.bytes, body.length, ends);
}

static bool has_text(const struct buffer *buffer, const char *text)
{
    return buffer->length && memmem(buffer->bytes, buffer->length, text, strlen(text));
}

static void expect_trailer(const char *text)
{
    HTTP2_WAIT_FOR(&client, call.has_ended);
    const struct buffer *lines = call.trailers.length ? &call.trailers : &call.head;
    ck_assert_msg(has_text(lines, text), "no %s in %.*s", text, (int)lines->length, lines->bytes);
}

/* For timeouts of several seconds. */
static void hurry_until_ended(void)
{
    WAIT_UNTIL(call.has_ended, (clock_advance_us(20000), http2_client_turn(&client)));
}

static void expect_status(int code)
{
    char line[32];
    snprintf(line, sizeof(line), "grpc-status: %d\n", code);
    expect_trailer(line);
}

static void expect_messages(struct bytes messages)
{
    HTTP2_WAIT_FOR(&client, call.answer.length >= messages.length || call.has_ended);
    ck_assert_uint_eq(call.answer.length, messages.length);
    ck_assert_mem_eq(call.answer.bytes, messages.bytes, messages.length);
    call.answer.length = 0;
}

/* ---- messages and header fields ---- */

START_TEST(test_grpc_executes_only_valid_calls)
{
    const struct {
        const char *fields;
        struct bytes body;
        int code;
    } rows[] = {
        {"", LEASE, 0},
        {"", BYTES("\0\0"), 13},
        {"", BYTES("\0\0\0\0\2\10"), 13},
        {"", BYTES("\0\0\0\0\1\377"), 13},
        {"", BYTES("\1\0\0\0\0"), 13},
        {"grpc-encoding: identity\n", BYTES("\1\0\0\0\0"), 13},
        {"grpc-encoding: gzip\n", BYTES("\2\0\0\0\0"), 13},
        {"grpc-encoding: gzip\n", BYTES("\1\0\0\0\0"), 12},
        {"grpc-encoding: gzip\n", LEASE, 0},
        {"grpc-timeout: 99999999H\n", LEASE, 0},
        {"grpc-timeout: 1M\n", LEASE, 0},
        {"grpc-timeout: 0S\n", LEASE, 4},
        {"grpc-timeout: 1n\n", LEASE, 4},
        {"grpc-timeout: 100000000S\n", LEASE, 13},
        {"grpc-timeout: S\n", LEASE, 13},
        {"grpc-timeout: 1\n", LEASE, 13},
        {"grpc-timeout: 1s\n", LEASE, 13},
        {"grpc-timeout: 1ms\n", LEASE, 13},
        {"grpc-timeout: -1S\n", LEASE, 13},
        {"grpc-timeout: \n", LEASE, 13},
        {"origin: a\norigin: b\n", LEASE, 3},
        {"content-length: x\n", LEASE, 3},
    };
    begin();
    for (unsigned i = 0; i < 2 * COUNT(rows); i++) {
        unsigned calls = fixture.calls;
        send_call(both[i % 2], rows[i / 2].fields, rows[i / 2].body, true);
        expect_status(rows[i / 2].code);
        if (rows[i / 2].code == 12)
            expect_trailer("grpc-accept-encoding: identity\n");
        ck_assert_uint_eq(fixture.calls - calls, !rows[i / 2].code);
    }
    send_call(UNARY, "", BYTES(""), true);
    expect_status(12);
    send_call(UNARY, "", BYTES("\0\0\0\0\0\0\0\0\0\0"), true);
    expect_status(12);
    send_call("/etcdserverpb.Auth/UserAdd", "content-length: 9999999\n", LEASE, true);
    expect_status(8);
    struct fixture_answer answer = fixture_do(&fixture, "GET /favicon.ico", NULL, NULL);
    ck_assert_int_eq(answer.status, 404);
    fixture_answer_free(&answer);
    end();
}
END_TEST

START_TEST(test_grpc_message_is_percent_encoded)
{
    struct buffer trailers = {0};
    etcd_append_status(&trailers, &(struct etcd_error){ETCD_UNKNOWN, " 5% ~\r\n\177\303\244 "});
    ck_assert(has_text(&trailers, "grpc-message: %205%25 ~%0D%0A%7F%C3%A4%20\r\n"));
    buffer_free(&trailers);
}
END_TEST

START_TEST(test_grpc_messages_of_streams_have_a_limit)
{
    static const uint8_t largest[5 + 65536] = "\0\0\1\0\0\172\374\377\3"; /* an unknown field */
    begin();
    send_call(STREAM, "", (struct bytes){largest, sizeof(largest)}, true);
    expect_status(0);
    send_call(STREAM, "", BYTES("\0\0\1\0\1"), false);
    expect_status(8);
    expect_trailer("limit of 65536 bytes");
    end();
}
END_TEST

START_TEST(test_json_messages_of_streams_have_a_limit)
{
    static const struct {
        int width;
        const char *last, *response;
        bool ends;
    } rows[] = {{65535, "}", "\"TTL\":\"5\"", true},
                {65536, "}", "limit of 65536 bytes", true},
                {65536, "", "limit of 65536 bytes", false},
                {1, "", "not valid", true}};
    begin();
    for (unsigned i = 0; i < COUNT(rows); i++) {
        struct buffer body = {0};
        buffer_printf(&body, "%70000s%*s", "{", rows[i].width, rows[i].last);
        send_call("/v3/lease/keepalive", "", (struct bytes){body.bytes, body.length}, rows[i].ends);
        HTTP2_WAIT_FOR(&client, call.has_ended);
        ck_assert_msg(has_text(&call.answer, rows[i].response), "row %u", i);
        buffer_free(&body);
    }
    end();
}
END_TEST

/* ---- deadlines ---- */

START_TEST(test_grpc_deadline_has_units)
{
    static const char *const fields[] = {"grpc-timeout: 50m\n", "grpc-timeout: 50000u\n",
                                         "grpc-timeout: 50000000n\n", "grpc-timeout: 1S\n"};
    static const unsigned ms[] = {50, 50, 50, 1000};
    begin();
    fixture.silent = true;
    for (unsigned i = 0; i < COUNT(fields); i++) {
        uint64_t started_ms = clock_monotonic_ms();
        send_call(both[i % 2], fields[i], LEASE, true);
        expect_status(4);
        ck_assert_uint_ge(clock_monotonic_ms() - started_ms, ms[i]);
    }
    end();
}
END_TEST

START_TEST(test_grpc_deadline_is_counted_from_the_head)
{
    begin();
    send_call(UNARY, "grpc-timeout: 20m\n", LEASE, false);
    HTTP2_WAIT_FOR(&client, fixture.front.server.streams_count);
    fixture_turn(&fixture, 30);
    http2_call_send(&call, "", 0, true);
    expect_status(4);
    ck_assert_uint_eq(fixture.calls, 0);
    end();
}
END_TEST

/* ---- the end of streams and long waits ---- */

enum { STREAMS = 3, WAITS = 5 };

static void send_wait(unsigned kind, const char *fields)
{
    static const char *const paths[WAITS] = {
        STREAM, "/etcdserverpb.Watch/Watch", "/v3electionpb.Election/Observe",
        "/v3electionpb.Election/Campaign", "/v3lockpb.Lock/Lock"};
    const struct bytes bodies[WAITS] = {LEASE, BYTES("\0\0\0\0\2\12\0"), NAME, LOCK, LOCK};
    send_call(paths[kind], fields, bodies[kind], kind >= 2);
}

static void begin_wait(unsigned kind, const char *fields)
{
    begin();
    send_wait(kind, fields);
    HTTP2_WAIT_FOR(&client, (is_watching || call.answer.length) &&
                                TAILQ_EMPTY(&fixture.front.server.streaming));
}

static bool has_deleted_key(void)
{
    struct command command;
    return !command_decode(fixture.last_command.bytes, fixture.last_command.length, &command) &&
           command.operation == COMMAND_DELETE;
}

START_TEST(test_waits_end_at_the_deadline)
{
    for (unsigned kind = 0; kind < WAITS; kind++) {
        begin();
        send_wait(kind, "grpc-timeout: 200m\n");
        expect_status(4);
        if (kind >= STREAMS && is_watching)
            HTTP2_WAIT_FOR(&client, has_deleted_key());
        end();
    }
}
END_TEST

static void expect_drained(unsigned kind)
{
    expect_status(14);
    HTTP2_WAIT_FOR(&client, !fixture.front.server.sockets_count); /* the client does not close */
    TIMING_BOUND(clock_monotonic_ms() - fixture.front.server.drain_started_ms, <,
                 HTTPD_DRAIN_MS_MAX);
    if (kind < STREAMS)
        expect_trailer("etcdserver: server stopped");
    else
        HTTP2_WAIT_FOR(&client, has_deleted_key());
    end();
}

START_TEST(test_waits_end_at_a_restart)
{
    for (unsigned kind = 0; kind < WAITS; kind++) {
        begin_wait(kind, "");
        front_drain(&fixture.front);
        expect_drained(kind);

        begin(); /* The call is on its way when the drain begins. */
        send_call(UNARY, "", LEASE, true);
        expect_status(0);
        send_wait(kind, "");
        front_drain(&fixture.front);
        expect_drained(kind);
    }
}
END_TEST

START_TEST(test_single_renewal_is_completed_at_a_restart)
{
    begin();
    send_call(UNARY, "", LEASE, true);
    expect_status(0);
    send_call(STREAM, "", LEASE, true);
    front_drain(&fixture.front);
    expect_status(0);
    ck_assert_uint_gt(call.answer.length, 0);
    end();
}
END_TEST

/* Go's KeepAliveOnce does not end its side. A second message would not be read. */
START_TEST(test_first_renewal_of_a_stream_is_completed_at_a_restart)
{
    begin();
    send_call(STREAM, "", LEASE, true);
    expect_status(0);
    size_t response_bytes = call.answer.length;
    send_call(STREAM, "", BYTES(""), false);
    HTTP2_WAIT_FOR(&client, fixture.front.server.streams_count);
    front_drain(&fixture.front);
    fixture_turn(&fixture, 0);
    for (unsigned i = 0; i < 2; i++)
        http2_call_send(&call, LEASE.bytes, LEASE.length, false);
    expect_status(14);
    ck_assert_uint_eq(call.answer.length, response_bytes);
    expect_drained(0);
}
END_TEST

START_TEST(test_stream_without_a_renewal_ends_at_a_restart)
{
    begin();
    send_call(STREAM, "", BYTES(""), false);
    HTTP2_WAIT_FOR(&client, fixture.front.server.streams_count);
    front_drain(&fixture.front);
    expect_drained(0);
}
END_TEST

/* The first token ends the access of clients without one. */
START_TEST(test_waits_end_without_access)
{
    for (unsigned kind = 0; kind < WAITS; kind++) {
        begin_wait(kind, "");
        fixture_set_tokens(&fixture, &token, 1);
        expect_status(16);
        end();
    }
}
END_TEST

START_TEST(test_streams_end_without_a_leader)
{
    for (unsigned kind = 0; kind < STREAMS; kind++) {
        begin_wait(kind, "hasleader: true\n");
        fixture.config.election_timeout_ms = 10;
        fixture_set_leader(&fixture, false);
        expect_trailer("etcdserver: no leader");
        end();
    }
}
END_TEST

START_TEST(test_streams_have_no_leader_without_raftd)
{
    begin_wait(0, "hasleader: true\n");
    fixture.config.election_timeout_ms = 10;
    fixture_end_raftd(&fixture);
    expect_trailer("etcdserver: no leader");
    fixture_start_raftd(&fixture);
    end();
}
END_TEST

START_TEST(test_renewal_does_not_wait_for_a_hung_raftd)
{
    begin();
    fixture.silent = true;
    clock_stop_after_ms(0);
    send_call("/etcdserverpb.Lease/LeaseKeepAlive", "", EMPTY, false);
    HTTP2_WAIT_FOR(&client, fixture.last_type == PROTO_RENEW);
    fixture_set_raftd_hung(&fixture, true);
    clock_advance_us(200000);
    expect_status(14);
    clock_resume();
    end();
}
END_TEST

/* After "no leader", etcd's client would cancel its watches instead of resuming them elsewhere. */
START_TEST(test_streams_end_on_a_removed_node)
{
    for (unsigned strict = 0; strict < 2; strict++) {
        begin_wait(0, strict ? "hasleader: true\n" : "");
        fixture.config.election_timeout_ms = 10;
        fixture.availability.state.kind = AVAILABILITY_REMOVED;
        fixture_set_leader(&fixture, false);
        expect_trailer("etcdserver: server stopped");
        end();
    }
}
END_TEST

static void play_stuck_storaged(struct fixture *which, struct bus_request *request)
{
    if (request->type != PROTO_STORE_STATUS)
        return;
    store_status_encode(&which->reply, &(struct store_status){.applied_index = 1});
    bus_reply(&request->route, PROTO_STORE_STATUS_OK, &which->reply);
}

static void expect_renewal(struct http2_call *keep_alive)
{
    keep_alive->answer.length = 0;
    http2_call_send(keep_alive, LEASE.bytes, LEASE.length, false);
    HTTP2_WAIT_FOR(&client, keep_alive->answer.length || keep_alive->has_ended);
    ck_assert(!keep_alive->has_ended);
}

/* A lagging node does not even learn of the commits. */
START_TEST(test_only_watches_end_if_nothing_is_applied)
{
    for (unsigned is_lagging = 0; is_lagging < 2; is_lagging++) {
        struct raft_status raft = {.state = RAFT_STATE_FOLLOWER,
                                   .commit_index = is_lagging ? 0 : 2};
        struct http2_call keep_alive;
        begin_wait(1, "");
        http2_call_open(&keep_alive, &client, STREAM, NULL);
        fixture.raft_status = &raft;
        fixture.on_storaged = play_stuck_storaged;
        fixture.plays_store_status = true;
        fixture_set_conditions(&fixture, condition_if(is_lagging, IS(lagging)));
        hurry_until_ended();
        expect_trailer("etcdserver: server stopped");
        expect_renewal(&keep_alive);
        end();
        http2_call_free(&keep_alive);
    }
}
END_TEST

/* The client has returned to a node that has ended its watch and its connection, but not its renewals. */
static void begin_without_reads(uint32_t conditions)
{
    static const struct command_result stored = {.revision = 77};
    struct http2_call keep_alive;
    begin_wait(1, "");
    http2_call_open(&keep_alive, &client, STREAM, NULL);
    expect_renewal(&keep_alive);
    fixture.availability.others = OTHERS_MAY_SERVE;
    fixture_set_conditions(&fixture, conditions);
    hurry_until_ended();
    expect_trailer("etcdserver: server stopped");
    expect_renewal(&keep_alive);
    ck_assert_int_ge(client.last_id, 0);
    http2_client_close(&client);
    http2_call_free(&keep_alive);
    WAIT_UNTIL(!fixture.front.server.streams_count, fixture_turn(&fixture, 1));
    fixture.txn_result = NULL;
    fixture.result = &stored;
    fixture.on_storaged = NULL;
    fixture.config.election_timeout_ms = 1000; /* a read is late after 250 ms */
    clock_advance_us(1000 * (uint64_t)HTTPD_GREETING_DELAY_MS);
    http2_client_open(&client, &fixture, 0);
}

START_TEST(test_node_that_can_forward_serves_clients_that_return)
{
    static const uint32_t rows[] = {IS(disk_slow) | IS(disk_stalled),
                                    IS(disk_full) | IS(disk_stalled), IS(store_stalled),
                                    IS(lagging), IS(storaged_hangs)};
    for (unsigned i = 0; i < COUNT(rows); i++) {
        begin_without_reads(rows[i]);
        send_call(STREAM, "", LEASE, true);
        expect_status(0);
        send_call(PUT, "", NAME, true);
        expect_status(0);
        send_wait(1, "");
        HTTP2_WAIT_FOR(&client, call.has_head);
        if (rows[i] == IS(storaged_hangs))
            HTTP2_WAIT_FOR(&client, call.has_ended); /* the watch would get no event */
        else
            ck_assert(!drain_ends_watches(&fixture.front, rows[i]) && !call.has_ended);
        ck_assert_int_lt(client.last_id, 0);
        end();
    }
}
END_TEST

/* gRPC retries a refused call by itself, also for clients that retry no error. */
START_TEST(test_late_read_is_refused_but_not_the_write_behind_it)
{
    const struct {
        const char *path;
        struct bytes body;
    } reads[] = {
        {RANGE, NAME},
        {RANGE, LIST},
        {"/etcdserverpb.KV/RangeStream", LIST},
        {TXN, BYTES("\0\0\0\0\7\22\5\12\3\12\1n")},
    };
    for (unsigned i = 0; i < COUNT(reads); i++) {
        struct http2_call put;
        begin_without_reads(IS(disk_full) | IS(disk_stalled));
        clock_stop_after_ms(0);
        send_call(reads[i].path, "", reads[i].body, true);
        http2_call_open(&put, &client, PUT, NULL);
        http2_call_send(&put, NAME.bytes, NAME.length, true);
        HTTP2_WAIT_FOR(&client, put.has_ended);
        ck_assert(has_text(&put.trailers, "grpc-status: 0\n") && !call.has_ended);
        clock_advance_us(250000);
        HTTP2_WAIT_FOR(&client, call.has_ended);
        ck_assert_msg(call.code == NGHTTP2_REFUSED_STREAM && client.last_id >= 0, "read %u", i);
        clock_resume();
        end();
        http2_call_free(&put);
    }
}
END_TEST

/* gRPC's C library retries only the calls that a GOAWAY excludes. */
START_TEST(test_goaway_excludes_all_waiting_reads)
{
    struct http2_call later;
    begin_without_reads(IS(disk_full) | IS(disk_stalled));
    clock_stop_after_ms(0);
    send_call(RANGE, "", NAME, true);
    HTTP2_WAIT_FOR(&client, fixture.front.server.streams_count == 1);
    clock_advance_us(125000);
    http2_call_open(&later, &client, RANGE, NULL);
    http2_call_send(&later, NAME.bytes, NAME.length, true);
    HTTP2_WAIT_FOR(&client, fixture.front.server.streams_count == 2);
    clock_advance_us(125000);
    HTTP2_WAIT_FOR(&client, client.last_id == 0);
    clock_resume();
    end();
    http2_call_free(&later);
}
END_TEST

START_TEST(test_late_write_is_never_refused)
{
    for (unsigned is_txn = 0; is_txn < 2; is_txn++) {
        begin_without_reads(IS(disk_full) | IS(disk_stalled));
        fixture.silent = true;
        send_call(is_txn ? TXN : PUT, "", is_txn ? BYTES("\0\0\0\0\7\22\5\22\3\12\1n") : NAME,
                  true);
        hurry_until_ended();
        expect_trailer("etcdserver: request timed out");
        ck_assert_int_lt(client.last_id, 0);
        end();
    }
}
END_TEST

static void play_lagging_storaged(struct fixture *which, struct bus_request *request)
{
    if (request->type != PROTO_SCAN_OPEN)
        return;
    scan_chunk_begin(&which->reply, NULL);
    scan_chunk_finish(&which->reply, &(struct scan_chunk_head){.status = PROTO_STATUS_TIMEOUT});
    bus_reply(&request->route, PROTO_SCAN_CHUNK, &which->reply);
}

/* Kubernetes reads the further pages of a list in this way, and would not retry "future revision". */
START_TEST(test_committed_revision_is_not_in_the_future_of_a_lagging_node)
{
    begin();
    fixture.on_storaged = play_lagging_storaged;
    fixture.index = 2;
    send_call(RANGE, "", BYTES("\0\0\0\0\10\12\1n\22\1o\40\2"), true);
    expect_trailer("etcdserver: request timed out");
    end();
}
END_TEST

/* ---- health ---- */

START_TEST(test_health_check_needs_no_token_and_no_leader)
{
    begin();
    fixture_set_tokens(&fixture, &token, 1);
    fixture_set_leader(&fixture, false);
    send_call(HEALTH "Check", "", EMPTY, true);
    expect_status(0);
    expect_messages(BYTES(SERVING));
    send_call(HEALTH "Check", "", NAME, true);
    expect_status(5);
    send_call(HEALTH "Watch", "", BYTES(""), true);
    expect_status(12);
    send_call(HEALTH "Watch", "", NAME, true);
    expect_messages(BYTES(SERVICE_UNKNOWN));
    front_drain(&fixture.front);
    expect_status(14);
    ck_assert_uint_eq(call.answer.length, 0);
    end();
}
END_TEST

START_TEST(test_health_watch_sends_each_change)
{
    begin();
    send_call(HEALTH "Watch", "", EMPTY, true);
    expect_messages(BYTES(SERVING));
    fixture_set_tokens(&fixture, &token, 1);
    fixture_end_raftd(&fixture);
    expect_messages(BYTES(NOT_SERVING));
    fixture_start_raftd(&fixture);
    expect_messages(BYTES(SERVING));
    front_drain(&fixture.front);
    expect_status(14);
    expect_messages(BYTES(NOT_SERVING));
    end();
}
END_TEST

/* ---- limits ---- */

START_TEST(test_grpc_oversized_message_is_refused_at_its_prefix)
{
    begin();
    for (unsigned i = 0; i < COUNT(both); i++) {
        uint64_t before = share_own()->figures.overruns[OVERRUN_REQUEST_SIZE];
        send_call(both[i], "", BYTES("\0\2\0"), false);
        HTTP2_WAIT_FOR(&client, fixture.front.server.bodies_bytes >= 3);
        http2_call_send(&call, "\0\0", 2, false);
        const struct buffer *lines = i ? &call.trailers : &call.head;
        HTTP2_WAIT_FOR(&client, has_text(lines, "grpc-status: 8\n"));
        ck_assert(http2_has_line(lines, "x-conure-limit: request_size"));
        ck_assert_uint_eq(share_own()->figures.overruns[OVERRUN_REQUEST_SIZE], before + 1);
        if (!call.has_ended)
            http2_call_cancel(&call);
        HTTP2_WAIT_FOR(&client, call.has_ended);
    }
    end();
}
END_TEST

START_TEST(test_grpc_names_the_limits_of_the_backend)
{
    static const struct {
        uint16_t status;
        enum overrun limit;
        const char *text;
    } rows[] = {
        {PROTO_STATUS_BUSY, OVERRUN_BACKLOG, "etcdserver: too many requests\n"},
        {PROTO_STATUS_LEASES_FULL, OVERRUN_LEASES, "etcdserver: too many requests\n"},
        {PROTO_STATUS_NO_SPACE, OVERRUN_DISK_SPACE, "etcdserver: mvcc: database space exceeded\n"},
        {PROTO_STATUS_TIMEOUT, OVERRUN_READ_TIME, "etcdserver: request timed out\n"},
        {PROTO_STATUS_OK, OVERRUN_WRITE_TIME, "etcdserver: request timed out\n"},
    };
    begin();
    for (unsigned i = 0; i < COUNT(rows); i++) {
        bool is_of_storaged = rows[i].status == PROTO_STATUS_LEASES_FULL;
        fixture.status = is_of_storaged ? PROTO_STATUS_OK : rows[i].status;
        fixture.txn_result = NULL;
        fixture.result = &(struct command_result){.status = rows[i].status};
        fixture.silent = !rows[i].status;
        send_call("/etcdserverpb.Lease/LeaseGrant", "", LEASE, true);
        if (fixture.silent)
            hurry_until_ended();
        expect_trailer(rows[i].text);
        expect_trailer(overrun_name(rows[i].limit));
        ck_assert_uint_eq(share_own()->figures.overruns[rows[i].limit], 1);
    }
    end();
}
END_TEST

/* A long head is freed after its request. AddressSanitizer reports it if the refusal of the next one
 * reads its path. */
START_TEST(test_refused_head_does_not_use_the_previous_path)
{
    struct buffer requests = {0};
    begin();
    buffer_printf(&requests, "GET /version HTTP/1.1\r\nHost: localhost\r\nX: %06000d\r\n\r\n", 0);
    buffer_printf(&requests, "GET /version HTTP/1.1\r\n\r\n");
    struct fixture_answer answer =
        fixture_ask(&fixture, (const char *)requests.bytes, requests.length);
    const char *refusal = strstr(answer.text, "HTTP/1.1 400");
    ck_assert_msg(refusal && strstr(refusal, "\"code\":3"), "%s", answer.text);
    fixture_answer_free(&answer);
    buffer_free(&requests);
    end();
}
END_TEST

UNIT_MAIN("etcd_grpc", test_grpc_oversized_message_is_refused_at_its_prefix,
          test_grpc_names_the_limits_of_the_backend,
          test_refused_head_does_not_use_the_previous_path, test_grpc_executes_only_valid_calls,
          test_grpc_message_is_percent_encoded, test_grpc_messages_of_streams_have_a_limit,
          test_json_messages_of_streams_have_a_limit, test_grpc_deadline_has_units,
          test_grpc_deadline_is_counted_from_the_head, test_waits_end_at_the_deadline,
          test_waits_end_at_a_restart, test_single_renewal_is_completed_at_a_restart,
          test_first_renewal_of_a_stream_is_completed_at_a_restart,
          test_stream_without_a_renewal_ends_at_a_restart, test_waits_end_without_access,
          test_streams_end_without_a_leader, test_only_watches_end_if_nothing_is_applied,
          test_node_that_can_forward_serves_clients_that_return,
          test_late_read_is_refused_but_not_the_write_behind_it,
          test_goaway_excludes_all_waiting_reads, test_late_write_is_never_refused,
          test_committed_revision_is_not_in_the_future_of_a_lagging_node,
          test_streams_have_no_leader_without_raftd, test_renewal_does_not_wait_for_a_hung_raftd,
          test_streams_end_on_a_removed_node, test_health_check_needs_no_token_and_no_leader,
          test_health_watch_sends_each_change)
