/* Sends a request to the cluster. It follows redirects to the leader. If a node is not available,
 * it tries the next server, if that cannot apply a write twice (outcome.h). Writes of keys have an
 * Idempotency-Key and are repeated until their outcome is known or the time is over. A silent server is
 * left as soon as another one proves faster (probes.h). If the others cannot serve the request, it
 * gets the request again, with twice the time. */
#pragma once

#include "common/json_tree.h"
#include "repl/client/clusters.h"
#include "repl/client/exchange.h"

struct client {
    struct exchange *exchange;
    /* The server that is tried first: the last one that answered. After a failure it is the next one,
     * because a server that hangs can use up the time of a call. */
    char preferred[LIMIT_URL_BYTES_MAX];
    char used[LIMIT_URL_BYTES_MAX]; /* the last of several servers to answer; empty: none */
    bool awaits_start; /* only the next call: it waits for servers that do not listen yet */
    struct clusters clusters;
    struct exchange_answer answer; /* of the last call */
    /* If the last call failed on every server: the reason for each of them. */
    struct error failures[REPL_SERVERS_MAX];
    bool has_refused[REPL_SERVERS_MAX]; /* the reason is from an answer of that server */
    unsigned failures_count;
};

/* -ENOMEM if libcurl cannot be set up. */
int client_open(struct client *client, const struct exchange_tls *tls);
void client_close(struct client *client);
/* The next call begins at the server after the one that has answered last. */
void client_prefer_next(struct client *client, const struct url_servers *servers);
/* The next call begins at a server that answers, if there is one. Returns its index. */
unsigned client_find_server(struct client *client, const struct url_servers *servers,
                            uint64_t timeout_ms);

enum client_result {
    CLIENT_ANSWERED = 0, /* client->answer contains the answer, which may have any status */
    CLIENT_UNAVAILABLE,  /* no server is available */
    CLIENT_UNKNOWN,      /* a write that may or may not have been applied */
    CLIENT_INTERRUPTED,  /* a read that the user cancelled */
    CLIENT_FAILED,       /* the request or the answer is too large, or the clusters differ */
    CLIENT_FOREIGN,      /* the server is probably not a node's HTTP API; nothing was done */
};

/* Sets `error` unless it returns CLIENT_ANSWERED. */
enum client_result client_call(struct client *client, const struct client_request *request,
                               struct error *error);

/* A new Idempotency-Key, for a write that several calls repeat. */
#define CLIENT_KEY_BYTES 64u
void client_make_key(char header[CLIENT_KEY_BYTES]);

/* The JSON in the answer, which the caller deletes; NULL: it is something else. */
cJSON *client_json(const struct exchange_answer *answer);
/* Describes an answer that is not a success: the server's explanation and the status. */
void client_describe_failure(const struct exchange_answer *answer, struct error *ret_reason);
