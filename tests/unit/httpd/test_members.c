/* /join, /remove, /transfer and /finish-upgrade: the messages that raftd receives, and the answers. */
#include "tests/unit/httpd/fixture.h"

#include "httpd/http/server.h"
#include "tests/unit/unit.h"

#include <stdio.h>
#include <string.h>

static struct fixture fixture;

static void expect(const char *method_and_target, const char *body, int status, const char *part)
{
    struct fixture_answer answer = fixture_do(&fixture, method_and_target, NULL, body);
    ck_assert_msg(answer.status == status, "%s %s: %s", method_and_target, body ? body : "",
                  answer.text);
    ck_assert_msg(strstr(answer.body, part) != NULL, "%s %s: no \"%s\" in %s", method_and_target,
                  body ? body : "", part, answer.body);
    ck_assert_int_eq(answer.body[answer.body_bytes - 1], '\n');
    fixture_answer_free(&answer);
}

START_TEST(test_members_requests_reach_raftd)
{
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    expect("POST /join", "{\"ID\":\"node2\",\"RaftAddr\":\"127.0.0.1:7002\"}", 200, "OK\n");
    ck_assert_int_eq(fixture.last_type, PROTO_JOIN);
    ck_assert_str_eq(fixture.last_join.id, "node2");
    ck_assert_str_eq(fixture.last_join.raft_address, "127.0.0.1:7002");
    expect("POST /join", "{\"id\":\"n.3\",\"raftaddr\":\"[::1]:07003\"}", 200, "OK\n");
    ck_assert_str_eq(fixture.last_join.raft_address, "[::1]:7003");
    expect("POST /remove", "{\"ID\":\"node9\"}", 200, "OK\n");
    ck_assert_int_eq(fixture.last_type, PROTO_REMOVE);
    ck_assert_str_eq(fixture.last_name.id, "node9");
    expect("POST /transfer", "{\"ID\":\"node3\"}", 200, "OK\n");
    ck_assert_int_eq(fixture.last_type, PROTO_TRANSFER);
    ck_assert_str_eq(fixture.last_name.id, "node3");
    expect("POST /transfer", "", 200, "OK\n");
    ck_assert_str_eq(fixture.last_name.id, "");
    fixture.last_type = 0;
    expect("POST /transfer", NULL, 200, "OK\n"); /* no Content-Length at all */
    ck_assert_int_eq(fixture.last_type, PROTO_TRANSFER);
    expect("POST /finish-upgrade", "", 200, "OK\n");
    ck_assert_int_eq(fixture.last_type, PROTO_PROPOSE_SINCE);
    ck_assert(!fixture.last_is_optional);
    ck_assert_uint_eq(fixture.calls, 7);
    fixture.status = PROTO_STATUS_BAD_REQUEST;
    expect("POST /finish-upgrade", "", 409, "a member still runs an earlier release");
    fixture_close(&fixture);
}
END_TEST

static char long_id[100], long_address[400], long_body[5000];

START_TEST(test_members_errors_name_the_field)
{
    static const struct {
        const char *method_and_target, *body;
        int status;
        const char *part;
    } cases[] = {
        {"POST /join", "", 400, "the body is empty; it must be a JSON object"},
        {"POST /join", "{}", 400, "missing ID: the id of the node"},
        {"POST /join", "{\"ID\":\"node2\"}", 400, "missing RaftAddr: the Raft address of the node"},
        {"POST /join", "{\"RaftAddr\":\"h:1\"}", 400, "missing ID"},
        {"POST /join", "{\"ID\":\"\",\"RaftAddr\":\"h:1\"}", 400, "1 to 64 letters"},
        {"POST /join", "{\"ID\":\"a b\",\"RaftAddr\":\"h:1\"}", 400, "ID: invalid value 'a b'"},
        {"POST /join", "{\"ID\":\"n\",\"RaftAddr\":\"h\"}", 400,
         "RaftAddr: invalid value 'h': use host:port"},
        {"POST /join", "{\"ID\":\"n\",\"RaftAddr\":\":7002\"}", 400, "use host:port"},
        {"POST /join", "{\"ID\":\"n\",\"RaftAddr\":\"h:0\"}", 400, "a port from 1 to 65535"},
        {"POST /join", "{\"ID\":\"n\",\"RaftAddr\":\"h:65536\"}", 400, "RaftAddr"},
        {"POST /join", "{\"ID\":\"n\",\"RaftAddr\":\"h:1/x\"}", 400, "RaftAddr"},
        {"POST /join", "{\"ID\":\"n\",\"RaftAddr\":\"http://h:1\"}", 400, "RaftAddr"},
        {"POST /join", long_id, 400, "1 to 64 letters"},
        {"POST /join", long_address, 400, "RaftAddr"},
        {"POST /join", long_body, 413, "the body is larger than the limit of 4096 bytes"},
        {"POST /remove", "", 400, "the body is empty"},
        {"POST /remove", "{}", 400, "missing ID"},
        {"POST /remove", "{\"ID\":\"n\",\"RaftAddr\":\"h:1\"}", 400, "unknown member 'RaftAddr'"},
        {"POST /transfer", "{\"ID\":\"\"}", 400, "ID: invalid value ''"},
        {"POST /transfer", "nonsense", 400, "the body is not valid JSON"},
        {"GET /join", NULL, 405, "POST"},
        {"PUT /remove", "{}", 405, "POST"},
        {"POST /transfer?now=1", "", 400, "unknown query parameter 'now'"},
    };
    snprintf(long_id, sizeof(long_id), "{\"ID\":\"%065d\",\"RaftAddr\":\"h:1\"}", 0);
    snprintf(long_address, sizeof(long_address), "{\"ID\":\"n\",\"RaftAddr\":\"%0300d:1\"}", 0);
    memset(long_body, ' ', sizeof(long_body) - 1);
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    for (unsigned i = 0; i < sizeof(cases) / sizeof(*cases); i++)
        expect(cases[i].method_and_target, cases[i].body, cases[i].status, cases[i].part);
    ck_assert_uint_eq(fixture.calls, 0);
    fixture_close(&fixture);
}
END_TEST

static const char join_body[] = "{\"ID\":\"node2\",\"RaftAddr\":\"127.0.0.1:7002\"}";

START_TEST(test_members_answers_of_raftd_have_their_status)
{
    static const struct {
        uint16_t status;
        const char *reason;
        int http_status;
        const char *part, *line;
    } cases[] = {
        {PROTO_STATUS_NOT_FOUND, NULL, 404, "no member with this id", NULL},
        {PROTO_STATUS_NOT_FOUND, "node7 is unknown", 404, "node7 is unknown", NULL},
        {PROTO_STATUS_REFUSED, "it has data of its own", 409, "it has data of its own", NULL},
        {PROTO_STATUS_UNREACHABLE, "no route", 502, "no route", NULL},
        {PROTO_STATUS_UNREACHABLE, NULL, 502, "cannot be reached", NULL},
        {PROTO_STATUS_BUSY, NULL, 503, "overloaded", "Retry-After: 1"},
        {PROTO_STATUS_UNAVAILABLE, NULL, 503, "\"leader\":\"\"", "Retry-After: 1"},
        {PROTO_STATUS_UNKNOWN, NULL, 504, "\"outcome\":\"unknown\"", NULL},
        {PROTO_STATUS_BAD_REQUEST, NULL, 400, "invalid request", NULL},
        {PROTO_STATUS_NOT_LEADER, NULL, 503, "\"leader\":\"\"", "Retry-After: 1"},
        {PROTO_STATUS_GAP, NULL, 500, "unexpected status gap", NULL},
    };
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    for (unsigned i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        fixture.status = cases[i].status;
        fixture.reason = cases[i].reason;
        struct fixture_answer answer = fixture_do(&fixture, "POST /join", NULL, join_body);
        ck_assert_msg(answer.status == cases[i].http_status && strstr(answer.body, cases[i].part),
                      "%u: %s", cases[i].status, answer.text);
        ck_assert(fixture_has_line(&answer, "Content-Type: application/problem+json"));
        ck_assert_msg(!cases[i].line || fixture_has_line(&answer, cases[i].line), "%s",
                      answer.text);
        fixture_answer_free(&answer);
    }
    ck_assert_uint_eq(share_own()->figures.overruns[OVERRUN_BACKLOG], 0);
    fixture_close(&fixture);
}
END_TEST

static void finish(struct fixture *which)
{
    server_expire_requests(&which->front.server);
}

/* Invariant 8: the outcome is unknown only if raftd received the message and did not answer. */
START_TEST(test_members_without_an_answer_are_unknown)
{
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    fixture.refuses = true;
    expect("POST /join", join_body, 503, "nothing was done");
    fixture.refuses = false;
    fixture.silent = true;
    fixture.then = finish; /* httpd ends before the answer */
    expect("POST /transfer", "", 504, "\"outcome\":\"unknown\"");
    fixture.then = fixture_end_raftd;
    expect("POST /join", join_body, 504, "\"outcome\":\"unknown\"");
    expect("POST /remove", "{\"ID\":\"n\"}", 503, "nothing was done");
    ck_assert_uint_eq(fixture.calls, 3);
    fixture_close(&fixture);
}
END_TEST

UNIT_MAIN("members", test_members_requests_reach_raftd, test_members_errors_name_the_field,
          test_members_answers_of_raftd_have_their_status,
          test_members_without_an_answer_are_unknown)
