/* Lets a new cluster begin with the data of this node, for conure-launch restore and recover. No
 * daemon runs meanwhile.
 *
 * It has the same effect as a snapshot that arrives from the leader of another cluster
 * (disk/hard_state.h): raft/hard_state says that the store is being replaced. If storaged has the
 * given index and term at the next start, raftd gives the node the new cluster id and an empty log
 * after this index. Otherwise nothing has changed. */
#pragma once

#include "common/config/config.h"

/* `position` is "INDEX:TERM". `founders_path` is a file as in proto/contracts/founders.h, or NULL if this
 * node begins alone. Returns the exit code. */
int new_cluster_begin_log(const struct config *config, const char *position,
                          const char *founders_path);
/* Prints "term=T cluster=ID". While T is at most the term of the position, the node has neither voted nor
 * stored an entry in that cluster. Returns the exit code. */
int new_cluster_print_term(const struct config *config);
