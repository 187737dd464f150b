#include "httpd/http/exchange.h"

#include "httpd/http/http2_fields.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

static struct http2 *http2_of(const struct exchange *exchange)
{
    return exchange->request.connection->http2;
}

/* Ends the stream; exchange_end follows when this was sent. */
static void reset(const struct exchange *exchange, uint32_t code)
{
    (void)nghttp2_submit_rst_stream(http2_of(exchange)->session, NGHTTP2_FLAG_NONE, exchange->id,
                                    code);
}

/* exchange_continue follows when the connection next sends. */
static void set_ready(struct exchange *exchange)
{
    if (!exchange->is_ready)
        TAILQ_INSERT_TAIL(&http2_of(exchange)->ready, exchange, ready_link);
    exchange->is_ready = true;
}

/* ---- begin and end ---- */

/* Those that have ended, for the next requests of any connection. */
static struct exchange_list spare = TAILQ_HEAD_INITIALIZER(spare);
static unsigned spare_count;

static struct exchange *exchange_new(const struct request *first)
{
    struct exchange *exchange = TAILQ_FIRST(&spare);
    if (exchange) {
        TAILQ_REMOVE(&spare, exchange, link);
        spare_count--;
    } else {
        exchange = memory_new_zeroed(1, sizeof(*exchange));
    }
    exchange->request.connection = first->connection;
    exchange->request.server = first->server;
    exchange->request.front = first->front;
    exchange->request.credentials = first->credentials;
    exchange->request.address = first->address;
    exchange->request.client = first->client;
    exchange->request.is_local = first->is_local;
    return exchange;
}

/* What the stream takes from its pool, in which large headers count as further streams. */
static void set_weight(struct exchange *exchange, uint32_t weight)
{
    exchange->request.server->streams_count += weight - exchange->weight;
    exchange->request.client->held[POOL_STREAMS] += weight - exchange->weight;
    exchange->weight = weight;
}

void exchange_begin(struct http2 *http2, int32_t id)
{
    struct exchange *exchange = exchange_new(&http2->connection->request);
    exchange->id = id;
    exchange->refusal = 0;
    exchange->request.is_sent_away = false; /* send_away reads it before the head is complete */
    exchange->request.is_one_shot = !http2->has_greeted;
    exchange->is_served = exchange->has_waited = false;
    exchange->is_answering = false;
    exchange->is_waiting = exchange->is_answered = exchange->is_closed = false;
    exchange->not_allowed = 0;
    exchange->body_bytes = 0;
    TAILQ_INSERT_TAIL(&http2->open, exchange, link);
    http2->connection->streams_count++;
    set_weight(exchange, 1);
    (void)nghttp2_session_set_stream_user_data(http2->session, id, exchange);
    http2->heading = exchange;
    http2->heading_ms = http2_now_ms(http2);
}

void exchange_end(struct exchange *exchange)
{
    struct http2 *http2 = http2_of(exchange);
    struct connection *connection = http2->connection;
    struct request *request = &exchange->request;
    assert(!exchange->is_lending && connection->streams_count);
    if (request->grpc_code && !request->is_sent_away)
        http2->last_failed_id = MAX(http2->last_failed_id, exchange->id);
    if (request->state != REQUEST_IDLE)
        request_end(request);
    buffer_clear(&request->text, HTTPD_BODY_KEEP_BYTES_MAX); /* the head may be incomplete */
    if (exchange->is_ready)
        TAILQ_REMOVE(&http2->ready, exchange, ready_link);
    exchange->is_ready = false;
    if (http2->heading == exchange)
        http2->heading = NULL;
    TAILQ_REMOVE(&http2->open, exchange, link);
    set_weight(exchange, 0);
    if (!--connection->streams_count)
        connection->idle_since_ms = http2_now_ms(http2);
    if (spare_count < HTTPD_SPARE_STREAMS_MAX) {
        TAILQ_INSERT_HEAD(&spare, exchange, link);
        spare_count++;
        return;
    }
    request_free(request);
    free(exchange);
}

void exchange_on_closed(struct exchange *exchange)
{
    exchange->is_closed = true;
    if (!exchange->is_lending)
        exchange_end(exchange);
}

/* ---- the head ---- */

void exchange_add_field(struct exchange *exchange, struct bytes name, struct bytes value)
{
    struct buffer *text = &exchange->request.text;
    bool fits = text->length + name.length + value.length + 2 <= HTTPD_HEADER_BYTES_MAX;
    if (!fits || !head_is_valid_field(name, value)) {
        exchange->refusal = fits ? HTTP_BAD_REQUEST : HTTP_FIELDS_TOO_LARGE;
        return; /* the other fields say how the client wants to be told */
    }
    uint8_t *at = buffer_reserve(text, name.length + value.length + 2);
    memcpy(at, name.bytes, name.length + 1);
    memcpy(at + name.length + 1, value.bytes, value.length + 1);
    text->length += name.length + value.length + 2;
}

static void refuse(struct exchange *exchange, unsigned status, const char *detail)
{
    struct problem problem;
    problem_set(&problem, status, "%s", detail);
    request_refuse(&exchange->request, &problem);
}

static void begin_request(struct exchange *exchange, bool has_body)
{
    struct problem problem;
    if (exchange->refusal == HTTP_FIELDS_TOO_LARGE)
        problem_set(&problem, HTTP_FIELDS_TOO_LARGE,
                    "the request headers are larger than the limit of %u bytes",
                    HTTPD_HEADER_BYTES_MAX);
    else if (exchange->refusal)
        problem_set(&problem, HTTP_BAD_REQUEST, "invalid header field");
    request_begin_2(&exchange->request, has_body, exchange->refusal ? &problem : NULL);
}

static void complete(struct exchange *exchange)
{
    struct request *request = &exchange->request;
    const struct head *head = &request->head;
    if (head->has_length && head->content_length != exchange->body_bytes &&
        request->state <= REQUEST_AUTHORIZED)
        refuse(exchange, HTTP_BAD_REQUEST, "Content-Length is not the length of the body");
    request->server->new_requests++;
    request_complete(request);
    set_ready(exchange);
}

/* The client waits for this before it sends the body. */
static void send_continue(const struct exchange *exchange)
{
    struct http2_fields fields;
    http2_fields_begin(&fields, 100);
    (void)nghttp2_submit_headers(http2_of(exchange)->session, NGHTTP2_FLAG_NONE, exchange->id, NULL,
                                 fields.each, fields.count, NULL);
}

/* The request has been admitted or refused, unless it is still being checked. */
static void follow_head(struct exchange *exchange)
{
    struct request *request = &exchange->request;
    exchange->is_checking = request->state == REQUEST_CHECKING;
    if (request->state != REQUEST_AUTHORIZED)
        return;
    if (request->has_whole_body) {
        request_serve(request);
    } else if (request->route->is_stream) {
        exchange->is_served = true;
        request_serve(request);
    } else if (request->head.expects_continue) {
        send_continue(exchange);
    }
}

void exchange_on_head(struct exchange *exchange, bool has_body)
{
    set_weight(exchange, 1 + (uint32_t)exchange->request.text.length / HTTPD_STREAM_HEAD_BYTES);
    begin_request(exchange, has_body);
    exchange->started_ms = http2_now_ms(http2_of(exchange));
    exchange->earlier_bytes = http2_of(exchange)->body_bytes;
    exchange->is_checking = exchange->request.state == REQUEST_CHECKING;
    if (has_body)
        follow_head(exchange);
    else
        complete(exchange);
}

/* ---- the body ---- */

/* A distant client would need a round trip for each window of a large body. The window does not limit
 * the memory of such a body, which is taken as it arrives. SETTINGS also reach the next requests,
 * whose bodies then need no update at all. */
static void widen_windows(const struct exchange *exchange)
{
    static const nghttp2_settings_entry setting = {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE,
                                                   HTTPD_WIDE_WINDOW_BYTES};
    struct http2 *http2 = http2_of(exchange);
    if (!http2->is_wide && exchange->body_bytes > HTTPD_STREAM_WINDOW_BYTES / 2 &&
        exchange->request.state == REQUEST_AUTHORIZED && !exchange->is_served)
        http2->is_wide = !nghttp2_submit_settings(http2->session, NGHTTP2_FLAG_NONE, &setting, 1);
}

/* Lets the client send as many bytes as have arrived, unless the route has left too many of them.
 * Small bodies end before they are worth a frame. */
static void allow_more(struct exchange *exchange)
{
    const struct request *request = &exchange->request;
    bool is_behind = request->on_body && (request->body.length >= request->route->body_bytes_max ||
                                          request->body.length >= HTTPD_STREAM_WINDOW_BYTES);
    widen_windows(exchange);
    if (exchange->not_allowed < HTTPD_STREAM_WINDOW_BYTES / 4 || is_behind || exchange->is_checking)
        return;
    (void)nghttp2_session_consume_stream(http2_of(exchange)->session, exchange->id,
                                         exchange->not_allowed);
    exchange->not_allowed = 0;
}

/* The request was answered, but its body has not ended. The client need not send the rest. Some clients
 * take this for an error, so a short body is discarded, as with HTTP/1.1. That of a gRPC stream never ends. */
static void stop_body(const struct exchange *exchange)
{
    const struct request *request = &exchange->request;
    bool is_endless = exchange->is_served ||
                      (request->route && request->route->is_stream && head_is_grpc(&request->head));
    if (is_endless || exchange->body_bytes > HTTPD_SWALLOW_BYTES_MAX)
        reset(exchange, NGHTTP2_NO_ERROR);
}

void exchange_add_body(struct exchange *exchange, struct bytes part)
{
    if (exchange->request.state == REQUEST_IDLE)
        return; /* it was aborted */
    exchange->not_allowed += part.length;
    exchange->body_bytes += part.length;
    http2_of(exchange)->body_bytes += exchange->is_served ? 0 : part.length;
    if (!request_add_body(&exchange->request, part.bytes, part.length) && exchange->request.on_body)
        exchange_abort(&exchange->request, false); /* it has an answer already */
    else if (exchange->is_answered)
        stop_body(exchange);
}

void exchange_on_body(struct exchange *exchange, bool is_end)
{
    struct request *request = &exchange->request;
    if (exchange->is_served) {
        request->has_whole_body = is_end;
        if (request->on_body)
            request->on_body(request);
        set_ready(exchange);
    } else if (is_end) {
        complete(exchange);
    }
    if (!is_end)
        allow_more(exchange);
}

/* ---- the answer ---- */

void exchange_wake(struct request *request)
{
    set_ready((struct exchange *)(void *)request);
    connection_wake(request->connection);
}

void exchange_render(struct request *request)
{
    struct exchange *exchange = (struct exchange *)(void *)request;
    struct stream *stream = request->answer.stream;
    struct http2 *http2 = http2_of(exchange);
    if (!exchange->is_waiting)
        return;                    /* the last text was not sent completely */
    assert(!exchange->is_lending); /* the output would refer to the old text */
    exchange->outcome = stream_render(stream);
    exchange->left = (struct bytes){stream->text.bytes, stream->text.length};
    exchange->is_waiting = false;
    exchange->sent_ms = http2_now_ms(http2);
    (void)nghttp2_session_resume_data(http2->session, exchange->id);
    http2->must_send = true;
    if (exchange->outcome == STREAM_BROKEN)
        exchange_abort(request, false);
}

static void send_trailers(const struct exchange *exchange, struct bytes lines)
{
    struct http2_fields fields;
    fields.count = 0;
    http2_fields_add(&fields, lines);
    (void)nghttp2_submit_trailer(http2_of(exchange)->session, exchange->id, fields.each,
                                 fields.count);
}

/* Says that nothing follows after these bytes, except for trailers. */
static void end_data(const struct exchange *exchange, uint32_t *flags)
{
    const struct buffer *trailers = &exchange->request.trailers;
    *flags |= NGHTTP2_DATA_FLAG_EOF;
    if (!trailers->length)
        return;
    *flags |= NGHTTP2_DATA_FLAG_NO_END_STREAM;
    send_trailers(exchange, (struct bytes){trailers->bytes, trailers->length});
}

/* The stream may free its text then, so the output must no longer refer to it. */
static void ask_for_text(const struct exchange *exchange)
{
    struct stream *stream = exchange->request.answer.stream;
    if (exchange->is_waiting && !exchange->is_lending && !stream->is_waiting)
        stream_on_sent(stream);
}

/* Returns how many bytes the next frame has; exchange_take then gives them. */
static ssize_t read_answer(nghttp2_session *session, int32_t id, uint8_t *into, size_t bytes_max,
                           uint32_t *flags, nghttp2_data_source *source, void *context)
{
    struct exchange *exchange = source->ptr;
    (void)session, (void)id, (void)into, (void)context;
    size_t left = exchange->left.length, length = left < bytes_max ? left : bytes_max;
    if (length)
        *flags |= NGHTTP2_DATA_FLAG_NO_COPY;
    if (length == left && exchange->outcome == STREAM_END)
        end_data(exchange, flags);
    if (length || exchange->outcome == STREAM_END)
        return (ssize_t)length;
    if (exchange->outcome == STREAM_BROKEN)
        return NGHTTP2_ERR_DEFERRED; /* exchange_abort has decided how the stream ends */
    exchange->is_waiting = true;
    ask_for_text(exchange);
    return NGHTTP2_ERR_DEFERRED;
}

/* By default, libnghttp2 sends one response to its end before it begins the next one (RFC 9218). */
static void take_turns(const struct exchange *exchange)
{
    const nghttp2_extpri priority = {.urgency = NGHTTP2_EXTPRI_DEFAULT_URGENCY, .inc = 1};
    (void)nghttp2_session_change_extpri_stream_priority(http2_of(exchange)->session, exchange->id,
                                                        &priority, 1);
}

/* gRPC's C library retries only a request that GOAWAY excludes. That is impossible if a later one is being
 * served, or has failed with what may be an unknown outcome; then the reset must do. It comes second, so
 * that the retry avoids this connection. A later success precedes the GOAWAY, and no client retries it. */
static void send_away(const struct exchange *exchange)
{
    struct http2 *http2 = http2_of(exchange);
    const struct exchange *each;
    int32_t last_id = MAX(exchange->id - 2, http2->last_failed_id);
    TAILQ_FOREACH(each, &http2->open, link)
    {
        if (!each->request.is_sent_away && each->id > last_id)
            last_id = each->id;
    }
    http2_say_goodbye(http2, last_id);
    reset(exchange, NGHTTP2_REFUSED_STREAM);
}

static void answer(struct exchange *exchange)
{
    const struct request *request = &exchange->request;
    const struct reply *reply = &request->answer;
    const struct stream *stream = reply->stream;
    nghttp2_data_provider provider = {{.ptr = exchange}, read_answer};
    struct http2_fields fields;
    exchange->is_answering = true;
    if (request->is_sent_away) {
        send_away(exchange);
        return;
    }
    exchange->outcome = stream ? STREAM_TEXT : STREAM_END;
    exchange->left =
        stream ? (struct bytes){stream->text.bytes, stream->text.length} : reply_body(reply);
    bool has_body = request->method != METHOD_HEAD && (stream || exchange->left.length);
    http2_fields_begin(&fields, request->answer_status);
    http2_fields_add_reply(&fields, reply);
    if (!has_body)
        http2_fields_add(&fields,
                         (struct bytes){request->trailers.bytes, request->trailers.length});
    if (stream || exchange->left.length > HTTPD_RESPONSE_SMALL_BYTES)
        take_turns(exchange);
    if (nghttp2_submit_response(http2_of(exchange)->session, exchange->id, fields.each,
                                fields.count, has_body ? &provider : NULL))
        reset(exchange, NGHTTP2_INTERNAL_ERROR);
}

/* Go's client cancels its watches permanently if a retried stream is refused before it has sent its message again. */
static bool delays_refusal(const struct exchange *exchange)
{
    return exchange->request.is_sent_away && exchange->is_served && !exchange->body_bytes &&
           !exchange->request.has_whole_body &&
           http2_now_ms(http2_of(exchange)) < exchange->started_ms + HTTPD_CHECK_MS;
}

/* A client may give up a request that it has sent, and that the server has not answered in the same turn. */
static void explain_wait(struct exchange *exchange)
{
    const struct request *request = &exchange->request;
    bool waits = exchange->is_served ? exchange->body_bytes > 0
                                     : request->has_whole_body && !request_has_answer(request);
    if (waits && !exchange->has_waited)
        flood_explain(&http2_of(exchange)->heads.flood, 0);
    exchange->has_waited = exchange->has_waited || waits;
}

void exchange_continue(struct exchange *exchange)
{
    const struct request *request = &exchange->request;
    struct http2 *http2 = http2_of(exchange);
    if (exchange->is_checking)
        follow_head(exchange);
    explain_wait(exchange);
    if (request_has_answer(request) && !exchange->is_answering && !delays_refusal(exchange)) {
        exchange->sent_ms = http2_now_ms(http2);
        answer(exchange);
    }
    if (!request->has_whole_body)
        allow_more(exchange);
}

struct bytes exchange_take(struct exchange *exchange, size_t length)
{
    struct http2 *http2 = http2_of(exchange);
    struct bytes taken = {exchange->left.bytes, length};
    assert(length <= exchange->left.length);
    exchange->left.bytes += length;
    exchange->left.length -= length;
    http2->connection->taken_ms = exchange->sent_ms = http2_now_ms(http2);
    if (!exchange->is_lending)
        TAILQ_INSERT_TAIL(&http2->lending, exchange, lending_link);
    exchange->is_lending = true;
    return taken;
}

void exchange_on_written(struct http2 *http2)
{
    struct exchange *exchange;
    while ((exchange = TAILQ_FIRST(&http2->lending))) {
        TAILQ_REMOVE(&http2->lending, exchange, lending_link);
        exchange->is_lending = false;
        if (exchange->is_closed)
            exchange_end(exchange);
        else
            ask_for_text(exchange);
    }
}

void exchange_on_answered(struct exchange *exchange)
{
    exchange->is_answered = true;
    if (!exchange->request.has_whole_body)
        stop_body(exchange);
}

/* ---- time limits ---- */

/* While its window is open, a response only waits for its turn on the connection. */
uint64_t exchange_unread_ms(const struct request *request)
{
    const struct exchange *exchange = (const struct exchange *)(const void *)request;
    const struct http2 *http2 = http2_of(exchange);
    if (!request_has_answer(request) || !exchange->is_answering || exchange->is_waiting)
        return 0;
    uint64_t since_ms = exchange->sent_ms;
    if (!exchange->is_answered && since_ms < request->connection->taken_ms &&
        nghttp2_session_get_stream_remote_window_size(http2->session, exchange->id) > 0)
        since_ms = request->connection->taken_ms;
    return http2_now_ms(http2) - since_ms;
}

/* Watches and other streams that the client keeps open do not count. Nor do reads whose response is streamed,
 * because the client may take minutes for a snapshot, and loses nothing if it has to read again. */
static bool has_call(const struct http2 *http2, bool waits_long)
{
    const struct exchange *each;
    TAILQ_FOREACH(each, &http2->open, link)
    {
        bool is_download = each->request.answer.stream && !each->request.is_write;
        if (each->request.state != REQUEST_IDLE && !each->is_served && !each->is_answered &&
            !is_download && each->request.waits_long == waits_long)
            return true;
    }
    return false;
}

bool exchange_is_cut_due(const struct http2 *http2)
{
    return http2->must_cut && !has_call(http2, false);
}

/* The exchange remains, without a request, until the client has taken the end of the stream.
 *
 * Clients of gRPC retry after UNAVAILABLE. The only reset with that status is REFUSED_STREAM, which would
 * repeat a write, so trailers carry it. Go reports it within a message only if the connection ends, so that
 * happens when the other calls have their responses. etcd's Go client resumes watches and keep-alives after either
 * status, but a lock waiter would lose its place. Padding the message is no way out: some clients would
 * use it without waiting for the status. */
void exchange_abort(struct request *request, bool is_canceled)
{
    static const char status[] =
        "grpc-status: 14\r\ngrpc-message: the response was interrupted\r\n";
    struct exchange *exchange = (struct exchange *)(void *)request;
    struct http2 *http2 = http2_of(exchange);
    bool has_status = !is_canceled && head_is_grpc(&request->head) && exchange->is_answering &&
                      !exchange->is_answered && (request->has_whole_body || exchange->is_served);
    bool is_go_call = head_is_grpc_go(&request->head) && !exchange->is_served;
    assert(!exchange->is_lending);
    exchange->left = (struct bytes){0};
    exchange->outcome = STREAM_BROKEN;
    request_end(request);
    if (!has_status) {
        reset(exchange, is_canceled ? NGHTTP2_CANCEL : NGHTTP2_INTERNAL_ERROR);
    } else if (is_go_call && !has_call(http2, true)) {
        http2->must_cut = true;
        http2_say_goodbye(http2, nghttp2_session_get_last_proc_stream_id(http2->session));
    } else {
        send_trailers(exchange, bytes_of_text(status));
    }
    exchange_wake(request);
}

/* Requests of the same connection that wait for memory may be waiting for this one. */
bool exchange_is_patient(const struct exchange *exchange)
{
    const struct stream *stream = exchange->request.answer.stream;
    return stream && stream->is_patient && !exchange->is_answered &&
           !exchange->request.connection->share.waiting_count;
}

void exchange_check(struct exchange *exchange)
{
    struct request *request = &exchange->request;
    uint64_t now_ms = http2_now_ms(http2_of(exchange));
    /* The bodies of a connection share its link, and the client decides in which order. */
    uint64_t bytes =
        MIN(http2_of(exchange)->body_bytes - exchange->earlier_bytes, HTTPD_BODIES_BYTES_MAX);
    uint64_t body_ms = HTTPD_BODY_MS_MAX + bytes * 1000 / HTTPD_BODY_BYTES_PER_S_MIN;
    bool is_receiving = request->state == REQUEST_AUTHORIZED && !request->has_whole_body;
    if (is_receiving && now_ms >= exchange->started_ms + body_ms)
        refuse(exchange, HTTP_REQUEST_TIMEOUT, "timed out while reading the request body");
    if (request->is_sent_away)
        exchange_wake(request);
    /* The client does not take the answer, or it has the answer and does not end the body. */
    if (exchange_unread_ms(request) < HTTPD_SEND_MS_MAX || exchange_is_patient(exchange))
        return;
    request_overrun(request, OVERRUN_SEND_TIME);
    exchange_abort(&exchange->request, false);
}
