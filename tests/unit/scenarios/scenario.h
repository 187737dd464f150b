/* A cluster of real Raft cores that is controlled step by step. Messages wait until a command
 * delivers or drops them, time passes only with a command, and a slow disk writes only with a
 * command. Each step is written to the output (script.h). */
#pragma once

#include "tests/search/sim/model.h"

#include <stdio.h>

#define SCENARIO_NODES_MAX 9u /* they have the numbers 1 to 9 */
#define SCENARIO_PACKETS_MAX 512u
#define SCENARIO_LABELS_MAX 256u
#define SCENARIO_LABEL_BYTES 16u
#define SCENARIO_ENTRIES_MAX 16u /* of an APPEND */

struct packet {
    struct raft_message message;
    struct model_entry entries[SCENARIO_ENTRIES_MAX];
    struct model_store store; /* of a SNAPSHOT */
};

struct node {
    uint64_t number;
    bool is_running;
    bool disk_is_slow; /* otherwise appended entries are durable at once */
    uint64_t save_ms;  /* reported for each save of the hard state */
    uint64_t chance;   /* the random number in each of its events */

    /* On disk. */
    struct raft_hard_state hard_state;
    struct model_log disk;
    struct model_store checkpoint;

    /* In memory. */
    struct raft raft;
    struct model_log log;
    struct model_store store;
    bool stream_is_open[SCENARIO_NODES_MAX + 1]; /* of a snapshot, to this member */
    uint64_t stream_index[SCENARIO_NODES_MAX + 1];
};

struct scenario {
    struct node nodes[SCENARIO_NODES_MAX + 1];    /* by number; 0 is not used */
    struct packet *packets[SCENARIO_PACKETS_MAX]; /* in the order of sending; owned */
    uint32_t packets_count;
    /* Messages from the first to the second are lost. */
    bool is_partitioned[SCENARIO_NODES_MAX + 1][SCENARIO_NODES_MAX + 1];
    bool loses_entries[SCENARIO_NODES_MAX + 1]; /* messages from this node with entries are lost */
    uint32_t entries_max;                       /* of an APPEND */
    char labels[SCENARIO_LABELS_MAX][SCENARIO_LABEL_BYTES]; /* the names of commands and reads */
    uint32_t labels_count;
    struct raft_configuration *configurations[SCENARIO_LABELS_MAX]; /* of entries; owned */
    uint32_t configurations_count;
    struct raft_update update; /* of the last step */
    FILE *out;                 /* NULL: no output */
};

void scenario_init(struct scenario *scenario);
void scenario_free(struct scenario *scenario);

/* The number of a label, which is added if it is new. 0: there are too many labels. */
uint64_t scenario_label(struct scenario *scenario, const char *text);
const struct raft_configuration *scenario_keep(struct scenario *scenario,
                                               const struct raft_configuration *one);

/* Starts a node with the state on its disk. */
void scenario_start(struct scenario *scenario, struct node *node);
/* The node loses everything that is not on its disk. */
void scenario_crash(struct scenario *scenario, struct node *node);

/* Steps the core. `packet` contains the message of the event, or is NULL. `label` is that of the
 * first proposed command. Afterwards, a leader sends entries to its members. */
void scenario_step(struct scenario *scenario, struct node *node, struct raft_event event,
                   const struct packet *packet, uint64_t label);
/* Makes the entries up to `index` durable. */
void scenario_persist(struct scenario *scenario, struct node *node, uint64_t index);
/* Delivers the packet at this position, and removes it unless `keep`. */
void scenario_deliver(struct scenario *scenario, uint32_t position, bool keep);
void scenario_drop(struct scenario *scenario, uint32_t position);
/* Makes the store durable, and compacts the log up to `index`. */
void scenario_compact(struct scenario *scenario, struct node *node, uint64_t index);
/* The transfer of a snapshot to `member` has ended. */
void scenario_end_stream(struct scenario *scenario, struct node *node, uint64_t member, bool ok);
