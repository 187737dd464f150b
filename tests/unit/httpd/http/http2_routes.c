#include "tests/unit/httpd/http/http2_routes.h"

#include "httpd/http/status.h"
#include "httpd/http/stream.h"

#include <stdlib.h>
#include <string.h>

struct request_list held;
unsigned held_count, ended_count;

/* Answers with the body of the request. */
static void serve_echo(struct request *request)
{
    struct buffer message = {0};
    buffer_append(&message, request->body.bytes, request->body.length);
    buffer_printf(&request->trailers, "grpc-status: 0\r\ngrpc-message: fine\r\n");
    request_answer(request, HTTP_OK, reply_grpc(&message));
}

void serve_failure(struct request *request)
{
    struct buffer none = {0};
    buffer_printf(&request->trailers, "grpc-status: 5\r\n");
    request_answer(request, HTTP_OK, reply_grpc(&none));
}

static void serve_big(struct request *request)
{
    struct buffer message = {0};
    memset(buffer_reserve(&message, BIG_BYTES), 'b', BIG_BYTES);
    message.length = BIG_BYTES;
    request_answer(request, HTTP_OK, reply_grpc(&message));
}

static void on_end(void *data)
{
    (void)data;
    ended_count++;
}

static void serve_held(struct request *request)
{
    request_set_data(request, &ended_count, on_end);
    request_move(request, &held);
    held_count++;
}

/* Answers each part of the body when it arrives. */
struct conversation {
    struct stream out;
    struct buffer heard;
};

static enum stream_outcome render_conversation(struct stream *stream)
{
    struct conversation *conversation = (struct conversation *)(void *)stream;
    struct buffer *heard = &conversation->heard;
    if (heard->length) {
        buffer_append(&stream->text, heard->bytes, heard->length);
        heard->length = 0;
        return STREAM_TEXT;
    }
    if (!stream->request->has_whole_body)
        return STREAM_WAIT;
    buffer_printf(&stream->request->trailers, "grpc-status: 0\r\n");
    return STREAM_END;
}

static void free_conversation(struct stream *stream)
{
    struct conversation *conversation = (struct conversation *)(void *)stream;
    buffer_free(&stream->text);
    buffer_free(&conversation->heard);
    free(conversation);
    ended_count++;
}

static void hear(struct request *request)
{
    struct conversation *conversation = (struct conversation *)(void *)request->answer.stream;
    buffer_append(&conversation->heard, request->body.bytes, request->body.length);
    request_use_body(request, request->body.length);
    stream_wake(&conversation->out);
}

static void serve_conversation(struct request *request)
{
    struct conversation *conversation = memory_new_zeroed(1, sizeof(*conversation));
    conversation->out.request = request;
    conversation->out.render = render_conversation;
    conversation->out.free = free_conversation;
    request_answer(request, HTTP_OK, reply_grpc_stream(&conversation->out));
    request->on_body = hear;
}

/* Answers with LONG_STEPS texts. */
unsigned rendered;

static enum stream_outcome render_long(struct stream *stream)
{
    if (rendered == LONG_STEPS)
        return STREAM_END;
    rendered++;
    memset(buffer_reserve(&stream->text, HTTPD_STREAM_STEP_BYTES), 'l', HTTPD_STREAM_STEP_BYTES);
    stream->text.length = HTTPD_STREAM_STEP_BYTES;
    return STREAM_TEXT;
}

static void free_long(struct stream *stream)
{
    buffer_free(&stream->text);
    free(stream);
}

static void serve_long(struct request *request)
{
    struct stream *stream = memory_new_zeroed(1, sizeof(*stream));
    *stream = (struct stream){.request = request, .render = render_long, .free = free_long};
    rendered = 0;
    request_answer(request, HTTP_OK, reply_grpc_stream(stream));
}

struct request *lazy;

static void ignore(struct request *request)
{
    (void)request;
}

static void serve_lazy(struct request *request)
{
    lazy = request;
    request->on_body = ignore;
}

static const char *const none[] = {NULL};
struct route http2_routes[METRICS_ROUTES_MAX] = {
    {"/test/echo", ROUTE_EXACT, METHOD_POST, ACCESS_EVERYONE, none, BIG_BYTES, NULL, serve_echo},
    {"/test/fail", ROUTE_EXACT, METHOD_POST, ACCESS_EVERYONE, none, 100, NULL, serve_failure},
    {"/test/big", ROUTE_EXACT, METHOD_GET, ACCESS_EVERYONE, none, 0, NULL, serve_big,
     .response_bytes = BIG_BYTES},
    {"/test/hold", ROUTE_EXACT, METHOD_GET, ACCESS_EVERYONE, none, 0, NULL, serve_held},
    {"/test/talk", ROUTE_EXACT, METHOD_POST, ACCESS_EVERYONE, none, 100, NULL, serve_conversation,
     true},
    {"/test/lazy", ROUTE_EXACT, METHOD_POST, ACCESS_EVERYONE, none, LAZY_BYTES_MAX, NULL,
     serve_lazy, true},
    {"/test/long", ROUTE_EXACT, METHOD_GET, ACCESS_EVERYONE, none, 0, NULL, serve_long},
};
