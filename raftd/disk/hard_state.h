/* What raftd must never forget, in raft/hard_state: which node this is, its term and vote, how far
 * the log was compacted, and whether the store is being replaced.
 *
 * The file has the header of state_file.h, with the magic "CONRHARD". A text or blob is its length
 * (4 bytes) followed by its bytes, so the fields after the first text have no fixed offset.
 *
 * OFFSET SIZE FIELD
 * 16     16   cluster id; zeros if the node belongs to no cluster
 * 32     8    member number
 * 40     -    node id (text)
 * -      8    term
 * -      8    vote: the number of the member that has the vote in this term; 0: nobody
 * -      8    compacted index: entries up to this one may be missing from the log; 0: none
 * -      8    term of that entry
 * -      8    index of the configuration that follows; 0: there is none
 * -      -    configuration as of the compacted index (blob, membership.h)
 * -      1    1 if the store is being replaced, else 0; the fields below exist only if it is 1
 * -      16   cluster id after the replacement
 * -      8    index of the snapshot; 0: the store is emptied
 * -      8    term of that entry
 * -      -    configuration in the snapshot (blob, membership.h)
 *
 * raftd replaces store and log when a leader sends a snapshot, or when the node leaves its own
 * cluster for that of a leader. It writes the replacement here before storaged replaces the store,
 * and removes it after the log has been replaced. After a crash in between, the index and term of
 * the store show which of the two states it is in. */
#pragma once

#include "common/error.h"
#include "raftd/disk/identity.h"
#include "raftd/disk/membership.h"

struct install {
    bool is_pending;
    uint8_t cluster_id[16];
    uint64_t index, term;
    struct membership membership;
};

struct hard_state {
    struct identity identity;
    struct raft_hard_state raft;
    uint64_t compacted_index, compacted_term; /* the last entry that may be missing from the log */
    struct membership membership;             /* as of the compacted index */
    struct install install;
};

/* Durable when it returns 0, even on a full disk, because space is reserved for it. A negative
 * errno must end the process (invariant 7). */
int hard_state_save(const struct hard_state *state);
/* Returns 0; -ENOENT if there is no file; -EPROTO if it belongs to another node; or another
 * negative errno. All except -ENOENT come with an error text. */
int hard_state_load(struct hard_state *ret_state, const char *node_id, struct error *error);
/* The same for any node in another data directory. -EPROTO: the file has another format. */
int hard_state_peek(struct hard_state *ret_state, const char *data_dir);
/* As state_file_verify. May run in any thread, also during a save. */
int hard_state_verify(struct error *error);
