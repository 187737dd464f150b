/* Reads of httpd (READ_INDEX) that wait for their index. Each has a number that is never used
 * again, so a late answer cannot reach the wrong call. */
#pragma once

#include "common/bus/bus.h"
#include "proto/raft/propose.h"
#include "raftd/consensus/consensus.h"

struct reads;

struct reads *reads_new(struct consensus *consensus);
void reads_free(struct reads *reads);
/* `forwarder` and `term`: as for consensus_read. */
void reads_add(struct reads *reads, const struct bus_route *route, const struct leader_hint *hint,
               uint64_t forwarder, uint64_t term);
/* Refuses the call with UNAVAILABLE, because this node must not answer. */
void reads_refuse(const struct bus_route *route);
/* This node is not the leader any more: removes and returns one waiting call. Returns false if
 * there is none. */
bool reads_remove(struct reads *reads, struct bus_route *ret_route);
void reads_on_index(struct reads *reads, uint64_t read, uint64_t index);
