/* Checks that no automatic change of the members leaves the cluster less able to keep its quorum than doing nothing.
 *
 * While a voter is down, the new configuration must have a quorum after each set of further failures after which the
 * old one has a quorum. While none is down, it must survive as many failures. A voter leaves only while a learner runs. */
#pragma once

#include "raftd/core/raft.h"

struct node;

/* Whether the leader makes all changes by itself. Only then are they checked. */
extern bool margins_are_checked;
/* A channel that is woken when a leader proposes a configuration. */
extern const char members_proposed;

/* The node has been down for so long that a leader can know it, or it is back. */
void margins_note_down(const struct node *node, bool is_down);
/* The node runs, but its former member is gone. */
void margins_note_new_disk(const struct node *node);
/* These two are for the witness in raftd. */
void margins_note_number(uint64_t number);
void margins_check(const struct raft_configuration *before, const struct raft_configuration *after);
