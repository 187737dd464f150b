/* What an administrator does, through the admin sockets of the nodes. */
#pragma once

#include "tests/search/cluster/nodes.h"

/* All nodes must be ready so long after the last fault, also those that join or need a repair: */
#define RECOVERY_US (30 * SECOND + 10 * plan.election_us)

/* Whether the node is ready, and up to date. */
bool operator_finds_ready(struct node *node);
/* Whether a scrub ends without finding damage. */
bool operator_finds_intact(struct node *node);
/* Whether all nodes are voters, and ready. */
bool operator_finds_all_ready(void);
/* Waits for that, and gives each node that was removed an empty disk, so that it joins again. */
bool operator_await_all_ready(uint64_t until_us);
/* All nodes must recover from read errors, and all but so many from damage. */
void operator_await_repairs(unsigned damaged_max);
/* Writes the first keys, and creates the first token if the plan has tokens. */
void operator_set_up(void);
void operator_remove(struct node *node);
void operator_transfer(const struct node *node);
/* With clients and faults stopped, all nodes must reach the state of the ledger, and all leases must end. */
void operator_check_final_state(uint64_t until_us);
