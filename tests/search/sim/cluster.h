/* Simulates clusters of real Raft cores in virtual time, with faults of the network, the disks and
 * the nodes, and checks the rules after every step. A seed always leads to the same run. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

struct cluster_result {
    uint64_t events;
    uint64_t trace; /* hash of everything that happened */
    uint64_t commits, reads, elections, crashes, snapshots, changes, transfers;
    uint64_t restores, replacements; /* disks restored from older copies, and members replaced */
    char violation[256];             /* "": none */
};

struct cluster_options {
    uint64_t events_min; /* then all faults end, and the cluster must recover */
    bool is_verbose;
};

void cluster_run(uint64_t seed, const struct cluster_options *options, struct cluster_result *ret);
