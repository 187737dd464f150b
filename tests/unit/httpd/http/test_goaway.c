/* A client sends the requests that a GOAWAY excludes again, so none of them may be served. In these tests,
 * the GOAWAY waits behind a long response that the client does not read. */
#include "httpd/backend/front.h"
#include "httpd/http/exchange.h"
#include "httpd/http/http2.h"
#include "tests/unit/httpd/http/http2_routes.h"
#include "tests/unit/httpd/http2_client.h"

#include <linux/sockios.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#define WINDOW_BYTES (1 << 30)
#define FRAME_HEAD_BYTES 9u

static struct fixture fixture;
static struct http2_client client;
static struct http2_call download, earlier, later;
static struct connection *connection;

static int queued_bytes(int fd, unsigned long queue)
{
    int bytes = 0;
    ck_assert_int_eq(ioctl(fd, queue, &bytes), 0);
    return bytes;
}

/* No bytes are in flight, so no acknowledgement will make space. */
static bool is_full(void)
{
    struct pollfd socket = {connection->channel.fd, POLLOUT};
    return connection->is_blocked &&
           queued_bytes(socket.fd, SIOCOUTQ) == queued_bytes(socket.fd, SIOCOUTQNSD) &&
           !poll(&socket, 1, 0);
}

/* Waits until the server has read all that the client has to send. */
static void deliver(void)
{
    HTTP2_WAIT_FOR(&client, !nghttp2_session_want_write(client.session) && !client.sent.length &&
                                !queued_bytes(client.fd, SIOCOUTQ) &&
                                !queued_bytes(connection->channel.fd, SIOCINQ));
}

/* Afterwards, the server holds the request `earlier`, and its socket is full. */
static void begin(void)
{
    int buffer_bytes = 1 << 16;
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    fixture.front.server.routes = http2_routes;
    fixture.front.server.http2 = &http2_functions;
    TAILQ_INIT(&held);
    held_count = 0;
    http2_client_open(&client, &fixture, WINDOW_BYTES);
    ck_assert_int_eq(nghttp2_session_set_local_window_size(client.session, 0, 0, WINDOW_BYTES), 0);
    http2_call_begin(&download, &client, "GET", "/test/big", NULL, NULL);
    http2_call_begin(&earlier, &client, "GET", "/test/hold", NULL, NULL);
    client.is_deaf = true;
    WAIT_UNTIL(!TAILQ_EMPTY(&fixture.front.server.connections), fixture_turn(&fixture, 1));
    connection = TAILQ_FIRST(&fixture.front.server.connections);
    ck_assert_int_eq(setsockopt(connection->channel.fd, SOL_SOCKET, SO_SNDBUF, &buffer_bytes,
                                sizeof(buffer_bytes)),
                     0);
    HTTP2_WAIT_FOR(&client, held_count == 1 && is_full());
}

static void end(void)
{
    http2_call_free(&download);
    http2_call_free(&earlier);
    http2_call_free(&later);
    http2_client_close(&client);
    fixture_close(&fixture);
}

static void send_away_earlier(void)
{
    TAILQ_FIRST(&held)->is_sent_away = true;
    serve_failure(TAILQ_FIRST(&held));
    HTTP2_WAIT_FOR(&client, connection->http2->has_left);
}

static void expect_later_is_refused(const struct http2_call *last)
{
    http2_call_begin(&later, &client, "GET", "/test/hold", NULL, NULL);
    deliver();
    client.is_deaf = false;
    HTTP2_WAIT_FOR(&client, later.has_ended);
    ck_assert_int_eq(client.last_id, last->id);
    ck_assert_uint_eq(later.code, NGHTTP2_REFUSED_STREAM);
    ck_assert_uint_eq(held_count, 1);
    ck_assert_uint_eq(share_own()->figures.overruns[OVERRUN_STREAMS], 0);
}

START_TEST(test_goaway_of_a_shutdown)
{
    begin();
    server_drain(&fixture.front.server, NULL, NULL);
    HTTP2_WAIT_FOR(&client, connection->http2->has_left);
    expect_later_is_refused(&earlier);
    serve_failure(TAILQ_FIRST(&held));
    HTTP2_WAIT_FOR(&client, client.is_closed);
    ck_assert(earlier.has_head);
    ck_assert_uint_eq(download.answer.length, BIG_BYTES);
    end();
}
END_TEST

START_TEST(test_goaway_of_a_drained_node)
{
    begin();
    http2_functions.dismiss(connection);
    expect_later_is_refused(&earlier);
    end();
}
END_TEST

START_TEST(test_goaway_of_a_request_that_is_sent_away)
{
    begin();
    send_away_earlier();
    expect_later_is_refused(&download);
    end();
}
END_TEST

/* A flood could keep its connection by not reading, so the server does not wait for the GOAWAY. */
START_TEST(test_goaway_of_too_many_resets)
{
    static const char reset_of_earlier[] = "\0\0\4\3\0\0\0\0\3\0\0\0\10";
    begin();
    for (unsigned i = 0; i < 4 * HTTPD_RESETS_MAX; i++)
        buffer_append(&client.sent, reset_of_earlier, sizeof(reset_of_earlier) - 1);
    http2_call_begin(&later, &client, "GET", "/test/hold", NULL, NULL);
    HTTP2_WAIT_FOR(&client, TAILQ_EMPTY(&fixture.front.server.connections));
    ck_assert_uint_eq(held_count, 1);
    ck_assert_uint_eq(share_own()->figures.overruns[OVERRUN_FRAMES], 1);
    ck_assert_uint_eq(share_own()->figures.overruns[OVERRUN_SEND_TIME], 0);
    end();
}
END_TEST

/* The head of `later` arrives in two parts. It reuses the memory of a request that was sent away. */
START_TEST(test_goaway_includes_a_request_that_is_arriving)
{
    struct http2_call forgotten;
    const uint8_t *frame = NULL;
    begin();
    http2_call_begin(&forgotten, &client, "GET", "/test/hold", NULL, NULL);
    deliver();
    TAILQ_LAST(&held, request_list)->is_sent_away = true;
    http2_call_cancel(&forgotten);
    deliver();
    http2_call_begin(&later, &client, "GET", "/test/hold", NULL, NULL);
    ssize_t length = nghttp2_session_mem_send(client.session, &frame);
    ck_assert_int_gt(length, FRAME_HEAD_BYTES + 1);
    struct buffer rest = {0};
    buffer_append(&client.sent, frame, FRAME_HEAD_BYTES + 1);
    buffer_append(&rest, frame + client.sent.length, (size_t)length - client.sent.length);
    HTTP2_WAIT_FOR(&client, connection->http2->heading);
    send_away_earlier();
    buffer_append(&client.sent, rest.bytes, rest.length);
    HTTP2_WAIT_FOR(&client, held_count == 3);
    client.is_deaf = false;
    HTTP2_WAIT_FOR(&client, earlier.has_ended);
    ck_assert_int_eq(client.last_id, later.id);
    buffer_free(&rest);
    http2_call_free(&forgotten);
    end();
}
END_TEST

/* The client may read the error and the GOAWAY at once, and then retry a write that may have been applied. */
START_TEST(test_goaway_includes_a_later_request_that_has_failed)
{
    begin();
    client.is_deaf = false;
    http2_call_begin(&later, &client, "POST", "/test/fail", NULL, "write");
    HTTP2_WAIT_FOR(&client, later.has_ended);
    send_away_earlier();
    HTTP2_WAIT_FOR(&client, earlier.has_ended);
    ck_assert_int_eq(client.last_id, later.id);
    ck_assert_uint_eq(earlier.code, NGHTTP2_REFUSED_STREAM);
    end();
}
END_TEST

UNIT_MAIN("goaway", test_goaway_includes_a_later_request_that_has_failed, test_goaway_of_a_shutdown,
          test_goaway_of_a_drained_node, test_goaway_of_a_request_that_is_sent_away,
          test_goaway_of_too_many_resets, test_goaway_includes_a_request_that_is_arriving)
