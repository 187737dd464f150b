/* Decides whether commands may enter the log, and passes them to replication/proposals.h. */
#pragma once

#include "raftd/members/changes.h"
#include "raftd/requests/request.h"
#include "raftd/status/availability.h"

struct writes {
    struct consensus *consensus;
    struct feed *feed;
    struct proposals *proposals;
    struct changes *changes;
    const struct availability *availability;
    bool is_draining; /* raftd is stopping */
};

/* False while raftd is stopping, if storaged does not answer, and if this node must not answer for
 * keys (availability.h). */
bool writes_are_accepted(const struct writes *writes);
/* Proposes or refuses the commands of a decoded PROPOSE. `verdicts`: as in struct request. */
void writes_propose(const struct writes *writes, const struct bus_route *route,
                    const struct propose_head *head, struct message_list list, size_t body_bytes,
                    const uint8_t *verdicts);
void writes_refuse(const struct request *request, uint16_t status);
/* The leader has replied to forwarded commands with this RESULT. `term`: of their entries, or 0. */
void writes_learn_commit(const struct writes *writes, uint64_t term, struct wire_reader result);
