/* A client of a cluster: it has a connection to each node and follows redirects between them. */
#pragma once

#include "tests/support/harness/client.h"
#include "tests/support/harness/node.h"

#define SESSION_NODES_MAX 8u

struct session {
    const struct node *nodes;
    const unsigned *count; /* may grow */
    unsigned timeout_ms;
    struct client *clients[SESSION_NODES_MAX];
    unsigned answered_by; /* the node that sent the last answer */
    unsigned redirects;   /* how many were followed for the last answer */
};

void session_open(struct session *session, const struct node *nodes, const unsigned *count,
                  unsigned timeout_ms);
void session_close(struct session *session);

/* Like client_do, at the node with the index `via`. Follows up to 4 redirects. If one of them leads
 * to an unknown node or changes the path or query, the status of the answer is -1. */
struct answer session_do(struct session *session, unsigned via, const char *method,
                         const char *target, const void *body, size_t body_bytes,
                         const char *header);
/* The same without following redirects. */
struct answer session_ask(struct session *session, unsigned via, const char *method,
                          const char *target, const void *body, size_t body_bytes,
                          const char *header);
