/* GET /watch, with a storaged that the tests play. */
#include "tests/unit/httpd/fixture.h"

#include "tests/unit/unit.h"

#include "common/clock.h"
#include "httpd/api/watches.h"
#include "proto/reads/watch.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

static struct fixture fixture;

/* storaged has applied `applied` and knows the changes from `oldest` on: each index is one
 * change of "k". */
static struct {
    enum watch_kind kind;
    uint64_t time_ms, replaced_revision;
    uint64_t applied, oldest;
    unsigned calls;
    struct bus_route waiting; /* for the index waiting_from */
    uint64_t waiting_from;
    struct watch last;
    uint64_t transaction; /* this revision has changed the keys a, b and c */
} store;

static void add_change(struct buffer *reply, uint64_t index, uint32_t ordinal, const char *key)
{
    struct watch_change change = {.index = index,
                                  .ordinal = ordinal,
                                  .kind = (uint8_t)store.kind,
                                  .time_ms = store.time_ms,
                                  .replaced_revision = store.replaced_revision,
                                  .replaced_value = (const uint8_t *)"old",
                                  .replaced_value_bytes = store.replaced_revision ? 3 : 0,
                                  .key = (const uint8_t *)key,
                                  .key_bytes = 1,
                                  .value = (const uint8_t *)"v",
                                  .value_bytes = store.kind == WATCH_PUT};
    watch_ok_add(reply, &change);
}

static void answer(const struct bus_route *route, uint64_t from)
{
    struct buffer reply = {0};
    struct watch_head head = {
        .status = PROTO_STATUS_OK, .oldest = store.oldest, .applied = store.applied};
    if (from == 0)
        from = store.applied + 1;
    head.next = from;
    watch_ok_begin(&reply, NULL);
    if (from < store.oldest)
        head.status = PROTO_STATUS_GAP;
    else if (from <= store.applied) {
        if (from == store.transaction) {
            add_change(&reply, from, 1, "a");
            add_change(&reply, from, 2, "b");
            add_change(&reply, from, 0, "c");
        } else {
            add_change(&reply, from, 0, "k"); /* one at a time, so that there are several calls */
        }
        head.next = from + 1;
    }
    watch_ok_finish(&reply, &head);
    bus_reply(route, PROTO_WATCH_OK, &reply);
    buffer_free(&reply);
}

static void play_storaged(struct fixture *which, struct bus_request *request)
{
    struct watch watch;
    (void)which;
    if (request->type != PROTO_WATCH)
        return;
    ck_assert_int_eq(watch_decode(&request->body, &watch), 0);
    store.calls++;
    store.last = watch;
    if (!watch.wait_ms || watch.from <= store.applied) {
        answer(&request->route, watch.from);
        return;
    }
    store.waiting = request->route;
    store.waiting_from = watch.from;
}

/* Applies entries up to this one, and answers the call that waits for it. */
static void apply(uint64_t index)
{
    store.applied = index;
    if (store.waiting_from && store.waiting_from <= index) {
        uint64_t from = store.waiting_from;
        store.waiting_from = 0;
        answer(&store.waiting, from);
    }
}

static void open_with(uint64_t applied, uint64_t oldest)
{
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    memset(&store, 0, sizeof(store));
    store.kind = WATCH_PUT;
    store.applied = applied;
    store.oldest = oldest;
    fixture.on_storaged = play_storaged;
}

/* Receives until the text has arrived. `into` has everything that was received. */
static void expect_text(int fd, char *into, size_t bytes, const char *expected)
{
    uint64_t until_ms = clock_monotonic_ms() + TIMING_PATIENCE_MS;
    while (!strstr(into, expected)) {
        size_t length = strlen(into);
        ck_assert_msg(clock_monotonic_ms() < until_ms, "no %s in %s", expected, into);
        ssize_t got = recv(fd, into + length, bytes - length - 1, 0);
        into[length + (got > 0 ? (size_t)got : 0)] = '\0';
        ck_assert_msg(got != 0, "no %s before the end of %s", expected, into);
        fixture_turn(&fixture, 1);
    }
}

static int begin_watch(const char *target)
{
    char request[256];
    snprintf(request, sizeof(request), "GET %s HTTP/1.1\r\nHost: localhost\r\n\r\n", target);
    return fixture_begin(&fixture, request);
}

#define EVENT(index)                                                                               \
    "id: " index "\nevent: put\ndata: {\"key\":\"k\",\"value\":\"v\",\"revision\":" index "}\n\n"

START_TEST(test_watches_send_each_change_once)
{
    static char text[8192];
    open_with(5, 1);
    int fd = begin_watch("/watch?prefix=k");
    expect_text(fd, text, sizeof(text), "id: 5\n\n");
    while (!store.waiting_from)
        fixture_turn(&fixture, 1);
    ck_assert_uint_eq(store.waiting_from, 6);
    apply(7);
    expect_text(fd, text, sizeof(text), EVENT("7"));
    ck_assert_ptr_nonnull(strstr(text, EVENT("6")));
    ck_assert(strstr(text, EVENT("6")) < strstr(text, EVENT("7")));
    ck_assert_ptr_null(strstr(strstr(text, EVENT("6")) + 1, EVENT("6")));
    ck_assert_uint_eq(share_own()->figures.watch_events, 2);
    ck_assert_uint_eq(share_own()->figures.now.watches, 1);
    close(fd);
    fixture_close(&fixture);
}
END_TEST

/* Whether storaged has a question for the changes from this index on. */
static void await_question(uint64_t from)
{
    while (store.waiting_from != from)
        fixture_turn(&fixture, 1);
    fixture_turn(&fixture, 20); /* there may be more */
}

START_TEST(test_watches_share_one_message_for_each_change)
{
    enum { CLIENTS = 100 };
    static char texts[CLIENTS][1024];
    int fds[CLIENTS];
    open_with(5, 1);
    for (unsigned i = 0; i < CLIENTS; i++) {
        fds[i] = begin_watch(i % 2 ? "/watch?key=k" : "/watch?prefix=k");
        expect_text(fds[i], texts[i], sizeof(texts[i]), "id: 5\n\n");
    }
    await_question(6);
    for (uint64_t index = 6; index < 9; index++) {
        unsigned calls = store.calls;
        char event[128];
        snprintf(event, sizeof(event), "\"revision\":%llu}\n\n", (unsigned long long)index);
        apply(index);
        for (unsigned i = 0; i < CLIENTS; i++)
            expect_text(fds[i], texts[i], sizeof(texts[i]), event);
        await_question(index + 1);
        ck_assert_uint_eq(store.calls, calls + 1);
    }
    ck_assert_uint_eq(share_own()->figures.watch_events, 3 * CLIENTS);
    for (unsigned i = 0; i < CLIENTS; i++)
        close(fds[i]);
    fixture_close(&fixture);
}
END_TEST

/* Only the last event of a revision has its id, also if other clients watch further keys of it. */
START_TEST(test_watches_of_a_transaction_have_their_own_ids)
{
    static const struct {
        const char *target, *ids[3];
    } cases[] = {{"/watch?key=a", {"id: 6\n"}},
                 {"/watch?key=b", {"id: 6\n"}},
                 {"/watch", {"id: 6.1\n", "id: 6.2\n", "id: 6\n"}}};
    static char texts[3][1024];
    int fds[3];
    open_with(5, 1);
    store.transaction = 6;
    for (unsigned i = 0; i < 3; i++) {
        fds[i] = begin_watch(cases[i].target);
        expect_text(fds[i], texts[i], sizeof(texts[i]), "id: 5\n\n");
    }
    await_question(6);
    apply(6);
    for (unsigned i = 0; i < 3; i++) {
        const char *at = texts[i];
        expect_text(fds[i], texts[i], sizeof(texts[i]), "id: 6\n");
        for (unsigned j = 0; j < 3 && cases[i].ids[j]; j++) {
            at = strstr(at, cases[i].ids[j]);
            ck_assert_msg(at != NULL, "%s: no %s in %s", cases[i].target, cases[i].ids[j],
                          texts[i]);
        }
        close(fds[i]);
    }
    ck_assert_uint_eq(share_own()->figures.watch_events, 5);
    fixture_close(&fixture);
}
END_TEST

START_TEST(test_watches_say_why_a_key_was_deleted)
{
    static const struct {
        enum watch_kind kind;
        const char *event;
    } cases[] = {
        {WATCH_DELETE, "event: delete\ndata: {\"key\":\"k\",\"revision\":5}\n\n"},
        {WATCH_EXPIRE, "event: delete\ndata: {\"key\":\"k\",\"expired\":true,\"revision\":5}\n\n"},
    };
    open_with(5, 1);
    for (unsigned i = 0; i < 2; i++) {
        char text[1024] = "";
        store.kind = cases[i].kind;
        int fd = begin_watch("/watch?prefix=k&from=5");
        expect_text(fd, text, sizeof(text), cases[i].event);
        close(fd);
    }
    fixture_close(&fixture);
}
END_TEST

START_TEST(test_watches_send_what_is_asked)
{
    static const struct {
        uint64_t time_ms, replaced_revision;
        const char *target, *data;
    } cases[] = {
        {1000, 0, "/watch?from=5&times=true",
         "\"revision\":5,\"time\":\"1970-01-01T00:00:01Z\"}\n"},
        {0, 0, "/watch?from=5&times=true", "\"revision\":5,\"time\":null}\n"},
        {0, 0, "/watch?from=5&authors=true", "\"revision\":5,\"author\":null}\n"},
        {1000, 4, "/watch?from=5&keys_only=true", "{\"key\":\"k\",\"revision\":5}\n"},
        {0, 4, "/watch?from=5&previous=true",
         "\"revision\":5,\"previous\":{\"value\":\"old\",\"revision\":4}}\n"},
        {0, 0, "/watch?from=5&previous=true", "\"revision\":5,\"previous\":null}\n"},
        {0, 4, "/watch?from=5&previous=true&keys_only=true",
         "\"revision\":5,\"previous\":{\"revision\":4}}\n"},
    };
    open_with(5, 1);
    for (unsigned i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        char text[1024] = "";
        store.time_ms = cases[i].time_ms;
        store.replaced_revision = cases[i].replaced_revision;
        int fd = begin_watch(cases[i].target);
        expect_text(fd, text, sizeof(text), cases[i].data);
        ck_assert_int_eq(store.last.with_replaced, strstr(cases[i].target, "previous") != NULL);
        close(fd);
    }
    fixture_close(&fixture);
}
END_TEST

/* The last id also counts the events that were left out. */
START_TEST(test_watches_leave_out_other_events)
{
    static const struct {
        enum watch_kind kind;
        const char *target;
        bool is_sent;
    } cases[] = {
        {WATCH_PUT, "/watch?from=5&until=5&event=put", true},
        {WATCH_PUT, "/watch?from=5&until=5&event=delete", false},
        {WATCH_DELETE, "/watch?from=5&until=5&event=put", false},
        {WATCH_DELETE, "/watch?from=5&until=5&event=delete", true},
        {WATCH_EXPIRE, "/watch?from=5&until=5&event=delete", true},
    };
    open_with(5, 1);
    for (unsigned i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        char text[1024] = "";
        store.kind = cases[i].kind;
        int fd = begin_watch(cases[i].target);
        expect_text(fd, text, sizeof(text), "id: 5\n\n");
        ck_assert_msg(!strstr(text, "data:") == !cases[i].is_sent, "%s: %s", cases[i].target, text);
        close(fd);
    }
    fixture_close(&fixture);
}
END_TEST

START_TEST(test_watches_continue_where_the_client_was)
{
    static const struct {
        const char *target, *header;
        uint64_t from;
        uint32_t skip;
    } cases[] = {
        {"GET /watch?key=k&from=3", NULL, 3, 0},
        {"GET /watch?key=k&from=3", "Last-Event-ID: 4\r\n", 5, 0},
        {"GET /watch", "Last-Event-ID: 4.2\r\n", 4, 2},
    };
    open_with(5, 10); /* the changes are not available, so each request is answered immediately */
    for (unsigned i = 0; i < 3; i++) {
        struct fixture_answer answer = fixture_do(&fixture, cases[i].target, cases[i].header, NULL);
        ck_assert_msg(answer.status == 410, "%s", answer.text);
        ck_assert_msg(strstr(answer.body, "the oldest available revision is 10"), "%s",
                      answer.text);
        ck_assert_uint_eq(store.last.from, cases[i].from);
        ck_assert_uint_eq(store.last.skip, cases[i].skip);
        fixture_answer_free(&answer);
    }
    fixture_close(&fixture);
}
END_TEST

START_TEST(test_watches_end_if_their_changes_are_gone)
{
    static char text[8192];
    open_with(5, 1);
    int fd = begin_watch("/watch?prefix=k&from=5");
    expect_text(fd, text, sizeof(text), EVENT("5"));
    while (!store.waiting_from)
        fixture_turn(&fixture, 1);
    store.oldest = 9;
    apply(12);
    expect_text(fd, text, sizeof(text), "event: gone\ndata: {\"oldest_revision\":9}\n\n");
    expect_text(fd, text, sizeof(text), "\r\n0\r\n\r\n"); /* the end of the body */
    close(fd);
    fixture_close(&fixture);
}
END_TEST

/* The data of storaged was replaced by that of another cluster. */
START_TEST(test_watches_ahead_of_storaged_end)
{
    static char text[8192], other[8192];
    open_with(50, 1);
    int fd = begin_watch("/watch?prefix=k");
    expect_text(fd, text, sizeof(text), "id: 50\n\n");
    store.applied = 3;
    int other_fd = begin_watch("/watch?prefix=k");
    expect_text(other_fd, other, sizeof(other), "id: 3\n\n");
    expect_text(fd, text, sizeof(text), "event: gone\ndata: {\"oldest_revision\":1}\n\n");
    ck_assert_ptr_null(strstr(other, "gone"));
    close(fd);
    close(other_fd);
    fixture_close(&fixture);
}
END_TEST

/* There is no news, only the id from which the client can continue. */
static void expect_only_id(const char *target, const char *header, const char *id)
{
    char expected[64];
    struct fixture_answer answer = fixture_do(&fixture, target, header, NULL);
    snprintf(expected, sizeof(expected), ":\n\n\r\n7\r\nid: %s\n\n\r\n0\r\n\r\n", id);
    ck_assert_msg(answer.status == 200 && strstr(answer.body, expected), "%s: %s", target,
                  answer.text);
    fixture_answer_free(&answer);
}

START_TEST(test_watches_end_at_the_present_revision)
{
    static char text[8192];
    open_with(5, 1);
    expect_only_id("GET /watch?until=now", NULL, "5");
    expect_only_id("GET /watch?until=now&from=6", NULL, "5");
    expect_only_id("GET /watch?until=now", "Last-Event-ID: 5\r\n", "5");
    expect_only_id("GET /watch?until=now", "Last-Event-ID: 9\r\n", "9");
    int fd = begin_watch("/watch?until=now&from=4&prefix=k");
    expect_text(fd, text, sizeof(text), EVENT("4"));
    expect_text(fd, text, sizeof(text), EVENT("5"));
    expect_text(fd, text, sizeof(text), "\nid: 5\n\n\r\n0\r\n\r\n");
    close(fd);
    fixture_close(&fixture);
}
END_TEST

/* Another node has sent the client some changes of a revision, which this one has not applied yet. */
START_TEST(test_watches_until_now_complete_a_revision)
{
    static char text[8192];
    open_with(5, 1);
    store.transaction = 6;
    int fd = fixture_begin(&fixture, "GET /watch?until=now HTTP/1.1\r\nHost: localhost\r\n"
                                     "Last-Event-ID: 6.1\r\n\r\n");
    while (!store.waiting_from)
        fixture_turn(&fixture, 1);
    apply(6);
    expect_text(fd, text, sizeof(text), "\"key\":\"c\"");
    expect_text(fd, text, sizeof(text), "\nid: 6\n\n\r\n0\r\n\r\n");
    close(fd);
    fixture_close(&fixture);
}
END_TEST

static void hold_watch(struct fixture *which, struct bus_request *request)
{
    (void)which;
    if (request->type == PROTO_WATCH && !store.calls++)
        store.waiting = request->route;
}

/* The node learns of the first token while it waits for storaged. The third watch begins at a revision
 * that is gone. */
START_TEST(test_watches_check_the_client_again_before_they_begin)
{
    static const struct token token = {.id = "nothing"};
    static const struct {
        const char *target;
        uint64_t from;
    } cases[] = {{"/watch", 0}, {"/watch?from=3&until=now", 3}, {"/watch?from=1", 1}};
    for (unsigned i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        char text[8192] = "";
        open_with(5, 2);
        fixture.on_storaged = hold_watch;
        int fd = begin_watch(cases[i].target);
        while (!store.calls)
            fixture_turn(&fixture, 1);
        fixture_set_tokens(&fixture, &token, 1);
        answer(&store.waiting, cases[i].from);
        expect_text(fd, text, sizeof(text), "\r\n\r\n");
        ck_assert_msg(!strncmp(text, "HTTP/1.1 401", 12), "%s: %s", cases[i].target, text);
        close(fd);
        fixture_close(&fixture);
    }
}
END_TEST

START_TEST(test_watches_refuse_invalid_requests)
{
    static const struct {
        const char *target, *header, *part;
    } cases[] = {
        {"GET /watch?key=k&prefix=p", NULL, "query parameter prefix: cannot be combined with key"},
        {"GET /watch?key=", NULL, "query parameter key: is empty"},
        {"GET /watch?from=0", NULL, "query parameter from: invalid value: use a revision"},
        {"GET /watch?until=0", NULL, "until: invalid value: use now, or a revision"},
        {"GET /watch?until=later", NULL, "until: invalid value: use now, or a revision"},
        {"GET /watch?from=x", NULL, "query parameter from: invalid value: use a revision"},
        {"GET /watch?event=expire", NULL,
         "query parameter event: invalid value: use put or delete"},
        {"GET /watch?times=maybe", NULL, "query parameter times: invalid value: use true"},
        {"GET /watch", "Last-Event-ID: x\r\n", "invalid Last-Event-ID"},
        {"GET /watch", "Last-Event-ID: 4.\r\n", "invalid Last-Event-ID"},
        {"GET /watch", "Last-Event-ID: 0.1\r\n", "invalid Last-Event-ID"},
    };
    open_with(5, 1);
    for (unsigned i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        struct fixture_answer answer = fixture_do(&fixture, cases[i].target, cases[i].header, NULL);
        ck_assert_msg(answer.status == 400 && strstr(answer.body, cases[i].part), "%s: %s",
                      cases[i].target, answer.text);
        fixture_answer_free(&answer);
    }
    fixture_close(&fixture);
}
END_TEST

UNIT_MAIN("watches", test_watches_send_each_change_once,
          test_watches_share_one_message_for_each_change,
          test_watches_of_a_transaction_have_their_own_ids, test_watches_say_why_a_key_was_deleted,
          test_watches_send_what_is_asked, test_watches_leave_out_other_events,
          test_watches_continue_where_the_client_was, test_watches_end_if_their_changes_are_gone,
          test_watches_end_at_the_present_revision, test_watches_until_now_complete_a_revision,
          test_watches_ahead_of_storaged_end, test_watches_check_the_client_again_before_they_begin,
          test_watches_refuse_invalid_requests)
