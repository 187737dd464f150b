/* Asks all members of the cluster at the same time for their state, again and again, for the command
 * top. Each node has its own thread and connection, so that one that does not answer delays the
 * others by --timeout at most. */
#pragma once

#include "repl/client/client.h"
#include "repl/client/session.h"
#include "repl/commands/top/sample.h"

#define NODES_MAX 16u
#define NODES_TIMEOUT_MS 1000u /* the default of --timeout: the page waits for the slowest node */

struct member {
    char id[LIMIT_NODE_ID_BYTES_MAX + 1];
    struct url_servers servers; /* one, or none if its address is not known */
    struct client client;
    const char *token;
    uint64_t timeout_ms;
    cJSON *status, *configuration;  /* NULL: it did not answer */
    struct sample before, now;      /* `before` is empty until there are two */
    char problem[ERROR_TEXT_BYTES]; /* why it did not answer; "": it did */
    bool is_unready;                /* it sent 503, as a new node does until it has the tokens */
};

struct nodes {
    const struct options *options;
    struct member *members[NODES_MAX];
    unsigned count;
    cJSON *configuration; /* the latest that the leader sent, or another node if there is none */
};

/* `configuration` is the answer of `server` to /raft/config. It belongs to `nodes` afterwards. */
void nodes_open(struct nodes *nodes, const struct options *options, cJSON *configuration,
                const char *server);
void nodes_close(struct nodes *nodes);

/* Returns when all nodes have answered or their time is over. */
void nodes_ask(struct nodes *nodes);

/* NULL if no node says that it leads. If a former leader has not noticed yet that there is another one, this
 * is the one with the higher term. */
const struct member *nodes_leader(const struct nodes *nodes);
