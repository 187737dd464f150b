/* PUT and DELETE: the commands that raftd gets, and the answers that its results become. */
#include "tests/unit/httpd/fixture.h"

#include "tests/unit/unit.h"

#include "httpd/backend/daemons/rpc.h"
#include "httpd/http/limits.h"
#include "proto/commands/once.h"
#include "proto/raft/apply.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define CLIENTS 10u

static struct fixture fixture;
static const struct command_result stored = {.status = PROTO_STATUS_OK, .revision = 77};

static struct command last_command(void)
{
    struct command command;
    ck_assert_int_eq(
        command_decode(fixture.last_command.bytes, fixture.last_command.length, &command), 0);
    return command;
}

static void assert_bytes(const uint8_t *bytes, size_t length, const char *expected)
{
    ck_assert_uint_eq(length, strlen(expected));
    if (length)
        ck_assert_mem_eq(bytes, expected, length);
}

START_TEST(test_writes_are_encoded_as_commands)
{
    static const struct {
        const char *request, *header, *body;
        enum command_operation operation;
        enum command_condition condition;
        uint64_t revision;
        const char *key, *value;
    } cases[] = {
        {"PUT /kv/a%2Fb", NULL, "text", COMMAND_PUT, COMMAND_ALWAYS, 0, "a/b", "text"},
        {"PUT /kv?key=a&value=x+y", NULL, NULL, COMMAND_PUT, COMMAND_ALWAYS, 0, "a", "x y"},
        {"PUT /kv/a", "If-None-Match: *\r\n", "", COMMAND_PUT, COMMAND_IF_ABSENT, 0, "a", ""},
        {"PUT /kv/a", "If-Match: \"5\"\r\n", "v", COMMAND_PUT, COMMAND_IF_REVISION, 5, "a", "v"},
        {"DELETE /kv/a", "If-Match: *\r\n", NULL, COMMAND_DELETE, COMMAND_IF_PRESENT, 0, "a", ""},
    };
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    fixture.result = &stored;
    for (unsigned i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        struct fixture_answer answer =
            fixture_do(&fixture, cases[i].request, cases[i].header, cases[i].body);
        ck_assert_msg(answer.status == 200, "%s: %s", cases[i].request, answer.text);
        fixture_answer_free(&answer);
        struct command command = last_command();
        ck_assert_int_eq(command.operation, cases[i].operation);
        ck_assert_int_eq(command.condition, cases[i].condition);
        ck_assert_uint_eq(command.revision, cases[i].revision);
        assert_bytes(command.key, command.key_bytes, cases[i].key);
        assert_bytes(command.value, command.value_bytes, cases[i].value);
        ck_assert(fixture.last_proposed.may_use_reserve == (command.operation == COMMAND_DELETE));
    }
    fixture_close(&fixture);
}
END_TEST

static void assert_large_value(const struct command *command, size_t length, char letter)
{
    ck_assert_uint_eq(command->value_bytes, length);
    ck_assert_int_eq(command->value[0], letter);
    ck_assert_mem_eq(command->value, command->value + 1, length - 1);
}

/* Its message is encoded in the buffer that receives it. */
START_TEST(test_writes_of_large_values)
{
    static const size_t lengths[] = {HTTPD_BODY_COPY_BYTES_MAX, HTTPD_BODY_COPY_BYTES_MAX + 1,
                                     LIMIT_VALUE_BYTES_DEFAULT};
    static const char *const requests[] = {"PUT /kv/a", "PUT /kv/a?lease=5"};
    static const char *const headers[] = {"If-Match: \"5\"\r\n",
                                          "If-Match: \"5\"\r\nIdempotency-Key: once\r\n"};
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    for (unsigned i = 0; i < 12; i++) {
        size_t length = lengths[i % 3];
        bool has_lease = i / 3 % 2, is_once = i / 6;
        char *value = memory_new_zeroed(1, length + 1);
        memset(value, 'a' + (int)i, length);
        struct fixture_answer answer =
            fixture_do(&fixture, requests[has_lease], headers[is_once], value);
        free(value);
        fixture_answer_free(&answer);
        ck_assert_uint_eq(fixture.calls, i + 1);
        struct once once = {.command = fixture.last_command.bytes,
                            .command_bytes = fixture.last_command.length};
        struct command command;
        if (is_once)
            ck_assert_int_eq(
                once_decode(fixture.last_command.bytes, fixture.last_command.length, &once), 0);
        ck_assert_int_eq(command_decode(once.command, once.command_bytes, &command), 0);
        ck_assert_uint_eq(command.revision, 5);
        ck_assert_uint_eq(command.lease.id, has_lease ? 5 : 0);
        assert_bytes(command.key, command.key_bytes, "a");
        assert_large_value(&command, length, (char)('a' + (int)i));
    }
    fixture_close(&fixture);
}
END_TEST

static void await_answer(int fd)
{
    char text[1024];
    while (recv(fd, text, sizeof(text), 0) < 0)
        fixture_turn(&fixture, 1);
    ck_assert_msg(!strncmp(text, "HTTP/1.1 200 ", 13), "%.100s", text);
    close(fd);
}

/* Sends the RESULT that raftd has not sent. */
static void answer_as_storaged(struct fixture *node)
{
    struct buffer message = {0};
    call_result_encode(&message, &(struct call_result){.correlation = node->last_route.correlation,
                                                       .result = node->reply.bytes,
                                                       .result_bytes = node->reply.length});
    ck_assert(
        bus_server_cast(node->storaged, node->front.hello.boot_epoch, PROTO_CALL_RESULT, &message));
    buffer_free(&message);
}

START_TEST(test_writes_may_be_answered_by_storaged)
{
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    fixture.result = &stored;
    fixture.silent = true;
    fixture.then = answer_as_storaged;
    for (unsigned i = 1; i <= 3; i++) {
        struct fixture_answer answer = fixture_do(&fixture, "PUT /kv/a", NULL, "v");
        ck_assert_msg(answer.status == 200, "%s", answer.text);
        ck_assert(fixture_has_line(&answer, "ETag: \"77\""));
        fixture_answer_free(&answer);
        ck_assert_uint_eq(fixture.calls, i);
    }
    fixture_close(&fixture);
}
END_TEST

static void answer_for_two_writes(struct fixture *node)
{
    result_add_refusal(&node->reply, PROTO_STATUS_BUSY);
    bus_reply(&node->last_route, PROTO_RESULT, &node->reply);
}

START_TEST(test_writes_refuse_the_results_of_a_larger_batch)
{
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    fixture.result = &stored;
    fixture.silent = true;
    fixture.then = answer_for_two_writes;
    struct fixture_answer answer = fixture_do(&fixture, "PUT /kv/a", NULL, "v");
    ck_assert_msg(answer.status == 504, "%s", answer.text);
    fixture_answer_free(&answer);
    fixture_close(&fixture);
}
END_TEST

/* Begins a PUT of so many letters, and returns when httpd has received them. */
static int begin_put(size_t length, char letter)
{
    char *request = memory_new_zeroed(1, length + 1024);
    size_t before = fixture.front.server.bodies_bytes;
    int head = sprintf(
        request, "PUT /kv/a HTTP/1.1\r\nHost: localhost\r\nContent-Length: %zu\r\n\r\n", length);
    memset(request + head, letter, length);
    int fd = fixture_begin(&fixture, request);
    while (fixture.front.server.bodies_bytes < before + length)
        fixture_turn(&fixture, 1);
    free(request);
    return fd;
}

/* Only the message of the first value can be encoded in the buffer that receives it. */
START_TEST(test_writes_of_large_values_in_one_batch)
{
    size_t length = HTTPD_BODY_COPY_BYTES_MAX + 1;
    int first[HTTPD_LARGE_CALLS_MAX], large[3];
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    fixture.result = &stored;
    fixture.silent = true;
    for (unsigned i = 0; i < HTTPD_LARGE_CALLS_MAX; i++)
        first[i] = begin_put(HTTPD_LARGE_WRITE_BYTES + 1, 'f');
    while (fixture.calls < HTTPD_LARGE_CALLS_MAX)
        fixture_turn(&fixture, 1);
    for (unsigned i = 0; i < 3; i++)
        large[i] = begin_put(length, (char)('a' + (int)i));
    ck_assert_uint_eq(fixture.calls, HTTPD_LARGE_CALLS_MAX);
    fixture.silent = false;
    bus_reply(&fixture.last_route, PROTO_RESULT, &fixture.reply);
    for (unsigned i = 0; i < 3; i++)
        await_answer(large[i]);
    ck_assert_uint_eq(fixture.calls, HTTPD_LARGE_CALLS_MAX + 1);
    ck_assert_uint_eq(fixture.last_count, 3);
    struct command command = last_command();
    assert_large_value(&command, length, 'c');
    for (unsigned i = 0; i < HTTPD_LARGE_CALLS_MAX; i++)
        close(first[i]);
    fixture_close(&fixture);
}
END_TEST

START_TEST(test_writes_of_large_values_let_small_ones_pass)
{
    static const char request[] = "PUT /kv?key=a&value=b HTTP/1.1\r\nHost: localhost\r\n\r\n";
    int large[HTTPD_PROPOSE_CALLS_MAX];
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    fixture.result = &stored;
    fixture.silent = true;
    for (unsigned i = 0; i < HTTPD_PROPOSE_CALLS_MAX; i++)
        large[i] = begin_put(HTTPD_LARGE_WRITE_BYTES + 1, 'l');
    while (fixture.calls < HTTPD_LARGE_CALLS_MAX)
        fixture_turn(&fixture, 1);
    fixture.silent = false;
    await_answer(fixture_send(&fixture, request));
    ck_assert_uint_eq(fixture.calls, HTTPD_LARGE_CALLS_MAX + 1);
    for (unsigned i = 0; i < HTTPD_PROPOSE_CALLS_MAX; i++)
        close(large[i]);
    fixture_close(&fixture);
}
END_TEST

struct held_call {
    struct bus_route route;
    struct buffer reply;
};

/* Waits for the call with this number. Returns whether it has large values. */
static bool hold_call(struct held_call *call, unsigned number)
{
    while (fixture.calls < number)
        fixture_turn(&fixture, 1);
    ck_assert_uint_eq(fixture.calls, number);
    call->route = fixture.last_route;
    call->reply.length = 0;
    buffer_append(&call->reply, fixture.reply.bytes, fixture.reply.length);
    return fixture.last_command.length > HTTPD_LARGE_WRITE_BYTES;
}

/* Small writes have all calls at first. Then both queues have a request whenever a call ends. */
START_TEST(test_writes_of_both_sizes_share_the_calls)
{
    enum { CALLS = HTTPD_PROPOSE_CALLS_MAX, ROUNDS = 3 };
    struct held_call calls[CALLS] = {0};
    int fds[CALLS + 2 * CALLS * ROUNDS];
    unsigned count = 0, number = 0;
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    fixture.result = &stored;
    fixture.silent = true;
    for (unsigned i = 0; i < CALLS; i++) {
        fds[count++] = begin_put(1, 's');
        ck_assert(!hold_call(&calls[i], ++number));
    }
    for (unsigned round = 0; round < ROUNDS; round++) {
        unsigned large = 0;
        for (unsigned i = 0; i < CALLS; i++) {
            fds[count++] = begin_put(1, 's');
            fds[count++] = begin_put(HTTPD_LARGE_WRITE_BYTES + 1, 'l');
            bus_reply(&calls[i].route, PROTO_RESULT, &calls[i].reply);
            large += hold_call(&calls[i], ++number);
        }
        ck_assert_uint_eq(large, CALLS / 2);
    }
    fixture.silent = false;
    for (unsigned i = 0; i < CALLS; i++) {
        bus_reply(&calls[i].route, PROTO_RESULT, &calls[i].reply);
        buffer_free(&calls[i].reply);
    }
    for (unsigned i = 0; i < count; i++)
        await_answer(fds[i]);
    fixture_close(&fixture);
}
END_TEST

START_TEST(test_writes_with_different_heads_share_the_calls)
{
    static const char gated[] = "POST /finish-upgrade HTTP/1.1\r\nHost: localhost\r\n\r\n";
    int fds[HTTPD_PROPOSE_CALLS_MAX];
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    fixture.silent = true;
    for (unsigned i = 0; i < HTTPD_PROPOSE_CALLS_MAX; i++) {
        ck_assert(rpc_is_possible(&fixture.front, PROTO_PROPOSE));
        fds[i] = fixture_send(
            &fixture, i % 2 ? gated : "PUT /kv?key=a&value=b HTTP/1.1\r\nHost: localhost\r\n\r\n");
        ck_assert_uint_eq(fixture.last_type, PROTO_PROPOSE_SINCE);
    }
    ck_assert(!rpc_is_possible(&fixture.front, PROTO_PROPOSE));
    ck_assert(!rpc_is_possible(&fixture.front, PROTO_PROPOSE_SINCE));
    for (unsigned i = 0; i < HTTPD_PROPOSE_CALLS_MAX; i++)
        close(fds[i]);
    fixture_close(&fixture);
}
END_TEST

START_TEST(test_writes_have_a_lease)
{
    static const struct {
        const char *request;
        int status;
        struct key_lease lease;
        const char *part;
    } cases[] = {
        {"PUT /kv/a?ttl=2m", 200, {.ttl_ms = 120000}, "OK"},
        {"PUT /kv?key=a&lease=5", 200, {.id = 5}, "OK"},
        {"PUT /kv/a?ttl=2m&lease=5", 400, {0}, "ttl: cannot be combined with lease"},
        {"PUT /kv/a?ttl=soon", 400, {0}, "ttl: must be a duration from 1s"},
        {"PUT /kv/a?lease=0", 400, {0}, "lease: must be the id of a lease"},
        {"PUT /kv/a?lease=", 400, {0}, "lease: must be the id of a lease"},
    };
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    fixture.result = &stored;
    for (unsigned i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        struct fixture_answer answer = fixture_do(&fixture, cases[i].request, NULL, "v");
        ck_assert_msg(answer.status == cases[i].status && strstr(answer.body, cases[i].part),
                      "%s: %s", cases[i].request, answer.text);
        fixture_answer_free(&answer);
        if (cases[i].status != 200)
            continue;
        ck_assert_uint_eq(last_command().lease.id, cases[i].lease.id);
        ck_assert_uint_eq(last_command().lease.ttl_ms, cases[i].lease.ttl_ms);
    }
    ck_assert_uint_eq(fixture.calls, 2);
    fixture_close(&fixture);
}
END_TEST

START_TEST(test_writes_results_become_answers)
{
    static const struct {
        struct command_result result;
        int status;
        const char *line, *text; /* of the headers, of the body */
    } cases[] = {
        {{PROTO_STATUS_OK, 9, false}, 200, "ETag: \"9\"", "OK\n"},
        {{PROTO_STATUS_OK, 0, true}, 200, "X-Conure-Revision: 77", "OK\n"}, /* deleted */
        {{PROTO_STATUS_CONDITION_FAILED, 6, true}, 412, NULL, "\"revision\":6"},
        {{PROTO_STATUS_CONDITION_FAILED, 0, false}, 412, NULL, "\"revision\":0"},
        {{PROTO_STATUS_NO_SPACE, 0, false}, 503, "Retry-After: 1", "the disk is full"},
        {{PROTO_STATUS_TOO_LARGE, 0, false}, 413, NULL, "too large"},
        {{PROTO_STATUS_NO_LEASE, 0, false}, 404, NULL, "no such lease (it may have expired), or"},
    };
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    for (unsigned i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        fixture.result = &cases[i].result;
        struct fixture_answer answer = fixture_do(&fixture, "PUT /kv/a", NULL, "v");
        ck_assert_msg(answer.status == cases[i].status && strstr(answer.body, cases[i].text),
                      "%u: %s", i, answer.text);
        ck_assert_msg(!cases[i].line || fixture_has_line(&answer, cases[i].line), "%s",
                      answer.text);
        fixture_answer_free(&answer);
    }
    fixture_close(&fixture);
}
END_TEST

/* Invariant 8: 503 if nothing was done, 504 if the outcome is unknown. */
START_TEST(test_writes_without_a_result_are_unknown)
{
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    fixture.refuses = true;
    struct fixture_answer answer = fixture_do(&fixture, "PUT /kv/a", NULL, "v");
    ck_assert_int_eq(answer.status, 503); /* it was not even proposed */
    fixture_answer_free(&answer);
    fixture.refuses = false;
    fixture.silent = true;
    fixture.then = fixture_end_raftd;
    answer = fixture_do(&fixture, "PUT /kv/a", NULL, "v");
    ck_assert_int_eq(answer.status, 504);
    ck_assert_ptr_nonnull(strstr(answer.body, "\"outcome\":\"unknown\""));
    fixture_answer_free(&answer);
    answer = fixture_do(&fixture, "PUT /kv/a", NULL, "v");
    ck_assert_int_eq(answer.status, 503);
    ck_assert_ptr_nonnull(strstr(answer.body, "raftd is not running"));
    fixture_answer_free(&answer);
    ck_assert_uint_eq(fixture.calls, 2);
    fixture_close(&fixture);
}
END_TEST

/* Those that arrive in one turn of the event loop are sent in one message. */
START_TEST(test_writes_of_one_turn_are_one_batch)
{
    static const char get[] = "GET /livez HTTP/1.1\r\nHost: localhost\r\n\r\n";
    static const char put[] = "PUT /kv/a HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1\r\n\r\nv";
    int fds[CLIENTS];
    char text[1024];
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    fixture.result = &stored;
    for (unsigned i = 0; i < CLIENTS; i++) {
        fds[i] = fixture_begin(&fixture, get);
        while (recv(fds[i], text, sizeof(text), 0) < 0)
            fixture_turn(&fixture, 1);
    }
    for (unsigned i = 0; i < CLIENTS; i++)
        ck_assert_int_eq(send(fds[i], put, sizeof(put) - 1, MSG_NOSIGNAL), sizeof(put) - 1);
    for (unsigned i = 0; i < CLIENTS; i++) {
        ssize_t length;
        while ((length = recv(fds[i], text, sizeof(text) - 1, 0)) < 0)
            fixture_turn(&fixture, 1);
        text[length] = '\0';
        ck_assert_msg(!strncmp(text, "HTTP/1.1 200 ", 13), "%s", text);
        close(fds[i]);
    }
    ck_assert_uint_eq(fixture.calls, 1);
    ck_assert_uint_eq(fixture.last_count, CLIENTS);
    fixture_close(&fixture);
}
END_TEST

START_TEST(test_writes_refuse_parts_and_several_revisions)
{
    static const struct {
        const char *header;
        int status;
    } cases[] = {
        {"Content-Range: bytes 5-9/10\r\n", 400},
        {"Content-Range: bytes 0-4/10\r\n", 400},
        {"Content-Range: bytes 0-4/*\r\n", 400},
        {"content-range:\r\n", 400},
        {"Content-Range: bytes 0-4/5\r\n", 200},
        {"If-Match: \"1\"\r\nIf-Match: \"2\"\r\n", 400},
        {"If-Match: *\r\nIf-Match: \"2\"\r\n", 400},
        {"If-Match: \"2\"\r\nIf-Match: \"2\"\r\n", 200},
    };
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    fixture.result = &stored;
    for (unsigned i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        unsigned calls = fixture.calls;
        struct fixture_answer answer = fixture_do(&fixture, "PUT /kv/a", cases[i].header, "world");
        ck_assert_msg(answer.status == cases[i].status, "%s%s", cases[i].header, answer.text);
        ck_assert_uint_eq(fixture.calls - calls, answer.status == 200);
        fixture_answer_free(&answer);
    }
    fixture_close(&fixture);
}
END_TEST

UNIT_MAIN("writes", test_writes_may_be_answered_by_storaged, test_writes_are_encoded_as_commands,
          test_writes_refuse_the_results_of_a_larger_batch, test_writes_of_large_values,
          test_writes_of_large_values_in_one_batch, test_writes_of_large_values_let_small_ones_pass,
          test_writes_of_both_sizes_share_the_calls,
          test_writes_with_different_heads_share_the_calls, test_writes_have_a_lease,
          test_writes_results_become_answers, test_writes_without_a_result_are_unknown,
          test_writes_of_one_turn_are_one_batch, test_writes_refuse_parts_and_several_revisions)
