/* Keeps the shell from mixing servers of different clusters.
 *
 * A command that the first server answers cannot mix them, and costs nothing. Before the shell changes to
 * another server, and before it begins a session, all servers are asked for their cluster id at once.
 * Only those with a leader count, so a stray node stops no client.
 *
 * A session keeps to its cluster. It follows a restore, which shows in that a server of the old cluster
 * now belongs to the new one. */
#pragma once

#include "repl/client/exchange.h"

#define CLUSTERS_ID_BYTES 33u

/* Zero-initialised. */
struct clusters {
    char id[CLUSTERS_ID_BYTES]; /* of the session's cluster; empty: unknown */
    struct url_servers seen;    /* in that cluster */
    bool is_mixed;              /* at the last check */
    bool has_stray;             /* then, too: a server of another cluster, which does not serve */
};

/* The server with the index `failed` is not asked; there may be none. Returns false with a text if the
 * servers belong to different clusters. */
bool clusters_check(struct clusters *clusters, struct exchange *exchange,
                    const struct url_servers *servers, const char *token, unsigned failed,
                    struct error *error);
