/* What the nodes know of each other for GET /nodes.
 *
 * Every NODE_SAMPLE_MS, httpd sends a SAMPLE to its raftd, which completes it and sends it to all other
 * members in SAMPLES. So every node has the latest samples of all (raftd/status/samples.h), and the
 * raftd that gets NODES answers at once, also for members that are down. A member that was disconnected
 * receives all samples again. */
#pragma once

#include "proto/format.h"
#include "proto/status/status.h"

/* Often enough for a plot, and too rarely to cost anything. */
#define NODE_SAMPLE_MS 5000u

enum node_requests {
    NODE_READS,
    NODE_WRITES,
    NODE_LISTS,
    NODE_WATCHES,
    NODE_OTHERS,
    NODE_REQUESTS
};
enum node_daemon { NODE_HTTPD, NODE_ETCDD, NODE_RAFTD, NODE_STORAGED, NODE_DAEMONS };
extern const char *const node_daemon_names[NODE_DAEMONS];
/* So many fit the messages, so that later releases can have more daemons. */
#define NODE_DAEMONS_MAX 8u
#define NODE_BUCKETS 15u /* metrics_bounds_us in httpd/http/metrics.c */

/* The counters never begin again while the node runs, except for those of a daemon that was restarted.
 * So nothing is lost between two samples. */
struct node_sample {
    uint8_t server;   /* only in NODES_OK: the member, as an index of raft_status.servers */
    uint64_t time_ms; /* since 1970, of the node's clock */
    char version[16]; /* of the release */

    /* Clients of httpd and etcdd; counters, except for the last two. */
    uint64_t answers[NODE_REQUESTS];
    uint64_t errors; /* of these answers: the status was 500 or higher */
    uint64_t read_buckets[NODE_BUCKETS], write_buckets[NODE_BUCKETS]; /* by their duration */
    uint64_t connections, watches;

    /* Daemons. The memory is 0 if a daemon does not exist or did not answer. */
    uint64_t restarts[NODE_DAEMONS_MAX], memory_bytes[NODE_DAEMONS_MAX - 1];
    uint64_t memory_limit_bytes;       /* of the node; raftd sets it */
    uint64_t cpu_us[NODE_DAEMONS_MAX]; /* counters */
    uint64_t disk_free_bytes, disk_bytes;

    /* storaged, if it has answered. */
    uint64_t keys, file_bytes;
    uint64_t clock_ms; /* as in struct store_status */

    /* raftd. It sets these, and its process. */
    uint64_t applied_index, last_log_index, log_bytes;
    uint64_t syncs, sync_us, entries_written; /* counters */
    uint64_t lag_entries,
        lag_ms;         /* how far the node is behind, and for how long (raftd/status/samples.h) */
    uint16_t health;    /* a PROTO_STATUS: whether the node can store keys */
    bool is_installing; /* it receives a snapshot */
    bool is_leader;
    uint64_t started_ms[NODE_DAEMONS_MAX]; /* since 1970; 0 if it is not known */
};
MESSAGE_FORMAT(node_sample, node_sample)
RECORDS_FORMAT(node_samples, node_sample)

/* Asks for the samples that have arrived at this node after a time, in ms since 1970. The answer also
 * contains the one before them, to which the counters are compared. At least one sample is returned for
 * each member that has any. */
NUMBER_FORMAT(nodes)

struct nodes_head {
    uint64_t time_ms;      /* for the next question */
    const uint8_t *status; /* in raft_summary_format (status.h) */
    size_t status_bytes;
    uint32_t conditions[STATUS_SERVERS_MAX]; /* of each of its servers (conditions.h) */
    struct snapshot_progress snapshot;
};
LIST_FORMAT(nodes_ok, nodes_head, node_sample)
