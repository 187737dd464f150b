/* The bus connects processes with byte streams: those of nng (ipc://) between the processes of a
 * node, and plain sockets (tcp://) between nodes. It is the only wrapper around nng. A server (struct bus_server)
 * listens, a client (struct bus_client) connects, and both exchange frames (common/bus/frame.h).
 * Everything runs on the loop thread; nng's threads only move bytes and wake the loop.
 *
 * - A call has a deadline and ends with exactly one outcome. The bus never repeats a call.
 * - A restarted server is noticed. After connecting, the client sends HELLO, and the server answers
 *   with WELCOME, which contains its boot epoch. All later frames contain this epoch. If the
 *   connection ends, all calls in flight end with BUS_PEER_GONE or BUS_NOT_SENT, after the replies
 *   that arrived.
 * - Calls in flight, queued bytes and received bytes are limited (common/limits.h).
 * - A TCP connection without a key is refused at both ends if the other process belongs to another user
 *   of this machine (common/process/socket_owner.h).
 * - Within a node, the body of a large reply may lie in shared memory (bus_slots.h). Neither the
 *   handler nor the caller can tell.
 *
 * nng's REQ/REP sockets are not used because of a defect in nng 1.5.2: if a peer disappears during
 * their handshake, the listener or dialer can stop working permanently. A byte stream also ends at
 * the moment when its peer ends, which the outcomes above require.
 *
 * The bus must not be used before a fork, because nng aborts in a forked child. */
#pragma once

#include "common/buffer.h"
#include "common/error.h"
#include "common/loop.h"
#include "common/wire.h"

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

struct tls; /* common/bus/tls.h */

/* The statuses that the bus itself sends in REFUSED. proto/message.h contains all statuses and
 * checks that these are equal. */
#define BUS_STATUS_BAD_REQUEST 8u
#define BUS_STATUS_NOT_GREETED 13u
#define BUS_STATUS_STALE_EPOCH 14u

/* The text in REFUSED with its NUL. Longer texts are truncated. */
#define BUS_REFUSAL_BYTES_MAX 512u

/* Converts the messages of a connection to a process of another release. Both functions return the type of
 * the result, and let `body` point to its bytes, which are in `space` unless they have not changed. An
 * invalid message gets body->failed. */
struct bus_converter {
    uint16_t (*received)(uint16_t type, struct wire_reader *body, struct buffer *space);
    uint16_t (*to_send)(uint16_t type, struct wire_reader *body, struct buffer *space);
};

/* ---- caller ---- */

enum bus_end {
    BUS_REPLIED,   /* `type` and `body` are the reply */
    BUS_TIMED_OUT, /* the deadline passed: the outcome is unknown */
    BUS_PEER_GONE, /* the connection ended: the outcome is unknown */
    /* The connection ended before the whole call was written, so it has no effect. */
    BUS_NOT_SENT,
};

/* Whether the call has ended together with its connection. on_down follows. */
static inline bool bus_is_disconnect(enum bus_end end)
{
    return end == BUS_PEER_GONE || end == BUS_NOT_SENT;
}

/* Called when a call ends. `body` is NULL unless it was replied to, and valid only during the
 * callback. */
typedef void bus_reply_fn(void *context, enum bus_end end, uint16_t type, struct wire_reader *body);

struct bus_client_options {
    struct loop *loop;
    /* The server's URL. All addresses of a host name are tried in turn. The name is looked up again
     * while the server cannot be reached, in a thread of its own. */
    const char *url;
    /* A client with the same URL, or NULL. The new one begins with its addresses, so it needs no name
     * server. */
    const struct bus_client *predecessor;
    /* Over TCP, connecting and greeting may each take so long at first, but at least
     * LIMIT_DIAL_TCP_MS_MAX. They get more time after a timeout. */
    uint64_t attempt_ms;
    const uint8_t *hello; /* the body of HELLO; copied */
    size_t hello_bytes;
    const struct tls *tls;  /* NULL: the connection is not encrypted */
    const char *slots_path; /* that of the server, or NULL; not copied */
    /* Receives the body of WELCOME. Returns 0 to accept the server. Otherwise the client stays down
     * and sends HELLO again, a few times a second. */
    int (*on_welcome)(void *context, struct wire_reader *body, uint64_t *ret_epoch);
    /* The server refused HELLO for this reason. The client tries again as above. May be NULL. */
    void (*on_refused)(void *context, const char *text);
    void (*on_up)(void *context);   /* calls are possible from now on */
    void (*on_down)(void *context); /* called after all calls in flight have ended */
    /* An attempt to connect failed with this negative errno. The client tries again. Not called for
     * another address than the one where the server was last accepted. May be NULL. */
    void (*on_dial_failed)(void *context, int code);
    /* Receives a message that the server has sent with bus_server_cast. May be NULL. */
    void (*on_cast)(void *context, uint16_t type, struct wire_reader *body);
    void *context;
};

struct bus_client;

int bus_client_new(struct bus_client **ret_client, const struct bus_client_options *options,
                   struct error *error);
/* Calls in flight end without a callback. `client` may be NULL. Must not be called from a callback
 * of this client. */
void bus_client_free(struct bus_client *client);
/* Like bus_client_free, but calls in flight end with BUS_PEER_GONE, and on_down is called if the
 * client was up. These callbacks must not free the client. */
void bus_client_retire(struct bus_client *client);
bool bus_client_is_up(const struct bus_client *client);

enum bus_call_outcome { BUS_DOWN = 1, BUS_FULL };

/* Sends a call. If it returns 0, `fn` will be called exactly once, later, from the loop. If it
 * returns BUS_DOWN or BUS_FULL (LIMIT_BUS_CALLS_MAX), nothing was sent.
 *
 * A large body is usually not copied: the bus takes its memory, and `body` is empty afterwards. A
 * caller that needs the body later passes a buffer with the capacity 0, which does not own it.
 * Within a node, a large body may leave at once, instead of at the end of the turn. */
int bus_call(struct bus_client *client, uint16_t type, struct buffer *body, uint64_t deadline_ms,
             bus_reply_fn *fn, void *context);
/* Ends a call with a reply that has arrived on another way than this connection. `correlation` is that
 * of its route. Does nothing if the call has already ended. */
void bus_client_take_reply(struct bus_client *client, uint64_t correlation, uint16_t type,
                           struct wire_reader *body);

/* Sends a message that has no reply. Returns 0 or BUS_DOWN. `body` is as in bus_call. */
int bus_cast(struct bus_client *client, uint16_t type, struct buffer *body);
/* Sends the queued messages now instead of at the end of the turn, for callers that keep the loop
 * busy. */
void bus_client_flush(struct bus_client *client);
/* The number of bytes that have not been passed to the kernel yet. */
size_t bus_client_unsent_bytes(const struct bus_client *client);
/* Whether a message would have to wait, because the socket has not taken the earlier ones. */
bool bus_client_is_blocked(const struct bus_client *client);
/* Lets the kernel send the present connection's bytes no faster than this. 0: there is no limit. */
void bus_client_pace(struct bus_client *client, uint64_t bytes_per_s);
unsigned bus_client_calls_count(const struct bus_client *client);
/* The number of bytes of the current connection that have arrived at the server's machine. */
uint64_t bus_client_delivered_bytes(const struct bus_client *client);
/* How long ago TCP has last retransmitted bytes that are still not acknowledged. 0: it has not, or that
 * is unknown. */
uint64_t bus_client_retransmitted_ms(const struct bus_client *client);
/* Must be called after the keys have changed. If the connection does not use the first key, it is
 * replaced. No call is lost: the client waits for the replies, and new calls fail with BUS_DOWN
 * until then, but it waits no longer than LIMIT_KEY_CHANGE_MS_MAX. */
void bus_client_change_key(struct bus_client *client);
bool bus_client_is_encrypted(const struct bus_client *client);
/* Closes the connection and connects again in a later turn, for callers that know that a connection
 * is dead before TCP does. The kernel discards what it has not sent yet. May be called from
 * callbacks; on_down follows. */
void bus_client_reset(struct bus_client *client);
/* The negative errno of the last attempt to connect, or 0 if it succeeded. -ENXIO and -EAGAIN: the
 * host name was not found. -EKEYREJECTED: the server does not accept the key. -EPROTO: the
 * negotiation of TLS has failed. These two hold until another attempt has a result. */
int bus_client_dial_code(const struct bus_client *client);
/* For how long the client has existed, without the time that it has waited for its first lookup. */
uint64_t bus_client_tried_ms(const struct bus_client *client);

/* ---- callee ---- */

/* Identifies the caller that waits for a reply. It can be copied and stored until the reply is
 * sent. */
struct bus_route {
    struct bus_server *server;
    uint64_t link; /* the caller's connection */
    uint64_t correlation;
};

struct bus_request {
    struct bus_route route;
    uint16_t type;
    uint32_t peer; /* the number that on_hello assigned to the caller */
    struct wire_reader body;
};

struct bus_server_options {
    struct loop *loop;
    const char *url;
    uint64_t epoch;        /* the boot epoch of this process */
    const struct tls *tls; /* NULL: connections are not encrypted */
    /* Receives the body of HELLO. Returns 0 to accept the client, with a number for it and the body
     * of WELCOME appended to `welcome`. Otherwise the error is sent in REFUSED. A client may send
     * HELLO again. -EINPROGRESS defers the answer until bus_server_greet_deferred. */
    int (*on_hello)(void *context, struct wire_reader *body, uint32_t *ret_peer,
                    struct buffer *welcome, struct error *error);
    /* Receives a call from an accepted client. The reply may be sent later or never, because the
     * caller has a deadline. */
    void (*on_request)(void *context, struct bus_request *request);
    /* An accepted client, whose requests had this `link` in their routes, has disconnected or sent
     * HELLO again. This is called once for each accepted HELLO, except when the server is freed. May
     * be NULL. */
    void (*on_disconnected)(void *context, uint32_t peer, uint64_t link);
    /* If all LIMIT_BUS_PEERS_MAX connections are in use, a new one replaces the oldest connection
     * of a stranger. Clients that have not been accepted are always strangers; this callback
     * decides about the others. NULL: none of them is. */
    bool (*is_stranger)(void *context, uint32_t peer);
    /* A HELLO was refused, or the received bytes were not a valid frame. May be NULL. */
    void (*on_refused)(void *context, const char *text);
    /* Connections on which nothing has arrived for this long are closed, because the machine of the
     * client may have disappeared without closing them. 0: never, for clients on this machine. */
    uint64_t silence_ms_max;
    /* A further socket, from which local clients get the shared memory for the replies of
     * bus_reply_begin. NULL: there is none. The server also works if it cannot create the socket. */
    const char *slots_path;
    void *context;
};

struct bus_server_counters {
    uint64_t refused; /* damaged frames, and those with another version or epoch or before HELLO */
};

struct bus_server;

/* Listens on ipc://path or tcp://host:port, with brackets around an IPv6 host. It replaces a socket at
 * `path`, so the caller must be the only process that uses it. A host name is resolved immediately,
 * and the first of its addresses that this machine has is used. Errors: negative errno with a line. */
int bus_server_new(struct bus_server **ret_server, const struct bus_server_options *options,
                   struct error *error);
void bus_server_free(struct bus_server *server);
/* Calls on_hello again for the clients that it has deferred. */
void bus_server_greet_deferred(struct bus_server *server);
/* During on_hello: the process on this machine that has sent HELLO, according to the kernel; 0 for
 * tcp. */
pid_t bus_server_greeting_pid(const struct bus_server *server);
/* During on_hello: gives the client a name, by which others can refer to it. 0: none. */
void bus_server_name_client(struct bus_server *server, uint64_t name);
/* During on_hello: converts the client's requests and all messages to it. NULL: none. */
void bus_server_convert_client(struct bus_server *server, const struct bus_converter *converter);
/* The name of the client that waits for this reply; 0: it has none, or has disconnected. */
uint64_t bus_route_name(const struct bus_route *route);
bool bus_server_has_client(const struct bus_server *server, uint64_t name);
/* Sends a message without a call to the client with this name. False: it is not connected. `body` is as
 * in bus_call. */
bool bus_server_cast(struct bus_server *server, uint64_t name, uint16_t type, struct buffer *body);
/* As bus_client_flush, for all clients. Returns whether the kernel has taken all messages;
 * bus_server_free discards the others. */
bool bus_server_flush(struct bus_server *server);
/* The same for the client with this name. True: its messages arrive even if this process is killed now. */
bool bus_server_deliver(struct bus_server *server, uint64_t name);
/* Returns an empty buffer for a reply that may be large, which then reaches the caller with the fewest
 * copies. The buffer belongs to the bus. The handler may append to it and overwrite its content, but must
 * not free it or exchange its memory. It is valid until the handler passes it to bus_reply with the same
 * route, calls this function again, or returns. */
struct buffer *bus_reply_begin(const struct bus_route *route);
/* Sends a reply. It is lost if the caller has disconnected, or if the route consists of zeros because
 * nobody waits for the reply. `body` is as in bus_call. */
void bus_reply(const struct bus_route *route, uint16_t type, struct buffer *body);
/* Replies with REFUSED, which contains a status (PROTO_STATUS_...) and one line of text. */
void bus_refuse(const struct bus_route *route, uint16_t status, const char *text);
/* Closes the connections of the clients with this number in a later turn. No further request from
 * them is delivered. May be called from callbacks. */
void bus_server_drop(struct bus_server *server, uint32_t peer);
/* Must be called after the keys have changed. Connections with a removed key are closed after
 * LIMIT_KEY_CHANGE_MS_MAX, so that their clients can replace them first. */
void bus_server_change_keys(struct bus_server *server);
/* When bytes last arrived from the client with this number. 0 if it is not connected, or if the
 * server does not read from it because it has to read its replies first. */
uint64_t bus_server_received_ms(const struct bus_server *server, uint32_t peer);
struct bus_server_counters bus_server_counters(const struct bus_server *server);
