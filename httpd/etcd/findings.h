/* Asks raftd and storaged for what the probes and /metrics show. A daemon that does not respond is a
 * finding, too, and gets no further question. */
#pragma once

#include "httpd/backend/front_state.h"
#include "httpd/http/request.h"
#include "proto/status/process.h"
#include "proto/status/raft_metrics.h"
#include "proto/status/status.h"

/* Bits, in the order of the questions. */
enum finding {
    FINDING_RAFT = 1,
    FINDING_STORE = 2,
    FINDING_RAFTD_PROCESS = 4,
    FINDING_STORAGED_PROCESS = 8,
    FINDING_RAFT_METRICS = 16, /* raftd of the previous release refuses this and the next */
    FINDING_TRAITS = 32,       /* of the members in `raft` */
    FINDINGS_ALL = 63,
};

struct findings {
    unsigned known; /* enum finding; the other members are zeros */
    struct raft_status raft;
    struct store_status store;
    struct process raftd, storaged;
    struct raft_metrics metrics;
    struct peer_metrics peers[STATUS_SERVERS_MAX];
    unsigned peers_count;
};

/* Calls `respond` when request->data has the findings. */
void findings_ask(struct request *request, unsigned wanted, request_fn *respond);
bool findings_is_voter(const struct raft_status *raft);
