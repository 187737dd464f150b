#include "httpd/http/connection.h"

#include "httpd/http/tcp.h"
#include "proto/contracts/reasons.h"

#include <assert.h>
#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/param.h>

#define NO_DEADLINE UINT64_MAX

/* What a state returns after it has done what it can. */
enum step {
    STEP_ON, /* call the function of the state again, which may be another one now */
    STEP_WAIT,
    STEP_END, /* of the connection */
};

static bool is_busy(const struct connection *connection)
{
    return connection->state == CONNECTION_CHECKING || connection->state == CONNECTION_SERVING ||
           connection->state == CONNECTION_ANSWERING;
}

/* ---- time limits ---- */

static void on_timer(void *context);

static void set_timer(struct connection *connection)
{
    struct loop *loop = connection->server->loop;
    uint64_t due_ms = MIN(connection->deadline_ms, loop_now_ms(loop) + HTTPD_VANISHED_CHECK_MS);
    loop_timer_set(loop, &connection->timer, due_ms, on_timer, connection);
}

/* A timer that fires too early is cheaper than one that is moved for each request. */
static void limit(struct connection *connection, uint64_t wait_ms)
{
    connection->deadline_ms = loop_now_ms(connection->server->loop) + wait_ms;
    if (!loop_timer_is_set(&connection->timer) ||
        connection->timer.due_ms > connection->deadline_ms)
        set_timer(connection);
}

/* The time for a body grows with the bytes that have arrived. */
static void limit_body(struct connection *connection)
{
    uint64_t allowed_ms =
        HTTPD_BODY_MS_MAX + connection->body_bytes * 1000 / HTTPD_BODY_BYTES_PER_S_MIN;
    uint64_t used_ms = loop_now_ms(connection->server->loop) - connection->body_started_ms;
    limit(connection, allowed_ms > used_ms ? allowed_ms - used_ms : 0);
}

/* ---- reading ---- */

void connection_refuse(struct connection *connection, const struct problem *problem)
{
    request_refuse(&connection->request, problem);
    connection->must_linger = true;
    connection->state = CONNECTION_SERVING;
}

static enum step refuse_scheme(struct connection *connection, const char *code, const char *advice)
{
    struct problem problem;
    problem_set(&problem, HTTP_BAD_REQUEST, "%s", advice);
    problem.code = code;
    connection_refuse(connection, &problem);
    return STEP_ON;
}

static void on_timer(void *context)
{
    struct connection *connection = context;
    struct loop *loop = connection->server->loop;
    struct problem problem;
    bool is_reading = connection->state == CONNECTION_BODY ||
                      (connection->state == CONNECTION_HEAD && connection->input.length > 0);
    if (connection->deadline_ms > loop_now_ms(loop)) {
        if (tcp_has_vanished(connection->channel.fd, HTTPD_VANISHED_S * 1000))
            connection_free(connection);
        else
            set_timer(connection);
        return;
    }
    if (connection->state == CONNECTION_ANSWERING)
        request_overrun(&connection->request, OVERRUN_SEND_TIME);
    else if (connection->state == CONNECTION_GREETING ||
             (is_reading && request_has_answer(&connection->request)))
        request_overrun(&connection->request, OVERRUN_REQUEST_TIME);
    if (!is_reading || request_has_answer(&connection->request)) {
        connection_free(connection);
        return;
    }
    problem_set(&problem, HTTP_REQUEST_TIMEOUT, "timed out while reading the request %s",
                connection->state == CONNECTION_HEAD ? "headers" : "body");
    connection_refuse(connection, &problem);
}

static void complete(struct connection *connection)
{
    connection->state = CONNECTION_SERVING;
    connection->deadline_ms = NO_DEADLINE;
    connection->must_continue = false;
    connection->server->new_requests++;
    request_complete(&connection->request);
}

/* The client sends the body only after this line. Its socket has space for it, unless the client
 * has not read earlier answers. */
static enum step send_continue(struct connection *connection)
{
    static const char line[] = "HTTP/1.1 100 Continue\r\n\r\n";
    const struct iovec part = {(void *)(uintptr_t)line, sizeof(line) - 1};
    return channel_send(&connection->channel, &part, 1) == (ssize_t)part.iov_len ? STEP_ON
                                                                                 : STEP_END;
}

static void refuse_long_head(struct connection *connection, const uint8_t *bytes, size_t length)
{
    struct problem problem;
    bool has_line = memchr(bytes, '\n', length);
    problem_set(&problem, has_line ? HTTP_FIELDS_TOO_LARGE : HTTP_URI_TOO_LONG,
                "the request headers are larger than the limit of %u bytes",
                HTTPD_HEADER_BYTES_MAX);
    connection_refuse(connection, &problem);
}

/* The first bytes of HTTP/2 look like a head of HTTP/1.1. */
static bool begins_http2(const struct connection *connection, const uint8_t *bytes, size_t length)
{
    static const char preface[] = "PRI * HTTP/2.0\r\n\r\n";
    return connection->server->http2 && !connection->has_served && length == sizeof(preface) - 1 &&
           !memcmp(bytes, preface, length);
}

static void follow_head(struct connection *connection)
{
    struct request *request = &connection->request;
    connection->must_linger = request->state == REQUEST_REFUSED && request->closes;
    if (request->state == REQUEST_CHECKING) {
        connection->state = CONNECTION_CHECKING;
        connection->deadline_ms = NO_DEADLINE;
    } else if (connection->must_linger || !request_has_body(request)) {
        complete(connection);
    } else {
        connection->must_continue = request->head.expects_continue;
        connection->body_left = request->head.content_length;
        connection->chunks = (struct chunks){0};
        connection->body_bytes = 0;
        connection->body_started_ms = loop_now_ms(connection->server->loop);
        connection->state = CONNECTION_BODY;
    }
}

static enum step await_check(struct connection *connection)
{
    if (connection->request.state == REQUEST_CHECKING)
        return STEP_WAIT;
    follow_head(connection);
    if (connection->state == CONNECTION_BODY)
        limit_body(connection);
    return STEP_ON;
}

/* Each of the following functions uses some of the bytes and returns how many. */

static size_t use_head(struct connection *connection, const uint8_t *bytes, size_t length)
{
    struct request *request = &connection->request;
    size_t skipped = 0;
    while (length - skipped >= 2 && !memcmp(bytes + skipped, "\r\n", 2))
        skipped += 2; /* old clients end a body with an empty line (RFC 9112, section 2.2) */
    size_t head = head_find_end((const char *)bytes + skipped, length - skipped);
    if (!head) {
        if (length - skipped > HTTPD_HEADER_BYTES_MAX)
            refuse_long_head(connection, bytes + skipped, length - skipped);
        return skipped;
    }
    if (begins_http2(connection, bytes + skipped, head)) {
        connection->state = CONNECTION_HTTP2;
        return skipped;
    }
    request_begin(request, (const char *)bytes + skipped, head);
    follow_head(connection);
    return skipped + head;
}

static bool add_body(struct connection *connection, const uint8_t *bytes, size_t length)
{
    connection->body_bytes += length;
    if (request_add_body(&connection->request, bytes, length))
        return true;
    connection->must_linger = true;
    connection->state = CONNECTION_SERVING;
    return false;
}

static size_t use_body(struct connection *connection, const uint8_t *bytes, size_t length)
{
    size_t taken = length < connection->body_left ? length : (size_t)connection->body_left;
    connection->body_left -= taken;
    if (add_body(connection, bytes, taken) && !connection->body_left)
        complete(connection);
    return taken;
}

static size_t use_chunks(struct connection *connection, const uint8_t *bytes, size_t length)
{
    const uint8_t *at = bytes, *data = NULL;
    size_t left = length, data_bytes = 0;
    struct problem problem;
    enum chunks_outcome outcome;
    while ((outcome = chunks_read(&connection->chunks, &at, &left, &data, &data_bytes)) ==
           CHUNKS_DATA)
        if (!add_body(connection, data, data_bytes))
            return length;
    if (outcome == CHUNKS_END) {
        complete(connection);
    } else if (outcome == CHUNKS_INVALID) {
        problem_set(&problem, HTTP_BAD_REQUEST, "invalid chunk in the request body");
        if (connection->chunks.line_bytes > HTTPD_CHUNK_LINE_BYTES_MAX)
            problem.limit = OVERRUN_REQUEST_SIZE;
        connection_refuse(connection, &problem);
    }
    return length - left;
}

static size_t use(struct connection *connection, const uint8_t *bytes, size_t length)
{
    size_t used = 0;
    if (connection->state == CONNECTION_HEAD)
        used = use_head(connection, bytes, length);
    if (connection->state == CONNECTION_BODY && used < length)
        used += connection->request.head.is_chunked
                    ? use_chunks(connection, bytes + used, length - used)
                    : use_body(connection, bytes + used, length - used);
    return used;
}

/* Uses what was kept. Returns whether this has changed anything. */
static bool use_input(struct connection *connection)
{
    struct buffer *input = &connection->input;
    enum connection_state state = connection->state;
    size_t used = input->length ? use(connection, input->bytes, input->length) : 0;
    input->length -= used;
    if (used && input->length)
        memmove(input->bytes, input->bytes + used, input->length);
    else if (used)
        buffer_clear(input, HTTPD_BODY_KEEP_BYTES_MAX);
    return used > 0 || connection->state != state;
}

/* The client may send the rest of the request only after it knows that the beginning has arrived. The
 * kernel would otherwise tell it after 40 ms. */
static void confirm(struct connection *connection)
{
    int on = 1;
    (void)setsockopt(connection->channel.fd, IPPROTO_TCP, TCP_QUICKACK, &on, sizeof(on));
}

/* A long body is received where it stays. */
static enum step receive(struct connection *connection)
{
    static uint8_t shared[HTTPD_INPUT_BYTES_MAX];
    struct channel *channel = &connection->channel;
    uint8_t *into = NULL;
    size_t bytes_max = sizeof(shared), used = 0;
    if (connection->state == CONNECTION_BODY && connection->body_left && !connection->input.length)
        into = request_body_space(&connection->request, connection->body_left, &bytes_max);
    if (!into)
        into = shared;
    ssize_t count = channel_receive(channel, into, bytes_max);
    connection->is_readable = channel_has_received(channel);
    if (count == -EAGAIN)
        return STEP_ON;
    if (count == -EPROTONOSUPPORT)
        return refuse_scheme(connection, BECAUSE(needs_http));
    if (count <= 0)
        return STEP_END;
    if (!connection->input.length)
        used = use(connection, into, (size_t)count);
    if (used < (size_t)count)
        buffer_append(&connection->input, into + used, (size_t)count - used);
    if (connection->server->http2 && connection->state <= CONNECTION_BODY)
        confirm(connection);
    return STEP_ON;
}

static void limit_reading(struct connection *connection, bool had_input)
{
    if (connection->state == CONNECTION_BODY)
        limit_body(connection);
    else if (connection->state == CONNECTION_HEAD && connection->input.length && !had_input)
        limit(connection, HTTPD_HEAD_MS_MAX);
}

static enum step read_request(struct connection *connection)
{
    bool had_input = connection->input.length > 0;
    if (use_input(connection))
        return STEP_ON;
    if (connection->must_continue) {
        connection->must_continue = false;
        return connection->body_bytes ? STEP_ON : send_continue(connection);
    }
    if (!connection->is_readable)
        return connection->ends_if_idle && connection->request.state == REQUEST_IDLE && !had_input
                   ? STEP_END
                   : STEP_WAIT;
    enum step step = receive(connection);
    limit_reading(connection, had_input);
    return step;
}

/* ---- answering ---- */

static bool has_parts(const struct connection *connection)
{
    for (unsigned i = 0; i < REPLY_PARTS_MAX; i++)
        if (connection->parts[i].iov_len)
            return true;
    return false;
}

/* Adds the next text of the stream to the parts. */
static void add_chunk(struct connection *connection, struct stream *stream)
{
    struct iovec *parts = connection->parts;
    connection->outcome = stream->text.length ? STREAM_TEXT : stream_render(stream);
    connection->taken_ms = loop_now_ms(connection->server->loop);
    size_t first = stream->text.length;
    if (first && stream->has_lines && connection->has_chunks)
        first = chunks_split_lines(&stream->text);
    parts[2] = (struct iovec){stream->text.bytes, stream->text.length};
    if (!connection->has_chunks)
        return;
    int length = 0;
    if (stream->text.length) {
        parts[3] = (struct iovec){(void *)(uintptr_t) "\r\n", 2};
        length = snprintf(connection->chunk_line, sizeof(connection->chunk_line), "%zx\r\n", first);
    } else if (connection->outcome == STREAM_END) {
        length = snprintf(connection->chunk_line, sizeof(connection->chunk_line), "0\r\n\r\n");
    }
    parts[1] = (struct iovec){connection->chunk_line, (size_t)length};
}

static void begin_answer(struct connection *connection)
{
    struct request *request = &connection->request;
    struct stream *stream = request->answer.stream;
    bool is_head = request->method == METHOD_HEAD;
    connection->has_chunks = stream && !request->head.is_1_0;
    request->closes = request->closes || (stream && !is_head && !connection->has_chunks) ||
                      server_closes_after_answer(connection->server);
    struct reply_options options = {.status = request->answer_status,
                                    .closes = request->closes,
                                    .keeps_open = request->head.is_1_0,
                                    .is_head = is_head,
                                    .has_chunks = connection->has_chunks};
    assert(!has_parts(connection)); /* of the response before */
    reply_begin(&request->answer, &options, connection->parts);
    connection->outcome = STREAM_END;
    connection->taken_ms = loop_now_ms(connection->server->loop);
    if (stream && !is_head)
        add_chunk(connection, stream);
    connection->state = CONNECTION_ANSWERING;
}

static enum step serve(struct connection *connection)
{
    if (request_has_answer(&connection->request)) {
        begin_answer(connection);
        return STEP_ON;
    }
    bool has_left = connection->has_ended && connection->request.waits_long;
    return has_left || connection->request.state == REQUEST_DROPPED ? STEP_END : STEP_WAIT;
}

/* The client that has had the most time to read its answer is disconnected in the next turn. */
static void end_oldest_lingering(struct server *server)
{
    struct connection *oldest = TAILQ_FIRST(&server->lingering);
    while (oldest && oldest->deadline_ms <= loop_now_ms(server->loop))
        oldest = TAILQ_NEXT(oldest, lingering_link);
    if (oldest)
        limit(oldest, 0);
}

/* Closes the connection when the client has read the last answer. */
static enum step finish(struct connection *connection)
{
    struct server *server = connection->server;
    channel_end(&connection->channel);
    bool lingers = connection->must_linger || connection->input.length || connection->is_readable;
    if (!lingers || server->lingering_count == HTTPD_LINGER_COUNT_MAX)
        return STEP_END;
    if (server->lingering_count >= HTTPD_LINGER_COUNT_SOFT)
        end_oldest_lingering(server);
    admission_leave(&connection->place);
    server->lingering_count++;
    TAILQ_INSERT_TAIL(&server->lingering, connection, lingering_link);
    connection->is_readable = true;
    connection->state = CONNECTION_LINGERING;
    limit(connection, HTTPD_LINGER_MS_MAX);
    return STEP_ON;
}

static enum step end_answer(struct connection *connection)
{
    struct server *server = connection->server;
    bool ends = connection->request.closes;
    request_end(&connection->request);
    connection->has_served = true;
    connection->idle_since_ms = loop_now_ms(server->loop);
    connection->state = CONNECTION_HEAD;
    limit(connection, connection->input.length ? HTTPD_HEAD_MS_MAX : HTTPD_IDLE_MS_MAX);
    return ends ? finish(connection) : STEP_ON;
}

/* Returns false if the socket has no space, or the connection is broken. */
static bool send_parts(struct connection *connection)
{
    while (has_parts(connection)) {
        ssize_t sent = channel_send(&connection->channel, connection->parts, REPLY_PARTS_MAX);
        connection->is_blocked = sent == -EAGAIN;
        if (sent < 0)
            return false;
        (void)channel_drop_sent(connection->parts, REPLY_PARTS_MAX, (size_t)sent);
        connection->taken_ms = loop_now_ms(connection->server->loop);
    }
    return true;
}

static enum step answer(struct connection *connection)
{
    struct stream *stream = connection->request.answer.stream;
    if (!send_parts(connection)) {
        if (stream && stream->is_patient)
            connection->deadline_ms = NO_DEADLINE;
        else
            limit(connection, HTTPD_SEND_MS_MAX);
        return connection->is_blocked ? STEP_WAIT : STEP_END;
    }
    connection->deadline_ms = NO_DEADLINE;
    if (connection->outcome == STREAM_END)
        return end_answer(connection);
    if (connection->outcome == STREAM_BROKEN)
        return STEP_END;
    if (stream->is_waiting)
        return connection->has_ended && connection->request.waits_long ? STEP_END : STEP_WAIT;
    stream_on_sent(stream);
    return STEP_WAIT;
}

/* ---- begin and end ---- */

static enum step greet(struct connection *connection)
{
    int code = channel_greet(&connection->channel);
    if (code == -EAGAIN) {
        connection->is_readable = false;
        connection->is_blocked = channel_greets_by_sending(&connection->channel);
        return STEP_WAIT;
    }
    connection->is_readable = channel_has_received(&connection->channel);
    connection->state = CONNECTION_HEAD;
    connection->idle_since_ms = loop_now_ms(connection->server->loop);
    limit(connection, HTTPD_IDLE_MS_MAX);
    if (code == -EPROTONOSUPPORT)
        return refuse_scheme(connection, BECAUSE(needs_https));
    return code ? STEP_END : STEP_ON;
}

static enum step run_http2(struct connection *connection)
{
    const struct http2_functions *http2 = connection->server->http2;
    if (!connection->http2) {
        connection->deadline_ms = NO_DEADLINE; /* http2.c has its own time limits */
        http2->begin(connection);
    }
    enum http2_outcome outcome = http2->run(connection);
    if (outcome == HTTP2_WAIT)
        return STEP_WAIT;
    http2->end(connection);
    connection->must_linger = true;
    return outcome == HTTP2_END ? finish(connection) : STEP_END;
}

/* If the socket were closed while the client is still sending, the kernel would send a reset, and the
 * client could lose the answer before reading it. */
static enum step linger(struct connection *connection)
{
    static uint8_t dropped[64u << 10];
    if (!connection->is_readable)
        return STEP_WAIT;
    ssize_t count = recv(connection->channel.fd, dropped, sizeof(dropped), MSG_DONTWAIT);
    connection->is_readable = false;
    connection->lingered_bytes += count > 0 ? (size_t)count : 0;
    bool continues = count > 0 || (count < 0 && (errno == EAGAIN || errno == EINTR));
    return continues && connection->lingered_bytes < HTTPD_LINGER_BYTES_MAX ? STEP_WAIT : STEP_END;
}

static enum step (*const steps[])(struct connection *connection) = {
    [CONNECTION_GREETING] = greet,    [CONNECTION_HEAD] = read_request,
    [CONNECTION_BODY] = read_request, [CONNECTION_SERVING] = serve,
    [CONNECTION_ANSWERING] = answer,  [CONNECTION_HTTP2] = run_http2,
    [CONNECTION_LINGERING] = linger,  [CONNECTION_CHECKING] = await_check,
};

/* Watches only for events that can be used now. What `is_readable` has left in the socket stays there:
 * while the client waits for an answer, these are its next requests. Its end is noticed. */
static void watch(struct connection *connection)
{
    uint32_t events = (connection->is_readable ? 0u : (uint32_t)EPOLLIN) |
                      (connection->has_ended ? 0u : (uint32_t)EPOLLRDHUP) |
                      (connection->is_blocked ? (uint32_t)EPOLLOUT : 0u);
    if (events != connection->watched_events)
        (void)loop_watch_change(connection->server->loop, connection->source, events);
    connection->watched_events = events;
}

void connection_run(struct connection *connection)
{
    enum step step;
    do
        step = steps[connection->state](connection);
    while (step == STEP_ON);
    assert((connection->request.state != REQUEST_IDLE) ==
           (is_busy(connection) || connection->state == CONNECTION_BODY));
    if (step == STEP_END)
        connection_free(connection);
    else
        watch(connection);
}

void connection_run_stream(struct stream *stream)
{
    struct connection *connection = stream->request->connection;
    assert(stream == stream->request->answer.stream);
    stream_stop(stream);
    if (connection->http2) {
        connection->server->http2->render(stream->request);
        connection_wake(connection); /* other streams of the connection may follow */
        return;
    }
    assert(connection->state == CONNECTION_ANSWERING);
    if (!has_parts(connection)) {
        stream->text.length = 0;
        add_chunk(connection, stream);
    }
    connection_run(connection);
}

static void on_ready(void *context, uint32_t events)
{
    struct connection *connection = context;
    if (events & EPOLLOUT)
        connection->is_blocked = false;
    if (events & ~(uint32_t)EPOLLOUT)
        connection->is_readable = true;
    if (events & EPOLLRDHUP)
        connection->has_ended = true;
    if (events & (EPOLLHUP | EPOLLERR) && is_busy(connection))
        connection_free(connection); /* nobody can receive the answer */
    else
        connection_run(connection);
}

void connection_wake(struct connection *connection)
{
    struct server *server = connection->server;
    if (connection->is_ready)
        return;
    connection->is_ready = true;
    server->ready_count++;
    TAILQ_INSERT_TAIL(&server->ready, connection, ready_link);
}

bool connection_is_idle(const struct connection *connection)
{
    return connection->state == CONNECTION_HEAD ||
           (connection->state == CONNECTION_HTTP2 && !connection->streams_count);
}

void connection_end_if_idle(struct connection *connection)
{
    connection->ends_if_idle = connection->is_readable = true;
    connection_run(connection);
}

/* Sets the address of the client. An IPv4 address is mapped to IPv6. */
static void read_client(const struct sockaddr *address, struct request *request)
{
    const struct in6_addr *v6 = &((const struct sockaddr_in6 *)(const void *)address)->sin6_addr;
    struct in6_addr *client = &request->address;
    server_read_network(address, client->s6_addr);
    request->client = pool_find_client(client->s6_addr);
    if (address->sa_family == AF_INET6)
        *client = *v6;
    request->is_local = address->sa_family == AF_UNIX || IN6_IS_ADDR_LOOPBACK(client) ||
                        (IN6_IS_ADDR_V4MAPPED(client) && client->s6_addr[12] == 127);
}

struct connection *connection_new(struct server *server, int fd, const struct sockaddr *address)
{
    struct connection *connection = memory_new_zeroed(1, sizeof(*connection));
    bool is_encrypted = server_uses_tls(server);
    connection->server = server;
    connection->state = is_encrypted ? CONNECTION_GREETING : CONNECTION_HEAD;
    connection->idle_since_ms = loop_now_ms(server->loop);
    connection->request.connection = connection;
    connection->request.server = server;
    connection->request.front = server->front;
    connection->request.credentials = &connection->credentials;
    budget_open_share(&connection->share);
    read_client(address, &connection->request);
    connection->place =
        (struct admission_place){&server->admission, connection->request.client, connection};
    TAILQ_INSERT_TAIL(&server->connections, connection, link);
    server->sockets_count++;
    connection->watched_events = EPOLLIN | EPOLLRDHUP;
    if (channel_open(&connection->channel, fd, is_encrypted) ||
        loop_watch(server->loop, fd, connection->watched_events, on_ready, connection,
                   &connection->source)) {
        connection_free(connection);
        return NULL;
    }
    if (server->http2)
        channel_offer_http2(&connection->channel);
    limit(connection, is_encrypted ? HTTPD_HEAD_MS_MAX : HTTPD_IDLE_MS_MAX);
    return connection;
}

void connection_free(struct connection *connection)
{
    struct server *server = connection->server;
    admission_leave(&connection->place);
    if (connection->state == CONNECTION_LINGERING) {
        TAILQ_REMOVE(&server->lingering, connection, lingering_link);
        server->lingering_count--;
    }
    server->sockets_count--;
    TAILQ_REMOVE(&server->connections, connection, link);
    if (connection->http2)
        server->http2->end(connection);
    request_free(&connection->request);
    assert(!connection->share.bytes && !connection->share.waiting_count);
    assert(!connection->streams_count && !connection->views_count && !connection->rpcs_count);
    if (connection->is_ready) {
        TAILQ_REMOVE(&server->ready, connection, ready_link);
        server->ready_count--;
    }
    loop_timer_cancel(server->loop, &connection->timer);
    loop_unwatch(server->loop, connection->source);
    channel_close(&connection->channel);
    buffer_free(&connection->input);
    free(connection);
}
