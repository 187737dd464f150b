/* The state of a run. Private to the simulator.
 *
 * A violation leaves the run with longjmp (cluster_violate does not return), and a crash leaves the
 * step of the node in the same way. So the functions in between must not own memory. */
#pragma once

#include "tests/search/sim/cluster.h"

#include "tests/search/sim/model.h"
#include "tests/support/lib/chance.h"
#include "tests/support/lib/operations.h"

#include <setjmp.h>

#define NODES 7u
#define CLIENTS 8u
#define TICK_MS 20u
#define DISK_MS 600u /* a leader that waits longer for its disk steps down */
#define ENTRIES_OF_A_MESSAGE_MAX 8u
#define WAITING_MAX 64u
#define FAULTS_MAX 16u
#define SLOW_MS (2 * DISK_MS) /* the time of a large message over a slow connection */
#define BYTES_ARRIVED_MS 100u /* the sender notices so often that bytes are arriving */
/* Half an election timeout: by then a follower must have started an election if the leader
 * crashed. */
#define QUICK_ELECTION_MS 100u
#define FUTILE_ELECTIONS_MAX 1u /* in a row, of a node whose entries are lost */
/* Virtual time in which the cluster must recover after all faults. */
#define CONVERGE_MS_MAX 60000u
#define STABLE_AFTER_MS 2500u /* then everything that had begun before has ended */
#define STABLE_MS 2000u       /* and for so long there must be no election */

enum scheduled_kind {
    TICK,
    DELIVERY,
    DISK_DONE,
    CLIENT_TURN,
    CLIENT_REQUEST,
    CLIENT_ANSWER,
    SNAPSHOT_SENT,
    FAULT,
    REPLACEMENT,
    BYTES_ARRIVED,
    CRASH_NOTICED,
    CHANGE,
};

struct packet {
    struct raft_message message;
    struct model_entry entries[ENTRIES_OF_A_MESSAGE_MAX];
    struct model_store store; /* of a SNAPSHOT */
};

struct scheduled {
    uint64_t at_ms, order;
    enum scheduled_kind kind;
    uint32_t node;        /* its index in cluster.nodes */
    uint64_t incarnation; /* 0: any */
    uint32_t client, operation;
    uint64_t value, index;
    uint32_t outcome;
    uint32_t peer;
    struct packet *packet;
};

struct disk_job {
    uint64_t truncate_from; /* 0: none */
    uint64_t first_index;
    uint32_t count;
    struct model_entry *entries;
};

struct waiting {
    uint32_t client, operation;
    uint64_t id; /* a put's index, a read's name */
    uint64_t term;
    uint64_t index; /* of a read, 0: not known yet */
    bool used;
};

struct node {
    uint64_t number;
    bool is_running, is_paused, is_disk_stalled;
    bool loses_large_messages; /* what the node sends, except small messages */
    uint64_t orphan_ms;        /* since it noticed that its leader had crashed, until it reacts */
    uint64_t futile_ms;        /* it is the leader, and its entries do not reach a majority */
    bool was_restored;         /* its disk is an older copy, so it may lack acknowledged entries */
    uint64_t incarnation;
    uint64_t crash_in; /* it crashes after so many steps; 0: never */

    /* On disk. */
    struct raft_hard_state hard_state;
    struct model_log disk;
    struct model_store checkpoint;
    uint64_t voted_term, voted_for; /* its last vote, for the checks */

    /* In memory. */
    struct raft raft;
    struct model_log log;
    struct model_store store;
    struct disk_job jobs[512];
    uint32_t jobs_first, jobs_count;
    bool disk_is_busy;
    uint64_t hanging_ms; /* it is the leader, and its disk does nothing */
    struct waiting puts[WAITING_MAX], reads[WAITING_MAX];
    bool stream_is_open[NODES];
};

struct client {
    bool is_busy;
    uint32_t operation;
    uint32_t target;
    uint64_t turn; /* the number of its last request */
};

struct cluster {
    struct chance chance;
    uint64_t now_ms, order;
    struct scheduled *heap;
    uint32_t heap_count, heap_capacity;
    struct node nodes[NODES];
    uint64_t names;
    bool is_partitioned[NODES][NODES];
    unsigned loss, duplication; /* per mille */
    uint64_t fault_pause_ms_max;
    uint32_t entries_of_a_message_max;
    unsigned weights[FAULTS_MAX];
    uint64_t delay_ms_max;
    bool is_healed;
    bool changes_members_early; /* as soon as there is a leader */
    unsigned futile_elections;
    bool is_slow; /* large messages take SLOW_MS */
    struct client clients[CLIENTS];
    struct operations history;
    uint64_t values;
    struct raft_update update;

    /* What is known to be committed, for the checks. */
    struct model_log committed;
    uint64_t *committed_hashes;
    uint64_t hashes_capacity;
    struct {
        uint64_t term, leader;
    } * leaders;
    uint32_t leaders_count, leaders_capacity;
    struct raft_configuration **configurations; /* owned */
    uint32_t configurations_count;

    struct cluster_result *result;
    int is_verbose;
    jmp_buf escape; /* a violation ends the run; a crash ends the node's step */
    jmp_buf crash;
    struct node *crashing;
};

/* cluster.c */
void cluster_violate(struct cluster *cluster, const char *format, ...)
    __attribute__((noreturn, format(printf, 2, 3)));
/* Adds to the hash of all events. */
void cluster_trace(struct cluster *cluster, uint64_t word);
struct node *cluster_node(struct cluster *cluster, uint64_t number);
/* The one of the newest term; NULL if there is none. */
struct node *cluster_leader(struct cluster *cluster);

/* timeline.c */
void timeline_add(struct cluster *cluster, uint64_t in_ms, struct scheduled scheduled);
struct scheduled timeline_next(struct cluster *cluster);

/* network.c */
struct packet *packet_new(const struct raft_message *message);
/* Takes the packet. */
void network_send(struct cluster *cluster, const struct node *from, struct packet *packet);
/* Loses all packets that are in flight to the node. */
void network_drop(struct cluster *cluster, const struct node *node);

/* disk.c */
void disk_start(struct cluster *cluster, struct node *node);
void disk_write(struct cluster *cluster, struct node *node, uint64_t truncate_from,
                uint64_t first_index, const struct model_entry *entries, uint32_t count);
/* The first `count` entries of the job reach the disk. */
void disk_job_carry_out(struct node *node, const struct disk_job *job, uint32_t count);
void disk_pop(struct node *node);

/* node.c */
typedef void node_fn(struct cluster *cluster, struct node *node, const struct scheduled *scheduled);
/* Runs `fn` on a node, which may crash meanwhile. */
void node_run(struct cluster *cluster, struct node *node, node_fn *fn,
              const struct scheduled *scheduled);
void node_restart(struct cluster *cluster, struct node *node);
void node_crash(struct cluster *cluster, struct node *node);
void node_forget_memory(struct node *node);
/* Of the newest configuration on disk; 0: it has none. */
uint64_t node_configuration_index(const struct node *node);
/* The log loses its last entries, but no configuration. The node forgets the votes since then. */
void node_restore_older_copy(struct cluster *cluster, struct node *node);
/* A member that has lost entries gets a new number: its successor begins with an empty disk. */
uint64_t node_successor(const struct node *node);
void node_replace(struct cluster *cluster, uint64_t number);
/* The node may crash here. */
void node_crash_point(struct cluster *cluster, struct node *node);
/* Prints the state of the node if --verbose is given. */
void node_trace(const struct cluster *cluster, const struct node *node, const char *what);
node_fn node_on_tick, node_on_disk_done, node_on_delivery, node_on_stream_end, node_on_request,
    node_on_bytes_arrived, node_on_crash_noticed, node_on_change;

/* update.c; `packet`: whose message it is; `command`: what is proposed */
void node_step(struct cluster *cluster, struct node *node, struct raft_event event,
               const struct packet *packet);
void node_step_with(struct cluster *cluster, struct node *node, struct raft_event event,
                    const struct packet *packet, const struct model_entry *command);
void node_answer_reads(struct cluster *cluster, struct node *node);

/* replication.c */
void node_replicate(struct cluster *cluster, struct node *node);

/* clients.c */
void client_turn(struct cluster *cluster, const struct scheduled *scheduled);
void client_set_turn(struct cluster *cluster, uint32_t number, uint64_t in_ms);
void client_send_answer(struct cluster *cluster, uint32_t client, uint32_t operation,
                        enum operation_outcome outcome, uint64_t value);
void client_answer(struct cluster *cluster, const struct scheduled *scheduled);

/* faults.c */
void fault_one(struct cluster *cluster);
void fault_heal(struct cluster *cluster);
/* A follower wrongly concludes that its leader has crashed. */
void fault_false_alarm(struct cluster *cluster);
void faults_choose_weights(struct cluster *cluster);

/* checks.c */
bool has_on_disk(const struct node *node, uint64_t index, uint64_t term);
/* The others could continue without the node, whichever of the known configurations is in force. */
bool is_replaceable(const struct cluster *cluster, const struct node *node);
void check_leader(struct cluster *cluster, struct node *node);
void check_commit(struct cluster *cluster, struct node *node, uint64_t before);
/* At each tick. */
void check_losses(struct cluster *cluster, const struct node *leader);
void check_disk(struct cluster *cluster, struct node *node);
void check_reach(struct cluster *cluster, struct node *node);
void check_quick_election(struct cluster *cluster, struct node *node);
void check_applied(struct cluster *cluster, const struct node *node);
void check_vote(struct cluster *cluster, const struct node *node, const struct raft_message *asked);
void check_message(struct cluster *cluster, struct node *node, const struct raft_message *message);
