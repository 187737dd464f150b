/* Decides whether a node may found a cluster, and which one it joins (invariant 29), from what its
 * seeds report about themselves. members/seeds.c collects the reports for a running node, and
 * deploy/admin/founder.c for the commands that create its data.
 *
 * Only the first seed of the list may create an empty cluster, and only if all seeds answer, none of them
 * belongs to a cluster or has a doubt, and all of them have the same list. Every other node joins. So
 * nodes that start together, in any order and during a partition, never create two clusters. A seed has a
 * doubt if it knows a node with data, or has not heard from each node in members_file (census.h).
 *
 * With bootstrap_quorum: majority, the answers of more than half of the seeds suffice. But these may have
 * lost their disks while the others cannot be reached.
 *
 * Any node may found a cluster with data, and silent seeds do not delay it, because that usually
 * follows their loss. But it yields to a rival that it can see, until another node has joined it. */
#pragma once

#include "common/config/config.h"
#include "proto/contracts/reasons.h"
#include "raftd/formation/answer.h"
#include "raftd/formation/census.h"

#include <stdbool.h>
#include <stdint.h>

/* The ways to a new cluster that bring data along. */
enum formation_origin {
    ORIGIN_NONE,     /* the node has no data, or an established cluster */
    ORIGIN_RESTORE,  /* it is about to get its data from a backup, or from etcd */
    ORIGIN_RECOVER,  /* it is about to leave `cluster_id`, and to keep its data */
    ORIGIN_FOUNDING, /* it has started after one of these, and has not served yet */
    ORIGIN_ALONE,    /* it has served, but no other node has joined yet */
};

/* This node. */
struct formation_own {
    const struct config *config;
    enum formation_origin origin;
    const char *rival;          /* the seed to which it has yielded; NULL: none */
    uint32_t voters;            /* of ORIGIN_RECOVER: in `cluster_id` */
    const char *cluster_id;     /* empty: it belongs to none */
    bool is_empty;              /* as in struct seed_answer */
    const struct reason *aside; /* why it may only join (aside_file.h); NULL: it may also create */
    /* The seed that has belonged to a cluster with data since this node started; NULL: none. If most
     * disks are lost and the last member stops, the empty nodes must not create a new cluster. */
    const char *seen_member;
    /* These two replace seen_member with bootstrap_quorum: all. */
    const struct census *census; /* NULL: the node does not run, so only the seeds have one */
    bool has_just_started;       /* the members of a cluster may not have dialed this node yet */
};

enum formation_step {
    FORMATION_WAIT,   /* ask again */
    FORMATION_JOIN,   /* ask the seed `seed` to add this node */
    FORMATION_CREATE, /* create the cluster */
    FORMATION_DONE,   /* this node is in the right cluster */
    FORMATION_YIELD,  /* neither found nor serve a cluster, because the seed `seed` is a rival */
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
