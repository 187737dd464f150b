/* The status of raftd and storaged: the calls RAFT_STATUS and STORE_STATUS, and their replies. A new
 * metric is a trailing member of a format in status.c. */
#pragma once

#include "common/buffer.h"
#include "common/histogram.h"
#include "common/limits.h"
#include "proto/format.h"
#include "proto/raft/propose.h"
#include "proto/status/availability.h"
#include "proto/status/process.h"
#include "proto/status/snapshot_progress.h"

#include <stdbool.h>
#include <stdint.h>

#define STATUS_SERVERS_MAX 16u

/* Both calls. The costly parts of a status are computed only for callers that need them. */
struct status_request {
    bool wants_metrics; /* otherwise `process`, `metrics` and the traffic of peers may be 0 */
    bool omits_hash;
};
MESSAGE_FORMAT(status_request, status_request)

/* ---- raftd ---- */

enum raft_state { RAFT_STATE_FOLLOWER = 1, RAFT_STATE_CANDIDATE = 2, RAFT_STATE_LEADER = 3 };

/* Members have traits only if the cluster requires this MESSAGES_VERSION. Otherwise all are 0. */
#define MEMBER_TRAITS_SINCE 7u
/* etcdctl pads ids with spaces to 16 hex digits. Scripts do not expect that, so each id has this bit. */
#define MEMBER_ID_BIT (1ull << 60)

/* What the Raft core need not know about a member. Most of it is for etcd's API. */
struct member_traits {
    uint64_t member_id; /* random and public; 0: it is derived from the node id */
    uint16_t etcd_port; /* 0: none, or not reported yet */
    bool stays_learner; /* until a client promotes it */
    bool is_https;      /* the scheme of its peer URL, which is only displayed */
    bool is_spare;      /* a learner without a place (raftd/members/removal.h); not in a status */
};

struct raft_server {
    char id[LIMIT_NODE_ID_BYTES_MAX + 1];
    char raft_address[LIMIT_ADDRESS_BYTES_MAX];
    char http_url[LIMIT_URL_BYTES_MAX];
    bool voter; /* otherwise staging: the node is still catching up */
    struct member_traits traits;
};

/* False if the member was added, but no node has joined at its address yet. */
static inline bool raft_server_is_started(const struct raft_server *server)
{
    return server->http_url[0] != '\0';
}

/* What the node that answers knows about its connection to another member. All fields are 0 for the
 * node itself. */
struct raft_peer {
    bool connected;
    bool encrypted;
    bool incompatible;      /* it runs a release that cannot work with that of this node */
    uint64_t match_index;   /* only on the leader: last entry that the member has stored durably */
    uint64_t silence_ms;    /* only on the leader: time since its last message */
    uint64_t round_trip_us; /* of the last ping */
    uint64_t messages_sent, messages_dropped, entries_sent, connects;
    uint64_t bytes_sent, bytes_received;
    struct histogram round_trips;
};

/* Since the start of raftd. */
struct raft_metrics {
    uint64_t leaders;       /* terms in which this node has known a leader */
    struct histogram syncs; /* writing and syncing one batch of the log */
    uint64_t synced_index;  /* the last entry that is durable in this node's log */
};

struct raft_status {
    char node_id[LIMIT_NODE_ID_BYTES_MAX + 1];
    char cluster_id[33]; /* 32 hex digits; empty before there is a cluster */
    uint8_t state;       /* enum raft_state */
    uint64_t term;
    struct leader_hint leader;
    uint64_t first_log_index;
    uint64_t last_log_index;
    uint64_t last_log_term;
    uint64_t commit_index;
    uint64_t applied_index;
    uint64_t durable_index; /* durable index of storaged */
    uint64_t last_snapshot_index;
    uint64_t last_snapshot_term;
    uint64_t last_contact_ms; /* since the last message of the leader; 0 on the leader */
    uint64_t configuration_index;
    uint64_t log_bytes;
    uint64_t syncs;             /* of the log, since this start */
    uint64_t entries_written;   /* since this start */
    uint64_t diverged_index;    /* where this node's state differs or is disputed; 0: nowhere */
    uint64_t state_differences; /* reports of other members whose state differs */
    uint64_t repairs;           /* that this node has begun, according to raft/repairs */
    bool storaged_up;
    uint64_t
        instance; /* a random number for each start, which distinguishes nodes with the same name */
    struct availability_state availability;
    bool is_empty;        /* the only member of its cluster, in which no command was ever stored */
    uint64_t scrubbed_ms; /* when the last scrub ended, since 1970; 0: never */
    struct snapshot_progress snapshot; /* to any member */
    struct raft_metrics metrics;
    struct process process;
    uint32_t servers_count;
    struct raft_server servers[STATUS_SERVERS_MAX];
    struct raft_peer peers[STATUS_SERVERS_MAX]; /* one for each element of `servers` */
};

/* A record of the list in RAFT_STATUS_OK. */
struct status_member {
    struct raft_server server;
    struct raft_peer peer;
};

extern const struct format raft_status_format;
/* Only the members that RAFT_STATUS_OK had in version 7, for NODES_OK, which is frozen. */
extern const struct format raft_summary_format;
void raft_status_encode(struct buffer *into, const struct format *format,
                        const struct raft_status *status);
int raft_status_decode(struct wire_reader *body, const struct format *format,
                       struct raft_status *ret_status);
/* The position of a member in `servers`; servers_count if there is none with this id. */
uint32_t raft_status_find(const struct raft_status *status, const char *id);
/* Whether the node itself votes. */
bool raft_status_is_voter(const struct raft_status *status);
/* Whether a member is another node, and has been started. */
bool raft_status_is_peer(const struct raft_status *status, uint32_t index);

/* ---- storaged ---- */

struct history_status {
    uint64_t compacted_revision; /* by etcd's clients; 0: none */
    uint64_t limit_bytes;        /* above this size, uncompacted changes are dropped */
    uint64_t dropped_bytes;      /* since this start */
    uint64_t kept_bytes;         /* above this size, compacted changes are dropped */
};

/* Zeros without a quota. */
struct quota_status {
    uint64_t bytes;
    uint64_t used_bytes; /* by all keys and values; a lower bound until they are counted */
    bool is_counted;
    bool needs_checks; /* proto/raft/quota.h */
};

static inline bool quota_is_reached(const struct quota_status *quota)
{
    return quota->bytes && quota->used_bytes >= quota->bytes;
}

#define ARCHIVE_REASON_BYTES_MAX 512u

/* The continuous backup. */
struct archive_status {
    bool is_healthy;  /* everything that was applied a few seconds ago is in the backup */
    uint64_t index;   /* the last one in the backup */
    uint64_t time_ms; /* until when the backup is complete, since 1970; 0: unknown */
    char reason[ARCHIVE_REASON_BYTES_MAX]; /* if it is not up to date */
};

struct store_status {
    uint16_t health; /* PROTO_STATUS_OK, DAMAGED or NO_SPACE */
    char health_text[256];
    uint64_t applied_index;
    uint64_t applied_term;
    uint64_t clock_ms; /* time of the leader when it wrote the last applied entry; 0: unknown */
    uint64_t durable_index;
    uint64_t keys;
    uint64_t file_bytes;
    uint64_t free_bytes;  /* within the file */
    uint64_t dirty_bytes; /* not yet written by a checkpoint */
    uint64_t checkpoints; /* since this start */
    uint64_t history_bytes;
    uint64_t oldest_revision; /* whose state can still be read */
    uint64_t oldest_ms;       /* the same as a time; 0: unknown; UINT64_MAX: no change is kept */
    uint8_t state_hash[16];   /* as clients see it (storaged/store/shown_hash.h) */
    struct archive_status archive;
    struct history_status history;
    struct quota_status quota;
    uint8_t scrub_percent; /* of the pages that an unfinished scrub has checked; 0: none */
    struct process process;
};
MESSAGE_FORMAT(store_status, store_status)
/* A damaged store reports zeros if it cannot read the key of its hash. */
bool store_status_has_hash(const struct store_status *status);
