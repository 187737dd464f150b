/* httpd asks raftd whether this node may answer requests for keys, and if not, why.
 *
 * raftd answers when its version differs from that of httpd. httpd always has one call waiting, so
 * it learns of changes immediately. */
#pragma once

#include "common/config/cluster_key.h"
#include "proto/contracts/reasons.h"
#include "proto/format.h"
#include "proto/status/conditions.h"

#include <stdbool.h>
#include <stdint.h>

enum availability_kind {
    AVAILABILITY_UNKNOWN = 0,   /* raftd has not answered or decided yet */
    AVAILABILITY_WAITING = 1,   /* the node belongs to no cluster yet */
    AVAILABILITY_LEARNING = 2,  /* the node was added to a cluster and is catching up */
    AVAILABILITY_MEMBER = 3,    /* the node is a voter and may answer requests */
    AVAILABILITY_REMOVED = 4,   /* the node was removed from its cluster */
    AVAILABILITY_DISPLACED = 5, /* the node is alone, and yields to another cluster */
};
#define AVAILABILITY_KIND_MAX AVAILABILITY_DISPLACED

struct availability_state {
    uint8_t kind;         /* enum availability_kind */
    struct reason reason; /* why requests fail; empty if they do not */
    /* A WAITING node does not agree that a cluster is created (raftd/formation/formation.h). */
    bool has_doubt;
    /* Only in the status of raftd: a MEMBER has not caught up. It serves requests, but is not ready. */
    bool is_behind;
};

#define AVAILABILITY_PROOF_BYTES 32u

/* SHA-256 of the proof of each cluster key (proto/contracts/client_header.h). httpd receives only hashes,
 * so it cannot pretend to be a node. */
struct availability_proofs {
    size_t hashes_bytes;
    uint8_t hashes[CLUSTER_KEYS_MAX * AVAILABILITY_PROOF_BYTES];
};

/* Whether the clients of this node have somewhere else to go (raftd/health/health.h). */
enum availability_others {
    OTHERS_NONE = 0,      /* there is no other member */
    OTHERS_UNABLE = 1,    /* they are down, or send their own clients away */
    OTHERS_MAY_SERVE = 2, /* at least one does, or nothing is known to the contrary */
};

struct availability_call {
    uint64_t known_version; /* 0: none */
    /* raftd must forward the requests of httpd to the leader, whatever follower_mode is. Clients
     * with a token need this, because they must not send it to another node. */
    bool must_forward;
};
MESSAGE_FORMAT(availability, availability_call)

struct availability_reply {
    uint64_t version;
    struct availability_state state;
    struct availability_proofs proofs;
    uint8_t others;        /* enum availability_others */
    uint32_t conditions;   /* those that raftd has found */
    struct reason ailment; /* not used; the released format has it */
};
MESSAGE_FORMAT(availability_ok, availability_reply)

/* raftd sends NODE_STATE without a call: after WELCOME, when it first knows an applied index, and whenever
 * a member of the struct other than the indexes changes. */
struct node_state {
    uint64_t cluster; /* the first 8 bytes of its id, as a big-endian number; 0: none */
    uint64_t term;
    uint64_t applied_index; /* at least */
    bool is_full;           /* the disk: entries may not be applied for a long time */
    uint16_t version_min;   /* the MESSAGES_VERSION that all members need; the leader decides */
    uint32_t key_budget;    /* key_budget.h */
    bool is_behind;         /* catch_up_is_behind in raftd */
    uint64_t member_id;     /* these two: of this node, as in struct member_traits */
    bool stays_learner;
    uint64_t acknowledged_index; /* at least; see applied_file.h */
    uint32_t short_key_budget;
};
MESSAGE_FORMAT(node_state, node_state)

/* Returns the name for /status, for example "waiting". */
const char *availability_name(unsigned kind);
