/* GET /kv with at=REVISION and versions=true, with a storaged that the tests play. */
#include "tests/unit/httpd/fixture.h"

#include "httpd/http/share.h"
#include "tests/unit/unit.h"

#include "httpd/http/server.h"
#include "proto/reads/scan.h"

#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

static struct fixture fixture;

/* storaged has applied `applied` and can read the revisions from `oldest` on. */
static struct {
    uint64_t applied, oldest;
    struct scan_record records[4];
    unsigned records_count;
    unsigned opens, waits;
    struct scan_open last;
    char last_start[8];
    struct bus_route waiting; /* for waiting_index */
    uint64_t waiting_index;
} store;

static void answer_open(const struct bus_route *route, uint64_t at)
{
    struct scan_chunk_head head = {
        .status = PROTO_STATUS_OK, .index = at ? at : store.applied, .keys = store.records_count};
    scan_chunk_begin(&fixture.reply, NULL);
    if (at && at < store.oldest) {
        head.status = PROTO_STATUS_GAP;
        head.oldest = store.oldest;
    } else if (at > store.applied) {
        head.status = PROTO_STATUS_TIMEOUT;
    } else {
        for (unsigned i = 0; i < store.records_count; i++)
            scan_chunk_add(&fixture.reply, &store.records[i]);
    }
    scan_chunk_finish(&fixture.reply, &head);
    bus_reply(route, PROTO_SCAN_CHUNK, &fixture.reply);
}

static void answer_watch(const struct bus_route *route)
{
    struct watch_head head = {.applied = store.applied, .next = store.applied + 1};
    watch_ok_begin(&fixture.reply, NULL);
    watch_ok_finish(&fixture.reply, &head);
    bus_reply(route, PROTO_WATCH_OK, &fixture.reply);
}

static void play_storaged(struct fixture *which, struct bus_request *request)
{
    struct watch watch;
    (void)which;
    if (request->type == PROTO_SCAN_OPEN) {
        ck_assert_int_eq(scan_open_decode(&request->body, &store.last), 0);
        snprintf(store.last_start, sizeof(store.last_start), "%.*s", (int)store.last.start_bytes,
                 store.last.start);
        store.opens++;
        answer_open(&request->route, store.last.at);
    } else if (request->type == PROTO_WATCH) {
        ck_assert_int_eq(watch_decode(&request->body, &watch), 0);
        if (!watch.wait_ms || watch.from <= store.applied) {
            answer_watch(&request->route);
            return;
        }
        store.waits++;
        store.waiting = request->route;
        store.waiting_index = watch.from;
    }
}

static void apply(uint64_t index)
{
    store.applied = index;
    ck_assert_uint_le(store.waiting_index, index);
    answer_watch(&store.waiting);
}

static void add_record(uint64_t revision, uint8_t deletion, uint64_t time_ms, const char *value)
{
    store.records[store.records_count++] = (struct scan_record){.revision = revision,
                                                                .deletion = deletion,
                                                                .time_ms = time_ms,
                                                                .key = (const uint8_t *)"k",
                                                                .key_bytes = 1,
                                                                .value = (const uint8_t *)value,
                                                                .value_bytes = strlen(value)};
}

static void open_with(enum config_follower_mode mode)
{
    fixture_open(&fixture, mode);
    memset(&store, 0, sizeof(store));
    store.applied = 40;
    store.oldest = 10;
    fixture.on_storaged = play_storaged;
}

static void expect(const char *target, int status, const char *part)
{
    struct fixture_answer answer = fixture_do(&fixture, target, NULL, NULL);
    ck_assert_msg(answer.status == status && strstr(answer.text, part), "%s: %s", target,
                  answer.text);
    fixture_answer_free(&answer);
}

static void expect_on(int fd, const char *status, const char *part)
{
    char text[1024] = "";
    while (recv(fd, text, sizeof(text) - 1, 0) < 0)
        fixture_turn(&fixture, 1);
    ck_assert_msg(strstr(text, status) && strstr(text, part), "%s", text);
    close(fd);
}

/* The node is a follower, but raftd is never asked. */
START_TEST(test_versions_at_a_revision_need_no_leader)
{
    static const enum config_follower_mode modes[] = {FOLLOWER_REDIRECT, FOLLOWER_FORWARD,
                                                      FOLLOWER_CONFLICT};
    for (unsigned i = 0; i < 3; i++) {
        open_with(modes[i]);
        fixture_follow(&fixture, "http://10.0.0.1:8081");
        expect("GET /kv/k?at=20", 404, "no such key");
        add_record(12, 0, 0, "old");
        expect("GET /kv/k?at=20", 200, "\r\n\r\nold");
        ck_assert_uint_eq(store.last.at, 20);
        ck_assert_str_eq(store.last_start, "k");
        expect("GET /kv?key=k&at=20", 200, "X-Conure-Revision: 12\r\n");
        expect("HEAD /kv/k?at=20", 200, "Content-Length: 3\r\n");
        expect("GET /kv?prefix=k&at=20", 200,
               "{\"key\":\"k\",\"value\":\"old\",\"revision\":12}\n");
        expect("GET /kv?prefix=k&at=20", 200,
               "{\"count\":1,\"more\":false,\"next\":null,\"revision\":20}\n");
        ck_assert_uint_eq(fixture.calls, 0);
        fixture_close(&fixture);
    }
}
END_TEST

START_TEST(test_versions_that_were_dropped_are_gone)
{
    static const char body[] = "{\"title\":\"Gone\",\"status\":410,\"detail\":\"the history does "
                               "not go back that far; the "
                               "oldest available revision is 10\",\"oldest_revision\":10}\n";
    open_with(FOLLOWER_REDIRECT);
    expect("GET /kv/k?at=9", 410, body);
    expect("GET /kv?prefix=&at=9&count_only=true", 410, body);
    fixture_close(&fixture);
}
END_TEST

/* Any number of reads at later revisions wait with one call, and others are answered meanwhile. */
START_TEST(test_versions_wait_until_their_revision_is_applied)
{
    enum { READS = 20 };
    int fds[READS];
    open_with(FOLLOWER_REDIRECT);
    add_record(12, 0, 0, "value");
    for (unsigned i = 0; i < READS; i++) {
        char request[128];
        snprintf(request, sizeof(request),
                 "GET /kv/k?at=%u HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n",
                 41 + i / 10 * 1000);
        fds[i] = fixture_begin(&fixture, request);
        fixture_turn(&fixture, 0);
    }
    while (store.opens < READS)
        fixture_turn(&fixture, 1);
    fixture_turn(&fixture, 20);
    ck_assert_uint_eq(store.waiting_index, 41);
    expect("GET /kv/k?at=40", 200, "value");
    apply(41);
    for (unsigned i = 0; i < 10; i++)
        expect_on(fds[i], "200 OK", "value");
    server_expire_requests(&fixture.front.server);
    for (unsigned i = 10; i < READS; i++)
        expect_on(fds[i], "503 ", "this node has not reached revision 1041 yet");
    ck_assert_uint_eq(share_own()->figures.outcomes[OUTCOME_FAILED], 0);
    fixture_close(&fixture);
}
END_TEST

START_TEST(test_versions_are_listed_with_their_time)
{
    open_with(FOLLOWER_REDIRECT);
    fixture.index = 40;
    add_record(3, 0, 0, "first");
    add_record(20, 0, 1700000000999, "\xff");
    add_record(30, WATCH_DELETE, 1700000001000, "");
    add_record(31, WATCH_EXPIRE, 1700000002000, "");
    expect("GET /kv/k?versions=true", 200,
           "{\"key\":\"k\",\"value\":\"first\",\"revision\":3,\"time\":null,\"author\":null}\n"
           "{\"key\":\"k\",\"value_base64\":\"/w==\",\"revision\":20,"
           "\"time\":\"2023-11-14T22:13:20Z\",\"author\":null}\n"
           "{\"key\":\"k\",\"deleted\":true,\"revision\":30,\"time\":\"2023-11-14T22:13:21Z\","
           "\"author\":null}\n"
           "{\"key\":\"k\",\"deleted\":true,\"expired\":true,\"revision\":31,"
           "\"time\":\"2023-11-14T22:13:22Z\",\"author\":null}\n");
    expect("GET /kv/k?versions=true", 200,
           "{\"count\":4,\"more\":false,\"next\":null,\"revision\":40}\n");
    ck_assert_uint_eq(store.last.flags, SCAN_VERSIONS);
    ck_assert_uint_eq(store.last.index_min, 40); /* it contains every acknowledged write */
    expect("GET /kv/k?versions=true&limit=1", 400, "limit");
    expect("GET /kv?versions=true", 400, "missing key");
    fixture_close(&fixture);
}
END_TEST

UNIT_MAIN("versions", test_versions_at_a_revision_need_no_leader,
          test_versions_that_were_dropped_are_gone,
          test_versions_wait_until_their_revision_is_applied,
          test_versions_are_listed_with_their_time)
