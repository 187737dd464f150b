#include "httpd/http/reply.h"

#include "common/text.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define HEADER_REVISION "X-Conure-Revision"
#define HEADER_APPLIED_INDEX "X-Conure-Applied-Index"
#define TYPE_TEXT "text/plain; charset=utf-8"
#define TYPE_JSON "application/json"
#define TYPE_PROBLEM "application/problem+json"
#define TYPE_BYTES "application/octet-stream"

/* Without these, a cache may keep an answer for as long as it likes. A value may be kept if the node
 * is asked each time whether it is still the current one (If-None-Match). */
#define CACHE_VALUE "no-cache"
#define CACHE_NOTHING "no-store"

/* For the first lines, which are known only when the answer is sent. */
#define SPACE_BYTES 192u

/* ---- header fields ---- */

static void add_field(struct reply *reply, const char *name, const char *value)
{
    struct buffer *text = &reply->text;
    buffer_append(text, name, strlen(name));
    buffer_append(text, ": ", 2);
    buffer_append(text, value, strlen(value));
    buffer_append(text, "\r\n", 2);
}

static void add_number(struct reply *reply, const char *name, uint64_t value)
{
    char digits[TEXT_NUMBER_BYTES];
    text_write_number(digits, value);
    add_field(reply, name, digits);
}

/* With the fields that every answer has. `more_bytes`: what probably follows. */
static struct reply reply_for(const char *caches, const char *type, size_t more_bytes)
{
    struct reply reply = {0};
    (void)buffer_reserve(&reply.text, SPACE_BYTES + 192 + more_bytes);
    reply.text.length = SPACE_BYTES;
    if (type)
        add_field(&reply, "Content-Type", type);
    add_field(&reply, "Cache-Control", caches);
    add_field(&reply, "X-Content-Type-Options", "nosniff");
    return reply;
}

static struct reply reply_new(const char *type)
{
    return reply_for(CACHE_NOTHING, type, 0);
}

void reply_format_etag(uint64_t revision, char into[REPLY_ETAG_BYTES])
{
    into[0] = '"';
    memcpy(text_write_number(into + 1, revision), "\"", 2);
}

static void add_etag(struct reply *reply, uint64_t revision)
{
    char tag[REPLY_ETAG_BYTES];
    reply_format_etag(revision, tag);
    add_field(reply, "ETag", tag);
}

/* ---- the end of the head, and the body ---- */

static void end_head(struct reply *reply)
{
    buffer_append(&reply->text, "\r\n", 2);
    reply->head_bytes = reply->text.length;
}

void reply_insert_field(struct reply *reply, const char *name, const char *value)
{
    struct buffer old = reply->text;
    size_t head_bytes = reply->head_bytes;
    reply->text = (struct buffer){0};
    buffer_append(&reply->text, old.bytes, head_bytes - 2);
    add_field(reply, name, value);
    end_head(reply);
    buffer_append(&reply->text, old.bytes + head_bytes, old.length - head_bytes);
    buffer_free(&old);
}

static struct reply with_copy(struct reply reply, const void *body, size_t length)
{
    end_head(&reply);
    buffer_append(&reply.text, body, length);
    reply.body_bytes = length;
    return reply;
}

static struct reply with_body(struct reply reply, void *body, size_t length)
{
    end_head(&reply);
    reply.body = body;
    reply.body_bytes = length;
    return reply;
}

/* ---- answers ---- */

struct reply reply_value(const struct reply_value *value)
{
    struct reply reply = reply_for(CACHE_VALUE, TYPE_BYTES, value->bytes_count);
    add_etag(&reply, value->revision);
    add_number(&reply, HEADER_REVISION, value->revision);
    if (value->is_stale)
        add_number(&reply, HEADER_APPLIED_INDEX, value->applied_index);
    return with_copy(reply, value->bytes, value->bytes_count);
}

struct reply reply_not_modified(uint64_t revision)
{
    struct reply reply = reply_for(CACHE_VALUE, NULL, 0);
    add_etag(&reply, revision);
    add_number(&reply, HEADER_REVISION, revision);
    end_head(&reply);
    reply.has_no_length = true;
    return reply;
}

struct reply reply_ok(void)
{
    return with_copy(reply_new(TYPE_TEXT), "OK\n", 3);
}

struct reply reply_written(uint64_t revision, bool has_etag)
{
    struct reply reply = reply_new(TYPE_TEXT);
    if (has_etag)
        add_etag(&reply, revision);
    add_number(&reply, HEADER_REVISION, revision);
    return with_copy(reply, "OK\n", 3);
}

struct reply reply_counter(uint64_t revision, struct bytes value)
{
    struct reply reply = reply_new(TYPE_TEXT);
    add_etag(&reply, revision);
    add_number(&reply, HEADER_REVISION, revision);
    reply = with_copy(reply, value.bytes, value.length);
    buffer_append(&reply.text, "\n", 1);
    reply.body_bytes++;
    return reply;
}

struct reply reply_text(char *text)
{
    return reply_typed(text, TYPE_TEXT);
}

struct reply reply_typed(char *text, const char *type)
{
    return with_body(reply_new(type), text, strlen(text));
}

struct reply reply_static(const char *text, const char *type)
{
    struct reply reply = with_body(reply_new(type), (void *)(uintptr_t)text, strlen(text));
    reply.is_body_static = true;
    return reply;
}

/* The page may load only files of this node, and no script may turn text into HTML: keys and values may
 * contain anything. No other page may show it in a frame, and so make people click in it. */
#define PAGE_SCRIPT "'sha256-jj7KEPoBljFgib7rMPZVkBTgpiIYycEhcAbaoyVwi50='" /* in index.html */
#define PAGE_POLICY                                                                                \
    "default-src 'none'; script-src 'self' " PAGE_SCRIPT "; "                                      \
    "style-src 'self'; img-src 'self' data:; "                                                     \
    "connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; "            \
    "require-trusted-types-for 'script'"

/* A client that does not say which encodings it understands must accept all (RFC 9110, 12.5.3), and all
 * browsers understand gzip. */
struct reply reply_file(const struct reply_file *file, bool is_known)
{
    struct reply reply = reply_for(CACHE_VALUE, is_known ? NULL : file->type, 512);
    add_etag(&reply, file->tag);
    add_field(&reply, "Vary", "Accept");
    add_field(&reply, "Content-Security-Policy", PAGE_POLICY);
    add_field(&reply, "Referrer-Policy", "same-origin");
    if (is_known) {
        end_head(&reply);
        reply.has_no_length = true;
        return reply;
    }
    add_field(&reply, "Content-Encoding", "gzip");
    reply = with_body(reply, (void *)(uintptr_t)file->gzip, file->gzip_bytes);
    reply.is_body_static = true;
    return reply;
}

struct reply reply_json(struct buffer *json)
{
    return with_body(reply_new(TYPE_JSON), json->bytes, json->length);
}

struct reply reply_transaction(struct buffer *json, uint64_t revision)
{
    struct reply reply = reply_new(TYPE_JSON);
    add_number(&reply, HEADER_REVISION, revision);
    return with_body(reply, json->bytes, json->length);
}

static struct reply with_stream(struct reply reply, struct stream *stream)
{
    end_head(&reply);
    reply.stream = stream;
    return reply;
}

struct reply reply_stream(struct stream *stream, const char *type)
{
    return with_stream(reply_new(type), stream);
}

struct reply reply_stream_of(struct stream *stream, const char *type, uint64_t applied_index)
{
    struct reply reply = reply_new(type);
    add_number(&reply, HEADER_APPLIED_INDEX, applied_index);
    return with_stream(reply, stream);
}

/* nginx collects 4 KiB of an answer unless the header X-Accel-Buffering forbids it. Others collect it
 * in order to compress it, which no-transform forbids. */
struct reply reply_events(struct stream *stream, uint64_t applied_index)
{
    struct reply reply = reply_for("no-store, no-transform", "text/event-stream; charset=utf-8", 0);
    add_number(&reply, HEADER_APPLIED_INDEX, applied_index);
    add_field(&reply, "X-Accel-Buffering", "no");
    return with_stream(reply, stream);
}

struct reply reply_problem(const struct problem *problem)
{
    char challenge[PROBLEM_CHALLENGE_BYTES];
    struct buffer text = {};
    struct reply reply = reply_new(TYPE_PROBLEM);
    if (problem->retry_after_s)
        add_number(&reply, "Retry-After", problem->retry_after_s);
    if (problem->status == HTTP_UNAUTHORIZED || problem->token_error) {
        problem_challenge(problem, challenge);
        add_field(&reply, "WWW-Authenticate", challenge);
    }
    if (problem->allow)
        add_field(&reply, "Allow", problem->allow);
    if (problem->location)
        add_field(&reply, "Location", problem->location);
    problem_append(&text, problem);
    return with_body(reply, text.bytes, text.length);
}

static struct reply grpc_new(void)
{
    struct reply reply = {.is_grpc = true};
    (void)buffer_reserve(&reply.text, SPACE_BYTES + 64);
    reply.text.length = SPACE_BYTES;
    add_field(&reply, "Content-Type", "application/grpc");
    return reply;
}

struct reply reply_grpc(struct buffer *messages)
{
    return with_body(grpc_new(), messages->bytes, messages->length);
}

struct reply reply_grpc_stream(struct stream *stream)
{
    return with_stream(grpc_new(), stream);
}

/* ---- sending ---- */

/* "Wed, 23 Dec 2026 22:30:46 GMT", made once in a second. */
const char *reply_date(void)
{
    static char text[32];
    static time_t made;
    time_t now = time(NULL);
    struct tm utc;
    if (now != made && gmtime_r(&now, &utc))
        (void)strftime(text, sizeof(text), "%a, %d %b %Y %H:%M:%S GMT", &utc);
    made = now;
    return text;
}

static size_t format_first_lines(const struct reply *reply, const struct reply_options *options,
                                 char into[SPACE_BYTES])
{
    char *at = text_write_number(stpcpy(into, "HTTP/1.1 "), options->status);
    at = stpcpy(stpcpy(at, " "), http_status_reason(options->status));
    at = stpcpy(stpcpy(at, "\r\nDate: "), reply_date());
    if (options->closes || options->keeps_open)
        at = stpcpy(stpcpy(at, "\r\nConnection: "), options->closes ? "close" : "keep-alive");
    if (!reply->stream && !reply->has_no_length)
        at = text_write_number(stpcpy(at, "\r\nContent-Length: "), reply->body_bytes);
    at = stpcpy(at, options->has_chunks ? "\r\nTransfer-Encoding: chunked\r\n" : "\r\n");
    assert(at < into + SPACE_BYTES); /* the longest reason fits */
    return (size_t)(at - into);
}

void reply_begin(struct reply *reply, const struct reply_options *options,
                 struct iovec parts[REPLY_PARTS_MAX])
{
    char lines[SPACE_BYTES];
    size_t bytes = format_first_lines(reply, options, lines);
    uint8_t *begin = reply->text.bytes + SPACE_BYTES - bytes;
    memcpy(begin, lines, bytes);
    size_t end = options->is_head ? reply->head_bytes : reply->text.length;
    parts[0] = (struct iovec){begin, end - SPACE_BYTES + bytes};
    if (reply->body && !options->is_head)
        parts[1] = (struct iovec){reply->body, reply->body_bytes};
}

struct bytes reply_fields(const struct reply *reply)
{
    return (struct bytes){reply->text.bytes + SPACE_BYTES, reply->head_bytes - SPACE_BYTES - 2};
}

struct bytes reply_body(const struct reply *reply)
{
    const uint8_t *bytes = reply->body ? reply->body : reply->text.bytes + reply->head_bytes;
    return (struct bytes){bytes, reply->body_bytes};
}

void reply_free(struct reply *reply)
{
    if (reply->stream) {
        stream_stop(reply->stream);
        reply->stream->free(reply->stream);
    }
    if (!reply->is_body_static)
        free(reply->body);
    buffer_free(&reply->text);
    *reply = (struct reply){0};
}
