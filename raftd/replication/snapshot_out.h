/* Sends a snapshot to a member that needs entries which the leader's log does not contain any more.
 *
 * There is one transfer at a time. raftd reads the snapshot from a read view of its storaged in
 * chunks, and sends each chunk to the member's raftd, which passes it to its storaged. Several
 * chunks are in flight at once.
 *
 *   1. open a read view in storaged
 *   2. ask the member whether it accepts the snapshot
 *   3. send the chunks
 *   4. the member verifies the snapshot and makes it durable
 *
 * Every error ends the transfer, also a member that is too slow. Then the core requests a new one,
 * which begins after SNAPSHOT_OUT_PAUSE_MS. Meanwhile, another member can get its snapshot. */
#pragma once

#include "raftd/peers/peers.h"
#include "raftd/replication/feed.h"

/* At most so many chunks are in flight. No chunk is read while so many bytes are in flight, so that
 * a chunk with a large value is sent alone and does not share its time limit with others. */
#define SNAPSHOT_OUT_WINDOW 4u
#define SNAPSHOT_OUT_WINDOW_BYTES (1u << 20)
#define SNAPSHOT_OUT_CHUNK_MS_MAX 20000u /* the time that a member has for one chunk */
#define SNAPSHOT_OUT_END_MS_MAX 120000u  /* the time to sync the whole snapshot */
#define SNAPSHOT_OUT_MS_MAX 900000u      /* a slow member may keep the read view open for so long */
#define SNAPSHOT_OUT_PAUSE_MS 1000u
#define SNAPSHOT_OUT_KEEP_MS 5000u /* the log keeps the entries after a snapshot for so long */

struct snapshot_out;

struct snapshot_out_options {
    struct loop *loop;
    struct feed *feed;
    struct peers *peers;
    struct consensus *consensus;
};

struct snapshot_out *snapshot_out_new(const struct snapshot_out_options *options);
void snapshot_out_free(struct snapshot_out *out);
/* Begins to send a snapshot to this member, unless one is being sent already. */
void snapshot_out_begin(struct snapshot_out *out, uint64_t member);
bool snapshot_out_is_sending(const struct snapshot_out *out, uint64_t member);
/* This node is not the leader any more. */
void snapshot_out_stop_all(struct snapshot_out *out);
/* The log must keep the entries after this index (consensus_keep_after). */
uint64_t snapshot_out_keep_after(const struct snapshot_out *out);
