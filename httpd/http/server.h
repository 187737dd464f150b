/* The HTTP server of one listening socket: accepts connections, and has what all their requests share.
 *
 * In each turn of the event loop, connections read requests as they arrive. Their answers are sent
 * at the end of the turn, by server_run and server_run_streams. */
#pragma once

#include "common/config/config.h"
#include "common/error.h"
#include "common/loop.h"
#include "httpd/http/admission.h"
#include "httpd/http/budget.h"
#include "httpd/http/busy_request.h"
#include "httpd/http/channel.h"
#include "httpd/http/metrics.h"
#include "httpd/http/port.h"
#include "httpd/http/route.h"
#include "httpd/http/share.h"
#include "httpd/http/stream.h"

#include <sys/queue.h>
#include <sys/socket.h>

struct connection;
struct rpc;
struct worker;
TAILQ_HEAD(connection_list, connection);

enum http2_outcome {
    HTTP2_WAIT,
    HTTP2_END, /* both sides know that nothing more follows */
    HTTP2_BROKEN,
};

/* What http2.c offers to this folder. Only programs that use it link it. */
struct http2_functions {
    /* Takes over a connection. Its `input` has the first bytes. */
    void (*begin)(struct connection *connection);
    /* Receives, or sends, or both. */
    enum http2_outcome (*run)(struct connection *connection);
    /* Continues with the request at the end of the turn. */
    void (*wake)(struct request *request);
    /* Renders the next text of the stream with which the request is answered. `run` then sends it. */
    void (*render)(struct request *request);
    /* For how long the client has not taken the bytes that are ready for it. */
    uint64_t (*unread_ms)(const struct request *request);
    /* Ends the request now, and resets its stream. `is_canceled`: the client's deadline is over. */
    void (*abort)(struct request *request, bool is_canceled);
    /* Ends the requests that are left. */
    void (*end)(struct connection *connection);

    /* Tells the client to use another connection. Those requests that have arrived are answered. Must
     * be repeated until the connection has ended. Frees a connection whose greeting is withheld. */
    void (*leave)(struct connection *connection);
    /* Sends GOAWAY now, unless the connection's SETTINGS are still held back. */
    void (*dismiss)(struct connection *connection);
    /* Answers all requests that wait (request_expire). */
    void (*expire)(struct connection *connection);
};

struct server {
    /* Set before server_open. */
    struct loop *loop;
    const struct config *config;
    const struct route *routes;              /* ends with a NULL path */
    char machine_name[LIMIT_HOST_BYTES_MAX]; /* the host name when the process started (origin.c) */
    struct front *front;                     /* for the functions of the routes; not used here */
    /* Finds out who the client is and whether it may use the route. Returns 0, or the status in
     * `problem`. */
    int (*authorize)(struct request *request, struct problem *problem);
    /* For the first request of a connection whose client has a trusted certificate. */
    void (*on_certificate)(const struct request *request, struct channel_client client);
    /* false: `authorize` must be asked again. */
    bool (*is_still_authorized)(const struct request *request);
    busy_count_fn *count_load; /* may be NULL */
    /* For problem.is_undecided: keeps the request until request_resume. false: it must be answered. */
    bool (*hold)(struct request *request);
    /* Answers a request with an error; NULL: as reply_problem. */
    void (*answer_problem)(struct request *request, const struct problem *problem);
    /* For request.rpc: the request has ended; the call must end now. */
    void (*cancel_rpc)(struct rpc *rpc);
    void (*expire_rpc)(struct rpc *rpc);
    /* streamed_count is no longer 0. Called before the handler of the request. May be NULL. */
    void (*on_streamed)(struct front *front);
    /* The request ends after HTTPD_SLOW_MS or more. May be NULL. */
    void (*on_slow)(const struct request *request);
    bool programs_use_any_name; /* only web pages must use a name of the node (origin.h) */
    bool is_admin; /* the clients are root or the user of the node, and may do everything */
    /* &http2_functions (http2.h), for a server that also serves HTTP/2; NULL: only HTTP/1.1. Such a server also
     * confirms what it has received from a client of HTTP/1.1 immediately, because some send the body
     * only then. */
    const struct http2_functions *http2;
    struct worker *sender; /* for large outputs with TLS (outbox.h); may be NULL */
    bool sender_takes_all; /* for tests: also small outputs, and those without TLS */

    struct share_part *share; /* has its metrics; NULL for the server of administrators */
    size_t bodies_bytes;      /* of all requests */
    unsigned streamed_count;  /* requests that a handler has, with a body of unannounced length */
    struct port port;

    /* For this folder. */
    struct connection_list connections, ready; /* `ready`: server_run continues with them */
    unsigned ready_count;
    struct stream_list streaming; /* server_run_streams continues with them */
    unsigned new_requests;        /* in this turn */
    unsigned collecting_turns;
    unsigned lingering_count;         /* that only wait until the client has read its answer */
    unsigned sockets_count;           /* all */
    struct connection_list lingering; /* the oldest one first */
    struct admission admission;
    int listen_fd;
    struct loop_source *source; /* NULL: no connections are accepted now */
    bool is_released;
    uint64_t released_ms;
    bool has_emptied_backlog;
    bool has_more;    /* connections to accept in the next turn */
    bool was_polite;  /* another httpd has had time to accept the waiting connections */
    unsigned surplus; /* connections that another httpd should have */
    uint64_t next_balance_ms;
    struct loop_timer hold_timer, pause_timer, drain_timer, polite_timer, http2_timer;
    unsigned streams_count; /* requests in progress with HTTP/2, as POOL_STREAMS counts them */
    size_t sender_bytes;    /* frames that all outboxes hold */
    struct budget budget;
    uint64_t retire_started_ms; /* 0: server_retire was not called */
    uint64_t drain_started_ms;
    loop_fn *on_drained;
    void *on_drained_context;
};

/* Serves the connections of `listen_fd`, which the caller closes, from server_release on, or after
 * HTTPD_HOLD_MS_MAX. Earlier ones wait in the backlog of the socket. Errors: negative errno with a
 * line. */
int server_open(struct server *server, int listen_fd, struct error *error);
void server_release(struct server *server);
void server_set_port(struct server *server, struct port port);
/* Closes all connections. */
void server_close(struct server *server);

/* To be called at the end of each turn: first server_run, then whatever sends the requests on, then
 * server_run_streams and server_finish_turn. */
void server_run(struct server *server);
/* Continues the answers that are made while they are sent, for about `us_max`. */
void server_run_streams(struct server *server, unsigned us_max);
void server_finish_turn(struct server *server);
/* Whether requests have arrived in this turn. Then others have probably arrived in the meantime, and
 * one message can carry them all, so the next turn should come first. */
bool server_expects_more(struct server *server);

/* Whether to close a connection after its answer. */
bool server_closes_after_answer(struct server *server);

/* Whether its clients use https. */
bool server_uses_tls(const struct server *server);

/* The part of an address that counts as one client (pool.h): an IPv4 address,
 * also if it is mapped to IPv6 (RFC 4291, 2.5.5.2), or the first 64 bits of an IPv6 address,
 * because one machine can use all addresses that begin with them. */
void server_read_network(const struct sockaddr *address, uint8_t ret_network[16]);

/* Closing an idle HTTP/1.1 connection races with its next request, but "Connection: close" does not.
 * From the first call on, each response has that field; otherwise the server works as usual. Returns
 * whether server_drain should wait, because a client may soon use its connection again. */
bool server_retire(struct server *server);
/* Accepts no more connections, answers the requests that have arrived, and closes each connection
 * after its answer. New connections wait in the backlog for the next process that uses the socket.
 * Calls `on_drained`, if it is not NULL, at the end of a turn, when no connection is left or
 * HTTPD_DRAIN_MS_MAX are over. */
void server_drain(struct server *server, loop_fn *on_drained, void *context);
/* Answers all requests that wait, as if their time were over. */
void server_expire_requests(struct server *server);

static inline bool server_is_stopping(const struct server *server)
{
    return server->port.state == PORT_STOPPING;
}
