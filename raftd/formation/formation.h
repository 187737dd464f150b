/* Decides which cluster a node with seeds belongs to, from what the seeds report about themselves.
 * seeds.c collects the reports and carries out the decision.
 *
 * Only the first seed of the list may create a cluster, and only if more than half of the seeds
 * (itself included) answer, none of them belongs to a cluster, and all of them have the same list.
 * Every other node joins. So nodes that start together, in any order and during a partition, never
 * create two clusters.
 *
 * But a majority of the seeds may have lost their disks while the others cannot be reached. So with
 * bootstrap_quorum: all, each seed must answer, and none may have a doubt. A seed has one if it knows a
 * node with data, or has not heard from each node in members_file (census.h). */
#pragma once

#include "common/config/config.h"
#include "proto/contracts/reasons.h"
#include "raftd/formation/census.h"

#include <stdbool.h>
#include <stdint.h>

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
    bool has_leader;     /* formation.c does not use it */
    char node_id[LIMIT_NODE_ID_BYTES_MAX + 1];
    char cluster_id[FORMATION_CLUSTER_ID_BYTES]; /* empty unless SEED_IN_CLUSTER */
    char raft_address[LIMIT_ADDRESS_BYTES_MAX];  /* empty: unknown; formation.c does not use it */
};

/* This node. */
struct formation_own {
    const struct config *config;
    const char *cluster_id; /* empty: it belongs to none */
    bool is_empty;          /* as in struct seed_answer */
    /* The seed that has belonged to a cluster with data since this node started; NULL: none. If most
     * disks are lost and the last member stops, the empty nodes must not create a new cluster. */
    const char *seen_member;
    /* These two replace seen_member with bootstrap_quorum: all. */
    const struct census *census;
    bool has_just_started; /* the members of a cluster may not have dialed this node yet */
};

enum formation_step {
    FORMATION_WAIT,   /* ask again */
    FORMATION_JOIN,   /* ask the seed `seed` to add this node */
    FORMATION_CREATE, /* create the cluster */
    FORMATION_DONE,   /* this node is in the right cluster */
};

struct formation {
    enum formation_step step;
    uint32_t seed;
    bool is_misconfigured; /* a person must correct the configuration */
    bool has_doubt;        /* this node does not confirm to the first seed that no cluster exists */
    struct reason reason;  /* of FORMATION_WAIT: what the node waits for, or the mistake */
};

/* `answers` has one element for each seed of the configuration. */
void formation_decide(const struct formation_own *own, const struct seed_answer *answers,
                      struct formation *ret_formation);
