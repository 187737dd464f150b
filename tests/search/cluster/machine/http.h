/* An HTTP/1.1 client for one request on one connection. It follows redirects. */
#pragma once

#include "tests/search/cluster/machine/network.h"

/* Another protocol, which replaces http_continue and http_close (grpc/gateway.h). */
struct http;
struct carrier {
    bool (*read_more)(struct http *http, uint64_t until_us);
    void (*close)(struct http *http);
};

struct http {
    struct carrier *carrier; /* NULL: HTTP/1.1. Otherwise other requests share the stream */
    struct machine *machine; /* the last one that was asked */
    struct stream *stream;
    int status;    /* 0: there was no response */
    bool was_sent; /* false: the server cannot have received anything */
    bool is_chunked, is_complete;
    size_t buffer_bytes;             /* of its sockets; 0: the default */
    struct buffer input, head, body; /* a zero follows each */
};

/* `address` is "http", "etcd" or "admin". `request` is the method and the target, then lines with headers,
 * then an empty line and the body; lines end with \n. Returns after the head of the response. */
void http_begin(struct http *http, struct machine *machine, const char *address,
                const char *request, uint64_t until_us);
/* Waits for more of the body. False: it has ended, the connection has, or the time is over. */
bool http_continue(struct http *http, uint64_t until_us);
/* Closes the connection. The response stays. */
void http_close(struct http *http);
/* Also forgets the response. */
void http_reset(struct http *http);
/* The text after the name of a header, such as "Location: ", or "". */
const char *http_header(const struct http *http, const char *name);
