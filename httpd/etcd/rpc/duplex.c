#include "httpd/etcd/rpc/duplex.h"

#include "common/json_writer.h"
#include "httpd/backend/auth/access.h"
#include "httpd/backend/auth/refresh.h"
#include "httpd/backend/drain.h"
#include "httpd/backend/status/liveness.h"
#include "httpd/etcd/rpc/call.h"
#include "httpd/etcd/rpc/deadline.h"
#include "httpd/etcd/rpc/etcd.h"
#include "httpd/etcd/rpc/frame.h"
#include "httpd/http/reply.h"
#include "httpd/http/route.h"
#include "proto/commands/user.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

/* While so much is unsent, no further message of the client is read. */
#define UNSENT_BYTES_MAX (256u << 10)

static void count_unsent(struct duplex *duplex)
{
    budget_hold(&duplex->out.request->claim, &duplex->held, duplex->unsent.length);
}

/* When memory is short, each message must have left before the next one is made. */
static bool has_space(const struct duplex *duplex)
{
    return !duplex->unsent.length || (duplex->unsent.length < UNSENT_BYTES_MAX &&
                                      budget_admits(&duplex->out.request->claim, UNSENT_BYTES_MAX));
}

/* ---- what the client sends ---- */

static void refuse_message(struct duplex *duplex)
{
    static const char text[] = "the message is not valid";
    static const struct etcd_error invalid[] = {
        [ENCODING_PROTOBUF] = {ETCD_INTERNAL, text},
        [ENCODING_JSON] = {ETCD_INVALID_ARGUMENT, text},
    };
    duplex_end(duplex, &invalid[duplex->encoding]);
}

bool duplex_is_current(struct duplex *duplex)
{
    if (duplex->out.request->knowledge == KNOWLEDGE_CURRENT)
        return true;
    duplex->is_held = refresh_hold(duplex->out.request);
    if (!duplex->is_held)
        duplex_end(duplex, &etcd_undecided);
    return false;
}

/* Decoding JSON changes the text, which may be needed again. */
static void take_message(struct duplex *duplex, struct bytes text)
{
    const struct schema *schema = duplex->kind->request;
    struct error error;
    void *message = arena_new(&duplex->arena, schema->struct_bytes);
    struct buffer copy = {0};
    duplex->has_message = true;
    if (duplex->encoding == ENCODING_JSON && text.length) {
        buffer_append(&copy, text.bytes, text.length);
        text.bytes = copy.bytes;
    }
    if (message_decode(schema, duplex->encoding, (uint8_t *)(uintptr_t)text.bytes, text.length,
                       &duplex->arena, message, &error))
        refuse_message(duplex);
    else
        duplex->kind->on_message(duplex, message);
    arena_clear(&duplex->arena);
    buffer_free(&copy);
}

static bool is_busy(const struct duplex *duplex)
{
    return duplex->kind->is_busy && duplex->kind->is_busy(duplex);
}

/* A client that keeps renewing must not prolong a drain. */
static bool may_read(const struct duplex *duplex)
{
    const struct request *request = duplex->out.request;
    if (server_is_stopping(request->server) && duplex->kind->is_busy && duplex->has_message &&
        !request->has_whole_body)
        return false;
    return !is_busy(duplex) || (duplex->kind->reads_ahead && duplex->kind->reads_ahead(duplex));
}

/* The client has ended its side, and all its messages were read. */
static void on_half_close(struct duplex *duplex)
{
    if (duplex->kind->needs_message && !duplex->has_message)
        duplex_end(duplex, &etcd_not_one_message);
    else if (duplex->kind->is_busy && !is_busy(duplex))
        duplex_end(duplex, NULL);
}

/* What arrives after the end of the call is discarded. */
static void read_messages(struct duplex *duplex)
{
    struct request *request = duplex->out.request;
    struct bytes rest = {request->body.bytes, request->body.length}, text;
    duplex->is_held = duplex->is_held && request->list;
    while (!duplex->has_ended && has_space(duplex) && may_read(duplex) && !duplex->is_paused &&
           !duplex->is_held) {
        struct bytes before = rest;
        const struct etcd_error *error = frame_next(request, duplex->encoding, &rest, &text);
        if (error)
            duplex_end(duplex, error);
        else if (!text.bytes && request->has_whole_body)
            on_half_close(duplex);
        if (!text.bytes)
            break;
        size_t bytes = before.length - rest.length;
        if (duplex->kind->on_arrival && bytes > duplex->allowed_bytes) {
            rest = before;
            duplex->kind->on_arrival(duplex, rest.length);
            break;
        }
        if (bytes > duplex->refreshed_bytes)
            request->knowledge = KNOWLEDGE_LOCAL;
        take_message(duplex, text);
        if (duplex->is_held) {
            rest = before;
            duplex->refreshed_bytes = rest.length;
            break;
        }
        duplex->allowed_bytes -= bytes;
        duplex->refreshed_bytes -= MIN(bytes, duplex->refreshed_bytes);
    }
    request_use_body(request, request->body.length - (duplex->has_ended ? 0 : rest.length));
}

void duplex_allow(struct duplex *duplex, size_t bytes)
{
    duplex->allowed_bytes = bytes;
    read_messages(duplex);
}

static void on_body(struct request *request)
{
    read_messages((struct duplex *)request->answer.stream);
}

/* ---- what is sent to the client ---- */

void duplex_send_bytes(struct duplex *duplex, const struct buffer *bytes)
{
    buffer_append(&duplex->unsent, bytes->bytes, bytes->length);
    count_unsent(duplex);
    stream_wake(&duplex->out);
}

void duplex_send(struct duplex *duplex, const void *response)
{
    if (duplex->has_ended)
        return;
    size_t begin = frame_begin(duplex->encoding, true, &duplex->unsent);
    message_encode(duplex->kind->response, duplex->encoding, response, &duplex->unsent);
    frame_end(duplex->encoding, true, &duplex->unsent, begin);
    count_unsent(duplex);
    stream_wake(&duplex->out);
}

void duplex_wake(struct duplex *duplex)
{
    stream_wake(&duplex->out);
}

/* HTTP/1.1 has no trailers, so an error is the last message. */
static void add_json_error(struct duplex *duplex, const struct etcd_error *error)
{
    json_begin_object(&duplex->unsent, JSON_ALONE);
    JSON_OBJECT(&duplex->unsent, "error", "grpc_code", error->code, "http_code",
                etcd_code_to_http(error->code), "message", error->text);
    json_end_line(&duplex->unsent);
}

/* Clients of JSON ask another node if the connection is closed (etcd_answer_status). One that requires
 * a leader wants to be told that there is none. */
static bool is_broken(const struct duplex *duplex)
{
    bool is_wanted = duplex->error == &etcd_no_leader && duplex->out.request->head.has_leader;
    return duplex->encoding == ENCODING_JSON && duplex->error &&
           duplex->error->code == ETCD_UNAVAILABLE && !is_wanted;
}

void duplex_end(struct duplex *duplex, const struct etcd_error *error)
{
    if (duplex->has_ended)
        return;
    if ((error == &etcd_stopped || error == &etcd_no_leader) && duplex->kind->on_dismissal)
        duplex->kind->on_dismissal(duplex);
    duplex->has_ended = true;
    duplex->error = error;
    duplex->out.request->grpc_code = error ? error->code : ETCD_OK;
    if (error && error->limit) {
        request_overrun(duplex->out.request, error->limit);
        buffer_printf(&duplex->out.request->trailers, OVERRUN_FIELD ": %s\r\n",
                      overrun_name(error->limit));
    }
    if (error && duplex->encoding == ENCODING_JSON && !is_broken(duplex))
        add_json_error(duplex, error);
    stream_wake(&duplex->out);
}

static void take_unsent(struct duplex *duplex)
{
    struct buffer empty = duplex->out.text;
    assert(!empty.length); /* the old text would be sent again */
    duplex->out.text = duplex->unsent;
    duplex->unsent = empty;
}

static void on_deadline(void *context)
{
    duplex_end(context, &etcd_deadline_exceeded);
}

/* Without a leader, etcd ends only the streams of clients that require one. */
static void check_leader(struct duplex *duplex)
{
    if (liveness_reports_no_leader(duplex->out.request))
        duplex_end(duplex, &etcd_no_leader);
}

/* etcd exits if it is removed or loses its store, and does not serve before it has joined. Its clients
 * resume at another member, as they do if this node sends them away. They retry without a pause, so
 * a new stream ends only with the next probe. */
static void check_member(struct duplex *duplex)
{
    const struct liveness *liveness = duplex->front->liveness;
    bool is_diverted = liveness_has(liveness, LIVENESS_DIVERTED);
    enum request_kind kind = duplex->out.request->route->request_kind;
    bool is_useless = kind == KIND_RENEWAL /* the leader serves it, even if this node lags */
                          ? is_diverted && duplex->front->grace.level != CLIENTS_READS_DRAINED
                          : is_diverted || liveness_has(liveness, LIVENESS_NOT_APPLYING);
    if (kind != KIND_STATUS &&
        (is_useless || liveness_has(liveness, LIVENESS_REMOVED) ||
         liveness_has(liveness, LIVENESS_JOINING) || liveness_has(liveness, LIVENESS_NO_DATA) ||
         liveness_has(liveness, LIVENESS_NO_STORAGED)))
        duplex_end(duplex, &etcd_stopped);
}

static bool is_permitted(const struct duplex *duplex)
{
    return !duplex->kind->is_permitted || duplex->kind->is_permitted(duplex);
}

static bool may_have_lost_right(struct duplex *duplex)
{
    if (duplex->tokens_version == access_version(duplex->front))
        return false;
    duplex->tokens_version = access_version(duplex->front);
    const struct access_token *token = access_token_of(duplex->out.request);
    return token && token->is_changed;
}

/* etcd checks a stream only when it begins. For safety, it ends here, but so that the client of a user or a
 * changed token resumes it, perhaps with a new login. That attempt gets the verdict. */
static void check_access(struct duplex *duplex)
{
    struct request *request = duplex->out.request;
    if (request->token == USER_PLACEHOLDER || duplex->has_ended)
        return;
    if (call_has_access(request)) {
        if (may_have_lost_right(duplex) && !is_permitted(duplex))
            duplex_end(duplex, &etcd_undecided);
    } else if (!call_is_of_user(request)) {
        duplex_end(duplex, call_lost_access(request));
    } else if (!call_identify_again(request) || !is_permitted(duplex)) {
        duplex_end(duplex, &etcd_undecided);
    }
}

static void on_drain_timer(void *context)
{
    duplex_wake(context);
}

/* A client may use a stream like a unary call, so its first message is awaited, and those that were
 * read get their responses. The error must not be "no leader", after which etcd's client cancels its
 * watches instead of resuming them. */
static void check_drain(struct duplex *duplex)
{
    const struct request *request = duplex->out.request;
    uint64_t end_ms = 0;
    if (!server_is_stopping(request->server))
        return;
    if (is_busy(duplex))
        end_ms = request->server->drain_started_ms + HTTPD_DRAIN_MS_MAX;
    else if (duplex->kind->is_busy && !duplex->has_message)
        end_ms = request->started_us / 1000 + HTTPD_DRAIN_FRESH_MS_MAX;
    if (loop_now_ms(duplex->front->loop) < end_ms)
        loop_timer_set(duplex->front->loop, &duplex->drain_timer, end_ms, on_drain_timer, duplex);
    else
        duplex_end(duplex, &etcd_stopped);
}

void duplex_check_all(struct front *front)
{
    struct duplex *duplex;
    TAILQ_FOREACH(duplex, &etcd_of(front)->streams, link)
    {
        check_leader(duplex);
        check_member(duplex);
        check_access(duplex);
        duplex_wake(duplex);
    }
}

static enum stream_outcome render(struct stream *out)
{
    struct duplex *duplex = (struct duplex *)out;
    check_leader(duplex);
    check_access(duplex);
    if (!duplex->has_ended && has_space(duplex)) {
        if (duplex->kind->on_space)
            duplex->kind->on_space(duplex);
        read_messages(duplex);
    }
    check_drain(duplex);
    if (duplex->unsent.length) {
        take_unsent(duplex);
        count_unsent(duplex);
        return STREAM_TEXT;
    }
    buffer_clear(&duplex->unsent, HTTPD_BODY_KEEP_BYTES_MAX);
    if (!duplex->has_ended)
        return STREAM_WAIT;
    if (is_broken(duplex))
        return STREAM_BROKEN;
    etcd_append_status(&out->request->trailers, duplex->error);
    return STREAM_END;
}

/* ---- begin and end ---- */

static void free_stream(struct stream *out)
{
    struct duplex *duplex = (struct duplex *)out;
    if (duplex->kind->free)
        duplex->kind->free(duplex);
    TAILQ_REMOVE(&etcd_of(duplex->front)->streams, duplex, link);
    loop_timer_cancel(duplex->front->loop, &duplex->deadline);
    loop_timer_cancel(duplex->front->loop, &duplex->drain_timer);
    liveness_remove_stream(duplex->front->liveness);
    arena_free(&duplex->arena);
    buffer_free(&duplex->unsent);
    count_unsent(duplex);
    buffer_free(&out->text);
    free(duplex);
}

struct duplex *duplex_new(struct request *request, const struct duplex_kind *kind, size_t bytes)
{
    struct duplex *duplex = memory_new_zeroed(1, bytes);
    duplex->out = (struct stream){.request = request, .render = render, .free = free_stream};
    duplex->kind = kind;
    duplex->front = request->front;
    duplex->encoding = call_encoding(request);
    duplex->out.has_lines = duplex->encoding == ENCODING_JSON; /* clients parse each chunk alone */
    TAILQ_INSERT_TAIL(&etcd_of(duplex->front)->streams, duplex, link);
    liveness_add_stream(duplex->front->liveness);
    return duplex;
}

/* JSON has its status before the stream, so the request must not get 200 without the leader that it needs. */
void duplex_answer(struct duplex *duplex)
{
    struct request *request = duplex->out.request;
    enum request_kind kind = request->route->request_kind;
    bool lacks_leader = liveness_reports_no_leader(request) ||
                        (kind == KIND_RENEWAL && duplex->front->drain.lacks_leader);
    if (duplex->encoding == ENCODING_JSON && lacks_leader) {
        free_stream(&duplex->out);
        etcd_answer_status(request, PROTO_STATUS_UNAVAILABLE, NULL);
        return;
    }
    const struct etcd_error *error = deadline_set(request, &duplex->deadline, on_deadline, duplex);
    request->is_sent_away = !error && duplex->encoding == ENCODING_PROTOBUF &&
                            drain_grpc_action(request, kind) == DO_REFUSE &&
                            !drain_reports_partition(request);
    if (error || request->is_sent_away)
        duplex_end(duplex, error ? error : &etcd_stopped);
    check_leader(duplex); /* before a message is read */
    request->waits_long = true;
    request->on_body = on_body;
    request_answer(request, HTTP_OK,
                   duplex->encoding == ENCODING_PROTOBUF
                       ? reply_grpc_stream(&duplex->out)
                       : reply_stream(&duplex->out, "application/json"));
}
