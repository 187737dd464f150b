/* What an administrator does, through the admin sockets of the nodes. */
#pragma once

#include "tests/search/cluster/nodes.h"

/* Whether all nodes are voters, and ready. */
bool operator_finds_all_ready(void);
/* Waits for that, and gives each node that was removed an empty disk, so that it joins again. */
bool operator_await_all_ready(uint64_t until_us);
/* Writes the first keys, and creates the first token if the plan has tokens. */
void operator_set_up(void);
void operator_remove(struct node *node);
void operator_transfer(const struct node *node);
/* With clients and faults stopped, all nodes must reach the state of the ledger, and all leases must end. */
void operator_check_final_state(uint64_t until_us);
