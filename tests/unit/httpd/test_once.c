/* Idempotency-Key: how it reaches storaged, and the answers to repeated requests. */
#include "tests/unit/httpd/fixture.h"

#include "tests/unit/unit.h"

#include "proto/commands/once.h"
#include "proto/commands/txn.h"

#include <stdio.h>
#include <string.h>

#define HEADER "Idempotency-Key: some key \r\n"

static struct fixture fixture;

/* storaged answers with the result of the entry 5, although the command is in the entry 77. */
static void set_result(uint16_t status, const struct command_result *result, struct buffer *into)
{
    struct buffer inner = {0};
    command_result_encode(&inner, result);
    into->length = 0;
    once_result_encode(into, &(struct once_result){.status = status,
                                                   .index = 5,
                                                   .result = inner.bytes,
                                                   .result_bytes = inner.length});
    fixture.txn_result = into;
    buffer_free(&inner);
}

static struct once last_once(void)
{
    struct once once;
    ck_assert_int_eq(once_decode(fixture.last_command.bytes, fixture.last_command.length, &once),
                     0);
    ck_assert_uint_eq(once.key_bytes, strlen("some key"));
    ck_assert_mem_eq(once.key, "some key", once.key_bytes);
    return once;
}

START_TEST(test_once_all_writes_of_data_have_a_key)
{
    static const struct {
        const char *request, *body;
        uint8_t operation;
    } cases[] = {
        {"PUT /kv/a", "v", COMMAND_PUT},
        {"DELETE /kv/a", NULL, COMMAND_DELETE},
        {"DELETE /kv?prefix=a", NULL, COMMAND_TXN},
        {"POST /txn", "{\"then\":[{\"put\":{\"key\":\"a\",\"value\":\"v\"}}]}", COMMAND_TXN},
        {"POST /leases?ttl=30s", NULL, COMMAND_GRANT_LEASE},
        {"DELETE /leases/5", NULL, COMMAND_REVOKE_LEASE},
    };
    struct buffer result = {0};
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    set_result(PROTO_STATUS_KEY_REUSED, &(struct command_result){0}, &result);
    for (unsigned i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        struct fixture_answer answer =
            fixture_do(&fixture, cases[i].request, HEADER, cases[i].body);
        ck_assert_msg(answer.status == 422 && strstr(answer.body, "already used for a different"),
                      "%s: %s", cases[i].request, answer.text);
        fixture_answer_free(&answer);
        ck_assert_uint_eq(last_once().command[0], cases[i].operation);
        ck_assert(last_once().is_stored);
        ck_assert(fixture.last_proposed.may_use_reserve == !strncmp(cases[i].request, "DELETE", 6));
    }
    buffer_free(&result);
    fixture_close(&fixture);
}
END_TEST

START_TEST(test_once_answers_have_the_first_revision)
{
    static const struct {
        struct command_result result;
        int status;
        const char *line;
    } cases[] = {
        {{PROTO_STATUS_OK, 5, false}, 200, "ETag: \"5\""},
        {{PROTO_STATUS_OK, 0, true}, 200, "X-Conure-Revision: 5"}, /* deleted */
        {{PROTO_STATUS_CONDITION_FAILED, 4, true}, 412, "Connection: close"},
    };
    struct buffer result = {0};
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    for (unsigned i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        set_result(PROTO_STATUS_OK, &cases[i].result, &result);
        struct fixture_answer answer = fixture_do(&fixture, "PUT /kv/a", HEADER, "v");
        ck_assert_msg(answer.status == cases[i].status && fixture_has_line(&answer, cases[i].line),
                      "%u: %s", i, answer.text);
        fixture_answer_free(&answer);
    }
    buffer_free(&result);
    fixture_close(&fixture);
}
END_TEST

START_TEST(test_once_keys_have_1_to_255_bytes)
{
    char line[300];
    struct buffer result = {0};
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    set_result(PROTO_STATUS_OK, &(struct command_result){.revision = 5}, &result);
    for (unsigned length = 0; length <= 256; length += length == 1 ? 254 : 1) {
        snprintf(line, sizeof(line), "Idempotency-Key: %0*u\r\n", (int)length, 1u);
        if (!length)
            strcpy(line, "Idempotency-Key: \r\n");
        struct fixture_answer answer = fixture_do(&fixture, "PUT /kv/a", line, "v");
        ck_assert_msg(answer.status == (length == 1 || length == 255 ? 200 : 400), "%u: %s", length,
                      answer.text);
        fixture_answer_free(&answer);
    }
    ck_assert_uint_eq(fixture.calls, 2);
    buffer_free(&result);
    fixture_close(&fixture);
}
END_TEST

UNIT_MAIN("once", test_once_all_writes_of_data_have_a_key,
          test_once_answers_have_the_first_revision, test_once_keys_have_1_to_255_bytes)
