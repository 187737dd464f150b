#include "tests/search/cluster/machine/http.h"

#include <stdlib.h>

#define REDIRECTS_MAX 5u

static void on_change(void *stream)
{
    wake(stream);
}

static char *text_of(struct buffer *buffer)
{
    *buffer_reserve(buffer, 1) = '\0';
    return (char *)buffer->bytes;
}

/* Moves `length` bytes of the input, after `skip` others, and drops `trailer` more. */
static void take(struct http *http, struct buffer *into, size_t skip, size_t length, size_t trailer)
{
    size_t used = skip + length + trailer;
    buffer_append(into, http->input.bytes + skip, length);
    memmove(http->input.bytes, http->input.bytes + used, http->input.length -= used);
    (void)text_of(into);
}

static bool receive(struct http *http, uint64_t until_us)
{
    for (;; wait_on(http->stream, until_us)) {
        long count = stream_read(http->stream, buffer_reserve(&http->input, 16384), 16384);
        http->input.length += count > 0 ? (size_t)count : 0;
        if (count != STREAM_WAITS || now_us >= until_us)
            return count > 0;
    }
}

static void send_request(struct http *http, const char *request, uint64_t until_us)
{
    struct buffer out = {0};
    const char *body = strstr(request, "\n\n"), *end = body ? body : request + strlen(request);
    body = body ? body + 2 : "";
    for (const char *line = request; line < end; line += strcspn(line, "\n") + 1)
        buffer_printf(&out, "%.*s%s\r\n", (int)strcspn(line, "\n"), line,
                      line == request ? " HTTP/1.1" : "");
    buffer_printf(&out, "Host: localhost\r\nContent-Length: %zu\r\n\r\n%s", strlen(body), body);
    while (!http->stream->is_connected && !http->stream->is_reset && now_us < until_us)
        wait_on(http->stream, until_us);
    http->was_sent = http->stream->is_connected;
    REQUIRE(out.length <= stream_room(http->stream), "the request is too large");
    if (http->was_sent)
        (void)stream_write(http->stream, out.bytes, out.length);
    buffer_free(&out);
}

static void ask(struct http *http, const char *address, const char *request, uint64_t until_us)
{
    const char *end = NULL;
    http_reset(http);
    http->stream = stream_connect(http->machine, address);
    http->stream->buffer_bytes = http->buffer_bytes;
    http->stream->observer = (struct observer){on_change, http->stream};
    send_request(http, request, until_us);
    while (!end && receive(http, until_us))
        end = strstr(text_of(&http->input), "\r\n\r\n");
    if (end)
        take(http, &http->head, 0, (size_t)(end - text_of(&http->input)), 4);
    http->status = *text_of(&http->head) ? atoi(text_of(&http->head) + strlen("HTTP/1.1")) : 0;
    http->is_chunked = *http_header(http, "Transfer-Encoding: ");
}

void http_begin(struct http *http, struct machine *machine, const char *address,
                const char *request, uint64_t until_us)
{
    http->machine = machine;
    ask(http, address, request, until_us);
    for (unsigned i = 0; i < REDIRECTS_MAX && http->status == 307; i++) {
        http->machine = &machines[atoi(http_header(http, "Location: http://127.0.0.1:")) % 10];
        ask(http, address, request, until_us);
    }
}

/* Takes a whole chunk, or the whole body, if it has arrived. */
static bool take_part(struct http *http)
{
    const char *input = text_of(&http->input), *line_end = strstr(input, "\r\n");
    size_t length = http->is_chunked ? strtoul(input, NULL, 16)
                                     : strtoul(http_header(http, "Content-Length: "), NULL, 10);
    size_t skip = http->is_chunked && line_end ? (size_t)(line_end - input) + 2 : 0;
    size_t trailer = http->is_chunked ? 2 : 0;
    if ((http->is_chunked && !line_end) || http->input.length < skip + length + trailer)
        return false;
    take(http, &http->body, skip, length, trailer);
    http->is_complete = !http->is_chunked || !length;
    return true;
}

bool http_continue(struct http *http, uint64_t until_us)
{
    if (!http->status || http->is_complete)
        return false;
    if (http->carrier)
        return http->carrier->read_more(http, until_us);
    while (!take_part(http))
        if (!receive(http, until_us))
            return false;
    return true;
}

void http_close(struct http *http)
{
    if (http->carrier)
        http->carrier->close(http);
    else if (http->stream)
        stream_close(http->stream);
}

void http_reset(struct http *http)
{
    http_close(http);
    free(http->carrier);
    *http = (struct http){.machine = http->machine,
                          .buffer_bytes = http->buffer_bytes,
                          .input = http->input,
                          .head = http->head,
                          .body = http->body};
    http->input.length = http->head.length = http->body.length = 0;
    (void)text_of(&http->head);
    (void)text_of(&http->body);
}

const char *http_header(const struct http *http, const char *name)
{
    const char *found = strstr((const char *)http->head.bytes, name);
    return found ? found + strlen(name) : "";
}
