/* Several nodes' transports (raftd/peers) on one event loop, connected over real sockets. nng
 * starts inside each test, so after Check's fork. */
#pragma once

#include "tests/unit/raftd/output.h"
#include "tests/unit/raftd/proxy.h"
#include "tests/unit/unit.h"

#include "common/clock.h"
#include "common/limits.h"
#include "proto/message.h"
#include "raftd/peers/peers.h"

#define NODES_MAX 3
#define FIRST_NUMBER 101u /* the member number of nodes[0] */

extern struct loop *loop;
extern uint64_t nodes_silence_ms; /* for node_open; a second */

struct node {
    struct peers *peers; /* NULL: the node is not running */
    struct config_address listen;
    uint16_t port, advertised;
    struct peers_self self;
    struct membership members;
    /* What it received. */
    struct raft_message last;
    uint64_t messages, order_errors, entries, entry_bytes, invites, calls, lost, states, diverged;
    uint64_t copy_reports, claims, removed_index, samples;
    uint64_t gone; /* the member whose process has ended */
    uint64_t movements, late_entries, silences;
    uint64_t seen; /* the member that connected last */
    char seen_address[LIMIT_ADDRESS_BYTES_MAX];
    uint64_t latency_us_max; /* of heartbeats, whose `term` is the time of sending */
    struct bus_route route;
    struct invited answer; /* the answer to an INVITE */
    bool moves_members_in_callbacks;
};
extern struct node nodes[NODES_MAX];

/* Runs the event loop until the condition is true, and does not evaluate it again after that. */
#define WAIT_FOR(condition) WAIT_UNTIL(condition, loop_turn(loop, 20))

/* ---- nodes ---- */

/* Chooses names, numbers and ports. The first `count` nodes are members of one cluster. */
void nodes_prepare(uint32_t count);
/* Prepares and opens `count` nodes, and waits until they are connected. */
void nodes_start(uint32_t count);
void nodes_stop(void);
void node_open(struct node *node);
void node_close(struct node *node);
/* Sets the membership that `node` knows: the first `count` nodes. */
void node_set_members(struct node *node, uint32_t count);
bool node_is_connected(unsigned from, unsigned to);
bool nodes_are_connected(unsigned one, unsigned other);
void turn_for(uint64_t ms);

/* Starts and connects nodes 0 and 1. What node 0 sends passes through the proxy. */
void nodes_start_with_proxy(struct proxy *proxy);

/* ---- sending ---- */

void send_message(unsigned from, unsigned to, uint64_t round);
/* An APPEND of `count` entries of `bytes` each. */
bool send_entries(unsigned from, unsigned to, uint32_t count, size_t bytes);

/* How calls made by call_member have ended. */
extern struct call_ends {
    unsigned replied, refused, timed_out, gone, not_sent;
} call_ends;
int call_member(unsigned from, unsigned to, const char *text, uint64_t wait_ms);
