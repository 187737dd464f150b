/* A long poll that is refused, or whose news cannot be decoded, is asked again. */
#include "tests/unit/httpd/fixture.h"

#include "common/clock.h"
#include "httpd/backend/auth/access.h"
#include "httpd/backend/daemons/upstreams.h"
#include "proto/reads/read.h"
#include "tests/unit/unit.h"

#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

static struct fixture fixture;
static struct bus_route read_route;

/* The time limit of the case is the deadline. */
#define UNTIL(condition)                                                                           \
    while (!(condition))                                                                           \
    fixture_turn(&fixture, 1)

static void begin(void)
{
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    UNTIL(fixture.is_asked_for_tokens);
}

static int status_of(const char *method_and_target)
{
    struct fixture_answer answer = fixture_do(&fixture, method_and_target, NULL, NULL);
    int status = answer.status;
    fixture_answer_free(&answer);
    return status;
}

static void refuse_tokens(void)
{
    fixture.refuses_tokens = true;
    bus_refuse(&fixture.tokens_route, PROTO_STATUS_DAMAGED, "no");
}

START_TEST(test_refused_tokens_admit_nobody_and_are_asked_for_after_a_pause)
{
    begin();
    uint64_t began_ms = clock_monotonic_ms();
    refuse_tokens();
    UNTIL(access_is_outdated(&fixture.front));
    ck_assert_int_eq(status_of("GET /kv/a?stale=true"), 503);
    ck_assert_int_eq(status_of("GET /tokens"), 503);
    ck_assert_int_eq(status_of("GET /openapi.json"), 200);
    struct fixture_answer ready = fixture_do(&fixture, "GET /readyz?verbose&codes", NULL, NULL);
    ck_assert_ptr_nonnull(strstr(ready.body, "[-] accepting_requests credentials_outdated:"));
    fixture_answer_free(&ready);
    fixture.refuses_tokens = false;
    UNTIL(!access_is_outdated(&fixture.front));
    ck_assert_uint_ge(clock_monotonic_ms() - began_ms, HTTPD_POLL_PAUSE_MS);
    ck_assert_int_eq(status_of("GET /tokens"), 200);
    fixture_close(&fixture);
}
END_TEST

/* A new front end serves after HTTPD_HOLD_MS_MAX, perhaps just when storaged has restarted. */
START_TEST(test_a_request_waits_for_the_first_tokens)
{
    char text[2048] = "";
    fixture_start(&fixture, FOLLOWER_REDIRECT);
    fixture.holds_tokens = true;
    UNTIL(fixture.is_asked_for_tokens);
    int fd = fixture_begin(&fixture, "GET /tokens HTTP/1.1\r\nHost: localhost\r\n\r\n");
    UNTIL(fixture.front.is_refreshing || recv(fd, text, 1, MSG_PEEK) >= 0);
    fixture.holds_tokens = false;
    bus_reply(&fixture.tokens_route, PROTO_TOKENS_OK, &fixture.tokens);
    UNTIL(recv(fd, text, sizeof(text) - 1, 0) >= 0);
    ck_assert_msg(strstr(text, "HTTP/1.1 200") == text, "%s", text);
    close(fd);
    fixture_close(&fixture);
}
END_TEST

static void keep_read(struct fixture *called, struct bus_request *request)
{
    (void)called;
    if (request->type == PROTO_READ)
        read_route = request->route;
}

START_TEST(test_a_read_in_flight_gets_no_data_that_is_newer_than_the_tokens)
{
    char text[2048] = "";
    begin();
    fixture.on_storaged = keep_read;
    int fd = fixture_begin(&fixture, "GET /kv/a?stale=true HTTP/1.1\r\nHost: localhost\r\n\r\n");
    UNTIL(read_route.server);
    tokens_ok_begin(&fixture.reply, &(struct tokens_head){.version = 0});
    ck_assert(bus_server_cast(fixture.storaged, fixture.front.hello.boot_epoch,
                              PROTO_TOKENS_CHANGED, &fixture.reply));
    read_ok_begin(&fixture.reply, &(struct read_ok_head){9});
    read_ok_add(&fixture.reply, &(struct read_record){.revision = 9});
    bus_reply(&read_route, PROTO_READ_OK, &fixture.reply);
    UNTIL(recv(fd, text, sizeof(text) - 1, 0) >= 0);
    ck_assert_msg(strstr(text, "HTTP/1.1 503") == text, "%s", text);
    close(fd);
    fixture_close(&fixture);
}
END_TEST

START_TEST(test_refused_availability_is_asked_for_again)
{
    begin();
    uint64_t answered = fixture.availability_route.correlation;
    fixture_set_leader(&fixture, true);
    UNTIL(fixture.availability_route.correlation != answered);
    bus_refuse(&fixture.availability_route, PROTO_STATUS_BAD_REQUEST, "no");
    fixture.availability.version++;
    UNTIL(fixture.front.availability.version == fixture.availability.version);
    fixture_close(&fixture);
}
END_TEST

START_TEST(test_news_that_cannot_be_decoded_renew_the_connection)
{
    static const uint16_t types[] = {PROTO_TOKENS_CHANGED, PROTO_USERS, PROTO_NODE_STATE};
    begin();
    for (unsigned i = 0; i < sizeof(types) / sizeof(*types); i++) {
        bool is_raftd = types[i] == PROTO_NODE_STATE;
        enum upstream_peer peer = is_raftd ? UPSTREAM_RAFTD : UPSTREAM_STORAGED;
        uint64_t connections = upstream_connections(&fixture.front, peer);
        ck_assert(bus_server_cast(is_raftd ? fixture.raftd : fixture.storaged,
                                  fixture.front.hello.boot_epoch, types[i], NULL));
        UNTIL(upstream_connections(&fixture.front, peer) > connections);
        UNTIL(!access_is_outdated(&fixture.front));
    }
    fixture_close(&fixture);
}
END_TEST

UNIT_MAIN("polls", test_refused_tokens_admit_nobody_and_are_asked_for_after_a_pause,
          test_a_request_waits_for_the_first_tokens,
          test_a_read_in_flight_gets_no_data_that_is_newer_than_the_tokens,
          test_refused_availability_is_asked_for_again,
          test_news_that_cannot_be_decoded_renew_the_connection)
