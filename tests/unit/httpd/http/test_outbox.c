/* HTTP/2 with TLS, and a sender in a real thread. */
#include "httpd/http/outbox.h"

#include "common/worker.h"
#include "httpd/http/certificate.h"
#include "httpd/http/exchange.h"
#include "httpd/http/http2.h"
#include "tests/unit/httpd/http/certificates.h"
#include "tests/unit/httpd/http/http2_routes.h"
#include "tests/unit/httpd/http2_client.h"

#include <semaphore.h>
#include <sys/socket.h>

#define WINDOW_BYTES (1 << 30)
/* An output ends with the frame that exceeds its limit. */
#define OUTPUT_BYTES_MAX (HTTPD_OUTPUT_BYTES_SOFT + (17u << 10))

static struct fixture fixture;
static struct server *const server = &fixture.front.server;
static struct http2_client client;

/* ---- the sender, which a test can stop ---- */

static unsigned jobs, stop_at_job;
static sem_t gate;
static bool is_stopped;

__typeof__(worker_submit) real_submit __asm__("__real_worker_submit");
__typeof__(worker_submit) count_and_submit __asm__("__wrap_worker_submit");
__typeof__(worker_drain) real_drain __asm__("__real_worker_drain");
__typeof__(worker_drain) continue_and_drain __asm__("__wrap_worker_drain");

static void ignore_end(void *context, int code)
{
    (void)context, (void)code;
}

static int wait_at_gate(void *context)
{
    return sem_wait(context);
}

/* It stops before the job with this number, counted from now. */
static void stop_sender(unsigned job)
{
    real_drain(server->sender);
    stop_at_job = jobs + job;
}

static void continue_sender(void)
{
    if (is_stopped)
        ck_assert_int_eq(sem_post(&gate), 0);
    is_stopped = false;
}

void count_and_submit(struct worker *worker, struct worker_job *job)
{
    static struct worker_job stop = {.run = wait_at_gate, .done = ignore_end, .context = &gate};
    if (++jobs == stop_at_job) {
        real_submit(worker, &stop);
        is_stopped = true;
    }
    real_submit(worker, job);
}

void continue_and_drain(struct worker *worker)
{
    continue_sender();
    real_drain(worker);
}

/* ---- connections ---- */

static struct connection *connect_client(struct http2_client *which)
{
    http2_client_open(which, &fixture, WINDOW_BYTES);
    http2_client_use_tls(which);
    ck_assert_int_eq(nghttp2_session_set_local_window_size(which->session, 0, 0, WINDOW_BYTES), 0);
    struct connection *connection = TAILQ_LAST(&server->connections, connection_list);
    HTTP2_WAIT_FOR(which, connection->http2);
    return connection;
}

static struct connection *begin(void)
{
    struct config *config = &fixture.config;
    struct error error = {""};
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    snprintf(config->tls_cert, sizeof(config->tls_cert), "%s/cert.pem", fixture.folder);
    snprintf(config->tls_key, sizeof(config->tls_key), "%s/key.pem", fixture.folder);
    make_certificate("CN=node", config->tls_cert, config->tls_key);
    ck_assert_msg(!certificate_open(config, &error), "%s", error.text);
    server->routes = http2_routes;
    server->http2 = &http2_functions;
    ck_assert_int_eq(sem_init(&gate, 0, 0), 0);
    ck_assert_int_eq(worker_new(&server->sender, server->loop), 0);
    TAILQ_INIT(&held);
    held_count = jobs = stop_at_job = 0;
    return connect_client(&client);
}

static void end(void)
{
    http2_client_close(&client);
    continue_sender();
    WAIT_UNTIL(TAILQ_EMPTY(&server->connections), fixture_turn(&fixture, 1));
    ck_assert_uint_eq(server->sender_bytes, 0);
    ck_assert_uint_eq(share_own()->figures.now.response_bytes, 0);
    worker_free(server->sender);
    fixture_close(&fixture);
    certificate_close();
}

static void shrink_socket(const struct connection *connection)
{
    int bytes = 1 << 14;
    ck_assert(!setsockopt(connection->channel.fd, SOL_SOCKET, SO_SNDBUF, &bytes, sizeof(bytes)));
}

/* ---- requests whose response is their body ---- */

static uint8_t byte_of(const struct http2_call *call, size_t at)
{
    return (uint8_t)((at + (size_t)call->id) * 2654435761u >> 13);
}

static void begin_echo(struct http2_call *call, struct http2_client *which, size_t bytes)
{
    http2_call_open(call, which, "/test/echo", NULL);
    uint8_t *body = buffer_extend(&call->body, bytes);
    for (size_t at = 0; at < bytes; at++)
        body[at] = byte_of(call, at);
    http2_call_send(call, NULL, 0, true);
}

static void expect_echo(struct http2_call *call, size_t bytes)
{
    size_t at = 0;
    HTTP2_WAIT_FOR(call->client, call->has_ended);
    ck_assert_uint_eq(call->answer.length, bytes);
    while (at < bytes && call->answer.bytes[at] == byte_of(call, at))
        at++;
    ck_assert_uint_eq(at, bytes);
    ck_assert(http2_has_line(&call->trailers, "grpc-status: 0"));
    http2_call_free(call);
}

static void echo(struct http2_client *which, size_t bytes)
{
    struct http2_call call;
    begin_echo(&call, which, bytes);
    expect_echo(&call, bytes);
}

/* Afterwards, the sender has a part of the response, and has not begun with it. */
static void begin_lent_echo(struct http2_call *call, const struct connection *connection,
                            size_t bytes)
{
    stop_sender(1);
    begin_echo(call, &client, bytes);
    HTTP2_WAIT_FOR(&client, connection->http2->outbox.lent_bytes);
}

/* ---- tests ---- */

START_TEST(test_outbox_lends_only_large_outputs_of_a_busy_connection)
{
    struct http2_call watch, other;
    begin();
    http2_call_open(&watch, &client, "/test/talk", NULL);
    echo(&client, HTTPD_LENT_BYTES_MIN);
    ck_assert_uint_eq(jobs, 0);
    http2_call_begin(&other, &client, "GET", "/test/hold", NULL, NULL);
    echo(&client, HTTPD_LENT_BYTES_MIN - 1000);
    ck_assert_uint_eq(jobs, 0);
    echo(&client, HTTPD_LENT_BYTES_MIN);
    ck_assert_uint_gt(jobs, 0);
    http2_call_free(&watch);
    end();
}
END_TEST

/* The server must respond with an update of its own keys. */
static void update_keys(void)
{
    ck_assert_int_eq(gnutls_session_key_update(client.tls, GNUTLS_KU_PEER), 0);
}

/* Each round has one key update, because GnuTLS accepts only eight in a second. */
START_TEST(test_outbox_keeps_the_order_with_full_sockets_and_key_updates)
{
    static const size_t sizes[] = {900000, 1, 70000, 300, 200000, 16384, 2000000, 5};
    enum { CALLS = sizeof(sizes) / sizeof(*sizes), ROUNDS = 6 };
    struct http2_call calls[CALLS];
    struct connection *connection = begin();
    for (unsigned round = 0; round < ROUNDS; round++) {
        unsigned before = jobs;
        if (round == ROUNDS / 2)
            shrink_socket(connection);
        for (unsigned i = 0; i < CALLS; i++)
            begin_echo(&calls[i], &client, sizes[(i + round) % CALLS]);
        HTTP2_WAIT_FOR(&client, jobs > before);
        update_keys();
        for (unsigned i = 0; i < CALLS; i++)
            expect_echo(&calls[i], sizes[(i + round) % CALLS]);
    }
    end();
}
END_TEST

START_TEST(test_outbox_leaves_a_lent_channel_to_the_sender)
{
    struct http2_call call, later;
    struct connection *connection = begin();
    begin_lent_echo(&call, connection, 500000);
    update_keys();
    http2_call_begin(&later, &client, "GET", "/test/hold", NULL, NULL);
    HTTP2_WAIT_FOR(&client, connection->is_readable);
    ck_assert_uint_eq(held_count, 0);
    continue_sender();
    real_drain(server->sender);
    ck_assert_uint_gt(connection->input.length, 0);
    expect_echo(&call, 500000);
    HTTP2_WAIT_FOR(&client, held_count == 1);
    end();
}
END_TEST

static void send_small_outputs(struct connection *connection)
{
    for (unsigned i = 0; i < 100; i++) {
        ck_assert_int_eq(nghttp2_submit_ping(connection->http2->session, 0, NULL), 0);
        connection_wake(connection);
        http2_client_turn(&client);
    }
}

/* Each job may receive for the connection, so small ones must not pile up. */
START_TEST(test_outbox_limits_the_jobs_of_a_connection)
{
    struct http2_call call, other;
    struct connection *connection = begin();
    http2_call_begin(&other, &client, "GET", "/test/hold", NULL, NULL);
    begin_lent_echo(&call, connection, HTTPD_LENT_BYTES_MIN);
    send_small_outputs(connection);
    ck_assert_uint_gt(jobs, 1);
    ck_assert_uint_le(jobs, HTTPD_LENT_BYTES_SOFT / HTTPD_INPUT_BYTES_MAX);
    continue_sender();
    expect_echo(&call, HTTPD_LENT_BYTES_MIN);
    end();
}
END_TEST

/* The sender stops between the large part of the response and its small rest. */
START_TEST(test_outbox_takes_the_channel_back_after_the_large_outputs)
{
    enum { BYTES = HTTPD_OUTPUT_BYTES_SOFT + (32u << 10) };
    struct http2_call call;
    struct connection *connection = begin();
    stop_sender(2);
    begin_echo(&call, &client, BYTES);
    HTTP2_WAIT_FOR(&client, is_stopped && !connection->http2->outbox.large_jobs);
    unsigned before = jobs;
    send_small_outputs(connection);
    ck_assert_uint_eq(jobs, before);
    continue_sender();
    expect_echo(&call, BYTES);
    end();
}
END_TEST

/* The first job fills the socket, and the client makes space before the second one runs. */
START_TEST(test_outbox_holds_back_the_jobs_behind_a_rest)
{
    struct http2_call call;
    struct connection *connection = begin();
    const struct outbox *outbox = &connection->http2->outbox;
    int bytes = 1 << 14;
    ck_assert(!setsockopt(client.fd, SOL_SOCKET, SO_RCVBUF, &bytes, sizeof(bytes)));
    shrink_socket(connection);
    stop_sender(2);
    begin_echo(&call, &client, 2000000);
    HTTP2_WAIT_FOR(&client, !call.body.length);
    client.is_deaf = true;
    HTTP2_WAIT_FOR(&client, is_stopped && outbox->unsent.length);
    client.is_deaf = false;
    HTTP2_WAIT_FOR(&client, !connection->is_blocked);
    continue_sender();
    expect_echo(&call, 2000000);
    end();
}
END_TEST

START_TEST(test_outbox_survives_an_abort_of_what_is_lent)
{
    struct http2_call call;
    struct connection *connection = begin();
    begin_lent_echo(&call, connection, 2000000);
    request_abort(&TAILQ_FIRST(&connection->http2->open)->request, OVERRUN_RESPONSE_MEMORY);
    ck_assert_uint_eq(share_own()->figures.now.response_bytes, 0);
    continue_sender();
    HTTP2_WAIT_FOR(&client, call.has_ended);
    ck_assert_uint_eq(call.code, NGHTTP2_INTERNAL_ERROR);
    http2_call_free(&call);
    echo(&client, 2000000);
    end();
}
END_TEST

START_TEST(test_outbox_ends_with_its_connection)
{
    for (unsigned is_by_client = 0; is_by_client < 2; is_by_client++) {
        struct http2_call call;
        struct connection *connection = is_by_client ? connect_client(&client) : begin();
        begin_lent_echo(&call, connection, 2000000);
        if (!is_by_client)
            connection_free(connection);
        http2_client_close(&client);
        continue_sender();
        WAIT_UNTIL(TAILQ_EMPTY(&server->connections), fixture_turn(&fixture, 1));
        http2_call_free(&call);
    }
    (void)connect_client(&client);
    echo(&client, 2000000);
    end();
}
END_TEST

/* The last frames of the response and the GOAWAY are with the sender when the session is over. */
START_TEST(test_outbox_writes_everything_before_the_connection_ends)
{
    struct http2_call call;
    struct connection *connection = begin();
    shrink_socket(connection);
    begin_lent_echo(&call, connection, 150000);
    server->http2->dismiss(connection);
    HTTP2_WAIT_FOR(&client,
                   !connection->http2 || !nghttp2_session_want_write(connection->http2->session));
    ck_assert_ptr_nonnull(connection->http2);
    continue_sender();
    expect_echo(&call, 150000);
    HTTP2_WAIT_FOR(&client, client.is_closed);
    ck_assert_int_eq(client.last_id, call.id);
    end();
}
END_TEST

/* At the limit, the event loop serves the others, even if the sender hangs. */
START_TEST(test_outbox_limits_the_memory_of_clients_that_do_not_read)
{
    enum { DEAF = HTTPD_SENDER_BYTES_SOFT / HTTPD_LENT_BYTES_SOFT + 4 };
    static struct http2_client deaf[DEAF];
    static struct http2_call calls[DEAF];
    size_t lent_bytes = 0;
    begin();
    stop_sender(1);
    for (unsigned i = 0; i < DEAF; i++) {
        struct connection *connection = connect_client(&deaf[i]);
        const struct outbox *outbox = &connection->http2->outbox;
        shrink_socket(connection);
        begin_echo(&calls[i], &deaf[i], 500000);
        HTTP2_WAIT_FOR(&deaf[i], !calls[i].body.length);
        deaf[i].is_deaf = true;
        HTTP2_WAIT_FOR(&deaf[i], outbox->lent_bytes || outbox->unsent.length);
        ck_assert_uint_le(outbox->unsent.length, OUTPUT_BYTES_MAX);
        lent_bytes += outbox->lent_bytes;
    }
    ck_assert_uint_ge(server->sender_bytes, HTTPD_SENDER_BYTES_SOFT);
    ck_assert_uint_le(lent_bytes, HTTPD_SENDER_BYTES_SOFT + OUTPUT_BYTES_MAX);
    echo(&client, 2000000);
    continue_sender();
    for (unsigned i = 0; i < DEAF; i++) {
        deaf[i].is_deaf = false;
        expect_echo(&calls[i], 500000);
        http2_client_close(&deaf[i]);
    }
    unsigned before = jobs;
    echo(&client, 2000000);
    ck_assert_uint_gt(jobs, before);
    end();
}
END_TEST

UNIT_MAIN("outbox", test_outbox_lends_only_large_outputs_of_a_busy_connection,
          test_outbox_keeps_the_order_with_full_sockets_and_key_updates,
          test_outbox_leaves_a_lent_channel_to_the_sender,
          test_outbox_limits_the_jobs_of_a_connection,
          test_outbox_takes_the_channel_back_after_the_large_outputs,
          test_outbox_holds_back_the_jobs_behind_a_rest,
          test_outbox_survives_an_abort_of_what_is_lent, test_outbox_ends_with_its_connection,
          test_outbox_writes_everything_before_the_connection_ends,
          test_outbox_limits_the_memory_of_clients_that_do_not_read)
