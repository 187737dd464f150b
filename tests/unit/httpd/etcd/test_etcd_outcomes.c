/* Which gRPC calls count as served or failed. All of them have the HTTP status 200. */
#include "tests/unit/httpd/http2_client.h"

#include "httpd/http/share.h"

#include <string.h>

#define PUT "/etcdserverpb.KV/Put"
#define KEY_A "\0\0\0\0\3\x0a\1a"

static struct fixture fixture;
static struct http2_client client;
static struct http2_call call;

static void begin(const char *path, const char *frame)
{
    memset(share_own()->figures.outcomes, 0, sizeof(share_own()->figures.outcomes));
    http2_client_open(&client, &fixture, 0);
    http2_call_open(&call, &client, path, "content-type: application/grpc\n");
    http2_call_send(&call, frame, 5u + (uint8_t)frame[4], !strstr(path, "Watch"));
}

static enum request_outcome end(void)
{
    const uint64_t *counts = share_own()->figures.outcomes;
    HTTP2_WAIT_FOR(&client, counts[0] + counts[1] + counts[2] + counts[OUTCOME_NONE] == 1);
    http2_client_close(&client);
    http2_call_free(&call);
    enum request_outcome outcome = 0;
    while (!counts[outcome])
        outcome++;
    return outcome;
}

START_TEST(test_the_grpc_code_decides)
{
    static const struct {
        uint16_t of_raftd;
        enum request_outcome outcome;
    } rows[] = {
        {PROTO_STATUS_TOO_LARGE, OUTCOME_SERVED},  {PROTO_STATUS_NO_SPACE, OUTCOME_FAILED},
        {PROTO_STATUS_OVER_QUOTA, OUTCOME_FAILED}, {PROTO_STATUS_BUSY, OUTCOME_FAILED},
        {PROTO_STATUS_UNKNOWN, OUTCOME_FAILED},    {PROTO_STATUS_DAMAGED, OUTCOME_FAILED},
    };
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    for (size_t i = 0; i < sizeof(rows) / sizeof(*rows); i++) {
        fixture.status = rows[i].of_raftd;
        begin(PUT, KEY_A);
        ck_assert_msg(end() == rows[i].outcome, "row %zu", i);
    }
    begin(PUT, "\0\0\0\0\0"); /* without a key */
    ck_assert_int_eq(end(), OUTCOME_SERVED);
    begin(PUT, "\0\0\0\0\1\xff"); /* malformed: Internal */
    ck_assert_int_eq(end(), OUTCOME_SERVED);
    begin("/v3electionpb.Election/Proclaim", "\0\0\0\0\0"); /* Unknown */
    ck_assert_int_eq(end(), OUTCOME_SERVED);
    fixture_close(&fixture);
}
END_TEST

static enum request_outcome cancel_late(const char *path, const char *frame)
{
    begin(path, frame);
    HTTP2_WAIT_FOR(&client, fixture.front.server.streams_count);
    fixture_turn(&fixture, HTTPD_SLOW_MS + 10);
    http2_call_cancel(&call);
    return end();
}

START_TEST(test_a_client_that_gives_up_was_failed_unless_it_meant_to_wait)
{
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    fixture.silent = true;
    ck_assert_int_eq(cancel_late(PUT, KEY_A), OUTCOME_FAILED);
    ck_assert_int_eq(cancel_late("/etcdserverpb.Watch/Watch", "\0\0\0\0\0"), OUTCOME_NONE);
    fixture_close(&fixture);
}
END_TEST

START_TEST(test_a_call_that_is_sent_away_has_not_failed)
{
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    fixture.availability.state.kind = AVAILABILITY_LEARNING;
    fixture_set_conditions(&fixture, IS(not_member) | IS(repairing));
    WAIT_UNTIL(fixture.front.server.port.state == PORT_DRAINED, fixture_turn(&fixture, 1));
    begin(PUT, KEY_A);
    ck_assert_int_eq(end(), OUTCOME_SENT_AWAY);
    fixture_close(&fixture);
}
END_TEST

UNIT_MAIN("etcd_outcomes", test_the_grpc_code_decides,
          test_a_client_that_gives_up_was_failed_unless_it_meant_to_wait,
          test_a_call_that_is_sent_away_has_not_failed)
