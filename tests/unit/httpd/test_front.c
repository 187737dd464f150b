/* A second front end, as small as possible. It answers with sentences, has the functions of
 * lifecycle.h in place of httpd's, and is linked without httpd/api/ and httpd/report/. */
#include "tests/unit/httpd/fixture.h"

#include "tests/unit/unit.h"

#include "httpd/backend/front.h"
#include "httpd/backend/reads/changes.h"
#include "httpd/backend/reads/reads.h"
#include "httpd/backend/writes/writes.h"
#include "httpd/http/route.h"
#include "httpd/lifecycle.h"
#include "proto/reads/read.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#define APPLIED_INDEX 9u

static struct fixture fixture;

/* ---- the front end ---- */

__attribute__((format(printf, 2, 3))) static void say(struct request *request, const char *format,
                                                      ...)
{
    char *text = memory_new(128);
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, 128, format, arguments);
    va_end(arguments);
    request_answer(request, HTTP_OK, reply_text(text));
}

static void answer_failure(struct request *request, unsigned status, const struct leader_hint *hint)
{
    say(request, "%s, ask %s", proto_status_name(status), hint && hint->id[0] ? hint->id : "later");
}

static void answer_record(struct request *request, const struct read_record *record,
                          uint64_t applied_index)
{
    say(request, "%s '%.*s' version %llu at %llu", proto_status_name(record->status),
        (int)record->value_bytes, (const char *)record->value,
        (unsigned long long)record->lineage.version, (unsigned long long)applied_index);
}

static void answer_index(struct request *request, uint64_t index)
{
    say(request, "index %llu", (unsigned long long)index);
}

static void encode_put(const struct request *request, struct buffer *into)
{
    command_encode(into, &(struct command){.operation = COMMAND_PUT,
                                           .key = (const uint8_t *)"k",
                                           .key_bytes = 1,
                                           .value = request->body.bytes,
                                           .value_bytes = request->body.length});
}

static void answer_put(struct request *request, const struct result_record *record)
{
    say(request, "stored at %llu", (unsigned long long)record->index);
}

static const struct write_kind put_kind = {.encode_command = encode_put, .answer = answer_put};

/* Each request can read and then write. */
struct call {
    struct read read;
    struct write write;
};

static struct call *new_call(struct request *request)
{
    struct call *call = memory_new_zeroed(1, sizeof(*call));
    call->write = (struct write){
        .kind = &put_kind, .operation = COMMAND_PUT, .result_bytes_max = COMMAND_RESULT_BYTES};
    request_set_data(request, call, free);
    request->read = &call->read;
    request->write = &call->write;
    return call;
}

static void serve_read(struct request *request)
{
    struct read *read = &new_call(request)->read;
    *read = (struct read){.key = (const uint8_t *)"k", .key_bytes = 1, .answer = answer_record};
    reads_add(request->front->reads, request);
}

static void serve_index(struct request *request)
{
    new_call(request)->read.on_index = answer_index;
    reads_add(request->front->reads, request);
}

static void serve_local_index(struct request *request)
{
    struct read *read = &new_call(request)->read;
    *read = (struct read){.is_local = true, .on_index = answer_index};
    reads_add(request->front->reads, request);
}

static void serve_write(struct request *request)
{
    (void)new_call(request);
    writes_add(request->front->writes, request);
}

/* Stores the letter after the one that was read. */
static void write_next(struct request *request, const struct read_record *record,
                       uint64_t applied_index)
{
    (void)applied_index;
    request->body.bytes[0] = (uint8_t)(record->value[0] + 1);
    writes_add(request->front->writes, request);
}

static void serve_update(struct request *request)
{
    struct read *read = &new_call(request)->read;
    *read = (struct read){.key = (const uint8_t *)"k", .key_bytes = 1, .answer = write_next};
    reads_add(request->front->reads, request);
}

static const char *const no_parameters[] = {NULL};
static const struct route routes[] = {
    {"/key", ROUTE_EXACT, METHOD_GET, ACCESS_KEYS, no_parameters, 0, NULL, serve_read},
    {"/key", ROUTE_EXACT, METHOD_PUT, ACCESS_KEYS, no_parameters, 100, NULL, serve_write},
    {"/key", ROUTE_EXACT, METHOD_POST, ACCESS_KEYS, no_parameters, 100, NULL, serve_update},
    {"/index", ROUTE_EXACT, METHOD_GET, ACCESS_KEYS, no_parameters, 0, NULL, serve_index},
    {"/local", ROUTE_EXACT, METHOD_GET, ACCESS_KEYS, no_parameters, 0, NULL, serve_local_index},
    {0},
};

static void do_nothing(struct front *front)
{
    (void)front;
}

int lifecycle_start(struct front *front, int listen_fd, int admin_fd, struct error *error)
{
    front->hello = hello_of(PROTO_ROLE_HTTPD, 1, front->config->node_id);
    front->routes = routes;
    front->needs_lineage = true;
    front->answer_status = answer_failure;
    front->at_turn_end = front->check_streams = do_nothing;
    return front_open(front, listen_fd, admin_fd, error);
}

void lifecycle_end(struct front *front)
{
    front_close(front);
    front_free(front);
}

/* ---- the tests ---- */

static bool has_key; /* storaged has the key, with the value "v" */

static void on_storaged(struct fixture *context, struct bus_request *request)
{
    struct read_record record = {.status = PROTO_STATUS_NOT_FOUND};
    struct message_list list;
    struct read_head head;
    struct buffer reply = {0};
    (void)context;
    ck_assert_uint_eq(request->type, PROTO_READ);
    ck_assert_int_eq(read_decode(&request->body, &head, &list), 0);
    ck_assert(head.with_lineage);
    ck_assert_uint_eq(list.left, 1);
    if (has_key)
        record = (struct read_record){
            .value = (const uint8_t *)"v", .value_bytes = 1, .lineage.version = 3};
    read_ok_begin(&reply, &(struct read_ok_head){APPLIED_INDEX});
    read_ok_add(&reply, &record);
    bus_reply(&request->route, PROTO_READ_OK, &reply);
    buffer_free(&reply);
}

static void open_fixture(void)
{
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    fixture.on_storaged = on_storaged;
    fixture.index = 5;
}

static void expect(const char *request, const char *body, const char *answered)
{
    struct fixture_answer answer = fixture_do(&fixture, request, NULL, body);
    ck_assert_msg(answer.status == 200 && !strcmp(answer.body, answered), "%s", answer.text);
    fixture_answer_free(&answer);
}

START_TEST(test_front_reads_keys)
{
    open_fixture();
    expect("GET /key", NULL, "not_found '' version 0 at 9");
    has_key = true;
    expect("GET /key", NULL, "ok 'v' version 3 at 9");
    fixture_close(&fixture);
}
END_TEST

START_TEST(test_front_learns_at_which_index_to_read)
{
    open_fixture();
    expect("GET /index", NULL, "index 5");
    expect("GET /local", NULL, "index 0"); /* any */
    fixture_close(&fixture);
}
END_TEST

static void expect_stored(const char *value)
{
    struct command command;
    ck_assert_int_eq(
        command_decode(fixture.last_command.bytes, fixture.last_command.length, &command), 0);
    ck_assert_uint_eq(command.value_bytes, strlen(value));
    ck_assert_mem_eq(command.value, value, strlen(value));
}

START_TEST(test_front_writes)
{
    open_fixture();
    expect("PUT /key", "value", "stored at 77");
    expect_stored("value");
    fixture_close(&fixture);
}
END_TEST

START_TEST(test_front_reads_and_then_writes)
{
    open_fixture();
    has_key = true;
    expect("POST /key", "?", "stored at 77");
    expect_stored("w");
    fixture_close(&fixture);
}
END_TEST

START_TEST(test_front_answers_errors_in_its_own_way)
{
    static const char *const requests[] = {"GET /key", "GET /index", "PUT /key"};
    open_fixture();
    for (unsigned i = 0; i < 3; i++) {
        const char *body = i == 2 ? "value" : NULL;
        fixture_follow(&fixture, "http://10.0.0.1:8081");
        expect(requests[i], body, "not_leader, ask node1");
        fixture.hint = (struct leader_hint){0};
        fixture.status = PROTO_STATUS_UNAVAILABLE;
        expect(requests[i], body, "unavailable, ask later");
    }
    fixture_close(&fixture);
}
END_TEST

UNIT_MAIN("front", test_front_reads_keys, test_front_learns_at_which_index_to_read,
          test_front_writes, test_front_reads_and_then_writes,
          test_front_answers_errors_in_its_own_way)
