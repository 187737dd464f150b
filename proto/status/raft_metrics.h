/* RAFT_METRICS_OK: what raftd has measured since its start, beyond its status, with a record for
 * each other member. The request is empty. */
#pragma once

#include "common/histogram.h"
#include "common/limits.h"
#include "proto/format.h"

struct raft_metrics {
    uint64_t leaders;       /* terms in which this node has known a leader */
    struct histogram syncs; /* writing and syncing one batch of the log */
};

struct peer_metrics {
    char id[LIMIT_NODE_ID_BYTES_MAX + 1];
    uint64_t bytes_sent, bytes_received, messages_dropped;
    struct histogram round_trips;
};
LIST_FORMAT(raft_metrics, raft_metrics, peer_metrics)
