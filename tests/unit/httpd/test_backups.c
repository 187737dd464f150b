/* GET /backup, with a storaged that the tests play. */
#include "tests/unit/httpd/fixture.h"

#include "tests/unit/unit.h"

#include "common/clock.h"
#include "proto/reads/backup.h"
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
} store;

static void play_storaged(struct fixture *which, struct bus_request *request)
{
    static const char *const texts[] = {"one,", "two,", "three"};
    struct backup_request wanted;
    (void)which;
    if (request->type == PROTO_BACKUP_CLOSE) {
        store.closes++;
        bus_reply(&request->route, PROTO_BACKUP_CLOSED, NULL);
    }
    if (request->type != PROTO_BACKUP)
        return;
    ck_assert_int_eq(backup_decode(&request->body, &wanted), 0);
    ck_assert_uint_eq(wanted.view, wanted.part ? 77 : 0);
    ck_assert_uint_eq(wanted.part, store.parts++);
    backup_part_encode(&fixture.reply,
                       &(struct backup_part){.status = PROTO_STATUS_OK,
                                             .is_last = wanted.part == 2,
                                             .view = 77,
                                             .part = (const uint8_t *)texts[wanted.part],
                                             .part_bytes = strlen(texts[wanted.part])});
    store.route = request->route;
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

UNIT_MAIN("backups", test_backups_close_a_view_that_was_opened_too_late,
          test_backups_consist_of_all_parts,
          test_backups_close_the_view_when_the_client_has_its_answer,
          test_backups_end_when_the_client_may_not_read_any_more)
