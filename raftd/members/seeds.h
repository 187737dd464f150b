/* Finds this node's cluster through the seeds, the HTTP addresses in its configuration.
 *
 * While the node belongs to no cluster, it requests GET /status from each seed every
 * SEEDS_PERIOD_MS. formation.h decides from the answers whether the node waits, asks a member to
 * add it (POST /join), or creates the cluster. A node that already has a cluster does this until
 * every seed has answered once, and reports a seed that belongs to another cluster. A founder
 * (founding.h) keeps asking, because a seed may be a load balancer that leads to another node later.
 *
 * A member also asks its seeds while it knows no leader or cannot reach another member, because the
 * others may have returned with new addresses. It tries to connect to those that the seeds report
 * (peers_try_address).
 *
 * A node may have been removed without learning of it. So if members_file lists it, and a seed of its
 * cluster has a leader while it has none, it asks to be added again. The invitation shows whether it is
 * still a member (consensus_invited).
 *
 * `conure-launch reload` writes changed seeds to DATADIR_SEEDS_PATH, which is read before each round. */
#pragma once

#include "common/config/members_file.h"
#include "common/timeouts.h"
#include "proto/contracts/reasons.h"
#include "raftd/consensus/consensus.h"
#include "raftd/members/founding.h"
#include "raftd/peers/peers.h"

#define SEEDS_PERIOD_MS 500u
/* A new node with bootstrap: false asks more often at first. It is usually started together with a
 * restored node, whose writes have one copy until it has joined. */
#define SEEDS_EAGER_PERIOD_MS 100u
#define SEEDS_EAGER_MS 2000u
#define SEEDS_FOUNDING_PERIOD_MS 10u  /* while the node holds requests (founding.h) */
#define SEEDS_MEMBER_PERIOD_MS 10000u /* of a node that has a cluster and knows its leader */
/* A seed that takes longer counts as silent. */
#define SEEDS_ANSWER_MS_MAX(election_ms) timeouts_silence_ms(election_ms)
/* It may be far away, so its time doubles after each timeout, and stays while it answers. But a dead seed
 * delays every round. So after the last doubling, it has the first limit until the period of timeouts ends. */
#define SEEDS_DOUBLINGS_MAX 2u
#define SEEDS_PATIENT_PERIOD 16u
/* The additional time for each lookup of a name that was resolved slowly, and for how long it applies. It
 * doubles while it is too short: each name server that is down costs 5 s for each search domain. */
#define SEEDS_LOOKUP_MS_MIN 10000u
#define SEEDS_LOOKUP_MS_MAX 80000u
#define SEEDS_SLOW_PERIOD_MS 30000u
/* If the node has not been invited by then, it asks another seed. */
#define SEEDS_JOIN_MS_MAX(election_ms) timeouts_with_stall_ms(election_ms, 10000u)
#define SEEDS_JOIN_LOOKUPS 3u /* the names of the seed, of the leader, and of this node */
/* A new leader refuses to replace a member until that has been silent for an election timeout. So a
 * refusal is reported as an error only if it is repeated so often. */
#define SEEDS_REFUSALS_MAX 10u
/* A member that has just started finds its leader sooner, and need not ask to be added again. If it
 * asks too early, nothing happens. */
#define SEEDS_RETURN_MS 2000u
/* With bootstrap_quorum: all, a new node waits so long for members to dial it, which they begin again
 * at least once in an election timeout. */
#define SEEDS_LISTEN_MS(election_ms) timeouts_with_stall_ms(election_ms, 2000u)
/* A member that has just started, or lost its leader, is connected to the others again sooner. */
#define SEEDS_LOCKED_OUT_ROUNDS 4u
/* The name of a seed may get a new address, as that of a pod does. So neither an address nor a
 * connection is used for longer than this. */
#define SEEDS_ADDRESS_SECONDS_MAX 2L
#define SEEDS_ANSWER_BYTES_MAX 65536u

struct seeds;

struct seeds_options {
    struct loop *loop;
    const struct config *config;
    struct consensus *consensus;
    struct peers *peers;
    struct founding *founding;
    const struct cluster_keys *keys;  /* NULL: there is no cluster_key_file */
    uint64_t instance;                /* as GET /status of this node shows it */
    const struct member_list *listed; /* in members_file */
    struct raftd *raftd;              /* receives the event */
};

/* Whether this node shows its tls_cert to the seeds. If it needs certificates of its own clients, the others
 * usually do, too. */
static inline bool seeds_get_certificate(const struct config *config)
{
    return config->seeds_count && config->tls_client_ca[0];
}

/* *ret_seeds is NULL if the configuration has no seeds. Errors: a negative errno with a text. */
int seeds_new(struct seeds **ret_seeds, const struct seeds_options *options, struct error *error);
/* The following functions accept NULL. */
void seeds_free(struct seeds *seeds);
/* Starts again, because this node does not belong to a cluster any more. */
void seeds_begin_again(struct seeds *seeds);
/* The leader or the connection to a member was lost. */
void seeds_search(struct seeds *seeds);
/* members_file lists this node, which has entries of a cluster, but no leader now. */
bool seeds_may_return(const struct seeds *seeds);
/* Besides, it is waiting for the answer to its request to be added again. */
bool seeds_is_returning(const struct seeds *seeds);
/* A member has dialed this node, or a node asks to be added and so is empty (census.h). */
void seeds_note_node(struct seeds *seeds, const char *node_id, bool has_data);
/* This node belongs to no cluster, but does not confirm that none exists. */
bool seeds_have_doubt(const struct seeds *seeds);
/* What the node waits for; NULL before the first answers. */
const struct reason *seeds_reason(const struct seeds *seeds);
