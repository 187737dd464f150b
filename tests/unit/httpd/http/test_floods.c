/* Floods of HTTP/2 frames end their connection, and what legal clients send does not. The clock
 * stands still, so the clients are faster than any real machine. */
#include "httpd/http/exchange.h"
#include "httpd/http/http2.h"
#include "tests/unit/httpd/http/http2_routes.h"
#include "tests/unit/httpd/http2_client.h"
#include "tests/unit/injected_clock.h"

#include <errno.h>
#include <linux/sockios.h>
#include <netinet/tcp.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#define GET_ROOT                                                                                   \
    "\x82\x86\x84\x41\x01"                                                                         \
    "a" /* GET http / and the authority "a" */
#define RESET_OF(id) "\0\0\x04\x03\0\0\0\0" id "\0\0\0\x08"
#define WIDER_WINDOW "\0\0\x04\x08\0\0\0\0\0\0\0\0\x01"
#define TEXT(bytes) bytes, sizeof(bytes) - 1

#define BATCH 500u /* calls that a client has open at the same time */
#define BATCHES (2 * HTTPD_RESETS_MAX / BATCH)

static struct fixture fixture;
static struct http2_client client;
static struct http2_call bystander, calls[HTTPD_STREAMS_MAX - 1];

static uint64_t floods_count(void)
{
    return share_own()->figures.overruns[OVERRUN_FRAMES];
}

static uint64_t real_ms(void)
{
    return timing_now_us(CLOCK_MONOTONIC) / 1000;
}

static int queued_bytes(int fd, unsigned long queue)
{
    int bytes = 0;
    ck_assert_int_eq(ioctl(fd, queue, &bytes), 0);
    return bytes;
}

static bool is_delivered(void)
{
    const struct connection *connection = TAILQ_FIRST(&fixture.front.server.connections);
    ck_assert_msg(connection && !floods_count() && client.last_id < 0, "the connection has ended");
    return !nghttp2_session_want_write(client.session) && !client.sent.length &&
           !queued_bytes(client.fd, SIOCOUTQNSD) && !queued_bytes(connection->channel.fd, SIOCINQ);
}

/* Waits until the server has read all that the client has to send. */
static void deliver(void)
{
    HTTP2_WAIT_FOR(&client, is_delivered());
}

/* The bystander is a stream that must outlast what else the client does. */
static void begin(void)
{
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    fixture.front.server.routes = http2_routes;
    fixture.front.server.http2 = &http2_functions;
    TAILQ_INIT(&held);
    held_count = 0;
    http2_client_open(&client, &fixture, 0);
    ck_assert_int_eq(setsockopt(client.fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int)), 0);
    http2_call_open(&bystander, &client, "/test/talk", NULL);
    HTTP2_WAIT_FOR(&client, bystander.has_head);
    clock_stop_after_ms(0);
}

static void end(void)
{
    clock_resume();
    http2_call_free(&bystander);
    http2_client_close(&client);
    fixture_close(&fixture);
}

static void expect_bystander_is_served(void)
{
    http2_call_send(&bystander, TEXT("hello"), true);
    HTTP2_WAIT_FOR(&client, bystander.has_ended || client.is_closed);
    ck_assert(http2_has_line(&bystander.trailers, "grpc-status: 0"));
}

static void cancel_calls(unsigned count)
{
    for (unsigned i = 0; i < count; i++)
        http2_call_cancel(&calls[i]);
    deliver();
    for (unsigned i = 0; i < count; i++)
        http2_call_free(&calls[i]);
}

static void put_id(uint8_t *into, uint32_t id)
{
    for (unsigned i = 0; i < 4; i++)
        into[i] = (uint8_t)(id >> (24 - 8 * i));
}

/* ---- legal clients ---- */

/* As KeepAliveOnce and short watches of etcd's Go client do. */
START_TEST(test_streams_may_be_reset_after_their_response)
{
    begin();
    for (unsigned batch = 0; batch < BATCHES; batch++) {
        for (unsigned i = 0; i < BATCH; i++) {
            http2_call_open(&calls[i], &client, "/test/talk", NULL);
            http2_call_send(&calls[i], TEXT("renew"), false);
        }
        for (unsigned i = 0; i < BATCH; i++)
            HTTP2_WAIT_FOR(&client, calls[i].answer.length || client.is_closed);
        cancel_calls(BATCH);
    }
    expect_bystander_is_served();
    end();
}
END_TEST

static void hold_calls(unsigned count)
{
    for (unsigned i = 0; i < count; i++)
        http2_call_begin(&calls[i], &client, "GET", "/test/hold", NULL, NULL);
    deliver();
    http2_client_turn(&client);
}

/* As calls with a short deadline do while there is no leader. */
START_TEST(test_requests_may_be_reset_while_they_wait)
{
    begin();
    for (unsigned batch = 0; batch < BATCHES; batch++) {
        hold_calls(BATCH);
        cancel_calls(BATCH);
    }
    expect_bystander_is_served();
    end();
}
END_TEST

START_TEST(test_all_streams_may_wait_with_their_control_frames)
{
    begin();
    hold_calls(HTTPD_STREAMS_MAX - 1);
    for (unsigned i = 0; i < 4 * HTTPD_STREAMS_MAX; i++)
        buffer_append(&client.sent, TEXT(WIDER_WINDOW));
    cancel_calls(HTTPD_STREAMS_MAX - 1);
    expect_bystander_is_served();
    end();
}
END_TEST

static void call_and_wait(const char *method, const char *path)
{
    http2_call_begin(&calls[0], &client, method, path, NULL, NULL);
    HTTP2_WAIT_FOR(&client, calls[0].has_ended || client.is_closed);
    ck_assert(calls[0].has_ended);
    http2_call_free(&calls[0]);
}

/* libnghttp2 would drop a request that is cancelled before it has made its frames. */
static void take_frames(void)
{
    const uint8_t *frame;
    ssize_t length;
    while ((length = nghttp2_session_mem_send(client.session, &frame)) > 0)
        buffer_append(&client.sent, frame, (size_t)length);
}

static void call_and_cancel(void)
{
    http2_call_begin(&calls[0], &client, "GET", "/test/hold", NULL, NULL);
    take_frames();
    http2_call_cancel(&calls[0]);
    take_frames();
    http2_call_free(&calls[0]);
}

START_TEST(test_most_calls_may_be_cancelled_at_once)
{
    enum { CANCELS = 5 }; /* for each call that gets its response */
    begin();
    for (unsigned batch = 0; batch < BATCHES / CANCELS; batch++) {
        for (unsigned i = 0; i < BATCH; i++)
            http2_call_begin(&calls[i], &client, "POST", "/test/fail", NULL, NULL);
        for (unsigned i = 0; i < BATCH; i++) {
            HTTP2_WAIT_FOR(&client, calls[i].has_ended || client.is_closed);
            http2_call_free(&calls[i]);
        }
        for (unsigned i = 0; i < CANCELS * BATCH; i++)
            call_and_cancel();
        deliver();
    }
    expect_bystander_is_served();
    end();
}
END_TEST

/* As Go's net/http and HAProxy do, with larger reads. */
START_TEST(test_two_windows_may_be_updated_after_each_small_read)
{
    begin();
    call_and_wait("GET", "/test/big");
    for (unsigned i = 0; i < 2 * BIG_BYTES / 256; i++)
        buffer_append(&client.sent, TEXT(WIDER_WINDOW));
    deliver();
    expect_bystander_is_served();
    end();
}
END_TEST

/* The second frame shows that the first one has not hidden the next head. */
START_TEST(test_reset_of_a_stream_that_was_never_opened_is_ignored_wherever_it_is_split)
{
    static const char frames[] = RESET_OF("\x03") RESET_OF("\x05");
    begin();
    for (size_t first = 0; first < sizeof(frames); first++) {
        for (size_t second = first; second < sizeof(frames); second++) {
            const size_t cuts[] = {0, first, second, sizeof(frames) - 1};
            for (unsigned i = 0; i < 3; i++) {
                buffer_append(&client.sent, frames + cuts[i], cuts[i + 1] - cuts[i]);
                deliver();
            }
        }
    }
    call_and_wait("POST", "/test/fail");
    expect_bystander_is_served();
    end();
}
END_TEST

/* As Python's gRPC does if it cancels each call at once. */
START_TEST(test_any_number_of_streams_may_be_reset_without_being_opened)
{
    uint8_t frame[] = RESET_OF("\0");
    begin();
    for (uint32_t i = 0; i < 2 * HTTPD_RESETS_MAX; i++) {
        put_id(frame + 5, 3 + 2 * i);
        buffer_append(&client.sent, TEXT(frame));
    }
    deliver();
    expect_bystander_is_served();
    end();
}
END_TEST

/* ---- floods ---- */

/* Frames that a client sends again and again. */
static const struct {
    const char *name;
    const char *first; /* sent once before them */
    size_t first_bytes;
    const char *again;
    size_t again_bytes;
    bool has_new_ids; /* the last four bytes of each head are the id of a new stream */
    bool is_invalid;  /* so no limit is reached */
} floods[] = {
    {"pings", TEXT(""),
     TEXT("\0\0\x08\x06\0\0\0\0\0"
          "12345678")},
    {"settings", TEXT(""), TEXT("\0\0\0\x04\0\0\0\0\0")},
    {"window updates", TEXT(""),
     TEXT("\0\0\x04\x08\0\0\0\0\0"
          "\0\0\0\x01")},
    {"priorities", TEXT(""),
     TEXT("\0\0\x05\x02\0\0\0\0\x01"
          "\0\0\0\x03\x10")},
    {"empty data", TEXT("\0\0\x06\x01\x04\0\0\0\x01" GET_ROOT), TEXT("\0\0\0\0\0\0\0\0\x01")},
    {"continuations", TEXT("\0\0\x06\x01\0\0\0\0\x01" GET_ROOT), TEXT("\0\0\0\x09\0\0\0\0\x01")},
    {"resets", TEXT(""),
     TEXT("\0\0\x06\x01\x05\0\0\0\0" GET_ROOT "\0\0\x04\x03\0\0\0\0\0"
          "\0\0\0\x08"),
     true},
    {"resets of one stream that was never opened", TEXT(""), TEXT(RESET_OF("\x07"))},
    {"unknown frames", TEXT(""), TEXT("\0\0\0\x77\0\0\0\0\0")},
    {"padding", TEXT("\0\0\x06\x01\x04\0\0\0\x01" GET_ROOT),
     TEXT("\0\0\x02\0\x08\0\0\0\x01\x01\0")},
    {"bytes that are no frames", TEXT(""), TEXT("GET / HTTP/1.1\r\nHost: a\r\n\r\n"),
     .is_invalid = true},
};

/* Makes as many frames as a packet has. */
static size_t make_frames(unsigned row, uint32_t *id, uint8_t *into)
{
    size_t length = 0, each = floods[row].again_bytes;
    for (; length + each <= 16384; length += each) {
        memcpy(into + length, floods[row].again, each);
        if (!floods[row].has_new_ids)
            continue;
        put_id(into + length + 5, *id);
        put_id(into + length + 15 + 5, *id);
        *id += 2;
    }
    return length;
}

static void flood(unsigned row)
{
    static const char preface[] = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0";
    static uint8_t frames[16384], answer[65536];
    uint64_t until_ms = real_ms() + TIMING_PATIENCE_MS;
    uint32_t id = 1;
    size_t length = 0, sent = 0;
    int fd = fixture_begin(&fixture, "");
    ck_assert_int_gt(send(fd, preface, sizeof(preface) - 1, 0), 0);
    if (floods[row].first_bytes)
        ck_assert_int_gt(send(fd, floods[row].first, floods[row].first_bytes, 0), 0);
    for (;;) {
        if (sent == length) {
            length = make_frames(row, &id, frames);
            sent = 0;
        }
        ck_assert_msg(real_ms() < until_ms, "%s", floods[row].name);
        ssize_t count = send(fd, frames + sent, length - sent, MSG_NOSIGNAL);
        if (count < 0 && errno != EAGAIN)
            break; /* the server has closed the connection */
        sent += count > 0 ? (size_t)count : 0;
        loop_turn(fixture.front.loop, 1);
        if (!recv(fd, answer, sizeof(answer), 0))
            break;
    }
    close(fd);
}

START_TEST(test_floods_end_the_connection)
{
    begin();
    for (unsigned i = 0; i < sizeof(floods) / sizeof(*floods); i++) {
        uint64_t before = floods_count();
        flood(i);
        ck_assert_msg(floods_count() - before == !floods[i].is_invalid, "%s", floods[i].name);
    }
    expect_bystander_is_served();
    ck_assert_uint_eq(fixture.front.server.streams_count, 0);
    end();
}
END_TEST

/* These streams outlive a turn, but the server waits for the client, and has at most sent a head. */
START_TEST(test_streams_without_a_message_explain_no_resets)
{
    static const char *const paths[] = {"/test/echo", "/test/talk"};
    for (unsigned row = 0; row < 2; row++) {
        begin();
        uint64_t before = floods_count();
        for (unsigned batch = 0; batch < BATCHES && floods_count() == before; batch++) {
            for (unsigned i = 0; i < BATCH; i++)
                http2_call_open(&calls[i], &client, paths[row], NULL);
            HTTP2_WAIT_FOR(&client, fixture.front.server.streams_count > BATCH);
            http2_client_turn(&client);
            for (unsigned i = 0; i < BATCH; i++)
                http2_call_cancel(&calls[i]);
            HTTP2_WAIT_FOR(&client, fixture.front.server.streams_count <= 1);
            for (unsigned i = 0; i < BATCH; i++)
                http2_call_free(&calls[i]);
        }
        ck_assert_uint_eq(floods_count(), before + 1);
        end();
    }
}
END_TEST

START_TEST(test_earlier_responses_excuse_only_a_limited_flood)
{
    begin();
    for (uint64_t i = 0; i < 2 * HTTPD_CREDIT_FRAMES_MAX * HTTPD_EXPLAINING_BYTES / BIG_BYTES; i++)
        call_and_wait("GET", "/test/big");
    for (uint64_t i = 0; i <= HTTPD_CREDIT_FRAMES_MAX + HTTPD_EMPTY_FRAMES_MAX; i++) {
        buffer_append(&client.sent, TEXT(WIDER_WINDOW));
        if (i % BATCH == 0)
            http2_client_turn(&client);
    }
    HTTP2_WAIT_FOR(&client, client.last_id >= 0);
    ck_assert_uint_eq(client.goaway, NGHTTP2_ENHANCE_YOUR_CALM);
    end();
}
END_TEST

UNIT_MAIN("floods", test_streams_may_be_reset_after_their_response,
          test_requests_may_be_reset_while_they_wait,
          test_all_streams_may_wait_with_their_control_frames,
          test_most_calls_may_be_cancelled_at_once,
          test_two_windows_may_be_updated_after_each_small_read,
          test_reset_of_a_stream_that_was_never_opened_is_ignored_wherever_it_is_split,
          test_any_number_of_streams_may_be_reset_without_being_opened,
          test_floods_end_the_connection, test_streams_without_a_message_explain_no_resets,
          test_earlier_responses_excuse_only_a_limited_flood)
