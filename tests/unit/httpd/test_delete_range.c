/* DELETE /kv for a range of keys: the command that raftd receives, and the answers. */
#include "tests/unit/httpd/fixture.h"

#include "tests/unit/unit.h"

#include "proto/commands/txn.h"

#include <string.h>

static struct fixture fixture;
static struct buffer result;

static void expect(const char *target, const char *header, int status, const char *part)
{
    struct fixture_answer answer = fixture_do(&fixture, target, header, NULL);
    ck_assert_msg(answer.status == status && strstr(answer.body, part), "%s: %s", target,
                  answer.text);
    fixture_answer_free(&answer);
}

static void set_result(uint16_t status, uint64_t deleted)
{
    struct txn_result_record record = {.kind = TXN_DELETE_RANGE, .revision = deleted};
    result.length = 0;
    txn_result_begin(&result,
                     &(struct txn_result_head){.status = status, .index = 77, .succeeded = true});
    if (status == PROTO_STATUS_OK)
        txn_result_add(&result, &record);
    fixture.txn_result = &result;
}

static void assert_bytes(const uint8_t *bytes, size_t length, const char *expected)
{
    ck_assert_uint_eq(length, strlen(expected));
    if (length)
        ck_assert_mem_eq(bytes, expected, length);
}

START_TEST(test_delete_range_becomes_a_transaction)
{
    static const struct {
        const char *request, *start, *end;
    } cases[] = {
        {"DELETE /kv?prefix=app/", "app/", "app0"},
        {"DELETE /kv?prefix=a%FF", "a\xff", "b"},
        {"DELETE /kv?start=b&end=d", "b", "d"},
        {"DELETE /kv?start=&end=", "", ""},
    };
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    set_result(PROTO_STATUS_OK, 3);
    for (unsigned i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        struct txn txn;
        struct txn_operation operation;
        expect(cases[i].request, NULL, 200, "{\"deleted\":3,\"revision\":77}\n");
        ck_assert_int_eq(txn_decode(fixture.last_command.bytes, fixture.last_command.length, &txn),
                         0);
        ck_assert_uint_eq(txn.compares.left + txn.elses.left, 0);
        ck_assert_uint_eq(txn.thens.left, 1);
        ck_assert(txn_operation_next(&txn.thens, &operation));
        ck_assert_uint_eq(operation.kind, TXN_DELETE_RANGE);
        assert_bytes(operation.key, operation.key_bytes, cases[i].start);
        assert_bytes(operation.value, operation.value_bytes, cases[i].end);
        ck_assert(fixture.last_proposed.may_use_reserve);
    }
    fixture_close(&fixture);
}
END_TEST

START_TEST(test_delete_range_errors_have_their_status)
{
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    set_result(PROTO_STATUS_TOO_LARGE, 0);
    expect("DELETE /kv?prefix=a", NULL, 413,
           "at most 16384 keys, or 1024 leased keys, until the upgrade is finished");
    set_result(PROTO_STATUS_NO_SPACE, 0);
    expect("DELETE /kv?prefix=a", NULL, 503, "the disk is full");
    result.length = 1; /* an invalid result */
    expect("DELETE /kv?prefix=a", NULL, 504, "\"outcome\":\"unknown\"");
    fixture_follow(&fixture, "http://127.0.0.1:9");
    expect("DELETE /kv?prefix=a", NULL, 307, "the leader is node1");
    fixture_close(&fixture);
}
END_TEST

START_TEST(test_delete_range_refuses_what_is_wrong)
{
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    expect("DELETE /kv?prefix=", NULL, 400, "the prefix is empty");
    expect("DELETE /kv?start=a", NULL, 400, "requires end as well");
    expect("DELETE /kv?prefix=a&key=b", NULL, 400, "cannot be combined with key");
    expect("DELETE /kv?prefix=a&limit=1", NULL, 400, "unknown query parameter 'limit'");
    expect("DELETE /kv?prefix=a", "If-Match: *\r\n", 400, "only for a single key");
    ck_assert_uint_eq(fixture.calls, 0);
    fixture_close(&fixture);
}
END_TEST

UNIT_MAIN("delete_range", test_delete_range_becomes_a_transaction,
          test_delete_range_errors_have_their_status, test_delete_range_refuses_what_is_wrong)
