/* One request of an HTTP/2 connection and its answer, which together are a stream of HTTP/2. Only for
 * http2.c.
 *
 *   exchange_begin --> exchange_on_head --> exchange_on_body ... --> (the route) --> exchange_wake
 *   --> exchange_continue --> libnghttp2 asks for the parts of the answer --> exchange_end
 *
 * A route may answer at once, or wake other requests. Their answers wait in `ready` until the end of the
 * turn. So no function of libnghttp2 that sends is called while it calls us. */
#pragma once

#include "httpd/http/http2_heads.h"
#include "httpd/http/outbox.h"

#include <nghttp2/nghttp2.h>

struct exchange {
    struct request request; /* the first member */
    TAILQ_ENTRY(exchange) link, ready_link, lending_link;
    int32_t id;
    uint32_t weight;  /* in POOL_STREAMS */
    bool is_ready;    /* it is in `ready` */
    unsigned refusal; /* the status if the fields cannot be read; or 0 */
    bool is_checking; /* the request was neither admitted nor refused with its head */
    bool is_served;   /* the route takes the body in parts */
    bool has_waited;  /* the request has earned its credit for waiting (flood.h) */
    size_t
        not_allowed; /* bytes of the body in place of which the client may not send new ones yet */
    uint64_t started_ms, body_bytes; /* of the body */
    uint64_t earlier_bytes;          /* the connection's body_bytes at started_ms */

    bool is_answering;           /* libnghttp2 has the header fields of the answer */
    bool is_waiting;             /* libnghttp2 waits for more of it */
    bool is_answered;            /* it was sent completely */
    struct bytes left;           /* of the answer, or of the current text of its stream */
    enum stream_outcome outcome; /* what follows after `left` */
    uint64_t sent_ms;            /* when the client last took a part of the answer */
    bool is_lending;             /* the output refers to its answer, so it is in `lending` */
    bool is_closed;              /* its stream has ended, and exchange_end must follow */
};

TAILQ_HEAD(exchange_list, exchange);

struct http2 {
    struct connection *connection;
    nghttp2_session *session;
    struct exchange_list open, ready, lending;
    struct exchange *heading; /* its header fields are arriving, or NULL */
    uint64_t heading_ms;

    struct outbox outbox;
    size_t copied_bytes; /* of long bodies, in this turn */
    bool must_send;      /* something was received in this turn */
    bool is_wide;        /* its streams have HTTPD_WIDE_WINDOW_BYTES */
    bool has_greeted;    /* its SETTINGS are no longer held back (port.h) */

    uint64_t left_ms;       /* when the client was told to leave */
    bool has_left;          /* a GOAWAY that names the last request is queued or sent */
    bool must_cut;          /* a call can end only with the connection (exchange_abort) */
    int32_t last_failed_id; /* of the requests that have ended without gRPC's status OK; or 0 */
    uint64_t received_ms;
    uint64_t body_bytes; /* of all requests that need their whole body */
    struct http2_heads heads;
    bool is_flooded;
    struct loop_timer ping_timer; /* set: `ping` was not confirmed yet */
    uint8_t ping[8];
    size_t sampled_bytes;             /* of DATA, since a ping was last confirmed */
    struct loop_timer greeting_timer; /* set: SETTINGS are held back while clients are sent away */
};

uint64_t http2_now_ms(const struct http2 *http2);
/* Queues the final GOAWAY, unless there is one. The client may retry the requests after this one
 * elsewhere, so none of them may be served. */
void http2_say_goodbye(struct http2 *http2, int32_t last_id);

/* The header fields of a new request follow. */
void exchange_begin(struct http2 *http2, int32_t id);
/* The stream was closed. exchange_end follows, at once or in exchange_on_written. */
void exchange_on_closed(struct exchange *exchange);
void exchange_end(struct exchange *exchange);

/* Name and value end with a NUL that does not count. */
void exchange_add_field(struct exchange *exchange, struct bytes name, struct bytes value);
void exchange_on_head(struct exchange *exchange, bool has_body);
void exchange_add_body(struct exchange *exchange, struct bytes part);
/* A frame with a part of the body is complete. */
void exchange_on_body(struct exchange *exchange, bool is_end);

void exchange_wake(struct request *request);
/* Gives libnghttp2 what the request has got in this turn. */
void exchange_continue(struct exchange *exchange);
/* Renders the next text of its stream. */
void exchange_render(struct request *request);
/* Returns the next bytes of the answer, which remain until exchange_on_written. */
struct bytes exchange_take(struct exchange *exchange, size_t length);
/* The output of the connection was sent or copied. */
void exchange_on_written(struct http2 *http2);
void exchange_on_answered(struct exchange *exchange);
uint64_t exchange_unread_ms(const struct request *request);
void exchange_abort(struct request *request, bool is_canceled);
/* Whether the connection must now be closed, although it has open streams. */
bool exchange_is_cut_due(const struct http2 *http2);
/* Whether the client may take any time to read the answer (stream.h). */
bool exchange_is_patient(const struct exchange *exchange);
/* Ends it if it has taken too long. */
void exchange_check(struct exchange *exchange);
