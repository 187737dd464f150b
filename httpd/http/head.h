/* The head of a request: its first line and its header fields (RFC 9112).
 *
 * Only heads that every server and proxy reads in the same way are accepted, because the others are
 * used to smuggle a second request past a proxy. Lines must end with CR LF and must not be folded,
 * fields that say where the body ends must not repeat, and so on. After a refused head, nobody can
 * know where the next request begins, so the connection is closed. */
#pragma once

#include "common/buffer.h"
#include "httpd/http/limits.h"
#include "httpd/http/problem.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct head {
    const char *method;
    const char *target; /* begins with '/' */
    size_t target_bytes;
    bool is_1_0;     /* HTTP/1.0 */
    bool closes;     /* the connection ends after the answer */
    bool keeps_open; /* the client of version 1.0 has asked for the opposite */

    bool is_chunked;
    bool expects_continue;
    bool has_length; /* there is a Content-Length */
    uint64_t content_length;

    /* Values of fields without the blanks around them; NULL if there is no such field. */
    const char *host, *origin;
    const char *fetch_site, *fetch_mode, *fetch_dest; /* Sec-Fetch-... */
    const char *page; /* X-Conure-Page, which the console sends (origin.c) */
    const char *accept, *accept_language;
    const char *if_match, *if_none_match; /* all their lines, joined with commas */
    const char *content_range;
    const char *last_event_id, *heartbeat;
    const char *idempotency_key;
    const char *authorization;
    bool is_proxied;     /* a proxy has forwarded the request */
    const char *program; /* of ConureDB; NULL: perhaps a web page (client_header.h) */

    /* Only with HTTP/2, for gRPC. */
    const char *content_type, *user_agent;
    const char *timeout;          /* grpc-timeout */
    const char *message_encoding; /* grpc-encoding */

    /* From the metadata of etcd's clients, in gRPC or JSON. */
    const char *login; /* `token`, or else `authorization` */
    bool has_leader;   /* the request ends when there is no leader */
};

/* The length of the head at the beginning of `bytes`, with the empty line at its end, whatever ends
 * its lines; 0: the end has not arrived. */
size_t head_find_end(const char *bytes, size_t length);

/* Parses a complete head in place: `ret_head` points into `text`, where NULs replace what ends the
 * elements. Returns 0, or the status (400, 414, 431 or 505) in `problem`, which then has `close`
 * set. */
int head_parse(char *text, size_t length, struct head *ret_head, struct problem *problem);

/* With HTTP/2 (RFC 9113, section 8): */
bool head_is_grpc(const struct head *head);
/* Go's gRPC reports INTERNAL if a stream ends within a message, whatever the trailers or the reset say. */
bool head_is_grpc_go(const struct head *head);
bool head_is_valid_field(struct bytes name, struct bytes value);
/* `text` consists of the names and values of valid fields, each with a NUL. `has_body`: the stream
 * continues after them. If it fails, `ret_head` has the content type, by which errors are answered. */
int head_read_fields(char *text, size_t length, bool has_body, struct head *ret_head,
                     struct problem *problem);
