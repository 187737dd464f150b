/* Sends the followers the entries that they need (raft_next_send), as fast as their connections
 * allow.
 *
 * A follower applies an entry when it learns that it is committed. This is part of the next APPEND.
 * If no entry follows within REPLICATE_COMMIT_MS, an APPEND without entries is sent. So a client
 * that sends one write after the other causes half as many messages. */
#pragma once

#include "raftd/consensus/consensus.h"
#include "raftd/peers/peers.h"
#include "raftd/replication/snapshot_out.h"

#define REPLICATE_COMMIT_MS 1u

struct replicate_options {
    struct loop *loop;
    struct consensus *consensus;
    struct peers *peers;
    struct snapshot_out *snapshots;
};

struct replicate;

struct replicate *replicate_new(const struct replicate_options *options);
void replicate_free(struct replicate *replicate);
/* A follower waits for the commit index, so it must be sent in this turn. */
void replicate_hurry(struct replicate *replicate);
/* Call at turn end. Returns 0 or a negative errno with which the process must exit. */
int replicate_flush(struct replicate *replicate);
