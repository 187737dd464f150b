/* Decides from which servers to save a backup, and which revision it must have.
 *
 * A linearizable read returns a revision that includes every acknowledged write. Any backup that has
 * reached it will do, so the proof does not depend on the release of a server, on redirects, or on
 * the node that a load balancer chooses. If no server has a quorum, the most advanced one is best. */
#pragma once

#include "repl/client/session.h"

struct backup_sources {
    uint64_t revision_min;                /* 0: no server has a quorum */
    uint64_t revisions[REPL_SERVERS_MAX]; /* of each listed server; 0: unknown */
    bool is_taken[REPL_SERVERS_MAX];
};

/* Asks the servers. Prints nothing, because the download reports what is wrong with a server. */
struct backup_sources backup_sources_find(const struct invocation *invocation);
/* Whether any server has reported a revision. */
bool backup_sources_have_data(const struct backup_sources *sources);
/* Returns the best server that was not returned yet, as a list of one. False if none is left. */
bool backup_sources_next(const struct invocation *invocation, struct backup_sources *sources,
                         struct url_servers *ret_server);
