/* What a node reports about itself in GET /status. */
#pragma once

#include "common/config/config.h"
#include "common/json_tree.h"

#define FORMATION_CLUSTER_ID_BYTES 33u /* 32 hexadecimal digits and a NUL */

enum seed_state {
    SEED_SILENT, /* no answer, or the seed does not know its cluster yet */
    SEED_NEW,    /* belongs to no cluster */
    SEED_CLOSED, /* needs a token; only reported to a member without a cluster key */
    SEED_IN_CLUSTER,
};

struct seed_answer {
    enum seed_state state;
    bool is_self;
    bool is_empty;       /* alone in its cluster, and no command was ever stored in it */
    bool has_same_seeds; /* as this node */
    bool has_doubt;      /* of SEED_NEW: a cluster may exist */
    bool is_excluded;    /* of SEED_SILENT: it answers, but was removed or displaced */
    bool has_leader;
    bool is_electing; /* it has no leader, but reaches a quorum */
    bool is_member;   /* it is neither joining nor under repair */
    bool is_alone;    /* in its cluster */
    bool is_founding; /* ORIGIN_FOUNDING */
    char node_id[LIMIT_NODE_ID_BYTES_MAX + 1];
    char cluster_id[FORMATION_CLUSTER_ID_BYTES]; /* empty unless SEED_IN_CLUSTER */
    char raft_address[LIMIT_ADDRESS_BYTES_MAX];  /* empty: unknown; formation.c does not use it */
};

/* `instance` is that of this node's raftd; 0: it does not run. `status` may be NULL. */
struct seed_answer answer_read(const cJSON *status, const struct config *config, uint64_t instance);
