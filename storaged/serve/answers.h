/* Answers the calls of APPLY_AND_ANSWER (proto/raft/apply.h). Owner: storaged. */
#pragma once

#include "common/bus/bus.h"
#include "proto/raft/apply.h"

/* Sends the results of the calls. `results` is the list in the reply to raftd, and belongs to the entries
 * before `end`. Stops at a call whose front end is not connected, or whose entries were not all applied.
 *
 * Returns the index up to which the kernel has taken the answers, or 0. An answer that is only queued would
 * be lost in a crash. So raftd sends that answer too, and the front end uses the copy that arrives first. */
uint64_t answers_send(struct bus_server *server, struct message_list calls,
                      struct message_list results, uint64_t end);
