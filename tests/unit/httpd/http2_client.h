/* A client of HTTP/2 for the httpd of a fixture, in the same event loop. */
#pragma once

#include "common/buffer.h"
#include "common/clock.h"
#include "tests/unit/httpd/fixture.h"
#include "tests/unit/unit.h"

#include <gnutls/gnutls.h>
#include <nghttp2/nghttp2.h>
#include <stdbool.h>

struct http2_client {
    struct fixture *fixture;
    int fd;
    nghttp2_session *session;
    gnutls_session_t tls; /* NULL: it does not encrypt */
    gnutls_certificate_credentials_t trust;
    bool is_closed;                       /* by the server */
    bool is_deaf;                         /* it receives nothing */
    unsigned pongs;                       /* answers to pings */
    size_t data_bytes, bytes_before_pong; /* of all responses: so far, and at the last pong */
    int32_t last_id;                      /* of the last GOAWAY; -1: there was none */
    uint32_t goaway;                      /* its code */
    unsigned ended;                       /* calls */
    struct buffer sent;                   /* bytes that the socket has not taken yet */
};

/* A request and what has arrived of its answer. */
struct http2_call {
    struct http2_client *client;
    int32_t id;
    struct buffer body; /* to be sent */
    bool ends_body;     /* after these bytes */

    struct buffer head, answer, trailers; /* head and trailers: lines "name: value\n" */
    bool has_head;
    bool has_ended;
    uint32_t code; /* of its end; 0: regular */
};

/* `window`: how many bytes of each answer the client takes; 0: all. */
void http2_client_open(struct http2_client *client, struct fixture *fixture, uint32_t window);
/* Shakes hands. Must be the first call after http2_client_open. */
void http2_client_use_tls(struct http2_client *client);
void http2_client_close(struct http2_client *client);
/* Sends, receives, and runs a turn of the event loop. */
void http2_client_turn(struct http2_client *client);
/* The same without a turn, for tests with many clients. */
void http2_client_exchange(struct http2_client *client);

/* `fields`: lines "name: value\n", or NULL. `body`: NULL if there is none. */
void http2_call_begin(struct http2_call *call, struct http2_client *client, const char *method,
                      const char *path, const char *fields, const char *body);
/* Begins a request whose body http2_call_send continues. */
void http2_call_open(struct http2_call *call, struct http2_client *client, const char *path,
                     const char *fields);
void http2_call_send(struct http2_call *call, const void *bytes, size_t length, bool ends);
void http2_call_cancel(struct http2_call *call);
/* Whether the head or the trailers have this line. */
bool http2_has_line(const struct buffer *lines, const char *line);
void http2_call_free(struct http2_call *call);

#define HTTP2_WAIT_FOR(client, condition) WAIT_UNTIL(condition, http2_client_turn(client))
