/* Sends a snapshot to a member that needs entries which the leader's log does not contain any more, or that
 * is damaged (repair.h).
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
 * Every error ends the transfer, also a chunk that takes too long; the whole has no time limit. Then
 * the core requests a new one, which begins after SNAPSHOT_OUT_PAUSE_MS. Meanwhile, another member can
 * get its snapshot. After a damaged page, none begins until this node has stopped leading.
 *
 * The log keeps the entries after the snapshot until the member has caught up. Otherwise, a member of
 * a large and busy cluster would need one snapshot after the other. */
#pragma once

#include "common/timeouts.h"
#include "raftd/peers/peers.h"
#include "raftd/replication/feed.h"
#include "raftd/replication/snapshot_in.h"

/* The window is the number of chunks that may be in flight. It grows while the member accepts them
 * within twice its shortest response time, so that distance does not limit the rate. It shrinks if
 * they queue for a slow link or disk, where more would only delay heartbeats and miss time limits. */
#define SNAPSHOT_OUT_WINDOW_MIN 4u
#define SNAPSHOT_OUT_WINDOW_MAX 32u /* below INSTALL_STEPS_MAX of the receiver's storaged */
/* The window also holds only so many bytes for each chunk, so that nothing follows a chunk with a
 * large value and shares its time limit. */
#define SNAPSHOT_OUT_CHUNK_BYTES (256u << 10)
/* The time for one chunk, as in the receiver's storaged. The smallest window needs 0.2 Mbit/s for this,
 * and the largest value 2.3. The connection to a member that has failed ends by itself (peers/link.c). */
#define SNAPSHOT_OUT_CHUNK_MS_MAX 60000u
#define SNAPSHOT_OUT_END_MS_MAX SNAPSHOT_IN_END_MS_MAX
#define SNAPSHOT_OUT_IDLE_MS_MAX 900000u /* storaged ends a view that is not read for so long */
#define SNAPSHOT_OUT_PAUSE_MS 1000u
/* The log waits so long for a receiver that takes no entries. */
#define SNAPSHOT_OUT_KEEP_MS(election_ms) timeouts_with_stall_ms(election_ms, 20000u)
#define SNAPSHOT_OUT_KEEP_BYTES_MAX (8ull << 30) /* then the log has 512 open files */

struct snapshot_out;

struct snapshot_out_options {
    struct loop *loop;
    struct feed *feed;
    struct peers *peers;
    struct consensus *consensus;
    const uint32_t *conditions; /* of this node */
};

struct snapshot_out *snapshot_out_new(const struct snapshot_out_options *options);
void snapshot_out_free(struct snapshot_out *out);
/* Begins to send a snapshot to this member, unless one is being sent already. */
void snapshot_out_begin(struct snapshot_out *out, uint64_t member);
/* The same for a member that has asked for it. That one takes entries meanwhile, so the next function
 * returns false for it. */
void snapshot_out_begin_wanted(struct snapshot_out *out, uint64_t member);
bool snapshot_out_is_sending(const struct snapshot_out *out, uint64_t member);
/* The member that gets a snapshot now, for either reason; 0: none. */
uint64_t snapshot_out_receiver(const struct snapshot_out *out);
/* Zeros until a member has accepted the beginning of a snapshot, and after its end. */
struct snapshot_progress snapshot_out_progress(const struct snapshot_out *out);
/* This node is not the leader any more, or must not pass on its data. */
void snapshot_out_stop_all(struct snapshot_out *out, const char *reason);
/* The arguments of consensus_keep_after. Call the first in each turn: it notes the members' progress. */
uint64_t snapshot_out_keep_after(struct snapshot_out *out);
uint64_t snapshot_out_keep_bytes(const struct snapshot_out *out);
