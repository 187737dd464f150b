/* /leases: the messages that raftd receives, and the answers. */
#include "tests/unit/httpd/fixture.h"

#include "httpd/backend/writes/renewals.h"
#include "httpd/backend/writes/writes.h"
#include "tests/unit/unit.h"

#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

static struct fixture fixture;

static void expect(const char *method_and_target, int status, const char *part)
{
    struct fixture_answer answer = fixture_do(&fixture, method_and_target, NULL, NULL);
    ck_assert_msg(answer.status == status && strstr(answer.body, part), "%s: %s", method_and_target,
                  answer.text);
    fixture_answer_free(&answer);
}

START_TEST(test_leases_are_created)
{
    static const struct {
        const char *request;
        uint64_t ttl_ms;
        const char *body;
    } cases[] = {
        {"POST /leases?ttl=30s", 30000, "{\"id\":77,\"ttl_s\":30}\n"},
        {"POST /leases?ttl=1500ms", 1500, "{\"id\":77,\"ttl_s\":1.5}\n"},
        {"POST /leases?ttl=45", 45000, "{\"id\":77,\"ttl_s\":45}\n"},
        {"POST /leases?ttl=366d", LIMIT_TTL_MS_MAX, "{\"id\":77,\"ttl_s\":31622400}\n"},
        {"POST /leases?ttl=8784h", LIMIT_TTL_MS_MAX, "{\"id\":77,\"ttl_s\":31622400}\n"},
    };
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    fixture.result = &(struct command_result){.status = PROTO_STATUS_OK, .revision = 77};
    for (unsigned i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        struct lease_grant grant = {0};
        expect(cases[i].request, 200, cases[i].body);
        ck_assert_int_eq(
            lease_grant_decode(fixture.last_command.bytes, fixture.last_command.length, &grant), 0);
        ck_assert_uint_eq(grant.ttl_ms, cases[i].ttl_ms);
        ck_assert(!fixture.last_proposed.may_use_reserve);
    }
    fixture_close(&fixture);
}
END_TEST

START_TEST(test_leases_wait_for_the_version_of_a_new_node)
{
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    fixture_require_version(&fixture, 0);
    fixture.result = &(struct command_result){.status = PROTO_STATUS_OK, .revision = 77};
    int fd = fixture_begin(&fixture, "POST /leases?ttl=1h HTTP/1.1\r\nHost: localhost\r\n\r\n");
    while (!writes_are_pending(fixture.front.writes) && !fixture.calls)
        fixture_turn(&fixture, 1);
    fixture_require_version(&fixture, MESSAGES_VERSION);
    while (!fixture.calls)
        fixture_turn(&fixture, 1);
    ck_assert_uint_ne(fixture.last_envelope.lease_seed, 0);
    close(fd);
    fixture_close(&fixture);
}
END_TEST

START_TEST(test_leases_are_deleted)
{
    struct lease_revoke revoke;
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    fixture.result = &(struct command_result){.status = PROTO_STATUS_OK};
    expect("DELETE /leases/5", 200, "OK\n");
    ck_assert_int_eq(
        lease_revoke_decode(fixture.last_command.bytes, fixture.last_command.length, &revoke), 0);
    ck_assert_uint_eq(revoke.id, 5);
    ck_assert(!revoke.is_expired);
    ck_assert(fixture.last_proposed.may_use_reserve);
    fixture.result = &(struct command_result){.status = PROTO_STATUS_NO_LEASE};
    expect("DELETE /leases/5", 404, "there is no lease 5; it may have expired");
    fixture_close(&fixture);
}
END_TEST

START_TEST(test_leases_are_renewed_and_shown)
{
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    fixture.lease =
        (struct lease_reply){.ttl_ms = 30000, .remaining_ms = 12345, .keys_count = 2000};
    expect("POST /leases/5", 200,
           "{\"id\":5,\"ttl_s\":30,\"remaining_s\":30,\"keys_count\":2000}\n");
    ck_assert_uint_eq(fixture.last_lease.id, 5);
    ck_assert_int_eq(fixture.last_lease.action, LEASE_RENEW);
    expect("GET /leases/6", 200,
           "{\"id\":6,\"ttl_s\":30,\"remaining_s\":12.345,\"keys_count\":2000,"
           "\"keys\":[{\"key\":\"a\"},{\"key_base64\":\"/w==\"}]}\n");
    ck_assert_uint_eq(fixture.last_lease.id, 6);
    ck_assert_int_eq(fixture.last_lease.action, LEASE_SHOW);
    fixture_close(&fixture);
}
END_TEST

START_TEST(test_leases_errors_have_their_status)
{
    static const struct {
        uint16_t status;
        int http_status;
        const char *part;
    } cases[] = {
        {PROTO_STATUS_NOT_FOUND, 404, "there is no lease 5; it may have expired"},
        {PROTO_STATUS_UNAVAILABLE, 503, "nothing was done"},
    };
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    fixture_follow(&fixture, "http://127.0.0.1:9");
    for (unsigned i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        fixture.status = cases[i].status;
        expect("POST /leases/5", cases[i].http_status, cases[i].part);
        expect("GET /leases/5", cases[i].http_status, cases[i].part);
    }
    fixture_close(&fixture);
}
END_TEST

static void recover(struct fixture *which)
{
    which->status = PROTO_STATUS_OK;
}

START_TEST(test_leases_are_sent_again_if_raftd_is_busy)
{
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    fixture.status = PROTO_STATUS_BUSY;
    fixture.then = recover;
    expect("POST /leases/5", 200, "{\"id\":5,");
    ck_assert_uint_eq(fixture.calls, 2);
    fixture_close(&fixture);
}
END_TEST

START_TEST(test_leases_refuse_what_is_wrong)
{
    static const char *const cases[][2] = {
        {"POST /leases", "missing ttl"},
        {"POST /leases?ttl=367d", "ttl: must be a duration from 1s to 8784h (366 days)"},
        {"POST /leases?ttl=", "ttl: must be a duration from 1s to 8784h"},
        {"POST /leases?ttl=999ms", "ttl: must be a duration"},
        {"POST /leases?ttl=8785h", "ttl: must be a duration"},
        {"POST /leases?ttl=-5s", "ttl: must be a duration"},
        {"POST /leases?ttl=30s%00", "ttl: must be a duration"},
        {"POST /leases?ttl=00000000000000000000000000030s", "ttl: must be a duration"},
        {"GET /leases/", "the id must be a number"},
        {"POST /leases/5a", "the id must be a number"},
        {"DELETE /leases/5/6", "the id must be a number"},
    };
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    for (unsigned i = 0; i < sizeof(cases) / sizeof(*cases); i++)
        expect(cases[i][0], 400, cases[i][1]);
    ck_assert_uint_eq(fixture.calls, 0);
    fixture_close(&fixture);
}
END_TEST

/* ---- many clients ---- */

#define CLIENTS (HTTPD_RENEW_CALLS_MAX + 10u)

static const char renewal[] = "POST /leases/5 HTTP/1.1\r\nHost: localhost\r\n\r\n";

static void begin_all(int fds[CLIENTS])
{
    for (unsigned i = 0; i < CLIENTS; i++) {
        fds[i] = fixture_begin(&fixture, renewal);
        fixture_turn(&fixture, 1); /* so that the backlog of the socket does not fill up */
    }
}

/* Returns how many clients get this status. */
static unsigned count_answers(const int fds[CLIENTS], const char *status)
{
    unsigned count = 0;
    for (unsigned i = 0; i < CLIENTS; i++) {
        char text[1024] = "";
        while (recv(fds[i], text, sizeof(text) - 1, 0) < 0)
            fixture_turn(&fixture, 1);
        count += !strncmp(text + strlen("HTTP/1.1 "), status, 3);
        close(fds[i]);
    }
    return count;
}

START_TEST(test_leases_of_many_clients_wait_for_each_other)
{
    int fds[CLIENTS];
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    begin_all(fds);
    ck_assert_uint_eq(count_answers(fds, "200"), CLIENTS);
    ck_assert_uint_eq(fixture.renewals, CLIENTS);
    fixture_close(&fixture);
}
END_TEST

/* Each call gets one renewal, and no reply. The others wait. */
static void fill_calls(int fds[CLIENTS])
{
    fixture.silent = true;
    for (unsigned i = 0; i < CLIENTS; i++) {
        fds[i] = fixture_begin(&fixture, renewal);
        while (i < HTTPD_RENEW_CALLS_MAX && fixture.calls <= i)
            fixture_turn(&fixture, 1);
        fixture_turn(&fixture, 1);
    }
    /* It is answered after the earlier requests were read. */
    expect("GET /leases/x", 400, "the id must be a number");
    ck_assert_uint_eq(fixture.calls, HTTPD_RENEW_CALLS_MAX);
}

static void answer_last_call(void)
{
    bus_reply(&fixture.last_route, PROTO_RENEWED, &fixture.reply);
}

/* Invariant 8: the outcome is unknown only for those that were sent. */
START_TEST(test_leases_without_an_answer_are_unknown)
{
    int fds[CLIENTS];
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    fill_calls(fds);
    fixture_end_raftd(&fixture);
    ck_assert_uint_eq(count_answers(fds, "504"), HTTPD_RENEW_CALLS_MAX);
    fixture_close(&fixture);
}
END_TEST

START_TEST(test_renewals_that_wait_share_a_call)
{
    int fds[CLIENTS];
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    fill_calls(fds);
    fixture.silent = false;
    answer_last_call();
    while (fixture.renewals < CLIENTS)
        fixture_turn(&fixture, 1);
    ck_assert_uint_eq(fixture.calls, HTTPD_RENEW_CALLS_MAX + 1);
    expect("POST /leases/5", 200, "{\"id\":5,");
    fixture_end_raftd(&fixture);
    ck_assert_uint_eq(count_answers(fds, "200"), CLIENTS - HTTPD_RENEW_CALLS_MAX + 1);
    fixture_close(&fixture);
}
END_TEST

START_TEST(test_renewal_with_a_saved_deadline_is_sent_again)
{
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    fixture.saved_lease = 5;
    expect("POST /leases/6", 200, "{\"id\":6,");
    ck_assert_uint_eq(fixture.calls, 1);
    expect("POST /leases/5", 200, "{\"id\":5,");
    ck_assert_uint_eq(fixture.calls, 3);
    fixture_close(&fixture);
}
END_TEST

static enum barrier_state ask_barrier(uint64_t number)
{
    fixture.barrier.number = 0;
    ck_assert(bus_server_cast(fixture.raftd, fixture.front.hello.boot_epoch, PROTO_BARRIER,
                              barrier_message(&(struct barrier){number, BARRIER_ASKED})));
    while (fixture.barrier.number != number)
        fixture_turn(&fixture, 1);
    return fixture.barrier.state;
}

START_TEST(test_barrier_waits_only_for_earlier_renewals)
{
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    expect("POST /leases/5", 200, "{\"id\":5,");
    ck_assert_int_eq(ask_barrier(1), BARRIER_PASSED);
    fixture.silent = true;
    int earlier = fixture_begin(&fixture, renewal);
    while (fixture.calls < 2)
        fixture_turn(&fixture, 1);
    struct bus_route route = fixture.last_route;
    ck_assert_int_eq(ask_barrier(2), BARRIER_WAITING);
    int later = fixture_begin(&fixture, renewal);
    while (fixture.calls < 3)
        fixture_turn(&fixture, 1);
    ck_assert_int_eq(ask_barrier(2), BARRIER_WAITING);
    bus_reply(&route, PROTO_RENEWED, &fixture.reply);
    while (fixture.barrier.state != BARRIER_PASSED)
        fixture_turn(&fixture, 1);
    ck_assert_int_eq(ask_barrier(2), BARRIER_PASSED);
    ck_assert_int_eq(ask_barrier(3), BARRIER_WAITING);
    close(earlier);
    close(later);
    fixture_close(&fixture);
}
END_TEST

/* The barrier arrives in the turn that accepts the connection, for example after a stall. */
START_TEST(test_barrier_waits_for_a_renewal_on_a_new_connection)
{
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    expect("POST /leases/5", 200, "{\"id\":5,");
    fixture.silent = true;
    int fd = fixture_begin(&fixture, renewal);
    renewals_on_barrier(fixture.front.renewals, 1);
    while (fixture.barrier.number != 1)
        fixture_turn(&fixture, 1);
    ck_assert_int_eq(fixture.barrier.state, BARRIER_WAITING);
    close(fd);
    fixture_close(&fixture);
}
END_TEST

UNIT_MAIN("leases", test_leases_are_created, test_leases_wait_for_the_version_of_a_new_node,
          test_leases_are_deleted, test_leases_are_renewed_and_shown,
          test_leases_errors_have_their_status, test_leases_are_sent_again_if_raftd_is_busy,
          test_leases_refuse_what_is_wrong, test_leases_of_many_clients_wait_for_each_other,
          test_leases_without_an_answer_are_unknown, test_renewals_that_wait_share_a_call,
          test_renewal_with_a_saved_deadline_is_sent_again,
          test_barrier_waits_only_for_earlier_renewals,
          test_barrier_waits_for_a_renewal_on_a_new_connection)
