/* /locks: the commands that raftd receives, and how clients wait. */
#include "tests/unit/httpd/fixture.h"

#include "httpd/backend/front.h"
#include "proto/commands/lock.h"
#include "proto/commands/once.h"
#include "proto/reads/lock_wait.h"
#include "tests/unit/injected_clock.h"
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

static struct lock_command last_command(void)
{
    struct lock_command command;
    ck_assert_int_eq(
        lock_command_decode(fixture.last_command.bytes, fixture.last_command.length, &command), 0);
    return command;
}

START_TEST(test_locks_are_acquired_and_released)
{
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    fixture.result = &(struct command_result){.status = PROTO_STATUS_OK, .revision = 5};
    expect("POST /locks/a%2Fb?ttl=10s", 200, "{\"fence\":77,\"lease\":5}\n");
    struct lock_command command = last_command();
    ck_assert(command.operation == COMMAND_ACQUIRE_LOCK && !command.is_waiting);
    ck_assert_uint_eq(command.ttl_ms, 10000);
    ck_assert(command.name_bytes == 3 && !memcmp(command.name, "a/b", 3));
    expect("DELETE /locks/job?lease=5", 200, "OK\n");
    command = last_command();
    ck_assert(command.operation == COMMAND_RELEASE_LOCK && command.lease == 5);
    ck_assert(fixture.last_proposed.may_use_reserve);
    fixture.result = &(struct command_result){.status = PROTO_STATUS_NO_LEASE};
    expect("DELETE /locks/job?lease=5", 404, "the lease 5 does not own this lock");
    fixture.result =
        &(struct command_result){.status = PROTO_STATUS_CONDITION_FAILED, .revision = 66};
    expect("POST /locks/job?ttl=10s", 409, "another client has the lock, with the fence number 66");
    fixture_close(&fixture);
}
END_TEST

/* Returns the name of the client in the last command, and takes the command out of it. */
static const char *take_client(struct bytes *command)
{
    static char client[LIMIT_LOCK_CLIENT_BYTES_MAX + 1];
    struct with_client with;
    *command = (struct bytes){fixture.last_command.bytes, fixture.last_command.length};
    if (with_client_decode(command->bytes, command->length, &with))
        return NULL;
    snprintf(client, sizeof(client), "%.*s", (int)with.client_bytes, with.client);
    *command = (struct bytes){with.command, with.command_bytes};
    return client;
}

START_TEST(test_locks_name_their_client)
{
    struct lock_command lock;
    struct bytes command;
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    fixture.result = &(struct command_result){.status = PROTO_STATUS_OK, .revision = 5};
    expect("POST /locks/job?ttl=10s&client=ann%40web%201", 200, "{\"fence\":77,\"lease\":5}\n");
    ck_assert_uint_eq(fixture.last_type, PROTO_PROPOSE_SINCE);
    ck_assert_str_eq(take_client(&command), "ann@web 1");
    ck_assert_int_eq(lock_command_decode(command.bytes, command.length, &lock), 0);
    ck_assert_uint_eq(fixture.calls, 1);
    expect("POST /locks/job?ttl=10s&client=", 200, "{\"fence\":77,\"lease\":5}\n");
    ck_assert_uint_eq(fixture.last_envelope.client.client_bytes, 0);
    fixture_close(&fixture);
}
END_TEST

/* The text is outside of the ONCE, which compares the commands. */
START_TEST(test_locks_with_a_key_are_the_same_without_the_text)
{
    static const char header[] = "Idempotency-Key: k\r\n";
    struct bytes command;
    struct buffer first = {0};
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    for (unsigned i = 0; i < 2; i++) {
        struct fixture_answer answer =
            fixture_do(&fixture, i ? "POST /locks/job?ttl=10s" : "POST /locks/job?ttl=10s&client=a",
                       header, NULL);
        fixture_answer_free(&answer);
        ck_assert_int_eq(take_client(&command) == NULL, i);
        if (!i)
            buffer_append(&first, command.bytes, command.length);
    }
    ck_assert_uint_eq(command.length, first.length);
    ck_assert_mem_eq(command.bytes, first.bytes, first.length);
    buffer_free(&first);
    fixture_close(&fixture);
}
END_TEST

START_TEST(test_locks_are_shown)
{
    static const struct listed_lease leases[] = {
        {1024, 10000, 9500, 7, 0, (const uint8_t *)"job", 3, (const uint8_t *)"ann", 3},
        {2048, 5000, 5000, .client = (const uint8_t *)"bob", .client_bytes = 3},
        {3072, 5000, 5000}};
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    expect("GET /locks/job", 200, "{\"owner\":null,\"waiting\":[],\"queue\":[]}\n");
    fixture.listed = leases;
    fixture.listed_count = 3;
    expect("GET /locks/job", 200,
           "{\"owner\":{\"lease\":1024,\"fence\":7,\"ttl_s\":10,\"remaining_s\":9.5,"
           "\"client\":\"ann\"},\"waiting\":[{\"lease\":2048,\"client\":\"bob\"},{\"lease\":3072}],"
           "\"queue\":[2048,3072]}\n");
    ck_assert(fixture.last_lease_list.count_max == 1 && fixture.last_lease_list.prefix_bytes == 3);
    expect("GET /locks/jo", 200, "{\"owner\":null,\"waiting\":[],\"queue\":[]}\n");
    fixture_close(&fixture);
}
END_TEST

START_TEST(test_locks_refuse_what_is_wrong)
{
    static const char *const cases[][2] = {
        {"POST /locks/", "the name of a lock must have 1 to 255 bytes"},
        {"POST /locks/a", "ttl: must be a duration"},
        {"POST /locks/a?ttl=10s&wait=2h", "wait: must be a duration up to 1h"},
        {"POST /locks/a?ttl=10s&lease=5", "unknown query parameter 'lease'"},
        {"POST /locks/a?ttl=10s&client=%0a", "client: must be a text of at most 255 bytes"},
        {"POST /locks/a?ttl=10s&client=%ff", "client: must be a text of at most 255 bytes"},
        {"POST /locks/a?ttl=10s&client=%7f", "client: must be a text of at most 255 bytes"},
        {"DELETE /locks/a?lease=5&client=a", "unknown query parameter 'client'"},
        {"DELETE /locks/a", "lease: must be the lease that POST has returned"},
        {"DELETE /locks/a?lease=x", "lease: must be"},
    };
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    for (unsigned i = 0; i < sizeof(cases) / sizeof(*cases); i++)
        expect(cases[i][0], 400, cases[i][1]);
    ck_assert_uint_eq(fixture.calls, 0);
    fixture_close(&fixture);
}
END_TEST

/* ---- waiting ---- */

static struct bus_route wait_route;
static unsigned wait_calls;

static void keep_wait(struct fixture *called, struct bus_request *request)
{
    struct message_list leases;
    struct lock_lease lease;
    (void)called;
    if (request->type != PROTO_LOCK_WAIT)
        return;
    ck_assert_int_eq(lock_wait_decode(&request->body, &leases), 0);
    ck_assert(lock_wait_next(&leases, &lease));
    ck_assert_uint_eq(lease.id, 5);
    wait_route = request->route;
    wait_calls++;
}

static void answer_wait(void)
{
    struct buffer body = {0};
    lock_wait_begin(&body);
    lock_wait_add(&body, &(struct lock_lease){5});
    bus_reply(&wait_route, PROTO_LOCK_WAIT_OK, &body);
    buffer_free(&body);
}

static int send_acquire(const char *parameters, const char *header)
{
    char request[200];
    snprintf(request, sizeof(request), "POST /locks/job?%s HTTP/1.1\r\nHost: localhost\r\n%s\r\n",
             parameters, header);
    return fixture_begin(&fixture, request);
}

/* Another client has the lock. Returns the connection of the client that waits. */
static int begin_waiting(const char *parameters)
{
    static struct command_result waiting = {
        .status = PROTO_STATUS_OK, .revision = 5, .existed = true};
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    fixture.result = &waiting;
    fixture.on_storaged = keep_wait;
    wait_calls = 0;
    int fd = send_acquire(parameters, "");
    while (!wait_calls)
        fixture_turn(&fixture, 1);
    return fd;
}

static void expect_answer(int fd, const char *first, const char *second)
{
    char text[2048] = "";
    while (recv(fd, text, sizeof(text) - 1, 0) < 0)
        fixture_turn(&fixture, 1);
    ck_assert_msg(strstr(text, first) && strstr(text, second), "%s", text);
    close(fd);
}

/* The leader gets this LEASE for the lease of the client. */
static void expect_use(enum lease_action action)
{
    uint16_t type = action == LEASE_RENEW ? PROTO_RENEW : PROTO_LEASE;
    while (fixture.last_type != type || fixture.last_lease.action != action)
        fixture_turn(&fixture, 1);
    ck_assert_uint_eq(fixture.last_lease.id, 5);
}

/* It is repeated until the lease is gone. */
static void expect_end(enum lease_action action)
{
    expect_use(action);
    unsigned calls = fixture.calls;
    while (fixture.calls < calls + 2)
        fixture_turn(&fixture, 1);
    fixture.status = PROTO_STATUS_NOT_FOUND;
    while (fixture.calls < calls + 3)
        fixture_turn(&fixture, 1);
    fixture_turn(&fixture, 3 * HTTPD_LOCK_RETRY_MS);
    ck_assert_uint_eq(fixture.calls, calls + 3);
    ck_assert_int_eq(fixture.last_lease.action, action);
}

START_TEST(test_locks_wait_again_after_a_refusal)
{
    int fd = begin_waiting("ttl=1h&wait=1h");
    bus_refuse(&wait_route, PROTO_STATUS_DAMAGED, "no");
    while (wait_calls < 2)
        fixture_turn(&fixture, 1);
    fixture.lease.fence = 9;
    answer_wait();
    expect_answer(fd, "HTTP/1.1 200", "\"fence\":9");
    fixture_close(&fixture);
}
END_TEST

START_TEST(test_locks_are_given_by_the_leader)
{
    int fd = begin_waiting("ttl=600s&wait=30s");
    ck_assert_uint_eq(fixture.calls, 1);
    fixture.lease.fence = 88;
    answer_wait();
    expect_answer(fd, "200 OK", "{\"fence\":88,\"lease\":5}\n");
    fixture_turn(&fixture, 50);
    ck_assert_int_eq(fixture.last_lease.action, LEASE_RENEW); /* it does not end */
    fixture_close(&fixture);
}
END_TEST

/* storaged may be that of a follower, whose answer may be outdated. */
START_TEST(test_locks_renew_the_lease_of_a_waiting_client)
{
    int fd = begin_waiting("ttl=1s&wait=30s");
    answer_wait();
    expect_use(LEASE_RENEW);
    fixture_turn(&fixture, 50);
    ck_assert_uint_eq(wait_calls, 1); /* storaged is not asked again and again */
    fixture.lease.fence = 88;
    expect_answer(fd, "200 OK", "{\"fence\":88,\"lease\":5}\n");
    fixture_close(&fixture);
}
END_TEST

START_TEST(test_locks_tell_clients_whose_lease_has_expired)
{
    int fd = begin_waiting("ttl=600s&wait=30s");
    fixture.status = PROTO_STATUS_NOT_FOUND;
    answer_wait();
    expect_answer(fd, "410", "the lease 5 of this request has expired");
    fixture_close(&fixture);
}
END_TEST

START_TEST(test_locks_end_with_the_time_of_the_client)
{
    expect_answer(begin_waiting("ttl=1s&wait=100ms"), "409", "another client still has the lock");
    expect_end(LEASE_END);
    fixture_close(&fixture);
}
END_TEST

START_TEST(test_locks_are_not_given_to_disconnected_clients)
{
    close(begin_waiting("ttl=600s&wait=30s"));
    fixture.lease.fence = 88;
    answer_wait();
    expect_end(LEASE_END);
    fixture_close(&fixture);
}
END_TEST

START_TEST(test_locks_that_are_free_are_not_given_to_disconnected_clients)
{
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    fixture.result = &(struct command_result){.status = PROTO_STATUS_OK, .revision = 5};
    fixture.lease.fence = 77;
    fixture.on_storaged = keep_wait;
    wait_calls = 0;
    int fd = send_acquire("ttl=600s&wait=30s", "");
    while (!fixture.last_command.length)
        loop_turn(fixture.front.loop, 1);
    shutdown(fd, SHUT_WR);
    /* If the end of the connection and the result arrive in one turn, the lease ends without a wait. */
    for (char byte; !wait_calls && fixture.last_type != PROTO_LEASE; fixture_turn(&fixture, 1))
        ck_assert_msg(recv(fd, &byte, 1, 0) <= 0, "the client gets the lock");
    if (wait_calls)
        answer_wait();
    expect_end(LEASE_END);
    close(fd);
    fixture_close(&fixture);
}
END_TEST

/* A client that is killed may end its connection with RST. */
START_TEST(test_locks_notice_disconnected_clients)
{
    struct linger at_once = {.l_onoff = 1};
    int fd = begin_waiting("ttl=1s&wait=30s");
    ck_assert_int_eq(setsockopt(fd, SOL_SOCKET, SO_LINGER, &at_once, sizeof(at_once)), 0);
    close(fd);
    expect_end(LEASE_END);
    fixture_close(&fixture);
}
END_TEST

START_TEST(test_locks_end_with_the_node)
{
    int fd = begin_waiting("ttl=1s&wait=30s");
    front_drain(&fixture.front);
    answer_wait(); /* too late */
    expect_answer(fd, "503", "the node is shutting down");
    expect_use(LEASE_END);
    fixture_close(&fixture);
}
END_TEST

/* ---- with an Idempotency-Key ---- */

#define KEY "Idempotency-Key: k\r\n"

/* raftd answers with the result of an entry that is older than 77, the one of this request. */
static void open_repeated(struct buffer *result, uint64_t index, bool existed)
{
    struct command_result acquired = {.status = PROTO_STATUS_OK, .revision = 5, .existed = existed};
    struct buffer inner = {0};
    command_result_encode(&inner, &acquired);
    once_result_encode(result, &(struct once_result){.status = PROTO_STATUS_OK,
                                                     .index = index,
                                                     .result = inner.bytes,
                                                     .result_bytes = inner.length});
    buffer_free(&inner);
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    fixture.txn_result = result;
    fixture.on_storaged = keep_wait;
}

/* The first request got the lock, but its answer was lost. The lock may have expired since then. */
START_TEST(test_locks_confirm_the_owner_if_the_request_is_repeated)
{
    struct buffer result = {0};
    open_repeated(&result, 70, false);
    fixture.lease.fence = 70;
    expect_answer(send_acquire("ttl=10s", KEY), "200 OK", "{\"fence\":70,\"lease\":5}\n");
    ck_assert_int_eq(fixture.last_lease.action, LEASE_RENEW);
    buffer_free(&result);
    fixture_close(&fixture);
    open_repeated(&result, 77, false);
    expect_answer(send_acquire("ttl=10s", KEY), "200 OK", "{\"fence\":77,\"lease\":5}\n");
    ck_assert_int_eq(fixture.last_type, PROTO_PROPOSE_SINCE); /* this is the first request */
    buffer_free(&result);
    fixture_close(&fixture);
}
END_TEST

/* The leader takes longer to confirm the owner than the client wants to wait for the lock. */
START_TEST(test_locks_are_not_denied_to_their_owner)
{
    static const struct {
        uint64_t fence;
        const char *status, *body;
    } rows[] = {{70, "200 OK", "\"fence\":70"}, {0, "409", "another client still has the lock"}};
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        struct buffer result = {0};
        open_repeated(&result, 70, !rows[i].fence);
        int fd = send_acquire("ttl=10s&wait=1ms", KEY);
        while (fixture.last_type != PROTO_PROPOSE_SINCE)
            fixture_turn(&fixture, 0);
        fixture.status = PROTO_STATUS_UNAVAILABLE;
        expect_use(LEASE_RENEW);
        fixture_turn(&fixture, 2);
        fixture.status = PROTO_STATUS_OK;
        fixture.lease.fence = rows[i].fence;
        expect_answer(fd, rows[i].status, rows[i].body);
        buffer_free(&result);
        fixture_close(&fixture);
    }
}
END_TEST

/* The client may own the lock, so it must neither get 409 nor lose its lease. */
START_TEST(test_locks_leave_the_owner_open_without_a_leader)
{
    struct buffer result = {0};
    open_repeated(&result, 70, false);
    int fd = send_acquire("ttl=60s&wait=1ms", KEY);
    while (fixture.last_type != PROTO_PROPOSE_SINCE)
        fixture_turn(&fixture, 0);
    fixture.status = PROTO_STATUS_UNAVAILABLE;
    expect_use(LEASE_RENEW);
    fixture_turn(&fixture, 2);
    clock_advance_us(1000 * LIMIT_WRITE_MS_MAX);
    expect_answer(fd, "503", "try again");
    fixture_turn(&fixture, 2);
    ck_assert_int_eq(fixture.last_lease.action, LEASE_RENEW);
    buffer_free(&result);
    fixture_close(&fixture);
}
END_TEST

START_TEST(test_locks_keep_the_position_of_clients_that_can_return)
{
    struct buffer result = {0};
    open_repeated(&result, 77, true);
    int fd = send_acquire("ttl=1s&wait=30s", KEY);
    expect_use(LEASE_RENEW);
    close(fd);
    fixture_turn(&fixture, 1000);
    ck_assert_int_eq(fixture.last_lease.action, LEASE_RENEW);
    expect_answer(send_acquire("ttl=10s&wait=100ms", KEY), "409",
                  "another client still has the lock");
    expect_use(LEASE_LEAVE);
    buffer_free(&result);
    fixture_close(&fixture);
}
END_TEST

/* The lock passes to the lease as its time ends, or the leader does not say. */
START_TEST(test_locks_are_denied_only_after_the_lease_has_left)
{
    static const struct {
        uint8_t leader;
        uint64_t fence;
        const char *status, *body;
    } rows[] = {{PROTO_STATUS_OK, 88, "200 OK", "\"fence\":88"},
                {PROTO_STATUS_NOT_FOUND, 0, "409", "another client still has the lock"},
                {PROTO_STATUS_UNAVAILABLE, 0, "409", "another client still has the lock"}};
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        struct buffer result = {0};
        open_repeated(&result, 77, true);
        int fd = send_acquire("ttl=600s&wait=100ms", KEY);
        while (fixture.last_type != PROTO_PROPOSE_SINCE)
            fixture_turn(&fixture, 0);
        fixture.status = PROTO_STATUS_UNAVAILABLE;
        expect_use(LEASE_LEAVE);
        fixture.status = rows[i].leader;
        fixture.lease.fence = rows[i].fence;
        expect_answer(fd, rows[i].status, rows[i].body);
        ck_assert_int_eq(fixture.last_lease.action, rows[i].fence ? LEASE_RENEW : LEASE_LEAVE);
        buffer_free(&result);
        fixture_close(&fixture);
    }
}
END_TEST

START_TEST(test_locks_do_not_begin_to_wait_while_the_node_ends)
{
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    fixture.result =
        &(struct command_result){.status = PROTO_STATUS_OK, .revision = 5, .existed = true};
    int fd = fixture_send(&fixture,
                          "POST /locks/job?ttl=1s&wait=30s HTTP/1.1\r\nHost: localhost\r\n\r\n");
    front_drain(&fixture.front); /* before the result arrives */
    expect_answer(fd, "503", "the node is shutting down");
    expect_use(LEASE_END);
    fixture_close(&fixture);
}
END_TEST

UNIT_MAIN("locks", test_locks_are_acquired_and_released, test_locks_refuse_what_is_wrong,
          test_locks_name_their_client, test_locks_with_a_key_are_the_same_without_the_text,
          test_locks_are_shown, test_locks_are_given_by_the_leader,
          test_locks_wait_again_after_a_refusal, test_locks_renew_the_lease_of_a_waiting_client,
          test_locks_tell_clients_whose_lease_has_expired,
          test_locks_end_with_the_time_of_the_client,
          test_locks_are_not_given_to_disconnected_clients,
          test_locks_that_are_free_are_not_given_to_disconnected_clients,
          test_locks_notice_disconnected_clients, test_locks_end_with_the_node,
          test_locks_confirm_the_owner_if_the_request_is_repeated,
          test_locks_are_not_denied_to_their_owner,
          test_locks_leave_the_owner_open_without_a_leader,
          test_locks_keep_the_position_of_clients_that_can_return,
          test_locks_are_denied_only_after_the_lease_has_left,
          test_locks_do_not_begin_to_wait_while_the_node_ends)
