/* What clients of etcdd notice while raftd is restarted, and while there is no leader. */
#include "tests/unit/httpd/http2_client.h"

#include "httpd/backend/daemons/rpc.h"
#include "httpd/backend/writes/writes.h"

#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define LEASE "{\"ID\":\"26\"}"
#define LEASE_GRPC "\0\0\0\0\2\10\32" /* the same message, with its frame */
#define NO_LEADER "grpc-message: etcdserver: no leader"

static const char *const methods[] = {"timetolive", "keepalive"};

static struct fixture fixture;

static void open_fixture(void)
{
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    fixture.lease.ttl_ms = 5000;
}

/* A request in JSON about a lease, whose answer arrives in `text`. */
struct asker {
    int fd;
    size_t length;
    char text[4096];
};

static void begin(struct asker *asker, const char *method)
{
    char request[512];
    snprintf(request, sizeof(request),
             "POST /v3/lease/%s HTTP/1.1\r\nHost: localhost\r\nContent-Length: %zu\r\n\r\n%s",
             method, strlen(LEASE), LEASE);
    *asker = (struct asker){.fd = fixture_begin(&fixture, request)};
}

/* Returns 0 if the connection was closed, as recv does. */
static ssize_t receive(struct asker *asker)
{
    fixture_turn(&fixture, 1);
    ssize_t got =
        recv(asker->fd, asker->text + asker->length, sizeof(asker->text) - asker->length - 1, 0);
    asker->length += got > 0 ? (size_t)got : 0;
    return got;
}

static void expect_lease(struct asker *asker)
{
    uint64_t until_ms = clock_monotonic_ms() + TIMING_PATIENCE_MS;
    while (!strstr(asker->text, "TTL\":\"5\"")) {
        ck_assert_int_ne(receive(asker), 0);
        ck_assert_msg(clock_monotonic_ms() < until_ms, "%s", asker->text);
    }
    ck_assert_ptr_nonnull(strstr(asker->text, "200 OK"));
    close(asker->fd);
}

/* ---- tests ---- */

START_TEST(test_etcd_requests_wait_until_raftd_is_back)
{
    struct asker askers[2];
    open_fixture();
    fixture_end_raftd(&fixture);
    fixture_turn(&fixture, 20);
    for (unsigned i = 0; i < 2; i++)
        begin(&askers[i], methods[i]);
    fixture_turn(&fixture, 100);
    fixture_start_raftd(&fixture);
    for (unsigned i = 0; i < 2; i++)
        expect_lease(&askers[i]);
    fixture_close(&fixture);
}
END_TEST

static void note_status(void *context, unsigned status, struct wire_reader *body)
{
    (void)body;
    *(int *)context = (int)status;
}

START_TEST(test_etcd_call_is_not_refused_when_raftd_has_just_come_back)
{
    int status = -1;
    open_fixture();
    fixture_set_raftd_hung(&fixture, true);
    rpc_call(&fixture.front, &(struct rpc_options){.type = PROTO_READ_INDEX,
                                                   .ms_max = TIMING_PATIENCE_MS,
                                                   .on_end = note_status,
                                                   .context = &status});
    rpcs_at_turn_end(&fixture.front);
    fixture_set_raftd_hung(&fixture, false);
    WAIT_UNTIL(status >= 0, fixture_turn(&fixture, 1));
    ck_assert_int_eq(status, PROTO_STATUS_OK);
    fixture_close(&fixture);
}
END_TEST

/* It was sent, but renewing a lease twice does no harm. */
START_TEST(test_etcd_lost_keep_alive_is_repeated)
{
    struct asker asker;
    open_fixture();
    fixture.silent = true;
    begin(&asker, "keepalive");
    while (!fixture.calls)
        (void)receive(&asker);
    fixture_end_raftd(&fixture);
    fixture.silent = false;
    fixture_start_raftd(&fixture);
    expect_lease(&asker);
    ck_assert_uint_ge(fixture.calls, 2);
    fixture_close(&fixture);
}
END_TEST

/* Clients that want to know continue on another node. An election is too short for this. */
START_TEST(test_etcd_streams_may_require_a_leader)
{
    struct http2_client client;
    struct http2_call strict, patient;
    open_fixture();
    fixture.config.election_timeout_ms = 1000000;
    http2_client_open(&client, &fixture, 0);
    http2_call_open(&strict, &client, "/etcdserverpb.Watch/Watch", "hasleader: true\n");
    http2_call_open(&patient, &client, "/etcdserverpb.Watch/Watch", NULL);
    HTTP2_WAIT_FOR(&client, strict.has_head && patient.has_head);
    fixture_set_leader(&fixture, false);
    HTTP2_WAIT_FOR(&client, fixture.front.availability.state.reason.text[0]);
    fixture_set_leader(&fixture, true);
    HTTP2_WAIT_FOR(&client, !fixture.front.availability.state.reason.text[0]);
    ck_assert(!strict.has_ended);
    fixture.config.election_timeout_ms = 10;
    fixture_set_leader(&fixture, false);
    HTTP2_WAIT_FOR(&client, strict.has_ended);
    ck_assert(http2_has_line(&strict.trailers, NO_LEADER));
    ck_assert(!patient.has_ended);
    http2_call_free(&strict);
    http2_call_free(&patient);
    http2_client_close(&client);
    fixture_close(&fixture);
}
END_TEST

/* Its connection has got GOAWAY, so it takes a new one, and asks once it has the SETTINGS. */
static void ask_anew(struct http2_client *client, struct http2_call *call, const char *path)
{
    uint64_t begun_ms = clock_monotonic_ms();
    http2_client_close(client);
    http2_client_open(client, &fixture, 0);
    HTTP2_WAIT_FOR(client, nghttp2_session_get_remote_settings(
                               client->session, NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE) ==
                               HTTPD_STREAM_WINDOW_BYTES);
    ck_assert_uint_ge(clock_monotonic_ms() - begun_ms, HTTPD_GREETING_DELAY_MS - 1);
    http2_call_free(call);
    http2_call_open(call, client, path, NULL);
    http2_call_send(call, "\0\0\0\0\0", 5, true);
    HTTP2_WAIT_FOR(client, call->has_ended);
}

START_TEST(test_etcd_clients_are_sent_away_without_raftd)
{
    struct http2_client client;
    struct http2_call call;
    open_fixture();
    fixture.availability.others = OTHERS_MAY_SERVE;
    fixture_set_leader(&fixture, true);
    http2_client_open(&client, &fixture, 0);
    http2_call_open(&call, &client, "/etcdserverpb.Lease/LeaseKeepAlive", NULL);
    HTTP2_WAIT_FOR(&client, call.has_head && fixture.front.availability.others);
    fixture.config.election_timeout_ms = 1000000;
    fixture_end_raftd(&fixture);
    HTTP2_WAIT_FOR(&client, fixture.front.grace.sums[CLIENTS_DRAINED].is_growing);
    struct http2_call put, waiting;
    http2_call_open(&put, &client, "/etcdserverpb.KV/Put", NULL);
    http2_call_send(&put, "\0\0\0\0\3\n\1k", 8, true);
    HTTP2_WAIT_FOR(&client, writes_are_pending(fixture.front.writes));
    http2_call_open(&waiting, &client, "/etcdserverpb.Lease/LeaseTimeToLive", NULL);
    http2_call_send(&waiting, LEASE_GRPC, sizeof(LEASE_GRPC) - 1, true);
    HTTP2_WAIT_FOR(&client, !TAILQ_EMPTY(&fixture.front.waiting));
    fixture.front.grace.sums[CLIENTS_DRAINED].ms =
        fixture.config.election_timeout_ms; /* it has lasted */
    HTTP2_WAIT_FOR(&client, call.has_ended && put.has_ended && waiting.has_ended);
    ck_assert_uint_eq(put.code, NGHTTP2_REFUSED_STREAM);
    ck_assert_uint_eq(waiting.code, NGHTTP2_REFUSED_STREAM);
    ck_assert(http2_has_line(&call.trailers, "grpc-message: etcdserver: server stopped"));
    ck_assert_int_eq(client.last_id, waiting.id);
    http2_call_free(&put);
    http2_call_free(&waiting);

    ask_anew(&client, &call, "/etcdserverpb.Watch/Watch");
    ck_assert(!call.has_head && client.last_id == 0);
    ck_assert_uint_eq(call.code, NGHTTP2_REFUSED_STREAM);
    ask_anew(&client, &call, "/grpc.health.v1.Health/Check");
    ck_assert(call.has_head && client.last_id < 0);

    /* A stream is refused only after its first message. */
    http2_call_open(&waiting, &client, "/etcdserverpb.Watch/Watch", NULL);
    http2_call_free(&call);
    http2_call_open(&call, &client, "/grpc.health.v1.Health/Check", NULL);
    http2_call_send(&call, "\0\0\0\0\0", 5, true);
    HTTP2_WAIT_FOR(&client, call.has_ended);
    ck_assert(!waiting.has_ended && client.last_id < 0);
    http2_call_send(&waiting, "\0\0\0\0\0", 5, false);
    HTTP2_WAIT_FOR(&client, waiting.has_ended);
    ck_assert_uint_eq(waiting.code, NGHTTP2_REFUSED_STREAM);
    http2_call_free(&waiting);

    struct asker asker = {
        .fd = fixture_begin(&fixture, "GET /version HTTP/1.1\r\nHost: localhost\r\n\r\n")};
    WAIT_UNTIL(receive(&asker) == 0, (void)0);
    ck_assert_ptr_nonnull(strstr(asker.text, "200 OK"));
    close(asker.fd);
    http2_call_free(&call);
    http2_client_close(&client);
    fixture_start_raftd(&fixture);
    fixture_close(&fixture);
}
END_TEST

UNIT_MAIN("etcd_restart", test_etcd_clients_are_sent_away_without_raftd,
          test_etcd_requests_wait_until_raftd_is_back, test_etcd_lost_keep_alive_is_repeated,
          test_etcd_call_is_not_refused_when_raftd_has_just_come_back,
          test_etcd_streams_may_require_a_leader)
