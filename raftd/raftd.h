/* The raftd daemon and its modules. A module may call those above it directly. It reports to those
 * below it with events (events.h).
 *
 *   consensus      the Raft core with its log and hard state    (consensus.h)
 *   proposals      commands of httpd until they are answered    (proposals.h)
 *   peers          the connections to other nodes               (peers/peers.h)
 *   feed           sends committed entries to storaged          (feed.h)
 *   repair         has damaged files replaced                   (repair.h)
 *   health         the conditions of this node and the others   (health/health.h)
 *   snapshot_out, snapshot_in   for followers that are too far behind, or damaged
 *   snapshot_report   tells all members how far a snapshot is   (snapshot_report.h)
 *   replicate      sends entries to followers                   (replicate.h)
 *   changes        adds and removes members                     (changes.h)
 *   founding       stops a restored node beside another cluster (founding.h)
 *   seeds          finds the cluster of a new node, and members that have moved (seeds.h)
 *   scaling        makes the members follow members_file        (scaling.h)
 *   arrivals       holds leases until a moved cluster is complete (arrivals.h)
 *   availability   whether this node may answer for keys        (availability.h)
 *   catch_up       whether this node is ready                   (catch_up.h)
 *   writes, reads, leases   serve the requests for the leader   (requests/)
 *   quota_checks   lets storaged judge commands at the quota    (quota_checks.h)
 *   lease_barrier  keeps leases alive while renewals wait       (lease_barrier.h)
 *   router         holds, forwards and retries requests         (router.h)
 *   nodes          how all nodes are doing                      (nodes.h)
 *   handover       when a leader transfers leadership           (handover.h)
 *   scrub          checks the files of this node on the disk    (scrub.h)
 *   dispatch       receives the messages of httpd               (dispatch.c)
 *
 * The path of a command: router -> writes -> proposals -> consensus, which appends it to the log.
 * At turn end, the log is written and followers receive the entry. When a majority has it on disk, it
 * is committed: feed -> storaged, which answers httpd -> feed -> proposals, which answers the others. */
#pragma once

#include "common/bus/bus.h"
#include "common/config/config.h"
#include "common/loop.h"
#include "proto/hello.h"
#include "raftd/catch_up.h"
#include "raftd/consensus/consensus.h"
#include "raftd/disk/disk_space.h"
#include "raftd/handover.h"
#include "raftd/health/health.h"
#include "raftd/loads.h"
#include "raftd/members/arrivals.h"
#include "raftd/members/changes.h"
#include "raftd/members/scaling.h"
#include "raftd/members/seeds.h"
#include "raftd/nodes.h"
#include "raftd/peers/peers.h"
#include "raftd/replication/feed.h"
#include "raftd/replication/proposals.h"
#include "raftd/replication/repair.h"
#include "raftd/replication/replicate.h"
#include "raftd/replication/snapshot_in.h"
#include "raftd/replication/snapshot_out.h"
#include "raftd/requests/lease_barrier.h"
#include "raftd/requests/leases.h"
#include "raftd/requests/quota_checks.h"
#include "raftd/requests/reads.h"
#include "raftd/requests/router.h"
#include "raftd/scrub.h"
#include "raftd/status/availability.h"
#include "raftd/status/node_state.h"
#include "raftd/status/snapshot_report.h"

/* Stopping waits so long for pending answers and the transfer of leadership. If the network is too slow
 * for that, the others notice the end of the process, and elect a leader early. */
#define RAFTD_DRAIN_MS_MAX 1500u

struct raftd {
    struct loop *loop;
    const struct config *config;
    struct cluster_keys *keys; /* NULL: there is no cluster_key_file */
    struct hello hello;
    struct consensus *consensus;
    struct feed *feed;
    struct proposals *proposals;
    struct reads *reads;
    struct writes writes;
    struct quota_checks *quota_checks;
    struct router *router;
    struct request_queue returned; /* by reads and leases, to the router */
    struct leases *leases;
    struct lease_barrier *lease_barrier;
    struct nodes *nodes;
    struct loads *loads;
    struct scrub *scrub;
    struct peers *peers;
    struct changes *changes;
    struct founding founding;
    struct seeds *seeds;       /* NULL: the configuration has none */
    struct scaling *scaling;   /* NULL: there is no members_file */
    struct member_list listed; /* in members_file */
    struct node_state_sender node_state;
    struct availability *availability;
    struct arrivals arrivals;
    struct catch_up catch_up;
    struct health health;
    struct handover handover;
    struct repair repair;
    struct disk_space disk_space;
    struct snapshot_out *snapshot_out;
    struct snapshot_in *snapshot_in;
    struct snapshot_report snapshot_report;
    struct replicate *replicate;
    struct bus_server *server;
    struct buffer reply;
    struct loop_timer drain_timer;
    bool drains_as_leader;
    struct loop_timer files_timer;
    const char *hidden_file;
    uint64_t instance; /* random; distinguishes processes with the same node_id */
    uint32_t key_budget, short_key_budget; /* for new commands (proto/commands/key_budget.h) */
    uint64_t reported_index;    /* of the last configuration whose removed members were told */
    uint64_t leaders, led_term; /* how many terms had a known leader, and the last of them */
};

/* raftd.c */
int raftd_open(struct raftd *raftd, struct error *error);
void raftd_close(struct raftd *raftd);
/* At turn end: writes the log, and sends the messages of this turn. */
void raftd_flush(struct raftd *raftd);
/* Stops cleanly: transfers leadership, and waits for pending answers. */
void raftd_begin_drain(struct raftd *raftd);

/* dispatch.c: listens on DATADIR_RAFTD_URL. */
int raftd_listen(struct raftd *raftd, struct error *error);
extern const struct router_rule raftd_rules[];
/* events.c: at turn end, a leader tells the members whose removal it has committed. */
void events_report_removals(struct raftd *raftd);
/* network_files.c: restarts raftd if it cannot resolve names because /etc/resolv.conf or a similar
 * file has moved. */
void raftd_watch_network_files(struct raftd *raftd);
/* status.c */
void raftd_fill_status(const struct raftd *raftd, struct raft_status *status);
int raftd_on_status(struct raftd *raftd, struct request *request);
