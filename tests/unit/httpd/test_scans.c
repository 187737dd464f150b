/* GET /kv for ranges, with a storaged that the tests play. */
#include "httpd/http/connection.h"
#include "tests/unit/httpd/fixture.h"

#include "tests/unit/unit.h"

#include "common/clock.h"
#include "common/cores.h"
#include "httpd/backend/daemons/upstreams.h"
#include "httpd/backend/reads/parts.h"
#include "httpd/http/limits.h"
#include "proto/reads/scan.h"
#include "tests/unit/injected_clock.h"

#include <linux/sockios.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

static struct fixture fixture;
static unsigned cores = 2;

/* Replaces common/cores.c. */
unsigned cores_count(void)
{
    return cores;
}

/* ---- storaged: answers with `chunks` chunks of `records` records each ---- */

static struct {
    unsigned chunks, records;
    uint16_t last_status; /* of the last chunk */
    size_t value_bytes;
    bool loses; /* it disconnects instead of sending the last chunk */
    bool hangs; /* it does not answer SCAN_NEXT */
    unsigned opens, nexts, closes, single_chunks;
    struct scan_open last_open;
} store;

static char value[100000];

static void add_records(unsigned chunk)
{
    for (unsigned i = 0; i < store.records; i++) {
        char key[32];
        struct scan_record record = {.revision = 5,
                                     .key = (uint8_t *)key,
                                     .value = (uint8_t *)value,
                                     .value_bytes = store.value_bytes};
        record.key_bytes = (size_t)snprintf(key, sizeof(key), "k%u.%u", chunk, i);
        scan_chunk_add(&fixture.reply, &record);
    }
}

static void answer_chunk(struct bus_request *request, unsigned chunk)
{
    bool is_last = chunk + 1 == store.chunks;
    struct scan_chunk_head head = {.status = is_last ? store.last_status : PROTO_STATUS_OK,
                                   .scan = is_last ? 0 : 77,
                                   .index = 9,
                                   .keys = (uint64_t)(chunk + 1) * store.records};
    scan_chunk_begin(&fixture.reply, NULL);
    if (head.status == PROTO_STATUS_OK)
        add_records(chunk);
    scan_chunk_finish(&fixture.reply, &head);
    if (!is_last || !store.loses)
        bus_reply(&request->route, PROTO_SCAN_CHUNK, &fixture.reply);
    else
        bus_server_drop(fixture.storaged, PROTO_ROLE_HTTPD);
}

static void play_storaged(struct fixture *which, struct bus_request *request)
{
    struct scan_next next;
    (void)which;
    if (request->type == PROTO_SCAN_OPEN) {
        ck_assert_int_eq(scan_open_decode(&request->body, &store.last_open), 0);
        store.opens++;
        store.single_chunks += (store.last_open.flags & SCAN_SHORT) != 0;
        answer_chunk(request, 0);
    } else if (request->type == PROTO_SCAN_NEXT) {
        ck_assert_int_eq(scan_next_decode(&request->body, &next), 0);
        ck_assert_uint_eq(next.scan, 77);
        ck_assert_uint_eq(next.chunk, ++store.nexts);
        if (!store.hangs)
            answer_chunk(request, next.chunk);
    } else if (request->type == PROTO_SCAN_CLOSE) {
        store.closes++;
        bus_reply(&request->route, PROTO_SCAN_CLOSED, NULL);
    }
}

static void play(unsigned chunks, unsigned records)
{
    memset(&store, 0, sizeof(store));
    store.chunks = chunks;
    store.records = records;
    store.value_bytes = 1;
    memset(value, 'v', sizeof(value));
    fixture.on_storaged = play_storaged;
}

/* ---- tests ---- */

START_TEST(test_scans_stream_all_chunks_and_a_last_line)
{
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    play(3, 2);
    struct fixture_answer answer = fixture_do(&fixture, "GET /kv?prefix=k", NULL, NULL);
    ck_assert_int_eq(answer.status, 200);
    ck_assert(fixture_has_line(&answer, "Content-Type: application/x-ndjson; charset=utf-8"));
    ck_assert(fixture_has_line(&answer, "X-Content-Type-Options: nosniff"));
    ck_assert(fixture_has_line(&answer, "Transfer-Encoding: chunked"));
    for (unsigned chunk = 0; chunk < 3; chunk++)
        for (unsigned i = 0; i < 2; i++) {
            char line[64];
            snprintf(line, sizeof(line), "{\"key\":\"k%u.%u\",\"value\":\"v\",\"revision\":5}\n",
                     chunk, i);
            ck_assert_msg(strstr(answer.body, line), "no %s in %s", line, answer.body);
        }
    ck_assert_ptr_nonnull(strstr(
        answer.body, "{\"count\":6,\"more\":false,\"next\":null,\"revision\":9}\n\r\n0\r\n\r\n"));
    fixture_answer_free(&answer);
    ck_assert_uint_eq(fixture.last_type, PROTO_READ_INDEX);
    ck_assert_uint_eq(store.opens, 1);
    ck_assert_uint_eq(store.nexts, 2);
    ck_assert_uint_eq(store.closes, 0); /* it was read to its end */
    fixture_close(&fixture);
}
END_TEST

static void play_folders(struct fixture *which, struct bus_request *request)
{
    static const struct scan_record records[] = {
        {.revision = 4, .key = (const uint8_t *)"k/", .key_bytes = 2},
        {.key = (const uint8_t *)"k/a/", .key_bytes = 4},
        {.key = (const uint8_t *)"k/\xff/", .key_bytes = 4},
    };
    (void)which;
    ck_assert_uint_eq(request->type, PROTO_SCAN_OPEN);
    ck_assert_int_eq(scan_open_decode(&request->body, &store.last_open), 0);
    scan_chunk_begin(&fixture.reply,
                     &(struct scan_chunk_head){.index = 9, .keys = 3, .more = true});
    for (unsigned i = 0; i < 3; i++)
        scan_chunk_add(&fixture.reply, &records[i]);
    bus_reply(&request->route, PROTO_SCAN_CHUNK, &fixture.reply);
}

START_TEST(test_scans_with_a_delimiter_show_folders)
{
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    fixture.on_storaged = play_folders;
    struct fixture_answer answer =
        fixture_do(&fixture, "GET /kv?prefix=k/&delimiter=/&keys_only=true", NULL, NULL);
    ck_assert_int_eq(answer.status, 200);
    ck_assert_msg(strstr(answer.body, "{\"key\":\"k/\",\"revision\":4}\n"
                                      "{\"folder\":\"k/a/\"}\n"
                                      "{\"folder_base64\":\"ay//Lw==\"}\n"
                                      "{\"count\":3,\"more\":true,\"next_base64\":\"ay//Lw==\","),
                  "%s", answer.body);
    fixture_answer_free(&answer);
    ck_assert(!store.last_open.is_time);
    answer =
        fixture_do(&fixture, "GET /kv?prefix=k/&delimiter=/&at=2026-01-01T00:00:00Z", NULL, NULL);
    ck_assert_int_eq(answer.status, 200);
    fixture_answer_free(&answer);
    ck_assert(store.last_open.is_time);
    ck_assert_uint_eq(store.last_open.at, 1767225600000);
    fixture_close(&fixture);
}
END_TEST

static void play_leases(struct fixture *which, struct bus_request *request)
{
    static const struct scan_record records[] = {
        {.revision = 4, .key = (const uint8_t *)"a", .key_bytes = 1, .lineage = {.lease = 70}},
        {.revision = 5, .key = (const uint8_t *)"b", .key_bytes = 1},
    };
    (void)which;
    struct scan_open open;
    struct scan_next next;
    bool is_first = request->type == PROTO_SCAN_OPEN;
    ck_assert(is_first || request->type == PROTO_SCAN_NEXT);
    ck_assert(is_first ? !scan_open_decode(&request->body, &open) && open.with_lineage
                       : !scan_next_decode(&request->body, &next) && next.with_lineage);
    scan_chunk_begin(&fixture.reply,
                     &(struct scan_chunk_head){.index = 9, .scan = is_first ? 3 : 0, .keys = 2});
    scan_chunk_add(&fixture.reply, &records[!is_first]);
    bus_reply(&request->route, PROTO_SCAN_CHUNK, &fixture.reply);
}

START_TEST(test_scans_show_leases)
{
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    fixture.on_storaged = play_leases;
    struct fixture_answer answer =
        fixture_do(&fixture, "GET /kv?prefix=&leases=true&at=9&keys_only=true", NULL, NULL);
    ck_assert_int_eq(answer.status, 200);
    ck_assert_msg(strstr(answer.body, "{\"key\":\"a\",\"revision\":4,\"lease\":70}\n"), "%s",
                  answer.body);
    ck_assert_msg(strstr(answer.body, "{\"key\":\"b\",\"revision\":5}\n"), "%s", answer.body);
    fixture_answer_free(&answer);
    answer =
        fixture_do(&fixture, "GET /kv?prefix=&leases=true&at=2026-01-01T00:00:00Z", NULL, NULL);
    ck_assert_int_eq(answer.status, 400);
    fixture_answer_free(&answer);
    fixture_close(&fixture);
}
END_TEST

/* storaged may still be of an earlier release. */
static void refuse_folders(struct fixture *which, struct bus_request *request)
{
    (void)which;
    bus_refuse(&request->route, PROTO_STATUS_BAD_REQUEST, "not a valid message for storaged");
}

START_TEST(test_scans_with_a_delimiter_need_this_release_of_storaged)
{
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    fixture.on_storaged = refuse_folders;
    struct fixture_answer answer = fixture_do(&fixture, "GET /kv?prefix=&delimiter=/", NULL, NULL);
    ck_assert_int_eq(answer.status, 503);
    fixture_answer_free(&answer);
    play(1, 1);
    answer = fixture_do(&fixture, "GET /kv?prefix=", NULL, NULL);
    ck_assert_int_eq(answer.status, 200);
    fixture_answer_free(&answer);
    fixture_close(&fixture);
}
END_TEST

START_TEST(test_scans_that_are_stale_ask_no_leader)
{
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    play(1, 1);
    struct fixture_answer answer = fixture_do(&fixture, "GET /kv?prefix=k&stale=true", NULL, NULL);
    ck_assert_int_eq(answer.status, 200);
    ck_assert(fixture_has_line(&answer, "X-Conure-Applied-Index: 9"));
    fixture_answer_free(&answer);
    ck_assert_uint_eq(fixture.calls, 0);
    ck_assert_uint_eq(store.last_open.index_min, 0);
    answer = fixture_do(&fixture, "HEAD /kv?prefix=k&stale=true", NULL, NULL);
    ck_assert_int_eq(answer.status, 200);
    ck_assert(fixture_has_line(&answer, "Content-Type: application/x-ndjson; charset=utf-8"));
    ck_assert_uint_eq(answer.body_bytes, 0);
    ck_assert_uint_eq(store.last_open.keys_max, 1);
    fixture_answer_free(&answer);
    fixture_close(&fixture);
}
END_TEST

START_TEST(test_scans_of_a_follower_are_the_leaders)
{
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    play(1, 1);
    fixture_follow(&fixture, "http://127.0.0.1:9");
    struct fixture_answer answer = fixture_do(&fixture, "GET /kv?prefix=k&limit=3", NULL, NULL);
    ck_assert_int_eq(answer.status, 307);
    ck_assert(fixture_has_line(&answer, "Location: http://127.0.0.1:9/kv?prefix=k&limit=3"));
    fixture_answer_free(&answer);
    ck_assert_uint_eq(store.opens, 0);
    fixture_close(&fixture);
}
END_TEST

/* An error before the first line has its own status. Later, it is the last line, and the end of the
 * body is missing. */
/* The search needs `store.chunks` calls, which is too many for a scan without a view. */
static void play_search(struct fixture *which, struct bus_request *request)
{
    struct bus_request unread = *request;
    struct scan_open open = {0};
    if (request->type == PROTO_SCAN_OPEN)
        ck_assert_int_eq(scan_open_decode(&unread.body, &open), 0);
    store.records = request->type == PROTO_SCAN_NEXT && store.nexts + 2 == store.chunks;
    if (open.flags & SCAN_SHORT) {
        scan_chunk_begin(&fixture.reply, &(struct scan_chunk_head){.status = PROTO_STATUS_BUSY});
        bus_reply(&request->route, PROTO_SCAN_CHUNK, &fixture.reply);
    } else {
        play_storaged(which, request);
    }
}

START_TEST(test_scans_of_an_old_value_wait_for_a_long_search)
{
    static const struct {
        uint16_t last_status;
        int status;
    } cases[] = {{PROTO_STATUS_OK, 200}, {PROTO_STATUS_GAP, 410}, {PROTO_STATUS_NOT_FOUND, 503}};
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    for (unsigned i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        play(5, 0);
        fixture.on_storaged = play_search;
        store.last_status = cases[i].last_status;
        struct fixture_answer answer = fixture_do(&fixture, "GET /kv/k?at=5", NULL, NULL);
        ck_assert_int_eq(answer.status, cases[i].status);
        ck_assert(answer.status != 200 || !strcmp(answer.body, "v"));
        ck_assert_uint_eq(store.opens, 1);
        ck_assert_uint_eq(store.nexts, 4);
        fixture_answer_free(&answer);
    }
    fixture_close(&fixture);
}
END_TEST

/* Nothing is sent that could fail: the client of the range has already read the headers. */
START_TEST(test_scans_that_find_nothing_end_when_the_client_leaves)
{
    char head[4096];
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    for (unsigned is_range = 0; is_range < 2; is_range++) {
        play(UINT32_MAX, 0);
        fixture.on_storaged = play_search;
        int fd = fixture_begin(&fixture,
                               is_range ? "GET /kv?prefix=k HTTP/1.1\r\nHost: localhost\r\n\r\n"
                                        : "GET /kv/k?at=5 HTTP/1.1\r\nHost: localhost\r\n\r\n");
        WAIT_UNTIL(store.nexts > 2, fixture_turn(&fixture, 1));
        ck_assert_int_eq(recv(fd, head, sizeof(head), MSG_DONTWAIT) > 0, is_range);
        close(fd);
        for (unsigned seconds = 0; !store.closes; seconds++) {
            unsigned nexts = store.nexts;
            ck_assert_uint_le(seconds, PARTS_SILENT_MS_MAX / 1000 + 1);
            clock_advance_us(1000000);
            WAIT_UNTIL(store.nexts > nexts + 2 || store.closes, fixture_turn(&fixture, 1));
        }
    }
    fixture_close(&fixture);
}
END_TEST

START_TEST(test_scans_errors_are_reported)
{
    static const struct {
        uint16_t proto_status;
        int status;
        const char *line;
    } cases[] = {
        {PROTO_STATUS_TIMEOUT, 503, "the client read too slowly"},
        {PROTO_STATUS_NOT_FOUND, 0, "the client read too slowly"},
        {PROTO_STATUS_DAMAGED, 500, "stored data is damaged"},
        {PROTO_STATUS_BUSY, 503, "overloaded"},
    };
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    for (unsigned i = 0; i < 4; i++) {
        play(1, 1);
        store.last_status = cases[i].proto_status;
        struct fixture_answer answer = fixture_do(&fixture, "GET /kv?prefix=k", NULL, NULL);
        ck_assert(answer.status == cases[i].status || !cases[i].status);
        fixture_answer_free(&answer);
        play(2, 1);
        store.last_status = cases[i].proto_status;
        answer = fixture_do(&fixture, "GET /kv?prefix=k", NULL, NULL);
        ck_assert_int_eq(answer.status, 200);
        ck_assert_ptr_nonnull(strstr(answer.body, "{\"key\":\"k0.0\""));
        ck_assert_msg(strstr(answer.body, cases[i].line), "%s", answer.body);
        ck_assert_ptr_null(strstr(answer.body, "\"count\""));
        ck_assert_ptr_null(strstr(answer.body, "\r\n0\r\n"));
        fixture_answer_free(&answer);
    }
    fixture_close(&fixture);
}
END_TEST

START_TEST(test_scans_end_when_storaged_disconnects)
{
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    play(2, 1);
    store.loses = true;
    struct fixture_answer answer = fixture_do(&fixture, "GET /kv?prefix=k", NULL, NULL);
    ck_assert_int_eq(answer.status, 200);
    ck_assert_msg(strstr(answer.body, "\"status\":503"), "%s", answer.body);
    ck_assert_ptr_null(strstr(answer.body, "\r\n0\r\n"));
    fixture_answer_free(&answer);
    fixture_turn(&fixture, 300); /* storaged is connected again */
    play(1, 1);
    answer = fixture_do(&fixture, "GET /kv?prefix=k", NULL, NULL);
    ck_assert_int_eq(answer.status, 200);
    fixture_answer_free(&answer);
    fixture_close(&fixture);
}
END_TEST

/* The client needs a token from then on, so it gets no further chunk. */
START_TEST(test_scans_end_when_the_client_may_not_read_any_more)
{
    static const struct token token = {.id = "a"};
    char answer[4096] = "";
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    play(3, 1);
    store.hangs = true;
    int fd = fixture_begin(&fixture, "GET /kv?prefix=k HTTP/1.1\r\nHost: localhost\r\n\r\n");
    for (uint64_t until_ms = clock_monotonic_ms() + TIMING_PATIENCE_MS; !store.nexts;
         fixture_turn(&fixture, 1))
        ck_assert_uint_lt(clock_monotonic_ms(), until_ms);
    fixture_set_tokens(&fixture, &token, 1);
    fixture_turn(&fixture, 50);
    ck_assert_int_gt(read(fd, answer, sizeof(answer) - 1), 0);
    ck_assert_msg(strstr(answer, "k0.0") && strstr(answer, "\"status\":401"), "%s", answer);
    close(fd);
    fixture_close(&fixture);
}
END_TEST

/* They are rendered in several steps, with every byte escaped. */
START_TEST(test_scans_large_values_are_complete)
{
    static const uint8_t kinds[] = {'v', '\n', 0xff, 0x01};
    static const char *const escapes[] = {"v", "\\n", "/", "\\u0001"};
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    for (unsigned i = 0; i < 4; i++) {
        size_t count = 0;
        play(1, 1);
        store.value_bytes = 90000;
        memset(value, kinds[i], sizeof(value));
        struct fixture_answer answer = fixture_do(&fixture, "GET /kv?prefix=k", NULL, NULL);
        ck_assert_int_eq(answer.status, 200);
        ck_assert_ptr_nonnull(strstr(answer.body, i == 2 ? "\"value_base64\":\"" : "\"value\":\""));
        size_t escape_bytes = strlen(escapes[i]);
        const char *end = answer.body + answer.body_bytes;
        for (const char *at = answer.body;
             (at = memmem(at, (size_t)(end - at), escapes[i], escape_bytes)); at += escape_bytes)
            count++;
        ck_assert_msg(count >= 80000, "%zu of %s", count, escapes[i]);
        ck_assert_ptr_nonnull(strstr(answer.body, "\"count\":1"));
        fixture_answer_free(&answer);
    }
    fixture_close(&fixture);
}
END_TEST

/* While a write is pending, there is one chunk every HTTPD_SCAN_PACE_MS. */
static void check_scan_yields_to(const char *write)
{
    enum { CHUNKS = 12 };
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    play(CHUNKS, 1);
    fixture.silent = true;
    int writer = fixture_send(&fixture, write);
    ck_assert_uint_eq(fixture.last_type, PROTO_PROPOSE_SINCE);
    uint64_t began_ms = clock_monotonic_ms();
    struct fixture_answer answer = fixture_do(&fixture, "GET /kv?prefix=k&stale=true", NULL, NULL);
    uint64_t took_ms = clock_monotonic_ms() - began_ms;
    ck_assert_int_eq(answer.status, 200);
    ck_assert_ptr_nonnull(strstr(answer.body, "\"count\":12"));
    ck_assert_uint_eq(store.nexts, CHUNKS - 1);
    ck_assert_uint_ge(took_ms, (CHUNKS - 2) * HTTPD_SCAN_PACE_MS); /* the first need not wait */
    fixture_answer_free(&answer);
    fixture_end_raftd(&fixture); /* the write is answered: unknown */
    fixture_turn(&fixture, 300);
    (void)close(writer);
    fixture_close(&fixture);
}

START_TEST(test_scans_yield_to_writes)
{
    check_scan_yields_to("PUT /kv?key=k&value=v HTTP/1.1\r\nHost: localhost\r\n\r\n");
    check_scan_yields_to("POST /finish-upgrade HTTP/1.1\r\nHost: localhost\r\n\r\n");
}
END_TEST

/* A scan requests so many further chunks beside a pending write while the clock stands
 * still. With leases, it makes the same calls as a range of etcd. */
static void check_unpaced_chunks(unsigned with_cores, const char *query, unsigned expected)
{
    char text[128];
    cores = with_cores;
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    play(12, 1);
    fixture.silent = true;
    int writer =
        fixture_send(&fixture, "PUT /kv?key=k&value=v HTTP/1.1\r\nHost: localhost\r\n\r\n");
    clock_stop_after_ms(0);
    snprintf(text, sizeof(text),
             "GET /kv?prefix=k&stale=true%s HTTP/1.1\r\nHost: localhost\r\n\r\n", query);
    int reader = fixture_begin(&fixture, text);
    WAIT_UNTIL(store.nexts >= expected, loop_turn(fixture.front.loop, 1));
    for (unsigned turns = 0; turns < 50; turns++)
        loop_turn(fixture.front.loop, 1);
    ck_assert_uint_eq(store.nexts, expected);
    clock_resume();
    WAIT_UNTIL(store.nexts == 11, loop_turn(fixture.front.loop, 1));
    fixture_end_raftd(&fixture); /* the write is answered: unknown */
    (void)close(reader);
    (void)close(writer);
    fixture_close(&fixture);
}

START_TEST(test_scans_of_etcd_yield_to_writes_only_on_small_machines)
{
    check_unpaced_chunks(3, "&leases=true", 1);
    check_unpaced_chunks(4, "&leases=true", 11);
    check_unpaced_chunks(4, "", 1);
}
END_TEST

/* A fast machine fills the client's socket in one turn, and the rest waits in that of the server. */
static int unread_bytes(int fd)
{
    int server_fd = TAILQ_FIRST(&fixture.front.server.connections)->channel.fd;
    int received = 0, unsent = 0;
    ck_assert_int_eq(ioctl(fd, FIONREAD, &received), 0);
    ck_assert_int_eq(ioctl(server_fd, SIOCOUTQNSD, &unsent), 0);
    return received + unsent;
}

/* Only server_run_streams continues a long answer, so the requests of the turn can be sent on before
 * it, and the next ones wait for a short step only. */
START_TEST(test_scans_continue_after_the_requests_of_others)
{
    static const char request[] = "GET /kv?prefix=k&stale=true HTTP/1.0\r\nHost: localhost\r\n\r\n";
    struct server *server = &fixture.front.server;
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    play(1, 1000);
    store.value_bytes = 100;
    int fd = fixture_begin(&fixture, request);
    uint64_t until_ms = clock_monotonic_ms() + TIMING_PATIENCE_MS;
    for (; TAILQ_EMPTY(&server->streaming); server_run(server)) {
        ck_assert_uint_lt(clock_monotonic_ms(), until_ms);
        loop_turn(fixture.front.loop, 1);
    }
    int before = unread_bytes(fd);
    server_run(server);
    ck_assert_int_eq(unread_bytes(fd), before);
    server_run_streams(server, 0);
    ck_assert_int_gt(unread_bytes(fd), before);
    ck_assert_int_lt(unread_bytes(fd), before + 2 * (int)HTTPD_STREAM_STEP_BYTES);
    (void)close(fd);
    fixture_close(&fixture);
}
END_TEST

/* As after `conure-launch restart storaged`: it is ready, but httpd has not connected yet. */
START_TEST(test_scans_wait_until_storaged_is_connected_again)
{
    static const char *const targets[] = {"GET /kv?prefix=k", "GET /kv?prefix=k&stale=true",
                                          "GET /kv/k?at=5"};
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    for (unsigned i = 0; i < 3; i++) {
        play(1, 1);
        bus_server_drop(fixture.storaged, PROTO_ROLE_HTTPD);
        while (upstream_is_up(&fixture.front, UPSTREAM_STORAGED))
            fixture_turn(&fixture, 1);
        struct fixture_answer answer = fixture_do(&fixture, targets[i], NULL, NULL);
        ck_assert_msg(answer.status == 200, "%s: %s", targets[i], answer.text);
        fixture_answer_free(&answer);
    }
    fixture_close(&fixture);
}
END_TEST

/* The chunks of clients that do not read use all the memory for them. Then one of them is disconnected,
 * although nothing else happens: a long turn ends only with an event or a timer. */
START_TEST(test_scans_need_no_other_event_to_disconnect_the_slowest_client)
{
    enum { SLOW = 13 };
    int slow[SLOW];
    char answer[4096] = "";
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    play(2, 130);
    store.value_bytes = 90000;
    clock_stop_after_ms(0); /* no client may count as slow before the memory is full */
    uint64_t until_us = timing_now_us(CLOCK_MONOTONIC) + 1000ull * TIMING_PATIENCE_MS;
    for (unsigned i = 0; i < SLOW; i++)
        slow[i] = fixture_begin(&fixture, "GET /kv?prefix=k HTTP/1.1\r\nHost: localhost\r\n\r\n");
    while (!share_own()->figures.now.response_waits) {
        ck_assert_uint_lt(timing_now_us(CLOCK_MONOTONIC), until_us);
        fixture_turn(&fixture, 1);
    }
    clock_resume();
    uint64_t until_ms = clock_monotonic_ms() + TIMING_PATIENCE_MS;
    play(1, 10);
    store.value_bytes = 90000;
    int fd = fixture_begin(&fixture, "GET /kv?prefix=k&at=5 HTTP/1.1\r\nHost: localhost\r\n\r\n");
    while (recv(fd, answer, sizeof(answer) - 1, MSG_DONTWAIT) < 0) {
        ck_assert_uint_lt(clock_monotonic_ms(), until_ms);
        loop_turn(fixture.front.loop, 10000);
    }
    ck_assert_msg(!strncmp(answer, "HTTP/1.1 200", 12), "%s", answer);
    ck_assert_uint_gt(share_own()->figures.overruns[OVERRUN_RESPONSE_MEMORY], 0);
    close(fd);
    for (unsigned i = 0; i < SLOW; i++)
        close(slow[i]);
    fixture_close(&fixture);
}
END_TEST

UNIT_MAIN("scans", test_scans_need_no_other_event_to_disconnect_the_slowest_client,
          test_scans_wait_until_storaged_is_connected_again,
          test_scans_with_a_delimiter_show_folders, test_scans_show_leases,
          test_scans_with_a_delimiter_need_this_release_of_storaged,
          test_scans_stream_all_chunks_and_a_last_line, test_scans_that_are_stale_ask_no_leader,
          test_scans_of_a_follower_are_the_leaders, test_scans_errors_are_reported,
          test_scans_end_when_storaged_disconnects,
          test_scans_of_an_old_value_wait_for_a_long_search,
          test_scans_that_find_nothing_end_when_the_client_leaves,
          test_scans_end_when_the_client_may_not_read_any_more,
          test_scans_large_values_are_complete, test_scans_yield_to_writes,
          test_scans_of_etcd_yield_to_writes_only_on_small_machines,
          test_scans_continue_after_the_requests_of_others)
