/* Methods of etcd's API while raftd, storaged or the client misbehave, and requests with random bytes.
 * storaged has the keys "a" and "b", and sends each in a part of its own. */
#include "tests/unit/httpd/http2_client.h"

#include "tests/unit/unit.h"

#include "common/clock.h"
#include "httpd/backend/reads/parts.h"
#include "httpd/etcd/codec/codec.h"
#include "httpd/etcd/codec/messages.h"
#include "proto/commands/envelope.h"
#include "proto/commands/eval.h"
#include "proto/commands/key_budget.h"
#include "proto/commands/txn.h"
#include "proto/reads/read.h"
#include "proto/reads/scan.h"
#include "proto/reads/watch.h"
#include "tests/support/lib/chance.h"
#include "tests/unit/injected_clock.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define VIEW 5u
#define APPLIED 77u
#define RANDOM_COUNT 1500u
#define KEEP_ALIVES 6000u
#define EVENTS_COUNT 600u
#define EVENT_BYTES (64u << 10)

static struct fixture fixture;
static struct buffer txn_result;
static uint16_t held_type; /* storaged does not answer this message */
static struct bus_route held, waiting;
static bool is_held;
static uint16_t scan_status; /* of all parts */
static unsigned opened, closed;
static uint64_t events_end; /* each revision before it has a change of EVENT_BYTES */
static uint64_t events_sent;

/* ---- storaged ---- */

static void answer_part(const struct bus_route *route, const char *key, bool is_last)
{
    struct buffer reply = {0};
    struct scan_chunk_head head = {
        .status = scan_status, .index = APPLIED, .keys = 2, .scan = is_last ? 0 : VIEW};
    scan_chunk_begin(&reply, NULL);
    scan_chunk_add(&reply, &(struct scan_record){.revision = 60,
                                                 .key = (const uint8_t *)key,
                                                 .key_bytes = 1,
                                                 .lineage = {60, 1, 0}});
    scan_chunk_finish(&reply, &head);
    bus_reply(route, PROTO_SCAN_CHUNK, &reply);
    buffer_free(&reply);
}

static void answer_lookup(struct bus_request *request)
{
    struct buffer reply = {0};
    struct message_list list;
    struct read_head head;
    ck_assert_int_eq(read_decode(&request->body, &head, &list), 0);
    read_ok_begin(&reply, &(struct read_ok_head){APPLIED});
    for (uint32_t i = 0; i < list.left; i++)
        read_ok_add(&reply, &(struct read_record){.revision = 60, .lineage = {60, 1, 0}});
    bus_reply(&request->route, PROTO_READ_OK, &reply);
    buffer_free(&reply);
}

/* The compare holds, and the range is too large for the result. */
static void answer_evaluate(const struct bus_route *route)
{
    struct buffer reply = {0};
    eval_result_begin(&reply, &(struct eval_result){.status = scan_status, .entry = APPLIED + 1});
    eval_result_add(&reply, &(struct eval_outcome){.count = 1});
    eval_result_add(&reply, &(struct eval_outcome){0});
    bus_reply(route, PROTO_EVALUATED, &reply);
    buffer_free(&reply);
}

static void answer_events(const struct bus_route *route)
{
    struct buffer reply = {0};
    watch_ok_begin(&reply, NULL);
    watch_ok_finish(&reply,
                    &(struct watch_head){.oldest = 1, .applied = APPLIED, .next = APPLIED + 1});
    bus_reply(route, PROTO_WATCH_OK, &reply);
    buffer_free(&reply);
}

static void answer_change(const struct bus_route *route, uint64_t revision)
{
    static uint8_t value[EVENT_BYTES];
    uint64_t newest_event = events_end > revision ? events_end - 1 : revision;
    struct buffer reply = {0};
    watch_ok_begin(&reply, NULL);
    watch_ok_add(&reply, &(struct watch_change){.index = revision,
                                                .kind = WATCH_PUT,
                                                .key = (const uint8_t *)"a",
                                                .key_bytes = 1,
                                                .value = value,
                                                .value_bytes = sizeof(value)});
    watch_ok_finish(
        &reply, &(struct watch_head){.oldest = 1, .applied = newest_event, .next = revision + 1});
    bus_reply(route, PROTO_WATCH_OK, &reply);
    buffer_free(&reply);
    events_sent++;
}

static void play_storaged(struct fixture *which, struct bus_request *request)
{
    struct buffer nothing = {0};
    struct watch watch;
    (void)which;
    bool opens = request->type == PROTO_SCAN_OPEN;
    opened += opens;
    closed += request->type == PROTO_SCAN_CLOSE;
    if (request->type == held_type) {
        held = request->route;
        is_held = true;
    } else if (request->type == PROTO_EVALUATE) {
        answer_evaluate(&request->route);
    } else if (opens) {
        answer_part(&request->route, "a", scan_status);
    } else if (request->type == PROTO_SCAN_NEXT) {
        answer_part(&request->route, "b", true);
    } else if (request->type == PROTO_SCAN_CLOSE) {
        bus_reply(&request->route, PROTO_SCAN_CLOSED, &nothing);
    } else if (request->type == PROTO_READ) {
        answer_lookup(request);
    } else if (request->type == PROTO_WATCH && !watch_decode(&request->body, &watch) &&
               !watch.from) {
        answer_events(&request->route);
    } else if (request->type == PROTO_WATCH && watch.from < events_end) {
        answer_change(&request->route, watch.from);
    } else {
        waiting = request->route; /* until something changes */
    }
}

static void open_fixture(void)
{
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    fixture.on_storaged = play_storaged;
    fixture.index = APPLIED;
    fixture.lease.ttl_ms = 5000;
    eval_result_begin(&txn_result, &(struct eval_result){.entry = APPLIED});
    eval_result_add(&txn_result, &(struct eval_outcome){.count = 1});
    eval_result_add(&txn_result, &(struct eval_outcome){.count = 1});
    fixture.txn_result = &txn_result;
    held_type = scan_status = 0;
    is_held = false;
    opened = closed = 0;
    events_end = events_sent = 0;
}

static void close_fixture(void)
{
    fixture_close(&fixture);
    buffer_free(&txn_result);
}

#define WAIT_FOR(condition) WAIT_UNTIL(condition, fixture_turn(&fixture, 1))

/* ---- requests ---- */

#define RANGE "{\"key\":\"YQ==\",\"range_end\":\"eg==\"}"
#define PUT "{\"key\":\"YQ==\",\"value\":\"MQ==\"}"
#define PUT_PREV "{\"key\":\"YQ==\",\"value\":\"MQ==\",\"prev_kv\":true}"
#define COMPARE                                                                                    \
    "{\"compare\":[{\"key\":\"YQ==\",\"target\":\"VERSION\",\"version\":1}],\"success\":[{"        \
    "\"request_range\":" RANGE "}]}"
#define PUT_AND_PAST                                                                               \
    "{\"success\":[{\"request_put\":" PUT                                                          \
    "},{\"request_range\":{\"key\":\"YQ==\",\"revision\":5}}]}"
#define KEYS_A_AND_B "\"count\":\"2\""

static void expect(const char *path, const char *body, int status, const char *part)
{
    char request[64];
    snprintf(request, sizeof(request), "POST /v3/%s", path);
    struct fixture_answer answer = fixture_do(&fixture, request, NULL, body);
    ck_assert_msg(answer.status == status && strstr(answer.body, part), "%s %s: no \"%s\" in %s",
                  path, body, part, answer.text);
    fixture_answer_free(&answer);
}

static int begin(const char *path, const char *body)
{
    char request[1024];
    snprintf(request, sizeof(request),
             "POST /v3/%s HTTP/1.1\r\nHost: localhost\r\nContent-Length: %zu\r\n\r\n%s", path,
             strlen(body), body);
    return fixture_begin(&fixture, request);
}

/* ---- tests ---- */

/* Each step of each kind of request: what storaged does not answer, or raftd if it is 0. */
static const struct {
    const char *path, *body;
    uint16_t type;
} steps[] = {
    {"kv/range", "{\"key\":\"YQ==\"}", 0},
    {"kv/range", "{\"key\":\"YQ==\"}", PROTO_READ},
    {"kv/range", RANGE, PROTO_SCAN_OPEN},
    {"kv/range", RANGE, PROTO_SCAN_NEXT},
    {"kv/put", PUT, 0},
    {"kv/put", PUT_PREV, 0},
    {"kv/put", PUT_PREV, PROTO_SCAN_OPEN},
    {"kv/put", PUT_PREV, PROTO_SCAN_NEXT},
    {"kv/txn", PUT_AND_PAST, 0},
    {"kv/txn", PUT_AND_PAST, PROTO_EVALUATE},
    {"kv/txn", COMPARE, 0},
    {"kv/txn", COMPARE, PROTO_EVALUATE},
    {"kv/txn", COMPARE, PROTO_SCAN_OPEN},
    {"kv/txn", COMPARE, PROTO_SCAN_NEXT},
    {"lease/grant", "{\"TTL\":5}", 0},
    {"lease/keepalive", "{\"ID\":5}{\"ID\":6}", 0},
    {"lease/timetolive", "{\"ID\":5}", 0},
    {"lease/leases", "{}", PROTO_SCAN_OPEN},
    {"lease/leases", "{}", PROTO_SCAN_NEXT},
    {"watch", "{\"create_request\":{\"key\":\"YQ==\"}}{\"progress_request\":{}}", PROTO_WATCH},
};
#define STEPS_COUNT (sizeof(steps) / sizeof(*steps))

static struct http2_client client;
static struct http2_call call;

/* With HTTP/2, the server notices at once that a request is canceled. */
static void begin_step(unsigned step)
{
    char path[64];
    unsigned calls = fixture.calls;
    held_type = steps[step].type;
    fixture.silent = !held_type;
    snprintf(path, sizeof(path), "/v3/%s", steps[step].path);
    http2_client_open(&client, &fixture, 0);
    http2_call_begin(&call, &client, "POST", path, NULL, steps[step].body);
    HTTP2_WAIT_FOR(&client, held_type ? is_held : fixture.calls > calls);
}

static void end_step(void)
{
    http2_call_free(&call);
    http2_client_close(&client);
}

/* The reply comes later, and nobody needs it. */
START_TEST(test_etcd_clients_may_leave_at_each_step)
{
    for (unsigned i = 0; i < STEPS_COUNT; i++) {
        open_fixture();
        begin_step(i);
        http2_call_cancel(&call);
        HTTP2_WAIT_FOR(&client, !fixture.front.server.streams_count);
        if (held_type == PROTO_SCAN_OPEN || held_type == PROTO_SCAN_NEXT) {
            answer_part(&held, "a", false);
            HTTP2_WAIT_FOR(&client, closed); /* storaged need not keep the view */
        }
        if (fixture.silent && fixture.last_type == PROTO_READ_INDEX)
            fixture_answer_read_index(&fixture);
        held_type = 0;
        fixture.silent = false;
        expect("kv/range", RANGE, 200, KEYS_A_AND_B);
        end_step();
        close_fixture();
    }
}
END_TEST

START_TEST(test_etcd_may_end_at_each_step)
{
    for (unsigned i = 0; i < STEPS_COUNT; i++) {
        open_fixture();
        begin_step(i);
        close_fixture();
        end_step();
    }
}
END_TEST

START_TEST(test_etcd_reads_begin_again_with_another_storaged)
{
    static const struct {
        const char *path, *body;
        uint16_t type;
    } reads[] = {{"kv/range", RANGE, PROTO_SCAN_NEXT},
                 {"kv/txn", COMPARE, PROTO_EVALUATE},
                 {"kv/txn", COMPARE, PROTO_SCAN_NEXT},
                 {"lease/leases", "{}", PROTO_SCAN_NEXT}};
    for (unsigned i = 0; i < sizeof(reads) / sizeof(*reads); i++) {
        char answer[4096] = "";
        open_fixture();
        held_type = reads[i].type;
        int fd = begin(reads[i].path, reads[i].body);
        WAIT_FOR(is_held);
        held_type = 0;
        fixture_replace_storaged(&fixture);
        WAIT_FOR(read(fd, answer, sizeof(answer) - 1) > 0);
        ck_assert_msg(strstr(answer, "200 OK"), "%s: %s", reads[i].path, answer);
        close(fd);
        close_fixture();
    }
}
END_TEST

/* With HTTP/1.1, a client that has only shut down its side gets its response, unless that takes long. */
START_TEST(test_etcd_long_range_ends_when_its_client_has_left)
{
    open_fixture();
    held_type = PROTO_SCAN_NEXT;
    int fd = begin("kv/range", RANGE);
    WAIT_FOR(is_held);
    close(fd);
    for (unsigned seconds = 0; !closed; seconds++) {
        ck_assert_uint_le(seconds, PARTS_SILENT_MS_MAX / 1000);
        clock_advance_us(1000000);
        is_held = false;
        answer_part(&held, "a", false);
        WAIT_FOR(is_held || closed);
    }
    close_fixture();
}
END_TEST

START_TEST(test_etcd_errors_of_storaged)
{
    static const struct {
        uint16_t status;
        int http;
        const char *text;
    } errors[] = {
        {PROTO_STATUS_BUSY, 429, "\"etcdserver: too many requests\""},
        {PROTO_STATUS_GAP, 400, "\"etcdserver: mvcc: required revision has been compacted\""},
        {PROTO_STATUS_DAMAGED, 500, "\"etcdserver: corrupt cluster\""}};
    open_fixture();
    for (unsigned i = 0; i < sizeof(errors) / sizeof(*errors); i++) {
        scan_status = errors[i].status;
        expect("kv/range", RANGE, errors[i].http, errors[i].text);
        expect("kv/txn", COMPARE, errors[i].http, errors[i].text);
        /* it was written, but what it returns cannot be read */
        expect("kv/put", PUT_PREV, 503, "\"etcdserver: request timed out\"");
    }
    close_fixture();
}
END_TEST

/* Neither success nor failure. The connection is not closed either, because clients would repeat it. */
START_TEST(test_etcd_write_without_a_reply_has_an_unknown_outcome)
{
    static const char *const bodies[] = {PUT, PUT_PREV};
    for (unsigned i = 0; i < 2; i++) {
        open_fixture();
        expect("kv/put", PUT_PREV, 200, "\"prev_kv\"");
        fixture.silent = true;
        fixture.then = fixture_end_raftd;
        expect("kv/put", bodies[i], 503, "\"etcdserver: request timed out\"");
        close_fixture();
    }
}
END_TEST

START_TEST(test_etcd_transactions_are_version_gated)
{
    struct envelope envelope;
    const struct buffer *command = &fixture.last_command;
    open_fixture();
    expect("kv/put", PUT_PREV, 200, "\"prev_kv\"");
    ck_assert_uint_eq(fixture.last_type, PROTO_PROPOSE_SINCE);
    struct bytes eval = envelope_decode((struct bytes){command->bytes, command->length}, &envelope);
    ck_assert_uint_gt(envelope.key_budget, 0);
    ck_assert_int_eq(eval_decode(eval.bytes, eval.length, &(struct eval){0}), 0);
    close_fixture();
}
END_TEST

START_TEST(test_etcd_keep_alives_in_one_stream)
{
    static char body[KEEP_ALIVES * 8 + 1];
    unsigned answers = 0;
    open_fixture();
    for (unsigned i = 0; i < KEEP_ALIVES; i++)
        snprintf(body + 8 * i, 9, "{\"ID\":7}");
    struct fixture_answer answer = fixture_do(&fixture, "POST /v3/lease/keepalive", NULL, body);
    for (const char *at = answer.body; (at = strstr(at, "\"TTL\":\"5\"")); at++)
        answers++;
    ck_assert_uint_eq(answers, KEEP_ALIVES);
    fixture_answer_free(&answer);
    close_fixture();
}
END_TEST

START_TEST(test_etcd_watch_has_a_chunk_for_each_message)
{
    static const char body[] =
        "{\"create_request\":{}}{\"create_request\":{}}{\"cancel_request\":{}}";
    char answer[4096] = "";
    open_fixture();
    int fd = begin("watch", body);
    WAIT_FOR(recv(fd, answer, sizeof(answer) - 1, MSG_PEEK) > 0 && strstr(answer, "canceled"));
    char *at = strstr(answer, "\r\n\r\n") + 4;
    for (unsigned i = 0; i < 3; i++) {
        size_t length = strtoul(at, &at, 16);
        ck_assert_mem_eq(at, "\r\n{\"result\"", 11);
        ck_assert_ptr_eq(strchr(at + 2, '\n'), at + 2 + length - 1);
        ck_assert_mem_eq(at + 2 + length, "\r\n", 2);
        at += length + 4;
    }
    ck_assert_str_eq(at, "");
    close(fd);
    close_fixture();
}
END_TEST

/* What its client does not take stays in storaged, and nothing is lost. */
START_TEST(test_etcd_watch_of_a_slow_reader)
{
    static const char body[] = "{\"create_request\":{\"key\":\"YQ==\"}}";
    static const char part[] = "\"mod_revision\":\"";
    uint64_t sent = 1, revision = APPLIED;
    char last[64];
    snprintf(last, sizeof(last), "%s%u", part, APPLIED + EVENTS_COUNT);
    open_fixture();
    http2_client_open(&client, &fixture, 0);
    http2_call_begin(&call, &client, "POST", "/v3/watch", NULL, body);
    HTTP2_WAIT_FOR(&client, call.answer.length);
    client.is_deaf = true;
    events_end = APPLIED + 1 + EVENTS_COUNT;
    answer_change(&waiting, APPLIED + 1);
    for (unsigned quiet = 0; quiet < 100; quiet = events_sent == sent ? quiet + 1 : 0) {
        sent = events_sent;
        http2_client_turn(&client);
    }
    ck_assert_uint_lt(events_sent, EVENTS_COUNT / 2);
    client.is_deaf = false;
    HTTP2_WAIT_FOR(&client, call.answer.length > (size_t)EVENTS_COUNT * EVENT_BYTES * 4 / 3 &&
                                memmem(call.answer.bytes, call.answer.length, last, strlen(last)));
    buffer_append(&call.answer, "", 1);
    /* AddressSanitizer would measure all the rest of the text in each call of strstr. */
    for (const char *at = (const char *)call.answer.bytes; (at = strchr(at, '"')); at++)
        if (!strncmp(at, part, strlen(part)))
            ck_assert_uint_eq(strtoull(at + strlen(part), NULL, 10), ++revision);
    ck_assert_uint_eq(revision, APPLIED + EVENTS_COUNT);
    end_step();
    close_fixture();
}
END_TEST

/* ---- random bytes ---- */

static const struct {
    const char *method, *path, *body;
    const struct schema *schema;
} samples[] = {
    {"KV/Range", "kv/range", RANGE, &etcd_range_request_schema},
    {"KV/Put", "kv/put", PUT_PREV, &etcd_put_request_schema},
    {"KV/DeleteRange", "kv/deleterange", RANGE, &etcd_delete_range_request_schema},
    {"KV/Txn", "kv/txn", COMPARE, &etcd_txn_request_schema},
    {"KV/Txn", "kv/txn",
     "{\"success\":[{\"request_put\":" PUT "},{\"request_txn\":" COMPARE
     "}],\"failure\":[{\"request_"
     "delete_range\":" RANGE "}]}",
     &etcd_txn_request_schema},
    {"KV/Compact", "kv/compaction", "{\"revision\":5}", &etcd_compaction_request_schema},
    {"Lease/LeaseGrant", "lease/grant", "{\"TTL\":5,\"ID\":9}", &etcd_lease_grant_request_schema},
    {"Lease/LeaseKeepAlive", "lease/keepalive", "{\"ID\":9}", &etcd_lease_schema},
    {"Lease/LeaseTimeToLive", "lease/timetolive", "{\"ID\":9,\"keys\":true}",
     &etcd_lease_time_to_live_request_schema},
};

/* Changes some bytes, or cuts the message. */
static void damage(struct chance *chance, struct buffer *message)
{
    for (uint64_t i = chance_below(chance, 4); i > 0 && message->length; i--)
        message->bytes[chance_below(chance, (uint32_t)message->length)] =
            (uint8_t)chance_below(chance, 256);
    if (!chance_below(chance, 8))
        message->length = chance_below(chance, (uint32_t)message->length + 1);
}

/* The message of the sample in protobuf, with its frame, or in JSON. */
static void make_body(struct chance *chance, size_t sample, bool is_grpc, struct buffer *into)
{
    struct buffer text = {0};
    struct arena arena = {0};
    uint64_t message[64];
    ck_assert_uint_le(samples[sample].schema->struct_bytes, sizeof(message));
    buffer_append(&text, samples[sample].body, strlen(samples[sample].body));
    if (is_grpc) {
        ck_assert_int_eq(message_decode(samples[sample].schema, ENCODING_JSON, text.bytes,
                                        text.length, &arena, message, NULL),
                         0);
        struct buffer encoded = {0};
        message_encode(samples[sample].schema, ENCODING_PROTOBUF, message, &encoded);
        buffer_free(&text);
        text = encoded;
    }
    damage(chance, &text);
    const uint8_t frame[] = {0, 0, 0, 0, (uint8_t)text.length};
    ck_assert(!is_grpc || text.length < 256);
    into->length = 0;
    buffer_append(into, frame, is_grpc ? sizeof(frame) : 0);
    buffer_append(into, text.bytes, text.length);
    buffer_free(&text);
    arena_free(&arena);
}

START_TEST(test_etcd_answers_requests_with_random_bytes)
{
    struct chance chance = {.state = clock_monotonic_us()};
    struct buffer body = {0}, request = {0};
    printf("seed %llu\n", (unsigned long long)chance.state);
    open_fixture();
    for (unsigned i = 0; i < RANDOM_COUNT; i++) {
        size_t sample = chance_below(&chance, sizeof(samples) / sizeof(*samples));
        bool is_grpc = chance_below(&chance, 2);
        make_body(&chance, sample, is_grpc, &body);
        request.length = 0;
        buffer_printf(&request, "POST %s%s HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n",
                      is_grpc ? "/etcdserverpb." : "/v3/",
                      is_grpc ? samples[sample].method : samples[sample].path);
        buffer_printf(&request, "Content-Length: %zu\r\n\r\n", body.length);
        buffer_append(&request, body.bytes, body.length);
        struct fixture_answer answer =
            fixture_ask(&fixture, (const char *)request.bytes, request.length);
        ck_assert_int_ge(answer.status, 200);
        fixture_answer_free(&answer);
    }
    expect("kv/range", RANGE, 200, KEYS_A_AND_B);
    buffer_free(&body);
    buffer_free(&request);
    close_fixture();
}
END_TEST

UNIT_MAIN("etcd_faults", test_etcd_long_range_ends_when_its_client_has_left,
          test_etcd_clients_may_leave_at_each_step, test_etcd_may_end_at_each_step,
          test_etcd_reads_begin_again_with_another_storaged, test_etcd_errors_of_storaged,
          test_etcd_write_without_a_reply_has_an_unknown_outcome,
          test_etcd_transactions_are_version_gated, test_etcd_keep_alives_in_one_stream,
          test_etcd_watch_has_a_chunk_for_each_message, test_etcd_watch_of_a_slow_reader,
          test_etcd_answers_requests_with_random_bytes)
