/* A cluster of real nodes. Node 1 creates it; the others start as single nodes and are added with
 * POST /join. Functions count nodes from 0: node 0 is "node1".
 *
 * The nodes run on the loopback device, or each in its own network namespace (network.h), which the
 * tests can partition. If a check fails, the status of each node and the end of its log are
 * printed. */
#pragma once

#include "tests/support/harness/network.h"
#include "tests/support/harness/node.h"
#include "tests/support/harness/session.h"
#include "tests/support/harness/status.h"
#include "tests/support/lib/timing.h"

#include <stdbool.h>

#define CLUSTER_NODES_MAX 7u
#define CLUSTER_NONE (-1)

#define CLUSTER_ELECTION_MS 1000u /* the default of election_timeout */
/* For `more` in cluster_options: the leader stays the same even if it pauses on a busy machine. For
 * tests that need a certain leader, but are not about elections. */
#define CLUSTER_PATIENT "election_timeout: 30s\n"
#define CLUSTER_PATIENT_MS 30000u
/* For the start of a node or a change of members: much longer than it takes on a busy machine. */
#define CLUSTER_SETTLE_MS 30000u

struct cluster {
    struct node nodes[CLUSTER_NODES_MAX];
    bool is_isolated[CLUSTER_NODES_MAX]; /* by cluster_isolate or cluster_unplug */
    unsigned count;
    bool has_network, has_usual_ports, has_names, has_etcd;
    const char *expected_limits;
    struct session session; /* of the test's main thread only */
    struct session pages;   /* the same for status pages, with a shorter time limit */
};

struct cluster_options {
    unsigned count;
    bool has_network;     /* use namespaces if allowed; cluster->has_network says whether */
    bool has_usual_ports; /* 127.0.0.1:7001, :8081 and so on; needs has_network */
    bool has_names;       /* use node1, node2 and so on as host names; needs has_network */
    bool has_etcd;        /* every node.yaml has etcd_addr */
    const char *more;     /* further lines of every node.yaml */
};

#define CLUSTER_WAIT(cluster, condition, wait_ms)                                                  \
    WAIT_OR_FAIL(condition, node_pause(), wait_ms,                                                 \
                 cluster_fail(cluster, __FILE__, __LINE__, "timed out: " #condition))

#define CLUSTER_CHECK(cluster, condition)                                                          \
    do {                                                                                           \
        if (!(condition))                                                                          \
            cluster_fail(cluster, __FILE__, __LINE__, #condition);                                 \
    } while (0)

void cluster_fail(const struct cluster *cluster, const char *file, int line, const char *what)
    __attribute__((noreturn));

/* Creates the directories and configurations, but starts nothing. */
void cluster_new(struct cluster *cluster, const struct cluster_options *options);
/* Creates one more node without starting it, and returns its index. `more` as in node_options. */
unsigned cluster_add(struct cluster *cluster, const char *more);
/* Calls node_expect_limits for each node, also for those that are added later. */
void cluster_expect_limits(struct cluster *cluster, const char *names);
/* Starts all nodes, each with its own cluster, and waits until they are ready. */
void cluster_launch(struct cluster *cluster);
/* The same, then adds all nodes to one cluster, and waits until all are voters and know the
 * leader. */
void cluster_start(struct cluster *cluster);
/* Adds a running node through the leader, and waits until it is a voter. */
void cluster_join(struct cluster *cluster, unsigned node);
/* Calls cluster_new and cluster_start. */
void cluster_make(struct cluster *cluster, const struct cluster_options *options);
void cluster_free(struct cluster *cluster);

/* Sends POST /join, /remove or /transfer to node `via` and follows redirects. */
struct answer cluster_post_join(struct cluster *cluster, unsigned via, const char *id,
                                const char *raft_address);
struct answer cluster_post_id(struct cluster *cluster, unsigned via, const char *target,
                              const char *id);

/* Sends PUT /kv/KEY or GET /kv/KEY to node `via` and follows redirects. */
struct answer cluster_put(struct cluster *cluster, unsigned via, const char *key,
                          const char *value);
struct answer cluster_get(struct cluster *cluster, unsigned via, const char *key);

/* The leader: of the reachable nodes that report to be the leader, the one with the highest term.
 * CLUSTER_NONE: there is none. */
int cluster_leader(struct cluster *cluster);
/* Waits for a leader other than `other_than` (CLUSTER_NONE: any). */
unsigned cluster_wait_leader(struct cluster *cluster, int other_than, unsigned wait_ms);
/* A running node that is not the leader. */
unsigned cluster_follower(struct cluster *cluster);
/* The node runs and can be reached: it is neither frozen nor isolated. */
bool cluster_is_up(const struct cluster *cluster, unsigned node);
/* Every node that is up is ready and reports exactly `voters` members, all of them voters. */
bool cluster_has_voters(struct cluster *cluster, unsigned voters);
/* Every node that is up is ready, and all report the same leader. */
bool cluster_is_led(struct cluster *cluster);
/* Every node that is up has applied the same index. If their state hashes then differ, the test
 * fails. */
bool cluster_is_same(struct cluster *cluster);
/* Waits until cluster_is_same. */
void cluster_wait_same(struct cluster *cluster, unsigned wait_ms);
/* A PUT through this node is acknowledged. */
bool cluster_takes_a_write(struct cluster *cluster, unsigned via);

/* The command that makes storaged count versions (proto/commands/command.h), in hexadecimal. */
#define COUNT_VERSIONS "0e"
/* Proposes a command that only this release can apply, through the raftd of this node. Returns
 * whether its status is the expected one, such as "ok", or "bad_request" if a member is older. */
bool cluster_proposes(struct cluster *cluster, unsigned via, const char *command,
                      const char *status);

/* The number of lines in all logs that contain all of these strings (NULL: ignored). */
unsigned cluster_log_count(const struct cluster *cluster, const char *a, const char *b,
                           const char *c);
/* No node logged a warning or an error. It may have logged that another one was silent, because this
 * happens on a busy machine. */
bool cluster_is_quiet(const struct cluster *cluster);
/* No daemon exited or reported an error, except for those that the test stopped. */
void cluster_check_logs(const struct cluster *cluster);

/* Sends SIGKILL to one daemon. The launcher starts it again. */
void cluster_kill_daemon(struct cluster *cluster, unsigned node, const char *daemon);

/* Needs has_network, like all of the following. Isolates the node from the other nodes, but not
 * from clients. */
void cluster_isolate(struct cluster *cluster, unsigned node);
/* Drops the packets from this node to the others, or from the others to this node. */
void cluster_block_outgoing(struct cluster *cluster, unsigned node);
void cluster_block_incoming(struct cluster *cluster, unsigned node);
/* Isolates the node from the other nodes and from clients. */
void cluster_unplug(struct cluster *cluster, unsigned node);
/* Ends all of these faults. */
void cluster_heal(struct cluster *cluster);
