/* Linearizable reads, with and without reading ahead (reads.c), and connections that end while
 * their request waits. */
#include "tests/unit/httpd/fixture.h"

#include "tests/support/lib/timing.h"
#include "tests/unit/unit.h"

#include "httpd/backend/auth/access.h"
#include "httpd/backend/daemons/upstreams.h"
#include "httpd/http/limits.h"
#include "proto/reads/read.h"

#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define TURNS_MS_MAX 20000u
#define ROUNDS 200u
#define CROWD 550u

static struct fixture fixture;
static uint64_t applied, index_min_last;
static unsigned reads_count, keys_count;
static bool holds;    /* storaged does not answer yet */
static bool is_large; /* the value */
static struct bus_route held;
static char initial; /* of the first key */

/* Answers as storaged: the value of every key is `initial` and the applied index. */
static void answer_read(const struct bus_route *route)
{
    struct buffer reply = {0};
    char value[24];
    int length = snprintf(value, sizeof(value), "%ct %llu", initial, (unsigned long long)applied);
    struct read_record record = {.status = PROTO_STATUS_OK,
                                 .revision = 1,
                                 .value = (const uint8_t *)value,
                                 .value_bytes = (size_t)length};
    static const uint8_t large[2 * HTTPD_RESPONSE_SMALL_BYTES] = "large";
    if (is_large) {
        record.value = large;
        record.value_bytes = sizeof(large);
    }
    read_ok_begin(&reply, &(struct read_ok_head){applied});
    for (unsigned i = 0; i < keys_count; i++)
        read_ok_add(&reply, &record);
    bus_reply(route, PROTO_READ_OK, &reply);
    buffer_free(&reply);
}

static void on_storaged(struct fixture *context, struct bus_request *request)
{
    struct message_list list;
    struct read_head head;
    struct read_key key;
    (void)context;
    if (request->type != PROTO_READ)
        return;
    ck_assert_int_eq(read_decode(&request->body, &head, &list), 0);
    index_min_last = head.index_min;
    reads_count++;
    keys_count = list.left;
    ck_assert(read_next(&list, &key));
    initial = (char)key.key[0];
    if (index_min_last > applied)
        applied = index_min_last; /* storaged waits until then */
    held = request->route;
    if (!holds)
        answer_read(&held);
}

static void open_fixture(uint64_t index)
{
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    fixture.status = PROTO_STATUS_OK;
    fixture.on_storaged = on_storaged;
    fixture.index = applied = index;
}

static void expect(const char *body)
{
    struct fixture_answer answer = fixture_do(&fixture, "GET /kv/a", NULL, NULL);
    ck_assert_msg(answer.status == 200 && !strcmp(answer.body, body), "%s", answer.text);
    fixture_answer_free(&answer);
}

static void expect_on(int fd, const char *body)
{
    char text[1024] = "";
    for (unsigned i = 0; i < TURNS_MS_MAX && !text[0]; i++) {
        fixture_turn(&fixture, 1);
        (void)!recv(fd, text, sizeof(text) - 1, 0);
    }
    ck_assert_msg(strstr(text, "200 OK") && strstr(text, body), "%s", text);
    close(fd);
}

/* Ends the connection with a reset. */
static void reset_connection(int fd)
{
    struct linger linger = {.l_onoff = 1};
    ck_assert_int_eq(setsockopt(fd, SOL_SOCKET, SO_LINGER, &linger, sizeof(linger)), 0);
    close(fd);
    fixture_turn(&fixture, 20);
}

START_TEST(test_reads_ahead_count_if_the_index_was_applied)
{
    open_fixture(5);
    expect("at 5"); /* the first one is not read ahead */
    ck_assert_uint_eq(index_min_last, 5);
    ck_assert_uint_eq(reads_count, 1);
    applied = 7;
    expect("at 7"); /* read ahead, at a later index than necessary */
    ck_assert_uint_eq(reads_count, 2);
    ck_assert_uint_eq(index_min_last, 0);
    fixture_close(&fixture);
}
END_TEST

static void answer_for_two_keys(struct fixture *context, struct bus_request *request)
{
    (void)context;
    keys_count = 2;
    if (request->type == PROTO_READ)
        answer_read(&request->route);
}

START_TEST(test_reads_refuse_the_reply_to_a_larger_batch)
{
    open_fixture(5);
    fixture.on_storaged = answer_for_two_keys;
    struct fixture_answer answer = fixture_do(&fixture, "GET /kv/a", NULL, NULL);
    ck_assert_msg(answer.status == 503, "%s", answer.text);
    fixture_answer_free(&answer);
    fixture_close(&fixture);
}
END_TEST

START_TEST(test_reads_ahead_of_an_older_state_are_read_again)
{
    open_fixture(5);
    expect("at 5");
    fixture.index = 9; /* committed and acknowledged, not yet applied */
    expect("at 9");
    ck_assert_uint_eq(reads_count, 3);
    ck_assert_uint_eq(index_min_last, 9);
    for (fixture.index = 10; fixture.index < 13;
         fixture.index++) { /* another node continues to write */
        expect(fixture.index == 10 ? "at 10" : fixture.index == 11 ? "at 11" : "at 12");
        ck_assert_uint_eq(index_min_last, fixture.index);
    }
    ck_assert_uint_eq(reads_count, 6); /* one READ each */
    fixture.index = 12;
    expect("at 12");
    ck_assert_uint_eq(index_min_last, 12);
    expect("at 12"); /* nothing was written since the last one */
    ck_assert_uint_eq(index_min_last, 0);
    ck_assert_uint_eq(reads_count, 8);
    fixture_close(&fixture);
}
END_TEST

/* The node was added to another cluster, where the indexes are lower. */
START_TEST(test_reads_wait_for_no_index_of_another_cluster)
{
    open_fixture(27);
    expect("at 27");
    fixture_follow(&fixture, "http://10.0.0.1:8081");
    struct fixture_answer answer = fixture_do(&fixture, "GET /kv/a", NULL, NULL);
    ck_assert_int_eq(answer.status, 307);
    fixture_answer_free(&answer);
    fixture.status = PROTO_STATUS_OK;
    fixture.index = applied = 6;
    expect("at 6");
    ck_assert_uint_eq(index_min_last, 6);
    expect("at 6");
    ck_assert_uint_eq(index_min_last, 0);
    fixture_close(&fixture);
}
END_TEST

START_TEST(test_reads_ahead_wait_for_both_answers_in_either_order)
{
    open_fixture(5);
    expect("at 5");
    for (unsigned late = 0; late < 2; late++) {
        fixture.index = 5 + late;
        fixture.silent = true;
        int fd = fixture_send(&fixture, "GET /kv/a HTTP/1.1\r\nHost: localhost\r\n\r\n");
        fixture_turn(&fixture, 20); /* READ_OK has arrived */
        char byte;
        ck_assert_int_lt(recv(fd, &byte, 1, 0), 0);
        fixture_answer_read_index(&fixture);
        fixture.silent = false;
        expect_on(fd, late ? "at 6" : "at 5");
    }
    holds = true;
    unsigned reads = reads_count;
    int fd = fixture_send(&fixture, "GET /kv/a HTTP/1.1\r\nHost: localhost\r\n\r\n");
    while (reads_count == reads)
        fixture_turn(&fixture, 1);
    fixture_turn(&fixture, 20); /* READ_INDEX_OK has arrived */
    answer_read(&held);
    expect_on(fd, "at 6");
    fixture_close(&fixture);
}
END_TEST

/* The first read loses its READ with storaged, and its READ_INDEX is sent to the next raftd. The
 * second one arrives in between. */
START_TEST(test_reads_ahead_get_their_own_values_after_restarts)
{
    open_fixture(5);
    expect("at 5");
    holds = fixture.silent = true;
    unsigned reads = reads_count;
    int first = fixture_send(&fixture, "GET /kv/a HTTP/1.1\r\nHost: localhost\r\n\r\n");
    WAIT_UNTIL(reads_count > reads, fixture_turn(&fixture, 1));
    uint64_t connections = fixture.front.upstreams[UPSTREAM_STORAGED].connections;
    fixture_replace_storaged(&fixture);
    holds = false;
    WAIT_UNTIL(fixture.front.upstreams[UPSTREAM_STORAGED].connections > connections,
               fixture_turn(&fixture, 1));
    fixture_end_raftd(&fixture);
    WAIT_UNTIL(!upstream_is_connected(&fixture.front, UPSTREAM_RAFTD), fixture_turn(&fixture, 1));
    int second = fixture_begin(&fixture, "GET /kv/b HTTP/1.1\r\nHost: localhost\r\n\r\n");
    fixture_turn(&fixture, 20);
    unsigned calls = fixture.calls;
    fixture_start_raftd(&fixture);
    WAIT_UNTIL(fixture.calls > calls, fixture_turn(&fixture, 1));
    fixture_turn(&fixture, 20); /* whatever was read ahead has arrived */
    fixture_answer_read_index(&fixture);
    expect_on(first, "at 5");
    WAIT_UNTIL(fixture.calls > calls + 1, fixture_turn(&fixture, 1));
    fixture_answer_read_index(&fixture);
    expect_on(second, "bt 5");
    fixture_close(&fixture);
}
END_TEST

/* Two clients that ask again after each answer, one a little later than the other. */
START_TEST(test_reads_of_returning_clients_share_a_read_index)
{
    static const char request[] = "GET /kv/a HTTP/1.1\r\nHost: localhost\r\n\r\n";
    int fds[2];
    open_fixture(5);
    for (unsigned i = 0; i < 2; i++)
        fds[i] = fixture_begin(&fixture, request);
    for (unsigned round = 0; round < ROUNDS; round++) {
        char text[1024];
        for (unsigned i = 0; i < 2; i++)
            while (recv(fds[i], text, sizeof(text), 0) <= 0)
                fixture_turn(&fixture, 0);
        for (unsigned i = 0; i < 2; i++) {
            ck_assert_int_eq(write(fds[i], request, sizeof(request) - 1), sizeof(request) - 1);
            fixture_turn(&fixture, 0);
        }
    }
    ck_assert_uint_lt(fixture.calls, ROUNDS * 3 / 2);
    for (unsigned i = 0; i < 2; i++)
        close(fds[i]);
    fixture_close(&fixture);
}
END_TEST

START_TEST(test_reads_ahead_of_a_former_leader_are_not_answered)
{
    open_fixture(5);
    expect("at 5");
    fixture_follow(&fixture, "http://10.0.0.1:8081");
    struct fixture_answer answer = fixture_do(&fixture, "GET /kv/a", NULL, NULL);
    ck_assert_int_eq(answer.status, 307);
    fixture_answer_free(&answer);
    unsigned reads = reads_count;
    answer = fixture_do(&fixture, "GET /kv/a", NULL, NULL);
    ck_assert_int_eq(answer.status, 307);
    fixture_answer_free(&answer);
    ck_assert_uint_eq(reads_count, reads); /* nothing was read ahead */
    fixture_close(&fixture);
}
END_TEST

START_TEST(test_reads_and_writes_end_with_their_connections)
{
    static const char *const requests[] = {
        "GET /kv/a HTTP/1.1\r\nHost: localhost\r\n\r\n",
        "PUT /kv/a HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1\r\n\r\nv",
    };
    open_fixture(5);
    expect("at 5");
    holds = true;
    for (unsigned i = 0; i < 4; i++) {
        fixture.silent = i < 2;
        reset_connection(
            fixture_send(&fixture, requests[i % 2])); /* before all replies have arrived */
        if (fixture.silent && i % 2 == 0)
            fixture_answer_read_index(&fixture);
        if (i % 2 == 0)
            answer_read(&held);
        fixture_turn(&fixture, 20);
    }
    holds = fixture.silent = false;
    expect("at 5");
    fixture_end_raftd(&fixture); /* while calls are in flight */
    fixture_turn(&fixture, 20);
    fixture_close(&fixture);
}
END_TEST

START_TEST(test_reads_and_writes_wait_in_any_number)
{
    int fds[CROWD];
    char text[1024];
    open_fixture(5);
    fixture.silent = true;
    for (unsigned i = 0; i < CROWD; i++) {
        fds[i] = fixture_begin(&fixture, "PUT /kv/a?value=v HTTP/1.1\r\nHost: localhost\r\n\r\n");
        fixture_turn(&fixture, 0);
    }
    fixture_turn(&fixture, 50);
    ck_assert_uint_gt(fixture.calls, 0);
    fixture_end_raftd(&fixture);
    for (unsigned i = 0; i < CROWD; i++) {
        ssize_t got = -1;
        for (unsigned turn = 0; turn < TURNS_MS_MAX && got < 0; turn++) {
            got = recv(fds[i], text, sizeof(text) - 1, 0);
            if (got < 0)
                fixture_turn(&fixture, 1);
        }
        ck_assert_int_gt(got, 0);
        text[got] = '\0';
        ck_assert_msg(strstr(text, "HTTP/1.1 50"), "%s", text);
        close(fds[i]);
    }
    fixture_close(&fixture);
}
END_TEST

START_TEST(test_reads_of_large_values_wait_for_memory_without_a_timeout)
{
    struct share_gauges *now = &share_own()->figures.now;
    open_fixture(5);
    now->response_bytes += HTTPD_RESPONSES_BYTES_MAX; /* of other clients */
    is_large = true;
    int fd = fixture_begin(&fixture, "GET /kv/a HTTP/1.1\r\nHost: localhost\r\n\r\n");
    for (unsigned ms = 0; !now->response_waits; ms++) {
        ck_assert_uint_lt(ms, TURNS_MS_MAX);
        fixture_turn(&fixture, 1);
    }
    const struct budget_share *share = TAILQ_FIRST(&fixture.front.server.budget.waiting);
    ck_assert_uint_eq(TAILQ_FIRST(&share->waiting[BUDGET_CHUNK])->request->timeout.due_ms,
                      UINT64_MAX);
    is_large = false;
    expect("at 5");
    is_large = true;
    now->response_bytes -= HTTPD_RESPONSES_BYTES_MAX;
    expect_on(fd, "large");
    is_large = false;
    fixture_close(&fixture);
}
END_TEST

/* httpd has just started, and does not know yet whether the node is a member. */
START_TEST(test_reads_of_local_state_wait_for_the_first_answer_of_raftd)
{
    struct front *front = &fixture.front;
    fixture_start(&fixture, FOLLOWER_REDIRECT);
    fixture.on_storaged = on_storaged;
    fixture.holds_availability = true;
    applied = 5;
    loop_timer_cancel(front->loop, &front->server.hold_timer); /* a busy machine needs longer */
    int fd = fixture_begin(&fixture, "GET /kv/a?stale=true HTTP/1.1\r\nHost: localhost\r\n\r\n");
    while (!fixture.availability_route.server || !access_version(front))
        fixture_turn(&fixture, 1);
    fixture_turn(&fixture, 20);
    fixture.holds_availability = false;
    fixture_set_leader(&fixture, true);
    expect_on(fd, "at 5");
    fixture_close(&fixture);
}
END_TEST

UNIT_MAIN("reads", test_reads_of_large_values_wait_for_memory_without_a_timeout,
          test_reads_ahead_count_if_the_index_was_applied,
          test_reads_refuse_the_reply_to_a_larger_batch,
          test_reads_ahead_of_an_older_state_are_read_again,
          test_reads_wait_for_no_index_of_another_cluster,
          test_reads_ahead_wait_for_both_answers_in_either_order,
          test_reads_ahead_get_their_own_values_after_restarts,
          test_reads_of_returning_clients_share_a_read_index,
          test_reads_ahead_of_a_former_leader_are_not_answered,
          test_reads_and_writes_end_with_their_connections,
          test_reads_and_writes_wait_in_any_number,
          test_reads_of_local_state_wait_for_the_first_answer_of_raftd)
