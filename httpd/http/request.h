/* One request, from its head to its answer. It has one state, for HTTP/1.1 and HTTP/2:
 *
 *   IDLE --> CHECKING --> AUTHORIZED --request_serve--> SERVING --+--> ANSWERED
 *               |           |     ^                        |      +--> DROPPED
 *               +-> REFUSED <+    +--request_serve_again---+
 *
 * Invariant 13: only request_serve calls the handler of a route, and only in the state AUTHORIZED.
 * request_end returns from every state to IDLE. A request that would be denied first waits in its state,
 * and request_resume repeats the step.
 *
 * The struct belongs to its connection and is used again for the next request there. With HTTP/2, a
 * connection has one for each request in progress. There, a route with `is_stream` is served after
 * the head. It may answer with a stream while the body still arrives, and takes the body in parts:
 *
 *   request_begin_2 --> (the route sets on_body) --> request_add_body, on_body, request_use_body ... */
#pragma once

#include "common/buffer.h"
#include "common/loop.h"
#include "httpd/http/budget.h"
#include "httpd/http/busy_request.h"
#include "httpd/http/head.h"
#include "httpd/http/metrics.h"
#include "httpd/http/overrun.h"
#include "httpd/http/pool.h"
#include "httpd/http/problem.h"
#include "httpd/http/reply.h"
#include "httpd/http/trace.h"
#include "httpd/http/uri.h"

#include <netinet/in.h>
#include <stdbool.h>
#include <sys/queue.h>

/* The last valid ones on a connection, so that they are hashed only once. */
struct request_credentials {
    uint64_t generation, token;
    size_t length; /* 0: they are not in a header field */
    char text[HTTPD_CREDENTIALS_BYTES_MAX];
    char certificate[4 * 64 + 1]; /* the common name of the client's, or "" */
    bool is_limited;              /* that certificate (proto/contracts/limited_purpose.h) */
    uint8_t owner;                /* enum socket_owner; 0: the kernel has not been asked */
    /* For backend/auth/client_name.h. */
    uint64_t named_token;
    size_t name_bytes; /* 0: it has not been computed */
    uint8_t name[HTTPD_CLIENT_NAME_BYTES_MAX + 1];
};

struct connection;
struct front;
struct rpc;
struct read;
struct request;
struct route;
struct server;
struct write;

typedef void request_fn(struct request *request);

enum request_state {
    REQUEST_IDLE,       /* there is no request */
    REQUEST_CHECKING,   /* its head is being checked */
    REQUEST_AUTHORIZED, /* it has passed all checks, and waits for its body or for memory */
    REQUEST_SERVING,    /* the handler has it */
    REQUEST_REFUSED,    /* it has an answer, and no handler will see it */
    REQUEST_ANSWERED,
    REQUEST_DROPPED, /* the connection ends without an answer (request_drop) */
};

/* What the decisions about the client's rights are based on. */
enum request_knowledge {
    KNOWLEDGE_LOCAL,        /* what the node happens to have applied */
    KNOWLEDGE_CURRENT,      /* a state that is at least as new as the request */
    KNOWLEDGE_UNOBTAINABLE, /* the same as LOCAL, after an attempt to get more has failed */
};

struct request {
    struct connection *connection;
    struct server *server;
    struct front *front; /* for the functions of the route; not used in this folder */
    enum request_state state;
    bool closes;         /* the connection ends after the answer */
    uint64_t started_us; /* clock_monotonic_us() */

    struct buffer
        text; /* the head, which `head` and `uri` point into, then space for the decoded target */
    struct head head;
    struct uri uri;
    const struct route *route;

    /* The client. */
    struct in6_addr address;    /* IPv4 addresses are mapped; 0: a Unix socket */
    struct pool_client *client; /* what that address holds */
    bool is_local;              /* it has connected from this machine */
    uint64_t token;             /* the number of its token (proto/commands/token.h); 0: none */
    struct request_credentials *credentials; /* of the connection */
    enum request_knowledge knowledge;
    /* The rights that its token has used so far (backend/auth/access_keys.c). A handler that begins again
     * keeps only those from before the handler. */
    struct buffer needs;
    size_t prepared_needs_bytes;

    unsigned method; /* enum route_method */
    /* Set by the route if the answer may take minutes. A client that shuts down its side in the
     * meantime is taken to have left, and its request ends without an answer. */
    bool waits_long;
    /* Set by the route before it answers with an error, if it has done nothing. HTTP/2 then sends GOAWAY and
     * REFUSED_STREAM instead, after which clients retry any request (port.h). */
    bool is_sent_away;
    /* The client opens a connection for each request, as nginx does: it wants an HTTP/1.1 connection closed, or has
     * not waited for the SETTINGS of HTTP/2. */
    bool is_one_shot;
    bool is_write;        /* it needs an entry in the log */
    bool is_premature;    /* it has had to wait for a revision that does not exist yet */
    struct buffer body;   /* complete when the route's `serve` is called */
    size_t body_start;    /* the body follows what the route has put there; usually 0 */
    size_t message_bytes; /* that the body of a gRPC call has announced; 0: unknown */
    bool has_whole_body;
    /* Set by a route with `is_stream` if the body is not complete: called when more of it has
     * arrived, and at its end. It passes what it has used to request_use_body. If it leaves more than
     * the limit of the route, the client has to wait. */
    request_fn *on_body;

    /* What the route has read from the request. */
    void *data;
    void (*free_data)(void *data);
    /* What is read and written for it (backend/reads/reads.h, backend/writes/writes.h). Both are in `data`. */
    struct read *read;
    struct write *write;

    size_t bytes_reserved; /* of server->bodies_bytes, until the answer was sent */
    struct budget_claim claim;
    struct reply answer;
    unsigned answer_status;
    struct metrics_route *counts; /* of its route; NULL: it is not counted */
    unsigned grpc_code;           /* for `counts`: Canceled, until the handler sets another */
    enum overrun limit;           /* that the answer will name */
    struct busy_request busy;
    /* Lines that end with CR LF. HTTP/2 sends them after the body, HTTP/1.1 does not. They must be
     * complete when the answer is there, or when its stream ends. */
    struct buffer trailers;

    /* For the module that serves the request. */
    struct loop_timer timeout;
    uint64_t timeout_ms;
    uint64_t waiting_since_ms; /* for request_time_left_ms; 0: the next wait is a new one */
    request_fn *on_timeout;
    struct request_list *list; /* the list that the request is in, or NULL */
    TAILQ_ENTRY(request) link;
    struct request **slot; /* points to this request in a call in flight, or NULL */
    struct rpc *rpc;       /* asked for this request alone (backend/daemons/rpc.h), or NULL */

    /* For gather.h, about the client: the batch of reads that waits for its next request (0: none),
     * and how often in succession it has returned in time. */
    uint64_t awaited_batch;
    unsigned returns;

    struct trace trace;
};

TAILQ_HEAD(request_list, request);

static inline bool request_has_answer(const struct request *request)
{
    return request->state == REQUEST_REFUSED || request->state == REQUEST_ANSWERED;
}

/* At its end. */
enum request_outcome request_outcome(const struct request *request);

/* ---- called by the connection ---- */

/* `head` is a complete head, which is copied. If the request is refused, it has its answer
 * afterwards. If it is still CHECKING, request_wake is called when that has changed. */
void request_begin(struct request *request, const char *head, size_t length);
/* The same with HTTP/2, after the fields were added to `text` (head_read_fields). `refusal`: why some
 * were left out, or NULL. */
void request_begin_2(struct request *request, bool has_body, const struct problem *refusal);
/* Whether a body follows that must be read before the answer is sent. */
bool request_has_body(const struct request *request);
/* Space in which the next bytes of the body can be received, or NULL. */
uint8_t *request_body_space(struct request *request, size_t bytes_left, size_t *ret_bytes);
/* `bytes` may be in this space. false: the request was refused, and the connection must end. With
 * HTTP/2, only the request must end, also if it is already being answered. */
bool request_add_body(struct request *request, const uint8_t *bytes, size_t length);
void request_complete(struct request *request);
/* Passes an authorized request to its handler, and ignores any other. request_complete calls it; for a
 * route with `is_stream`, the connection does so before the body is complete. */
void request_serve(struct request *request);
/* Answers a request that was not received completely, perhaps not even its head. The connection ends
 * after the answer. */
void request_refuse(struct request *request, const struct problem *problem);
/* The answer was sent, or the connection was closed. */
void request_end(struct request *request);
void request_free(struct request *request);

/* ---- called by the module that serves the request ---- */

/* Whether nobody on the network can read what the client sends and receives (TLS). */
bool request_is_encrypted(const struct request *request);
/* Whether a local client runs as root or as the node's user (common/process/socket_owner.h). */
bool request_is_of_own_user(const struct request *request);
/* Whether the client has shut down its side of the connection or closed it. */
bool request_is_disconnected(const struct request *request);
/* Whether the client has not read what is ready for it, for HTTPD_STALL_MS. */
bool request_is_stalled(const struct request *request);
/* The client's address for the log. */
const char *request_address(const struct request *request, char into[INET6_ADDRSTRLEN]);
const char *request_format_address(const struct in6_addr *client, char into[INET6_ADDRSTRLEN]);

/* From now on, its time counts for this phase. */
void request_trace(struct request *request, enum trace_phase phase);

/* The handler has done nothing, and begins again. */
void request_serve_again(struct request *request);
/* Ends server.hold: checks or serves the request again, or wakes its stream. */
void request_resume(struct request *request, enum request_knowledge knowledge);
/* Continues at the end of the turn, because there is an answer, or more of it. */
void request_wake(struct request *request);
/* Removes the first bytes of the body. */
void request_use_body(struct request *request, size_t length);

/* `free_data` is called with `data` at the end of the request. */
void request_set_data(struct request *request, void *data, void (*free_data)(void *data));
/* Answers the request, and removes it from its list and slot. The answer becomes the request's. */
void request_answer(struct request *request, unsigned status, struct reply answer);
void request_answer_problem(struct request *request, const struct problem *problem);
/* Closes the connection instead of an answer. false: not possible with HTTP/2, which has other requests
 * on the connection. */
bool request_drop(struct request *request);
/* Counts and logs that the client has reached a limit. The request may be the idle one of a connection.
 * Until a request has its answer, only the first limit counts, and the answer names it. OVERRUN_NONE
 * does nothing. */
void request_overrun(struct request *request, enum overrun limit);
/* Ends a request whose response has begun, and frees its memory at once, perhaps together with its
 * connection. So only a timer may call it. OVERRUN_NONE: the client's deadline is over. */
void request_abort(struct request *request, enum overrun limit);

/* If there is no answer within `wait_ms`, calls `on_timeout`, which must answer the request. */
void request_set_timeout(struct request *request, uint64_t wait_ms, request_fn *on_timeout);
/* What is left of a time limit that counts from `waiting_since_ms`, but enough for one more attempt. */
uint64_t request_time_left_ms(const struct request *request, uint64_t ms_max);
/* Time in which the request waits for its turn does not count. These do nothing without a timeout. */
void request_pause_timeout(struct request *request);
void request_restart_timeout(struct request *request);
/* Calls `on_timeout` now, if a timeout is set. */
void request_expire(struct request *request);
/* Moves the request from its list or slot to the end of this list; NULL: to none. */
void request_move(struct request *request, struct request_list *list);
/* Moves the request to the slot of a call in flight. If the request ends or moves on before the
 * call does, the slot is set to NULL. */
void request_take_slot(struct request *request, struct request **slot);
/* Cancels the timeout, and removes the request from its list, slot, call and the budget's queue. */
void request_stop_waiting(struct request *request);
/* Frees the memory of the body. Its bytes still count until the answer was sent, because they are
 * in a message now. */
void request_drop_body(struct request *request);
