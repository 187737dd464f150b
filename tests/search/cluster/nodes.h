/* The nodes of the cluster. A task does the work of each one's conure-launch, and checks its exit codes and log. */
#pragma once

#include "tests/search/cluster/excuses.h"
#include "tests/search/cluster/machine/process.h"

struct node {
    unsigned number;
    char id[16];
    struct machine *machine;
    unsigned stops, power_cuts; /* while there are any, no daemon is started */
    unsigned excuses;           /* excuses.h */
    /* The newest revision that it has shown a client. Invariants 20 and 21 end with an epoch. */
    uint64_t shown_revision;
    unsigned epoch;
    bool is_full, reports_full; /* its disk; raftd learns of new space later */
};

extern struct node nodes[NODES_MAX];
extern struct node *latest_leader; /* by the log */
extern uint64_t newest_term;       /* in which a node has been a candidate or the leader */
/* A channel that is woken when a daemon logs an event, which is a good moment for a fault. */
extern const char logged_event;

void nodes_start(const char *folder);
struct node *random_node(void);
void node_begin_epoch(struct node *node);

/* A planned restart: the front ends are told of it, and the next process starts without a delay. */
void node_restart_daemon(struct process *process);
/* Stops the daemons in order. False: that has not ended in time. Decrement `stops` to start them again. */
bool node_stop(struct node *node, uint64_t until_us);
/* Waits for a step of its disk (struct trap). False: the time is over. */
bool node_await_step(struct node *node, const char *pattern, uint64_t until_us);
void node_cut_power(struct node *node);
void node_restore_power(struct node *node);
/* Reboots it with an empty data directory. */
void node_replace_disk(struct node *node);
