/* One connection of a client: reads its requests one after the other, and sends their answers.
 *
 *   GREETING --> HEAD --> CHECKING --> BODY --> SERVING --> ANSWERING --+--> LINGERING --> end
 *                 ^                                                     |
 *                 +-----------------------------------------------------+
 *
 * A client may send its next requests early. They wait, partly in `input` and partly in the socket,
 * until the one before has been answered.
 *
 * A connection whose first bytes announce HTTP/2 has only the state HTTP2, and http2.c serves it. */
#pragma once

#include "common/buffer.h"
#include "httpd/http/channel.h"
#include "httpd/http/chunks.h"
#include "httpd/http/request.h"
#include "httpd/http/server.h"

enum connection_state {
    CONNECTION_GREETING, /* TLS */
    CONNECTION_HEAD,
    CONNECTION_CHECKING, /* the body is not read until the request is admitted or refused */
    CONNECTION_BODY,
    CONNECTION_SERVING, /* the request is complete, and its answer is being made */
    CONNECTION_ANSWERING,
    CONNECTION_HTTP2,
    CONNECTION_LINGERING, /* the client may still be sending: what arrives is discarded */
};

struct connection {
    struct server *server;
    TAILQ_ENTRY(connection) link, ready_link, lingering_link;
    bool is_ready; /* it is in the server's list `ready` */
    enum connection_state state;
    struct admission_place place;
    bool has_served;               /* at least one request */
    bool is_trusted;               /* the client's certificate was checked */
    int64_t certificate_expires_s; /* of that one; 0: it is not watched */
    struct request_credentials credentials;

    struct channel channel;
    struct loop_source *source;
    uint32_t watched_events;
    bool is_readable; /* there may be more to receive */
    bool has_ended;   /* the client has shut down its sending side */
    bool is_blocked;  /* the socket has no space */
    bool must_linger; /* the client may still send when the connection ends */
    bool ends_if_idle;
    bool must_continue; /* the client waits for "100 Continue" before it sends the body */

    struct loop_timer timer;
    uint64_t deadline_ms; /* UINT64_MAX: none */
    uint64_t idle_since_ms;

    struct buffer input;  /* received, but not used yet */
    uint64_t body_left;   /* of a body with Content-Length */
    struct chunks chunks; /* of another body */
    uint64_t body_started_ms, body_bytes;
    uint64_t lingered_bytes;

    /* What is being sent; those that were sent are empty. */
    struct iovec parts[REPLY_PARTS_MAX];
    char chunk_line[20];
    bool has_chunks;
    enum stream_outcome outcome; /* of the last step of the stream; STREAM_END without one */

    uint64_t taken_ms; /* when the client last took a part of a response */
    struct budget_share share;
    unsigned views_count; /* that storaged keeps for its requests (backend/reads/views.h) */
    unsigned rpcs_count;  /* of its requests that wait in backend/daemons/rpc.c */

    struct request request;
    struct http2 *http2;    /* with HTTP/2, instead of `request` */
    unsigned streams_count; /* requests in progress there */
};

/* Takes the descriptor. */
struct connection *connection_new(struct server *server, int fd, const struct sockaddr *address);
/* Answers what has arrived of a request with this problem, and ignores the rest. */
void connection_refuse(struct connection *connection, const struct problem *problem);
void connection_free(struct connection *connection);

/* Continues at the end of the turn, for example because the request was answered. */
void connection_wake(struct connection *connection);
/* Does what is possible now. The connection may have been freed afterwards. */
void connection_run(struct connection *connection);
/* The same after rendering the next text of this answer. */
void connection_run_stream(struct stream *stream);
/* Whether there is no request, although one may be arriving. */
bool connection_is_idle(const struct connection *connection);
/* Ends it if no request has arrived. */
void connection_end_if_idle(struct connection *connection);
