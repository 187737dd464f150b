/* One HTTP request to one server, with libcurl. Redirects and retries are left to client.h. */
#pragma once

#include "common/buffer.h"
#include "common/error.h"
#include "proto/contracts/event_id.h"
#include "repl/client/limits.h"
#include "repl/client/outcome.h"
#include "repl/client/url.h"
#include "repl/client/word.h"

#include <stdbool.h>
#include <stdint.h>

struct exchange; /* keeps connections open between requests */

/* Receives the body of an answer with status 200 in pieces. A call with `length` 0 announces a new
 * request. If it returns false, the request ends with OUTCOME_INTERRUPTED. */
typedef bool exchange_data_fn(void *context, const char *bytes, size_t length);

struct client_request {
    const char *method;
    /* The URL consists of these four. All but the first are optional. */
    const char *path;
    struct word operand; /* a key, for example, which is encoded */
    const char *query;
    const char *at; /* "&at=...": the moment to read, as people write it */

    const char *body; /* NULL: none */
    size_t body_bytes;
    bool is_write;
    bool is_change;                    /* of members or leader: 502 concerns the other node */
    const struct url_servers *servers; /* NULL: those of the options (request.h) */
    const char *token;                 /* sent to these servers; "" or NULL: none */
    uint64_t timeout_ms;               /* for all attempts together; 0: that of the options */
    uint64_t wait_ms;                  /* the server may wait so long before it answers */
    uint64_t connect_ms; /* for each connection, with its name lookup; 0: timeout_ms */
    uint64_t silence_ms; /* ends an attempt after the request was sent; 0: the default */
    bool is_watch;       /* asks for frequent heartbeats */
    bool is_large;       /* the answer has up to REPL_LARGE_ANSWER_BYTES_MAX */
    bool is_unchecked;   /* accepts every certificate; never with a token */
    /* Additional lines "Name: value"; NULL or "": none. The first may change between attempts. That of a
     * write is its Idempotency-Key, or NULL for a new one. */
    const char *header, *condition;
    /* NULL: the body is stored in the answer. Otherwise the answer has no time limit, but it ends
     * after REPL_SILENCE_MS_MAX without data. */
    exchange_data_fn *on_data;
    void *on_data_context;
};

/* One attempt to send a request. */
struct exchange_attempt {
    const struct client_request *request;
    const char *url;
    uint64_t timeout_ms;
    unsigned server;        /* its index in request->servers */
    bool is_redirected;     /* by that server */
    bool has_next;          /* so silence_ms also applies while it connects */
    uint64_t silence_ms;    /* ends after so long without data; 0: only after timeout_ms */
    uint64_t patience_ms;   /* as in probes.h */
    const char *credential; /* an Authorization header, or "" */
    const char *header;     /* instead of that of the request */
};

/* Zero-initialised; can be reused. */
struct exchange_answer {
    long status;
    struct buffer body;
    char location[REPL_URL_BYTES_MAX]; /* of a redirect; "" if there is none */
    char revision[32];                 /* from ETag; "" if there is none */
    char event_id[EVENT_ID_BYTES];     /* where a watch continues after a list, or "" */
    bool
        is_silent; /* there is no answer, because the shell has stopped waiting before the timeout */
    bool is_absent; /* there is none, because nothing listens at the address */
};

/* Returns NULL if libcurl cannot be set up. */
struct exchange *exchange_new(void);
/* Files for https, in PEM format; NULL: the default of libcurl. */
struct exchange_tls {
    const char *authorities, *certificate, *key;
};
/* Returns false if libcurl does not support an option. */
bool exchange_set_tls(struct exchange *exchange, const struct exchange_tls *tls);
void exchange_free(struct exchange *exchange);

/* Sets `answer` if it returns OUTCOME_ANSWERED, otherwise `error`. */
enum outcome exchange_run(struct exchange *exchange, const struct exchange_attempt *attempt,
                          struct exchange_answer *answer, struct error *error);

/* Sends a GET to all servers at once, except to the one with the index `skipped`, and appends each body to
 * its element of `bodies`. It does not wait long for a server that is much slower than the first. */
void exchange_ask_all(struct exchange *exchange, const struct url_servers *servers,
                      const char *path, const char *token, unsigned skipped, struct buffer *bodies);
