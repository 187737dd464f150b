/* Makes answers. Each is made for one request and given to request_answer. */
#pragma once

#include "common/buffer.h"
#include "httpd/http/problem.h"
#include "httpd/http/stream.h"

#include <sys/uio.h>

/* Without a charset, some clients guess one. */
#define REPLY_TYPE_LINES "application/x-ndjson; charset=utf-8"

struct reply {
    struct buffer text;    /* space for the first lines, the header fields, and perhaps the body */
    size_t head_bytes;     /* of `text` before the body */
    void *body;            /* a body that is not in `text`, or NULL */
    size_t body_bytes;     /* also of a body in `text` */
    bool is_body_static;   /* `body` is not freed */
    struct stream *stream; /* makes the body, or NULL */
    bool has_no_length;    /* there is no body, and no header that says so */
    bool is_grpc;
};

#define REPLY_ETAG_BYTES 24u /* the longest entity tag and its NUL */

struct reply_value {
    const uint8_t *bytes; /* copied */
    size_t bytes_count;
    uint64_t revision;
    bool is_stale;
    uint64_t applied_index; /* in a header, if the value is stale */
};

/* A file of a web page, which is never freed. */
struct reply_file {
    const char *path, *type;
    const uint8_t *gzip; /* its compressed bytes */
    size_t gzip_bytes;
    uint64_t tag; /* changes with the content */
};

struct reply reply_value(const struct reply_value *value);
/* 304: the client has the value with this revision already. */
struct reply reply_not_modified(uint64_t revision);
/* "OK" and a newline. */
struct reply reply_ok(void);
/* The same with the revision. `has_etag`: the key exists with this revision. */
struct reply reply_written(uint64_t revision, bool has_etag);
/* The new value of a counter and a newline, with the revision of the key. */
struct reply reply_counter(uint64_t revision, struct bytes value);
/* These free `text` after the answer was sent. */
struct reply reply_text(char *text);
struct reply reply_typed(char *text, const char *type);
/* `text` is never freed. */
struct reply reply_static(const char *text, const char *type);
/* A file of the console. `is_known`: 304, because the client has it already. */
struct reply reply_file(const struct reply_file *file, bool is_known);
/* JSON, perhaps with a revision. These take the buffer's memory. */
struct reply reply_json(struct buffer *json);
struct reply reply_transaction(struct buffer *json, uint64_t revision);
/* The stream is freed with the answer. */
struct reply reply_stream(struct stream *stream, const char *type);
/* The same with the index up to which changes were applied, in a header. */
struct reply reply_stream_of(struct stream *stream, const char *type, uint64_t applied_index);
/* Events, which proxies must pass on at once. */
struct reply reply_events(struct stream *stream, uint64_t applied_index);
struct reply reply_problem(const struct problem *problem);
/* Messages of gRPC, only for HTTP/2, without the fields that browsers and proxies need. The status
 * is in the trailers of the request. Takes the memory of the buffer, which may be empty. */
struct reply reply_grpc(struct buffer *messages);
struct reply reply_grpc_stream(struct stream *stream);

/* Adds a header field to a reply that is complete otherwise. */
void reply_insert_field(struct reply *reply, const char *name, const char *value);

/* A key's entity tag is its revision in decimal, in quotes. */
void reply_format_etag(uint64_t revision, char into[REPLY_ETAG_BYTES]);

/* ---- for connection.c and http2.c ---- */

struct reply_options {
    unsigned status;
    bool closes;     /* the connection ends after the answer */
    bool keeps_open; /* a client of HTTP/1.0 must be told that it does not */
    bool is_head;    /* the method is HEAD: there is no body */
    bool has_chunks; /* the stream is sent in chunks */
};

#define REPLY_PARTS_MAX 4u

/* Completes the head, and sets the first parts of the answer. They point into the reply. */
void reply_begin(struct reply *reply, const struct reply_options *options,
                 struct iovec parts[REPLY_PARTS_MAX]);
/* For HTTP/2: the lines with header fields, without those that HTTP/1.1 adds, and the body. */
struct bytes reply_fields(const struct reply *reply);
struct bytes reply_body(const struct reply *reply);
/* The value of the Date field. */
const char *reply_date(void);
void reply_free(struct reply *reply);
