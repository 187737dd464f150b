/* GET /backup, with a storaged that the tests play. */
#include "tests/unit/httpd/fixture.h"

#include "tests/unit/unit.h"

#include "common/clock.h"
#include "proto/reads/backup.h"
#include "proto/reads/read.h"
#include "tests/unit/injected_clock.h"

#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

static struct fixture fixture;

/* storaged: a backup of three parts. */
static struct {
    bool hangs;   /* it does not answer after the first part */
    bool is_late; /* nor the first one, whose route is kept */
    struct bus_route route;
    unsigned parts, closes;
    uint64_t part_us;     /* how long a part takes */
    uint64_t applied;     /* the highest index for which a READ has waited */
    uint64_t opened_at;   /* `applied` when the view was opened */
    uint16_t read_status; /* OK: the key is missing */
} store;

static void answer_read(struct bus_request *request)
{
    struct read_head head;
    struct message_list keys;
    ck_assert_int_eq(read_decode(&request->body, &head, &keys), 0);
    if (store.applied < head.index_min)
        store.applied = head.index_min;
    read_ok_begin(&fixture.reply, &(struct read_ok_head){.applied_index = store.applied});
    read_ok_add(&fixture.reply,
                &(struct read_record){.status = store.read_status ?: PROTO_STATUS_NOT_FOUND});
    bus_reply(&request->route, PROTO_READ_OK, &fixture.reply);
}

static void play_storaged(struct fixture *which, struct bus_request *request)
{
    static const char *const texts[] = {"one,", "two,", "three"};
    struct backup_request wanted;
    (void)which;
    if (request->type == PROTO_READ)
        answer_read(request);
    if (request->type == PROTO_BACKUP_CLOSE) {
        store.closes++;
        bus_reply(&request->route, PROTO_BACKUP_CLOSED, NULL);
    }
    if (request->type != PROTO_BACKUP)
        return;
    ck_assert_int_eq(backup_decode(&request->body, &wanted), 0);
    ck_assert_uint_eq(wanted.view, wanted.part ? 77 : 0);
    ck_assert_uint_eq(wanted.part, store.parts++);
    if (!wanted.part)
        store.opened_at = store.applied;
    backup_part_encode(&fixture.reply,
                       &(struct backup_part){.status = PROTO_STATUS_OK,
                                             .is_last = wanted.part == 2,
                                             .view = 77,
                                             .part = (const uint8_t *)texts[wanted.part],
                                             .part_bytes = strlen(texts[wanted.part])});
    store.route = request->route;
    clock_advance_us(store.part_us);
    if (!store.is_late && (!wanted.part || !store.hangs))
        bus_reply(&request->route, PROTO_BACKUP_PART, &fixture.reply);
}

static void open_fixture(bool hangs)
{
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    memset(&store, 0, sizeof(store));
    store.hangs = hangs;
    fixture.on_storaged = play_storaged;
}

static void wait_until(const unsigned *counter, unsigned count)
{
    for (uint64_t until_ms = clock_monotonic_ms() + TIMING_PATIENCE_MS; *counter < count;
         fixture_turn(&fixture, 1))
        ck_assert_uint_lt(clock_monotonic_ms(), until_ms);
}

START_TEST(test_backups_consist_of_all_parts)
{
    open_fixture(false);
    struct fixture_answer answer = fixture_do(&fixture, "GET /backup", NULL, NULL);
    ck_assert_int_eq(answer.status, 200);
    ck_assert_msg(strstr(answer.body, "one,") && strstr(answer.body, "two,") &&
                      strstr(answer.body, "three\r\n0\r\n\r\n"),
                  "%s", answer.body);
    fixture_answer_free(&answer);
    ck_assert_uint_eq(store.closes, 0); /* it was read to its end */
    fixture_close(&fixture);
}
END_TEST

static void expect_backup(bool is_stale, int status)
{
    store.parts = 0;
    struct fixture_answer answer =
        fixture_do(&fixture, is_stale ? "GET /backup?stale=true" : "GET /backup", NULL, NULL);
    ck_assert_int_eq(answer.status, status);
    ck_assert_int_eq(fixture_has_line(&answer, "X-Conure-Stale: true"), is_stale);
    ck_assert_int_eq(store.parts > 0, status == 200);
    fixture_answer_free(&answer);
}

START_TEST(test_backups_catch_up_unless_a_stale_one_is_wanted)
{
    open_fixture(false);
    fixture.index = 4711;
    expect_backup(false, 200);
    ck_assert_uint_eq(store.opened_at, 4711);
    fixture.status = PROTO_STATUS_UNAVAILABLE;
    expect_backup(false, 503);
    expect_backup(true, 200);
    fixture_follow(&fixture, "http://127.0.0.1:1");
    expect_backup(false, 307);
    expect_backup(true, 200);
    fixture_close(&fixture);
}
END_TEST

/* The client needs a token from then on. */
START_TEST(test_backups_end_when_the_client_may_not_read_any_more)
{
    static const struct token token = {.id = "a"};
    char answer[4096] = "";
    open_fixture(true);
    int fd = fixture_begin(&fixture, "GET /backup HTTP/1.1\r\nHost: localhost\r\n\r\n");
    wait_until(&store.parts, 2);
    fixture_set_tokens(&fixture, &token, 1);
    size_t length = 0;
    uint64_t until_ms = clock_monotonic_ms() + TIMING_PATIENCE_MS;
    for (ssize_t got = -1; got; length += got > 0 ? (size_t)got : 0) {
        ck_assert_uint_lt(clock_monotonic_ms(), until_ms);
        fixture_turn(&fixture, 1);
        got = recv(fd, answer + length, sizeof(answer) - 1 - length, MSG_DONTWAIT);
    }
    ck_assert_msg(strstr(answer, "one,") && !strstr(answer, "\r\n0\r\n"), "%s", answer);
    close(fd);
    fixture_close(&fixture);
}
END_TEST

/* HEAD needs no further part. */
START_TEST(test_backups_close_the_view_when_the_client_has_its_answer)
{
    open_fixture(false);
    struct fixture_answer answer = fixture_do(&fixture, "HEAD /backup", NULL, NULL);
    ck_assert_int_eq(answer.status, 200);
    fixture_answer_free(&answer);
    wait_until(&store.closes, 1);
    ck_assert_uint_eq(store.parts, 1);
    fixture_close(&fixture);
}
END_TEST

START_TEST(test_backups_close_a_view_that_was_opened_too_late)
{
    char answer[4096] = "";
    open_fixture(false);
    store.is_late = true;
    int fd = fixture_begin(&fixture, "GET /backup HTTP/1.1\r\nHost: localhost\r\n\r\n");
    wait_until(&store.parts, 1);
    clock_advance_us((uint64_t)HTTPD_BACKUP_PART_MS_MAX * 1000);
    WAIT_UNTIL(recv(fd, answer, sizeof(answer) - 1, MSG_DONTWAIT) > 0, fixture_turn(&fixture, 1));
    ck_assert_msg(strstr(answer, " 503 "), "%s", answer);
    backup_part_encode(&fixture.reply, &(struct backup_part){.view = 77});
    bus_reply(&store.route, PROTO_BACKUP_PART, &fixture.reply);
    wait_until(&store.closes, 1);
    close(fd);
    fixture_close(&fixture);
}
END_TEST

/* While a write is pending, the next part is due so long after the one before was requested. */
static void check_pace(uint64_t part_us, uint64_t due_us)
{
    open_fixture(false);
    fixture.silent = true;
    int writer =
        fixture_send(&fixture, "PUT /kv?key=k&value=v HTTP/1.1\r\nHost: localhost\r\n\r\n");
    fixture.silent = false;
    clock_stop_after_ms(0);
    clock_advance_us(1000 - clock_monotonic_us() % 1000);
    store.part_us = part_us;
    int reader = fixture_begin(&fixture, "GET /backup HTTP/1.1\r\nHost: localhost\r\n\r\n");
    WAIT_UNTIL(recv(reader, &(char){0}, 1, MSG_DONTWAIT) > 0, loop_turn(fixture.front.loop, 1));
    clock_advance_us(due_us - part_us - 1);
    for (unsigned i = 0; i < 20; i++)
        loop_turn(fixture.front.loop, 0);
    ck_assert_uint_eq(store.parts, 1);
    clock_advance_us(1);
    WAIT_UNTIL(store.parts == 2, loop_turn(fixture.front.loop, 1));
    clock_resume();
    fixture_end_raftd(&fixture); /* the write is answered: unknown */
    (void)close(reader);
    (void)close(writer);
    fixture_close(&fixture);
}

START_TEST(test_backups_yield_to_writes_by_the_duration_of_a_part)
{
    check_pace(500, 500ULL * HTTPD_BACKUP_PACE_FACTOR);
    check_pace(2000, 2000ULL * HTTPD_BACKUP_PACE_FACTOR);
    check_pace(7000, 1000ULL * HTTPD_BACKUP_PACE_MS);
}
END_TEST

UNIT_MAIN("backups", test_backups_yield_to_writes_by_the_duration_of_a_part,
          test_backups_close_a_view_that_was_opened_too_late, test_backups_consist_of_all_parts,
          test_backups_catch_up_unless_a_stale_one_is_wanted,
          test_backups_close_the_view_when_the_client_has_its_answer,
          test_backups_end_when_the_client_may_not_read_any_more)
