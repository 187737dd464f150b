/* The service Watch. The test plays storaged, and decides when it answers. */
#include "tests/unit/httpd/http2_client.h"

#include "httpd/backend/front.h"
#include "httpd/backend/status/liveness.h"
#include "httpd/http/exchange.h"
#include "proto/reads/watch.h"

#include <string.h>

#define CREATE "{\"create_request\":{\"key\":\"YQ==\"}}"
#define PROGRESS "{\"progress_request\":{}}"

static struct fixture fixture;
static struct http2_client client;
static struct http2_call call;
static struct bus_route changes_route; /* waits for changes from changes_from on; 0: nobody waits */
static uint64_t changes_from;
static uint64_t applied; /* 0: questions for it are refused */
static unsigned told, refused;
static struct store_status store;

static void answer(const struct bus_route *route, uint64_t next)
{
    struct buffer reply = {0};
    watch_ok_begin(&reply, NULL);
    watch_ok_finish(&reply, &(struct watch_head){.oldest = 1, .applied = applied, .next = next});
    bus_reply(route, PROTO_WATCH_OK, &reply);
    buffer_free(&reply);
}

static void on_storaged(struct fixture *which, struct bus_request *request)
{
    struct watch watch;
    if (request->type == PROTO_STORE_STATUS) {
        which->reply.length = 0;
        store_status_encode(&which->reply, &store);
        bus_reply(&request->route, PROTO_STORE_STATUS_OK, &which->reply);
        return;
    }
    ck_assert_uint_eq(request->type, PROTO_WATCH);
    ck_assert_int_eq(watch_decode(&request->body, &watch), 0);
    if (watch.from) {
        changes_route = request->route;
        changes_from = watch.from;
    } else if (applied) {
        answer(&request->route, applied + 1);
        told++;
    } else {
        bus_refuse(&request->route, PROTO_STATUS_UNAVAILABLE, "no");
        refused++;
    }
}

/* All watches have received the changes before `next`, of which none was for them. */
static void pass_changes(uint64_t next)
{
    HTTP2_WAIT_FOR(&client, changes_from);
    changes_from = 0;
    answer(&changes_route, next);
}

static bool has_answer(const char *part)
{
    return call.answer.length && memmem(call.answer.bytes, call.answer.length, part, strlen(part));
}

static void begin_with_window(uint64_t revision, uint32_t window)
{
    applied = revision;
    changes_from = told = refused = 0;
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    fixture.on_storaged = on_storaged;
    http2_client_open(&client, &fixture, window);
    http2_call_open(&call, &client, "/v3/watch", NULL);
    http2_call_send(&call, CREATE, strlen(CREATE), false);
}

static void begin(uint64_t revision)
{
    begin_with_window(revision, 0);
}

static void end(void)
{
    http2_call_free(&call);
    http2_client_close(&client);
    fixture_close(&fixture);
}

/* ---- tests ---- */

START_TEST(test_etcd_watch_waits_until_storaged_answers)
{
    begin(0);
    HTTP2_WAIT_FOR(&client, refused >= 2);
    ck_assert(!call.has_ended);
    applied = 10;
    HTTP2_WAIT_FOR(&client, has_answer("\"created\":true"));
    end();
}
END_TEST

/* The Kubernetes API server asks again every 100 ms until it is told. */
START_TEST(test_etcd_watch_progress_is_not_delayed_by_further_requests)
{
    begin(10);
    HTTP2_WAIT_FOR(&client, has_answer("\"created\":true") && changes_from == 11);
    applied = 12;
    http2_call_send(&call, PROGRESS, strlen(PROGRESS), false);
    HTTP2_WAIT_FOR(&client, told == 2);
    applied = 15;
    http2_call_send(&call, PROGRESS, strlen(PROGRESS), false);
    HTTP2_WAIT_FOR(&client, told == 3);
    ck_assert(!has_answer("\"watch_id\":\"-1\""));
    pass_changes(13);
    HTTP2_WAIT_FOR(&client, has_answer("\"revision\":\"12\""));
    ck_assert(!has_answer("\"revision\":\"15\""));
    pass_changes(16);
    HTTP2_WAIT_FOR(&client, has_answer("\"revision\":\"15\""));
    end();
}
END_TEST

START_TEST(test_etcd_watch_waits_for_a_client_that_reads_neither_events_nor_pings)
{
    struct loop_timer *timer = &fixture.front.server.http2_timer;
    begin_with_window(10, 1);
    HTTP2_WAIT_FOR(&client, call.answer.length == 1);
    struct http2 *http2 = TAILQ_FIRST(&fixture.front.server.connections)->http2;
    TAILQ_FIRST(&http2->open)->sent_ms -= HTTPD_SEND_MS_MAX; /* instead of waiting */
    http2->received_ms -= 2 * HTTPD_PING_MS;
    http2->connection->taken_ms = http2->received_ms;
    timer->fn(timer->context);
    ck_assert_int_eq(nghttp2_submit_window_update(client.session, 0, call.id, 1000), 0);
    HTTP2_WAIT_FOR(&client, has_answer("\"created\":true") || call.has_ended || client.is_closed);
    ck_assert(!call.has_ended && !client.is_closed);
    end();
}
END_TEST

/* Applications expect an event in each response, so a watch gets an empty one only if it could not resume. */
START_TEST(test_etcd_watch_learns_its_revision_at_the_end_only_if_its_own_is_gone)
{
    static const struct {
        uint64_t oldest, compacted;
        bool is_told;
    } rows[] = {{1, 0, false}, {1, 10, false}, {1, 11, true}, {11, 0, true}};
    for (size_t i = 0; i < sizeof(rows) / sizeof(*rows); i++) {
        begin(10);
        store.oldest_revision = rows[i].oldest;
        store.history.compacted_revision = rows[i].compacted;
        fixture.plays_store_status = true;
        HTTP2_WAIT_FOR(&client, has_answer("\"created\":true"));
        applied = 20;
        pass_changes(21);
        HTTP2_WAIT_FOR(&client, changes_from && liveness_oldest(fixture.front.liveness));
        front_drain(&fixture.front);
        HTTP2_WAIT_FOR(&client, call.has_ended);
        ck_assert_msg(has_answer("\"revision\":\"20\"") == rows[i].is_told, "row %zu", i);
        end();
    }
}
END_TEST

UNIT_MAIN("etcd_watch", test_etcd_watch_learns_its_revision_at_the_end_only_if_its_own_is_gone,
          test_etcd_watch_waits_for_a_client_that_reads_neither_events_nor_pings,
          test_etcd_watch_waits_until_storaged_answers,
          test_etcd_watch_progress_is_not_delayed_by_further_requests)
