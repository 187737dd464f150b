/* Writes declare their work, and are repeated with a higher limit (proto/commands/work.h). */
#include "tests/unit/httpd/fixture.h"

#include "httpd/backend/writes/writes.h"
#include "tests/unit/unit.h"

#include "proto/commands/work.h"
#include "tests/support/lib/timing.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define FIRST (1u << 14) /* the limit of a write that is alone */
#define PUT "{\"put\":{\"key\":\"a\",\"value\":\"b\"}}"

static struct fixture fixture;
static const struct command_result done, again = {.status = PROTO_STATUS_AGAIN};
static uint32_t limits[8];
static unsigned limits_count;

static uint32_t last_limit(void)
{
    return fixture.last_envelope.work_limit;
}

static void note_limit(struct fixture *unused)
{
    (void)unused;
    ck_assert_uint_lt(limits_count, sizeof(limits) / sizeof(*limits));
    limits[limits_count++] = last_limit();
}

static void begin(void)
{
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    fixture.result = &done;
    limits_count = 0;
}

static int status_of(const char *request, const char *body)
{
    struct fixture_answer answer = fixture_do(&fixture, request, NULL, body);
    int status = answer.status;
    fixture_answer_free(&answer);
    return status;
}

/* A large value takes another path (writes_place_body). */
START_TEST(test_author_is_sent)
{
    static char large[HTTPD_BODY_COPY_BYTES_MAX + 2];
    memset(large, 'v', sizeof(large) - 1);
    begin();
    for (unsigned is_large = 0; is_large < 2; is_large++) {
        ck_assert_int_lt(status_of("PUT /kv/a", is_large ? large : "b"), 300);
        ck_assert_str_eq(fixture.last_author, "anonymous");
        ck_assert_uint_eq(fixture.last_type, PROTO_PROPOSE_SINCE);
        ck_assert(fixture.last_is_optional);
    }
    fixture_close(&fixture);
}
END_TEST

/* The leader would refuse the author until it has raised the version of the old data. */
START_TEST(test_write_waits_for_the_upgrade_of_old_data)
{
    begin();
    fixture_require_version(&fixture, COMMAND_WITH_AUTHOR_SINCE - 1);
    int fd = fixture_begin(&fixture, "DELETE /kv/a HTTP/1.1\r\nHost: localhost\r\n\r\n");
    while (!writes_are_pending(fixture.front.writes) && !fixture.calls)
        fixture_turn(&fixture, 1);
    ck_assert_uint_eq(fixture.calls, 0);
    fixture_require_version(&fixture, MESSAGES_VERSION_MIN);
    while (!fixture.calls)
        fixture_turn(&fixture, 1);
    ck_assert_str_eq(fixture.last_author, "anonymous");
    close(fd);
    fixture_close(&fixture);
}
END_TEST

START_TEST(test_work_is_declared)
{
    static const struct {
        const char *request, *body;
        uint32_t limit;
    } rows[] = {
        {"PUT /kv/a", "b", 0},
        {"PUT /kv/a?lease=5", "b", 0},
        {"POST /txn", "{\"then\":[" PUT "," PUT "," PUT "," PUT "]}", 0},
        {"POST /txn", "{\"then\":[" PUT "," PUT "," PUT "],\"else\":[" PUT "," PUT "]}", 40},
        {"POST /txn", "{\"then\":[{\"get\":{\"key\":\"a\"}}]}", 8 + FIRST},
        {"DELETE /kv?prefix=a", NULL, FIRST},
        {"DELETE /leases/5", NULL, FIRST},
        {"DELETE /locks/a?lease=5", NULL, FIRST},
    };
    begin();
    for (unsigned i = 0; i < sizeof(rows) / sizeof(*rows); i++) {
        unsigned calls = fixture.calls;
        (void)status_of(rows[i].request, rows[i].body);
        ck_assert_uint_eq(fixture.calls, calls + 1);
        ck_assert_msg(last_limit() == rows[i].limit, "row %u: %u", i, last_limit());
    }
    fixture_close(&fixture);
}
END_TEST

/* The transaction is encoded again, so its body must still exist. */
START_TEST(test_work_limit_rises_until_the_highest)
{
    begin();
    fixture.result = &again;
    fixture.then = note_limit;
    ck_assert_int_eq(status_of("POST /txn", "{\"then\":[{\"get\":{\"key\":\"needle\"}}]}"), 413);
    ck_assert_uint_eq(limits_count, 3);
    ck_assert_uint_eq(limits[1], 16 * limits[0]);
    ck_assert_uint_eq(limits[2], WORK_MAX);
    ck_assert(memmem(fixture.last_command.bytes, fixture.last_command.length, "needle", 6));
    fixture_close(&fixture);
}
END_TEST

static void accept_the_third(struct fixture *unused)
{
    note_limit(unused);
    fixture.status = limits_count < 2 ? PROTO_STATUS_BUSY : PROTO_STATUS_OK;
}

START_TEST(test_work_waits_for_a_busy_leader)
{
    begin();
    fixture.status = PROTO_STATUS_BUSY;
    ck_assert_int_eq(status_of("PUT /kv/a", "b"), 503);
    fixture.then = accept_the_third;
    ck_assert_int_eq(status_of("DELETE /leases/5", NULL), 200);
    ck_assert_uint_eq(limits_count, 3);
    ck_assert_uint_eq(limits[2], limits[0]);
    fixture_close(&fixture);
}
END_TEST

START_TEST(test_refused_work_is_not_repeated_just_before_its_timeout)
{
    begin();
    fixture.front.write_ms_max = HTTPD_ATTEMPT_MS_MIN;
    fixture.status = PROTO_STATUS_BUSY;
    ck_assert_int_eq(status_of("DELETE /leases/5", nullptr), 503);
    ck_assert_uint_eq(fixture.calls, 1);
    fixture_close(&fixture);
}
END_TEST

/* The second one waits for the first, and would take as long. */
START_TEST(test_work_is_not_sent_just_before_its_timeout)
{
    static const char request[] = "DELETE /leases/5 HTTP/1.1\r\nHost: localhost\r\n\r\n";
    struct buffer result = {0};
    char response[16] = "";
    begin();
    fixture.status = PROTO_STATUS_BUSY;
    int first = fixture_send(&fixture, request);
    unsigned calls = fixture.calls;
    fixture.silent = true;
    WAIT_UNTIL(fixture.calls > calls, fixture_turn(&fixture, 1));
    struct bus_route held = fixture.last_route;
    fixture.silent = false;
    int second = fixture_send(&fixture, request);
    fixture_turn(&fixture, LIMIT_WRITE_MS_MAX / 2 + 10);
    calls = fixture.calls;
    result_begin(&result, NULL);
    result_add(&result, &(struct result_record){.status = PROTO_STATUS_UNKNOWN});
    bus_reply(&held, PROTO_RESULT, &result);
    WAIT_UNTIL(recv(second, response, sizeof(response) - 1, MSG_DONTWAIT) > 0,
               fixture_turn(&fixture, 1));
    ck_assert_msg(strstr(response, " 503"), "%s", response);
    ck_assert_uint_eq(fixture.calls, calls);
    buffer_free(&result);
    close(first);
    close(second);
    fixture_close(&fixture);
}
END_TEST

UNIT_MAIN("work", test_write_waits_for_the_upgrade_of_old_data, test_author_is_sent,
          test_work_is_not_sent_just_before_its_timeout,
          test_refused_work_is_not_repeated_just_before_its_timeout, test_work_is_declared,
          test_work_limit_rises_until_the_highest, test_work_waits_for_a_busy_leader)
