/* Sends the followers the entries that they need (raft_next_send), as fast as their connections
 * allow.
 *
 * A follower applies an entry when it learns that it is committed. This is part of the next APPEND.
 * If no entry follows within REPLICATE_COMMIT_MS, an APPEND without entries is sent. So a client
 * that sends one write after the other causes half as many messages.
 *
 * Copying, checking and encrypting a large entry takes tens of milliseconds for each follower, and
 * many times as long on a busy machine. So it gets a turn of the event loop for each of them, and
 * heartbeats are sent in between. */
#pragma once

#include "raftd/consensus/consensus.h"
#include "raftd/peers/peers.h"
#include "raftd/replication/snapshot_out.h"

#define REPLICATE_COMMIT_MS 1u
/* A message of this size is the last of its turn. Its receiver then has to wait, so the next one is served. */
#define REPLICATE_LARGE_BYTES LIMIT_PEER_UNSENT_BYTES_MAX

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
/* The log has got a batch of this size in this turn. If it is large, it is sent in the next ones. */
void replicate_on_appended(struct replicate *replicate, size_t bytes);
/* Call at turn end. Returns 0 or a negative errno with which the process must exit. */
int replicate_flush(struct replicate *replicate);
