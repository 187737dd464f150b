#include "httpd/http/stream.h"

#include "httpd/http/request.h"
#include "httpd/http/server.h"

/* Only the length of the text is counted, so a buffer that is much larger is not kept. */
enum stream_outcome stream_render(struct stream *stream)
{
    struct request *request = stream->request;
    buffer_clear(&stream->text, 4 * HTTPD_STREAM_STEP_BYTES);
    budget_hold(&request->claim, &request->claim.sending, 0);
    enum stream_outcome outcome = stream->render(stream);
    stream->is_waiting = outcome == STREAM_WAIT;
    request_trace(request, stream->is_waiting ? TRACE_READ : TRACE_READER);
    request->trace.response_bytes += stream->text.length;
    if (request->counts)
        request->counts->sent_bytes += stream->text.length;
    if (stream->text.length)
        busy_request_send(&request->busy, stream->text.length);
    else
        buffer_clear(&stream->text, HTTPD_BODY_KEEP_BYTES_MAX);
    budget_hold(&request->claim, &request->claim.sending, stream->text.length);
    return outcome;
}

void stream_continue(struct stream *stream)
{
    request_trace(stream->request, TRACE_OTHER);
    if (!stream->is_ready)
        TAILQ_INSERT_TAIL(&stream->request->server->streaming, stream, link);
    stream->is_ready = true;
}

static struct stream *replace(struct stream *stream)
{
    struct request *request = stream->request;
    request->answer.stream = stream->make_next(request);
    stream_stop(stream);
    stream->free(stream);
    return request->answer.stream;
}

/* Thousands of watches may wait for their turn, and their old texts would keep large responses waiting. */
void stream_on_sent(struct stream *stream)
{
    struct budget_claim *claim = &stream->request->claim;
    if (!budget_has_spare(claim, 0)) {
        buffer_free(&stream->text);
        budget_hold(claim, &claim->sending, 0);
    }
    stream_continue(stream->make_next ? replace(stream) : stream);
}

void stream_stop(struct stream *stream)
{
    if (stream->is_ready)
        TAILQ_REMOVE(&stream->request->server->streaming, stream, link);
    stream->is_ready = false;
}

void stream_wake(struct stream *stream)
{
    if (stream->is_waiting)
        stream_continue(stream);
    stream->is_waiting = false;
}
