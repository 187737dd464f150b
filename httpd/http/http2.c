/* libnghttp2 turns bytes into frames and frames into bytes, and keeps the windows of both sides. This
 * file gives it what arrives, and sends what it makes; exchange.c has the requests. */
#include "httpd/http/http2.h"

#include "httpd/http/exchange.h"
#include "httpd/http/http2_additions.h"
#include "httpd/http/output.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

/* What is sent next. All connections use it in turn. */
static struct output output;

uint64_t http2_now_ms(const struct http2 *http2)
{
    return loop_now_ms(http2->connection->server->loop);
}

/* NULL: the request was refused, or has ended. */
static struct exchange *find(nghttp2_session *session, int32_t id)
{
    return nghttp2_session_get_stream_user_data(session, id);
}

/* ---- what arrives ---- */

static void count_flood(struct http2 *http2)
{
    if (!http2->is_flooded)
        request_overrun(&http2->connection->request, OVERRUN_FRAMES);
    http2->is_flooded = true;
}

/* The GOAWAY that terminates the session cannot have debug data, so another one precedes it. */
static void end_flood(struct http2 *http2)
{
    const char *name = overrun_name(OVERRUN_FRAMES);
    if (!http2->is_flooded)
        (void)nghttp2_submit_goaway(http2->session, NGHTTP2_FLAG_NONE,
                                    nghttp2_session_get_last_proc_stream_id(http2->session),
                                    NGHTTP2_ENHANCE_YOUR_CALM, (const uint8_t *)name, strlen(name));
    (void)nghttp2_session_terminate_session(http2->session, NGHTTP2_ENHANCE_YOUR_CALM);
    count_flood(http2);
}

/* libnghttp2 ignores new streams only when a GOAWAY has been sent, and a full socket delays that. The
 * client will send them again elsewhere, so they are refused from the moment that it is queued. */
static int on_begin_headers(nghttp2_session *session, const nghttp2_frame *frame, void *context)
{
    struct http2 *http2 = context;
    if (frame->headers.cat != NGHTTP2_HCAT_REQUEST)
        return 0; /* trailers: nobody uses them */
    bool has_space =
        pool_admits(http2->connection->request.client, POOL_STREAMS,
                    http2->connection->server->streams_count, 1, HTTPD_ALL_STREAMS_MAX);
    if (has_space && !http2->has_left) {
        exchange_begin(http2, frame->hd.stream_id);
        return 0;
    }
    if (!has_space)
        request_overrun(&http2->connection->request, OVERRUN_STREAMS);
    (void)nghttp2_submit_rst_stream(session, NGHTTP2_FLAG_NONE, frame->hd.stream_id,
                                    NGHTTP2_REFUSED_STREAM);
    return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE;
}

/* libnghttp2 enforces the limit of streams for one connection. */
static int on_invalid_frame(nghttp2_session *session, const nghttp2_frame *frame, int code,
                            void *context)
{
    const struct http2 *http2 = context;
    (void)session, (void)code;
    if (frame->hd.type == NGHTTP2_HEADERS && http2->connection->streams_count >= HTTPD_STREAMS_MAX)
        request_overrun(&http2->connection->request, OVERRUN_STREAMS);
    return 0;
}

static int on_header(nghttp2_session *session, const nghttp2_frame *frame, const uint8_t *name,
                     size_t name_bytes, const uint8_t *value, size_t value_bytes, uint8_t flags,
                     void *context)
{
    const struct http2 *http2 = context;
    (void)session, (void)frame, (void)flags;
    if (http2->heading)
        exchange_add_field(http2->heading, (struct bytes){name, name_bytes},
                           (struct bytes){value, value_bytes});
    return 0;
}

static int on_data(nghttp2_session *session, uint8_t flags, int32_t id, const uint8_t *bytes,
                   size_t length, void *context)
{
    struct http2 *http2 = context;
    struct exchange *exchange = find(session, id);
    (void)flags;
    (void)nghttp2_session_consume_connection(session, length);
    if (exchange && !exchange->is_served &&
        exchange->body_bytes + length >= HTTPD_LARGE_WRITE_BYTES)
        http2->copied_bytes += length;
    if (exchange)
        exchange_add_body(exchange, (struct bytes){bytes, length});
    return 0;
}

static void confirm_ping(struct http2 *http2)
{
    loop_timer_cancel(http2->connection->server->loop, &http2->ping_timer);
    (void)nghttp2_submit_ping(http2->session, NGHTTP2_FLAG_ACK, http2->ping);
    http2->sampled_bytes = 0;
}

static void on_ping_timer(void *context)
{
    struct http2 *http2 = context;
    confirm_ping(http2);
    http2->must_send = true;
    connection_wake(http2->connection);
}

/* Clients of gRPC measure how many bytes arrive until a ping is confirmed, and then send the next
 * one. With short responses, late confirmations save most pings. After a long one, the confirmation
 * waits for more DATA, because the client may be opening a stream now (HTTPD_PING_BYTES). */
static void on_ping(struct http2 *http2, const uint8_t opaque_data[8])
{
    struct loop *loop = http2->connection->server->loop;
    if (loop_timer_is_set(&http2->ping_timer))
        confirm_ping(http2); /* the one before */
    memcpy(http2->ping, opaque_data, sizeof(http2->ping));
    loop_timer_set(loop, &http2->ping_timer, loop_now_ms(loop) + HTTPD_PING_DELAY_MS, on_ping_timer,
                   http2);
}

static int on_frame(nghttp2_session *session, const nghttp2_frame *frame, void *context)
{
    struct http2 *http2 = context;
    bool is_end = frame->hd.flags & NGHTTP2_FLAG_END_STREAM;
    if (frame->hd.type == NGHTTP2_PING && !(frame->hd.flags & NGHTTP2_FLAG_ACK))
        on_ping(http2, frame->ping.opaque_data);
    if (frame->hd.type != NGHTTP2_HEADERS && frame->hd.type != NGHTTP2_DATA)
        return 0;
    struct exchange *exchange = find(session, frame->hd.stream_id);
    if (exchange && exchange == http2->heading) {
        http2->heading = NULL;
        exchange_on_head(exchange, !is_end);
    } else if (exchange) {
        exchange_on_body(exchange, is_end);
    }
    return 0;
}

static int on_stream_close(nghttp2_session *session, int32_t id, uint32_t code, void *context)
{
    struct exchange *exchange = find(session, id);
    (void)code, (void)context;
    if (exchange)
        exchange_on_closed(exchange);
    return 0;
}

/* Returns false if the client is not to be understood. */
static bool use(struct http2 *http2, uint8_t *bytes, size_t length)
{
    http2->received_ms = http2_now_ms(http2);
    for (size_t at = 0; at < length;) {
        struct bytes part;
        at += http2_heads_check(&http2->heads, bytes + at, length - at, http2->received_ms, &part);
        ssize_t used = nghttp2_session_mem_recv(http2->session, part.bytes, part.length);
        if (used == NGHTTP2_ERR_FLOODED || used == HTTP2_ERR_TOO_MANY_CONTINUATIONS)
            count_flood(http2);
        if (used != (ssize_t)part.length)
            return false;
    }
    if (flood_is_over_limit(&http2->heads.flood))
        end_flood(http2);
    return true;
}

/* Returns false if the connection is broken. Long bodies are only copied, so a turn takes more of them. */
static bool receive(struct http2 *http2)
{
    static uint8_t received[HTTPD_INPUT_BYTES_MAX];
    struct connection *connection = http2->connection;
    size_t total = 0;
    http2->copied_bytes = 0;
    while (connection->is_readable && total - http2->copied_bytes < sizeof(received) &&
           total < HTTPD_STREAM_WINDOW_BYTES) {
        size_t copied_bytes = http2->copied_bytes;
        ssize_t count = channel_receive(&connection->channel, received, sizeof(received));
        if (count != -EAGAIN && (count <= 0 || !use(http2, received, (size_t)count)))
            return false;
        total += count > 0 ? (size_t)count : 0;
        connection->is_readable =
            channel_has_received(&connection->channel) || http2->copied_bytes > copied_bytes;
    }
    connection->is_readable = channel_has_received(&connection->channel);
    if (connection->is_readable) /* the socket does not announce what TLS has already taken */
        connection_wake(connection);
    return true;
}

/* ---- what is sent ---- */

/* libnghttp2 has made the head of a DATA frame. */
static int on_send_data(nghttp2_session *session, nghttp2_frame *frame, const uint8_t *head,
                        size_t length, nghttp2_data_source *source, void *context)
{
    struct http2 *http2 = context;
    (void)session, (void)frame;
    http2->sampled_bytes += length;
    if (http2->sampled_bytes >= HTTPD_PING_BYTES && loop_timer_is_set(&http2->ping_timer))
        confirm_ping(http2);
    output_copy(&output, (struct bytes){head, HTTP2_HEAD_BYTES});
    output_borrow(&output, exchange_take(source->ptr, length));
    return output.bytes < HTTPD_OUTPUT_BYTES_SOFT ? 0 : NGHTTP2_ERR_PAUSE;
}

static int on_frame_sent(nghttp2_session *session, const nghttp2_frame *frame, void *context)
{
    struct http2 *http2 = context;
    /* libnghttp2 does not report otherwise that one of its rate limits was exceeded. */
    if (frame->hd.type == NGHTTP2_GOAWAY && (frame->goaway.error_code == NGHTTP2_INTERNAL_ERROR ||
                                             frame->goaway.error_code == NGHTTP2_ENHANCE_YOUR_CALM))
        count_flood(http2);
    if (frame->hd.type != NGHTTP2_HEADERS && frame->hd.type != NGHTTP2_DATA)
        return 0;
    bool is_end = frame->hd.flags & NGHTTP2_FLAG_END_STREAM;
    /* Response headers alone explain nothing, because a stream gets them before its first message. */
    if (is_end || frame->hd.type == NGHTTP2_DATA)
        flood_explain(&http2->heads.flood, frame->hd.length);
    if (!is_end)
        return 0;
    struct exchange *exchange = find(session, frame->hd.stream_id);
    if (exchange)
        exchange_on_answered(exchange);
    return 0;
}

static void continue_ready(struct http2 *http2)
{
    struct exchange *exchange;
    while ((exchange = TAILQ_FIRST(&http2->ready))) {
        TAILQ_REMOVE(&http2->ready, exchange, ready_link);
        exchange->is_ready = false;
        exchange_continue(exchange);
    }
}

/* Returns false if libnghttp2 has failed. */
static bool fill_output(struct http2 *http2)
{
    const uint8_t *frame;
    ssize_t length = 1;
    output_begin(&output);
    while (length > 0 && output.bytes < HTTPD_OUTPUT_BYTES_SOFT) {
        length = nghttp2_session_mem_send(http2->session, &frame);
        if (length > 0)
            output_copy(&output, (struct bytes){frame, (size_t)length});
    }
    output_finish(&output);
    return length >= 0;
}

/* The frames that wait for a client which does not read must not fill the memory. */
static bool may_receive(const struct http2 *http2)
{
    return !http2->connection->is_blocked ||
           nghttp2_session_get_outbound_queue_size(http2->session) < HTTPD_WAITING_FRAMES_MAX;
}

/* An idle watch is no work. It is usually older than the other requests. */
static bool has_work(const struct connection *connection)
{
    const struct exchange *exchange;
    TAILQ_FOREACH_REVERSE(exchange, &connection->http2->open, exchange_list, link)
    {
        if (!exchange->is_answered && (!exchange->is_served || exchange->left.length))
            return true;
    }
    return false;
}

static struct outbox_options outbox_options(const struct http2 *http2)
{
    return (struct outbox_options){.may_receive = may_receive(http2), .has_work = has_work};
}

/* Returns false if the connection is broken. */
static bool send_output(struct http2 *http2)
{
    bool is_sound = fill_output(http2);
    if (is_sound)
        outbox_send(&http2->outbox, &output, outbox_options(http2));
    exchange_on_written(http2);
    return is_sound && !http2->outbox.is_broken;
}

void http2_say_goodbye(struct http2 *http2, int32_t last_id)
{
    if (http2->has_left)
        return;
    http2->has_left = true;
    (void)nghttp2_submit_goaway(http2->session, NGHTTP2_FLAG_NONE, last_id, NGHTTP2_NO_ERROR, NULL,
                                0);
}

/* Tells the client which request was the last one. */
static void say_goodbye(struct http2 *http2)
{
    http2_say_goodbye(http2, nghttp2_session_get_last_proc_stream_id(http2->session));
}

static bool must_leave(const struct http2 *http2)
{
    return !http2->has_left && !http2->connection->streams_count && http2->connection->ends_if_idle;
}

static bool is_over(const struct http2 *http2)
{
    return !http2->outbox.lent_bytes && !nghttp2_session_want_write(http2->session) &&
           (!nghttp2_session_want_read(http2->session) || exchange_is_cut_due(http2));
}

/* A GOAWAY would have to follow SETTINGS, so a connection that ends before is just closed. */
static enum http2_outcome stay_silent(const struct http2 *http2)
{
    bool is_shut_out = port_rules[http2->connection->server->port.state].clients == PORT_SHUTS &&
                       !loop_timer_is_set(&http2->greeting_timer);
    bool must_end = is_shut_out || http2->connection->ends_if_idle || http2->is_flooded ||
                    !nghttp2_session_want_read(http2->session);
    return must_end ? HTTP2_END : HTTP2_WAIT;
}

/* A flood does not get the time to read its GOAWAY. */
static bool must_break(const struct http2 *http2)
{
    return http2->outbox.is_broken || (http2->is_flooded && http2->connection->is_blocked);
}

static bool sends_away(const struct connection *connection)
{
    return port_rules[connection->server->port.state].clients != PORT_KEEPS ||
           connection->place.is_in_reserve;
}

static bool withholds_greeting(const struct http2 *http2)
{
    const struct connection *connection = http2->connection;
    return !http2->has_greeted && !nghttp2_session_get_last_proc_stream_id(http2->session) &&
           (!port_rules[connection->server->port.state].greets ||
            (loop_timer_is_set(&http2->greeting_timer) && sends_away(connection)));
}

static enum http2_outcome send_frames(struct http2 *http2)
{
    struct connection *connection = http2->connection;
    if (withholds_greeting(http2))
        return stay_silent(http2);
    http2->has_greeted = true;
    for (unsigned i = 0; i < HTTPD_OUTPUTS_MAX; i++) {
        continue_ready(http2);
        if (!outbox_flush(&http2->outbox, outbox_options(http2)))
            return must_break(http2) ? HTTP2_BROKEN : HTTP2_WAIT;
        if (!send_output(http2))
            return HTTP2_BROKEN;
        bool has_frames = output.bytes > 0;
        if (!has_frames && !must_leave(http2))
            return is_over(http2) ? HTTP2_END : HTTP2_WAIT;
        if (!has_frames)
            say_goodbye(http2);
    }
    http2->must_send = true;
    connection_wake(connection);
    return HTTP2_WAIT;
}

/* ---- turns ---- */

/* Answers are sent at the end of the turn, when connection_wake has the effect that this is called
 * again. */
static enum http2_outcome run(struct connection *connection)
{
    struct http2 *http2 = connection->http2;
    struct buffer input = connection->input;
    bool must_send = http2->must_send || !connection->is_readable || connection->ends_if_idle;
    connection->input = (struct buffer){0}; /* a job of the sender may append to it */
    bool is_sound = !input.length || use(http2, input.bytes, input.length);
    buffer_free(&input);
    if (!is_sound)
        return HTTP2_BROKEN;
    if (!http2->outbox.lent_bytes && !connection->input.length && may_receive(http2) &&
        !receive(http2))
        return HTTP2_BROKEN;
    http2->must_send = !must_send;
    if (must_send)
        return send_frames(http2);
    connection_wake(connection);
    return HTTP2_WAIT;
}

/* ---- time limits ---- */

/* A client that is slow to read such a stream may also be slow to read its socket, and the pings there. */
static bool has_patient_stream(const struct http2 *http2)
{
    const struct exchange *exchange;
    TAILQ_FOREACH(exchange, &http2->open, link)
    {
        if (exchange_is_patient(exchange))
            return true;
    }
    return false;
}

/* Returns false if the connection must be closed. */
static bool check(struct http2 *http2, uint64_t now_ms)
{
    struct connection *connection = http2->connection;
    struct exchange *exchange;
    bool is_stuck =
        http2->outbox.unsent.length && now_ms >= http2->outbox.sent_ms + HTTPD_SEND_MS_MAX;
    bool is_slow = http2->heading && now_ms >= http2->heading_ms + HTTPD_HEAD_MS_MAX;
    /* A client that reads a long response may have nothing to send, and a ping follows that response. */
    uint64_t quiet_ms = now_ms - MAX(http2->received_ms, connection->taken_ms);
    bool is_silent = connection->streams_count && quiet_ms >= 2 * HTTPD_PING_MS;
    enum overrun limit = is_slow                     ? OVERRUN_REQUEST_TIME
                         : has_patient_stream(http2) ? OVERRUN_NONE
                         : is_stuck                  ? OVERRUN_SEND_TIME
                         : is_silent                 ? OVERRUN_PING_TIME
                                                     : OVERRUN_NONE;
    request_overrun(&connection->request, limit);
    if (limit)
        return false;
    TAILQ_FOREACH(exchange, &http2->open, link)
    {
        exchange_check(exchange);
    }
    if (connection->streams_count && quiet_ms >= HTTPD_PING_MS && !is_silent)
        (void)nghttp2_submit_ping(http2->session, NGHTTP2_FLAG_NONE, NULL);
    if (!connection->streams_count && now_ms >= connection->idle_since_ms + HTTPD_IDLE_MS_MAX)
        connection->ends_if_idle = true;
    if (nghttp2_session_want_write(http2->session) || connection->ends_if_idle)
        connection_wake(connection);
    return true;
}

/* One timer is for all connections. */
static void on_timer(void *context)
{
    struct server *server = context;
    uint64_t now_ms = loop_now_ms(server->loop);
    struct connection *connection = TAILQ_FIRST(&server->connections), *next;
    bool has_any = false;
    for (; connection; connection = next) {
        next = TAILQ_NEXT(connection, link);
        if (!connection->http2)
            continue;
        has_any = true;
        if (!check(connection->http2, now_ms))
            connection_free(connection);
    }
    if (has_any)
        loop_timer_set(server->loop, &server->http2_timer, now_ms + HTTPD_CHECK_MS, on_timer,
                       server);
}

/* ---- begin and end of a connection ---- */

static void set_callbacks(nghttp2_session_callbacks *callbacks)
{
    nghttp2_session_callbacks_set_on_begin_headers_callback(callbacks, on_begin_headers);
    nghttp2_session_callbacks_set_on_invalid_frame_recv_callback(callbacks, on_invalid_frame);
    nghttp2_session_callbacks_set_on_header_callback(callbacks, on_header);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
    nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, on_frame);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_stream_close);
    nghttp2_session_callbacks_set_send_data_callback(callbacks, on_send_data);
    nghttp2_session_callbacks_set_on_frame_send_callback(callbacks, on_frame_sent);
}

static void set_options(nghttp2_option *options)
{
    nghttp2_option_set_no_auto_window_update(options, 1);
    nghttp2_option_set_no_auto_ping_ack(options, 1);
    nghttp2_option_set_no_http_messaging(options, 1); /* head.c checks the fields */
    nghttp2_option_set_max_outbound_ack(options, HTTPD_CONFIRMATIONS_MAX);
    nghttp2_option_set_no_closed_streams(options, 1); /* they matter only for priorities */
    const struct http2_additions *additions = http2_additions();
    if (additions->set_max_continuations)
        additions->set_max_continuations(options, HTTPD_CONTINUATIONS_MAX);
    /* Fast legal clients reach these limits of libnghttp2. flood.h and may_receive replace them. */
    if (additions->set_reset_limit)
        additions->set_reset_limit(options, UINT64_MAX, 0);
    if (additions->set_glitch_limit)
        additions->set_glitch_limit(options, UINT64_MAX, 0);
    if (additions->set_max_queue_size)
        additions->set_max_queue_size(options, SIZE_MAX);
}

/* As in etcd, the settings announce no limit for the size of headers. libnghttp2 1.72 would enforce
 * that limit with a bare reset, whereas exchange.c responds with the reason. */
static int open_session(struct http2 *http2)
{
    const nghttp2_settings_entry settings[] = {
        {NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS, HTTPD_STREAMS_MAX},
        {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, HTTPD_STREAM_WINDOW_BYTES},
        {NGHTTP2_SETTINGS_NO_RFC7540_PRIORITIES, 1}, /* faster: all requests are equal */
    };
    size_t count = sizeof(settings) / sizeof(*settings);
    nghttp2_session_callbacks *callbacks = NULL;
    nghttp2_option *options = NULL;
    int code = nghttp2_session_callbacks_new(&callbacks);
    if (!code)
        code = nghttp2_option_new(&options);
    if (!code) {
        set_callbacks(callbacks);
        set_options(options);
        code = nghttp2_session_server_new2(&http2->session, callbacks, http2, options);
    }
    nghttp2_session_callbacks_del(callbacks);
    nghttp2_option_del(options);
    if (!code)
        code = nghttp2_submit_settings(http2->session, NGHTTP2_FLAG_NONE, settings, count);
    return code ? code
                : nghttp2_session_set_local_window_size(http2->session, NGHTTP2_FLAG_NONE, 0,
                                                        HTTPD_CONNECTION_WINDOW_BYTES);
}

static void on_greeting_timer(void *context)
{
    connection_wake(context);
}

static void begin(struct connection *connection)
{
    struct server *server = connection->server;
    struct http2 *http2 = memory_new_zeroed(1, sizeof(*http2));
    http2->connection = connection;
    connection->http2 = http2;
    TAILQ_INIT(&http2->open);
    TAILQ_INIT(&http2->ready);
    TAILQ_INIT(&http2->lending);
    http2->received_ms = http2_now_ms(http2);
    http2->heads.left = NGHTTP2_CLIENT_MAGIC_LEN;
    http2->outbox.connection = connection;
    if (open_session(http2))
        memory_fail(0); /* there is no other reason */
    if (sends_away(connection))
        loop_timer_set(server->loop, &http2->greeting_timer,
                       MAX(http2_now_ms(http2) + HTTPD_GREETING_DELAY_MS, server->port.greeting_ms),
                       on_greeting_timer, connection);
    if (!loop_timer_is_set(&server->http2_timer))
        loop_timer_set(server->loop, &server->http2_timer, http2_now_ms(http2) + HTTPD_CHECK_MS,
                       on_timer, server);
}

static void end(struct connection *connection)
{
    struct http2 *http2 = connection->http2;
    struct exchange *exchange;
    while ((exchange = TAILQ_FIRST(&http2->open)))
        exchange_end(exchange);
    loop_timer_cancel(connection->server->loop, &http2->ping_timer);
    loop_timer_cancel(connection->server->loop, &http2->greeting_timer);
    nghttp2_session_del(http2->session);
    outbox_close(&http2->outbox);
    free(http2);
    connection->http2 = NULL;
}

static void leave(struct connection *connection)
{
    struct http2 *http2 = connection->http2;
    uint64_t now_ms = http2_now_ms(http2);
    if (withholds_greeting(http2)) {
        connection_free(connection);
        return;
    }
    if (http2->has_left || (http2->left_ms && now_ms < http2->left_ms + HTTPD_DRAIN_IDLE_MS_MAX))
        return;
    if (http2->left_ms)
        say_goodbye(http2);
    else
        (void)nghttp2_submit_shutdown_notice(http2->session); /* requests may be on their way */
    http2->left_ms = now_ms;
    connection_wake(connection);
}

static void dismiss(struct connection *connection)
{
    if (connection->http2->has_greeted)
        say_goodbye(connection->http2);
    connection->http2->must_send = true;
    connection_wake(connection);
}

static void expire(struct connection *connection)
{
    struct exchange *exchange;
    TAILQ_FOREACH(exchange, &connection->http2->open, link)
    {
        request_expire(&exchange->request);
    }
}

const struct http2_functions http2_functions = {
    .begin = begin,
    .run = run,
    .wake = exchange_wake,
    .render = exchange_render,
    .unread_ms = exchange_unread_ms,
    .abort = exchange_abort,
    .end = end,
    .leave = leave,
    .dismiss = dismiss,
    .expire = expire,
};
