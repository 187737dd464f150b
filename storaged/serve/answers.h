/* Answers the calls of APPLY_AND_ANSWER (proto/raft/apply.h). Owner: storaged. */
#pragma once

#include "common/bus/bus.h"
#include "proto/raft/apply.h"

/* Sends the results of the calls. `results` is the list in the reply to raftd, and belongs to the entries
 * before `end`. Stops at a call whose front end is not connected, or whose entries were not all applied.
 * Returns the last index of the last answer, or 0. */
uint64_t answers_send(struct bus_server *server, struct message_list calls,
                      struct message_list results, uint64_t end);
