/* The method Alarm, and /health: what a full disk does to them. */
#include "tests/unit/httpd/fixture.h"

#include "tests/unit/unit.h"

#include <string.h>

#define NOSPACE "\"alarm\":\"NOSPACE\""
#define ALARM "POST /v3/maintenance/alarm"
#define DISARM "{\"action\":\"DEACTIVATE\",\"alarm\":\"NOSPACE\"}"

static struct fixture fixture;
static uint16_t health; /* of storaged */
static unsigned refusals_left;

static void play_storaged(struct fixture *which, struct bus_request *request)
{
    struct buffer reply = {0};
    (void)which;
    if (request->type != PROTO_STORE_STATUS)
        return;
    store_status_encode(&reply, &(struct store_status){.health = health});
    bus_reply(&request->route, PROTO_STORE_STATUS_OK, &reply);
    buffer_free(&reply);
}

static void open_fixture(void)
{
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    fixture.on_storaged = play_storaged;
    fixture.plays_store_status = true;
    health = PROTO_STATUS_OK;
}

/* Whether the answer, which must have this status, contains the text. */
static bool has(const char *request, const char *body, int status, const char *text)
{
    struct fixture_answer answer = fixture_do(&fixture, request, NULL, body);
    ck_assert_msg(answer.status == status, "%s %s: %s", request, body ? body : "", answer.text);
    bool is_there = strstr(answer.body, text) != NULL;
    fixture_answer_free(&answer);
    return is_there;
}

START_TEST(test_etcd_alarm_is_on_while_the_disk_is_full)
{
    open_fixture();
    ck_assert(!has(ALARM, "{}", 200, "alarms"));
    health = PROTO_STATUS_NO_SPACE;
    ck_assert(has(ALARM, "{}", 200, NOSPACE));
    ck_assert(has(ALARM, "{\"alarm\":\"NOSPACE\"}", 200, NOSPACE));
    ck_assert(!has(ALARM, "{\"alarm\":\"CORRUPT\"}", 200, "alarms"));
    ck_assert(!has(ALARM, "{\"memberID\":\"1\"}", 200, "alarms"));
    health = PROTO_STATUS_DAMAGED;
    ck_assert(has(ALARM, "{}", 200, "CORRUPT"));
    health = PROTO_STATUS_OK;
    ck_assert(!has(ALARM, "{}", 200, "alarms"));
    ck_assert(has(ALARM, "{\"action\":\"ACTIVATE\"}", 501, "error"));
    fixture_close(&fixture);
}
END_TEST

START_TEST(test_etcd_alarm_refuses_with_a_reason_in_the_first_line)
{
    static const char line[] = "HTTP/1.1 501 Not Implemented\r\n";
    open_fixture();
    struct fixture_answer answer = fixture_do(&fixture, ALARM, NULL, "{\"action\":\"ACTIVATE\"}");
    ck_assert_msg(!strncmp(answer.text, line, strlen(line)), "%s", answer.text);
    fixture_answer_free(&answer);
    fixture_close(&fixture);
}
END_TEST

static void count_down(struct fixture *which)
{
    if (refusals_left && !--refusals_left)
        which->status = PROTO_STATUS_OK;
}

START_TEST(test_etcd_alarm_stays_until_it_is_disarmed)
{
    open_fixture();
    fixture.status = PROTO_STATUS_NO_SPACE;
    ck_assert(has("POST /v3/kv/put", "{\"key\":\"YQ==\"}", 429,
                  "etcdserver: mvcc: database space exceeded"));
    ck_assert(has(ALARM, "{}", 200, NOSPACE)); /* storaged has space again */
    refusals_left = 3;
    fixture.then = count_down;
    ck_assert(has(ALARM, DISARM, 200, NOSPACE)); /* waits until writes are accepted */
    ck_assert_uint_eq(refusals_left, 0);
    ck_assert(!fixture.last_proposed.may_use_reserve);
    ck_assert(!has(ALARM, "{}", 200, "alarms"));
    unsigned calls = fixture.calls;
    ck_assert(!has(ALARM, DISARM, 200, "alarms"));
    ck_assert_uint_eq(fixture.calls, calls); /* there was nothing to disarm */
    fixture_close(&fixture);
}
END_TEST

START_TEST(test_etcd_alarm_cannot_be_disarmed_on_a_full_disk)
{
    open_fixture();
    health = fixture.status = PROTO_STATUS_NO_SPACE;
    ck_assert(has(ALARM, DISARM, 429, "database space exceeded"));
    health = PROTO_STATUS_OK;
    ck_assert(has(ALARM, "{}", 200, NOSPACE));
    fixture_close(&fixture);
}
END_TEST

START_TEST(test_etcd_health_of_a_full_disk)
{
    static const char good[] = "{\"health\":\"true\"}", bad[] = "{\"health\":\"false\"}";
    static const struct raft_status raft = {
        .state = RAFT_STATE_LEADER, .leader.id = "a", .availability.kind = AVAILABILITY_MEMBER};
    open_fixture();
    fixture.raft_status = &raft;
    ck_assert(has("GET /health", NULL, 200, good));
    health = PROTO_STATUS_NO_SPACE;
    ck_assert(has("GET /health", NULL, 503, bad));
    ck_assert(has("GET /health?serializable=true", NULL, 503, bad));
    ck_assert(has("GET /health?exclude=NOSPACE", NULL, 200, good));
    health = PROTO_STATUS_DAMAGED;
    ck_assert(has("GET /health?exclude=NOSPACE", NULL, 503, bad));
    fixture_close(&fixture);
}
END_TEST

UNIT_MAIN("etcd_alarm", test_etcd_alarm_is_on_while_the_disk_is_full,
          test_etcd_alarm_refuses_with_a_reason_in_the_first_line,
          test_etcd_alarm_stays_until_it_is_disarmed,
          test_etcd_alarm_cannot_be_disarmed_on_a_full_disk, test_etcd_health_of_a_full_disk)
