#include "httpd/backend/reads/parts.h"

#include "httpd/backend/auth/access.h"
#include "httpd/backend/daemons/rpc.h"
#include "httpd/backend/daemons/upstreams.h"
#include "proto/message.h"

#include <assert.h>
#include <stdlib.h>

static void drop_bytes(struct parts *parts)
{
    if (parts->held)
        budget_hold(&parts->out.request->claim, &parts->held, 0);
    buffer_free(&parts->bytes);
}

/* ---- the view in storaged ---- */

static void ask(struct parts *parts, struct rpc_options options)
{
    assert(!parts->is_asked);
    options.context = parts;
    parts->is_asked = true;
    rpc_call(parts->front, &options);
}

static void free_if_unused(struct parts *parts)
{
    if (parts->out.request || parts->is_asked)
        return;
    assert(!parts->view && !parts->held);
    TAILQ_REMOVE(&parts->front->parts, parts, link);
    free(parts);
}

static void on_closed(void *context, unsigned status, struct wire_reader *body)
{
    struct parts *parts = context;
    (void)status, (void)body;
    assert(parts->is_asked && !parts->view);
    parts->is_asked = false;
    free_if_unused(parts);
}

/* A view ends with the connection on which it was opened. */
static bool has_view(const struct parts *parts)
{
    return parts->view && upstream_is_connected(parts->front, UPSTREAM_STORAGED) &&
           parts->connection == upstream_connections(parts->front, UPSTREAM_STORAGED);
}

/* While the next part is on its way, storaged cannot close the view; on_part does it then. */
static void close_view(struct parts *parts)
{
    const struct parts_kind *kind = parts->kind;
    if (parts->is_asked)
        return;
    if (has_view(parts))
        ask(parts, (struct rpc_options){.type = kind->close,
                                        .body = kind->close_message(parts->view),
                                        .on_end = on_closed});
    parts->view = 0;
}

static void leave(struct stream *out)
{
    struct parts *parts = (struct parts *)out;
    drop_bytes(parts);
    out->request = NULL;
    buffer_free(&out->text);
    close_view(parts);
    free_if_unused(parts);
}

static void abort_answer(struct parts *parts, unsigned status)
{
    if (!parts->has_begun || !parts->out.request || parts->has_ended)
        return;
    parts->status = status;
    drop_bytes(parts);
    close_view(parts);
    stream_wake(&parts->out);
}

/* ---- parts ---- */

static void take_bytes(struct parts *parts, const struct wire_reader *body)
{
    assert(!parts->bytes.length); /* the previous part has been rendered */
    buffer_append(&parts->bytes, body->at, body->left);
    parts->expected = parts->bytes.length;
    parts->connection = upstream_connections(parts->front, UPSTREAM_STORAGED);
    parts->number++;
}

static void on_part(void *context, unsigned status, struct wire_reader *body);

static void ask_part(struct parts *parts)
{
    const struct parts_kind *kind = parts->kind;
    assert(has_view(parts) && !parts->status);
    ask(parts, (struct rpc_options){.type = kind->next,
                                    .class = kind->next_class,
                                    .body = kind->next_message(parts->view, parts->number),
                                    .on_end = on_part});
}

/* A client that has closed its connection looks like one that has only stopped sending, until something
 * is sent to it. */
static void note_silence(struct parts *parts)
{
    struct request *request = parts->out.request;
    uint64_t now_ms = loop_now_ms(parts->front->loop);
    if (!parts->is_empty)
        parts->silent_since_ms = now_ms;
    if (now_ms < parts->silent_since_ms + PARTS_SILENT_MS_MAX || request->waits_long)
        return;
    request->waits_long = request->trace.is_working = true;
    request_wake(request);
}

static bool must_wait_to_begin(const struct parts *parts)
{
    return !parts->has_begun && !parts->status && parts->view && parts->is_empty &&
           loop_now_ms(parts->front->loop) < parts->begin_by_ms;
}

static void on_part(void *context, unsigned status, struct wire_reader *body)
{
    struct parts *parts = context;
    struct request *request = parts->out.request;
    assert(parts->is_asked);
    parts->is_asked = false;
    if (body) {
        take_bytes(parts, body);
        status = parts->kind->read(parts);
    }
    if (request && !access_is_still_valid(request))
        status = PROTO_STATUS_NO_TOKEN;
    if (!parts->status) /* otherwise it was aborted while the part was on its way */
        parts->status = status;
    if (parts->status)
        close_view(parts);
    if (request)
        note_silence(parts);
    if (request && must_wait_to_begin(parts)) {
        drop_bytes(parts);
        request_restart_timeout(request);
        ask_part(parts);
        return;
    }
    if (request && !parts->has_begun)
        parts->kind->begin(parts);
    if (!request || !parts->has_begun) {
        leave(&parts->out);
        return;
    }
    budget_release(&request->claim);
    budget_hold(&request->claim, &parts->held, parts->bytes.length);
    stream_wake(&parts->out);
}

static void on_memory(struct request *request)
{
    request->front->parts_wait = true;
}

static void ask_next(struct parts *parts)
{
    if (!has_view(parts))
        abort_answer(parts, PROTO_STATUS_UNAVAILABLE);
    else if (budget_reserve(&parts->out.request->claim, parts->expected, on_memory))
        ask_part(parts);
}

/* ---- the answer ---- */

static enum stream_outcome render(struct stream *out)
{
    struct parts *parts = (struct parts *)out;
    if (loop_now_ms(parts->front->loop) >= parts->deadline_ms)
        abort_answer(parts, PROTO_STATUS_TIMEOUT);
    if (parts->bytes.length && !parts->status && parts->kind->render(parts))
        return STREAM_TEXT;
    drop_bytes(parts);
    if (parts->view && !parts->status && !parts->is_asked)
        parts->front->parts_wait = true;
    if ((parts->status || !parts->view) && !parts->has_ended) {
        parts->kind->end(parts);
        parts->has_ended = true;
    }
    if (out->text.length)
        return STREAM_TEXT;
    if (!parts->has_ended)
        return STREAM_WAIT;
    return parts->status && !parts->has_trailers ? STREAM_BROKEN : STREAM_END;
}

void parts_open(struct parts *parts, struct request *request, uint16_t type, struct buffer *message,
                uint64_t ms_max)
{
    parts->front = request->front;
    parts->silent_since_ms = request->started_us / 1000;
    parts->out = (struct stream){.render = render, .free = leave};
    TAILQ_INSERT_TAIL(&parts->front->parts, parts, link);
    request_take_slot(request, &parts->out.request);
    ask(parts, (struct rpc_options){.type = type,
                                    .class = parts->open_class,
                                    .body = message,
                                    .on_end = on_part,
                                    .ms_max = ms_max});
}

void parts_answer(struct parts *parts, struct reply reply)
{
    struct request *request = parts->out.request;
    uint64_t ms_max = parts->kind->ms_max;
    assert(!parts->has_begun);
    request_move(request, NULL);
    parts->out.request = request;
    parts->has_begun = true;
    parts->deadline_ms = ms_max ? loop_now_ms(parts->front->loop) + ms_max : UINT64_MAX;
    request_answer(request, HTTP_OK, reply);
}

/* ---- all answers ---- */

unsigned parts_views(const struct front *front, const struct parts_kind *kind)
{
    const struct parts *parts;
    unsigned count = 0;
    TAILQ_FOREACH(parts, &front->parts, link)
    {
        count += parts->kind == kind && !parts->is_single && (parts->view || parts->is_asked);
    }
    return count;
}

unsigned parts_abandoned(const struct front *front)
{
    const struct parts *parts;
    unsigned count = 0;
    TAILQ_FOREACH(parts, &front->parts, link)
    {
        count += !parts->out.request && !parts->is_single;
    }
    return count;
}

/* An answer that gets a part becomes the last one in the list. The others return what they were granted,
 * because the parts that arrive in the meantime may be larger than expected. */
void parts_at_turn_end(struct front *front)
{
    struct parts *parts, *next;
    unsigned asked = 0;
    if (!front->parts_wait)
        return;
    front->parts_wait = false;
    TAILQ_FOREACH(parts, &front->parts, link)
    {
        asked += parts->view && parts->is_asked;
    }
    for (parts = TAILQ_FIRST(&front->parts); parts; parts = next) {
        next = TAILQ_NEXT(parts, link);
        if (!parts->view || parts->is_asked || parts->bytes.length)
            continue;
        if (asked >= HTTPD_PARTS_ASKED_MAX) {
            budget_release(&parts->out.request->claim);
            front->parts_wait = true;
            continue;
        }
        ask_next(parts);
        if (!parts->is_asked)
            continue;
        asked++;
        TAILQ_REMOVE(&front->parts, parts, link);
        TAILQ_INSERT_TAIL(&front->parts, parts, link);
    }
}

void parts_check(struct front *front, bool is_end)
{
    struct parts *parts;
    TAILQ_FOREACH(parts, &front->parts, link)
    {
        const struct request *request = parts->out.request;
        if (is_end)
            abort_answer(parts, PROTO_STATUS_UNAVAILABLE);
        else if (request && !access_is_still_valid(request))
            abort_answer(parts, PROTO_STATUS_NO_TOKEN);
    }
}

void parts_free(struct front *front)
{
    struct parts *parts;
    while ((parts = TAILQ_FIRST(&front->parts))) {
        TAILQ_REMOVE(&front->parts, parts, link);
        free(parts);
    }
}
