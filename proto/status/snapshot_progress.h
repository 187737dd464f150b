/* How far the leader's current snapshot is. Only the leader counts (raftd/replication/snapshot_out.h).
 * It tells the members in SNAPSHOT_PROGRESS, so the status of every node has the same figures.
 *
 * The size of a snapshot is unknown until it has been read, but the number of its keys is exact. So
 * the percentage is that of the keys, and the bytes have no total. */
#pragma once

#include "common/limits.h"
#include "proto/format.h"

/* Then a transfer counts as stalled. A chunk of the usual size needs so long at 0.2 Mbit/s. */
#define SNAPSHOT_STALL_MS 10000u

enum snapshot_phase {
    SNAPSHOT_NONE = 0,
    SNAPSHOT_KEYS = 1,
    SNAPSHOT_HISTORY = 2,    /* and the system records */
    SNAPSHOT_INSTALLING = 3, /* the member verifies and syncs the file */
};

/* All zeros if no snapshot is under way. */
struct snapshot_progress {
    uint8_t phase;                             /* enum snapshot_phase */
    char node_id[LIMIT_NODE_ID_BYTES_MAX + 1]; /* of the receiver */
    uint64_t bytes, keys;                      /* that it has accepted */
    uint64_t keys_total;
    uint64_t elapsed_ms;
    uint64_t idle_ms; /* since it has accepted a chunk */
};
MESSAGE_FORMAT(snapshot_progress, snapshot_progress)

/* The rows of a format for such a struct. `path` is empty, or the name of a member with a dot. */
#define SNAPSHOT_PROGRESS_ROWS(type, path)                                                         \
    MEMBER_UP_TO(type, path phase, SNAPSHOT_INSTALLING), MEMBER(type, path node_id),               \
        MEMBER(type, path bytes), MEMBER(type, path keys), MEMBER(type, path keys_total),          \
        MEMBER(type, path elapsed_ms), MEMBER(type, path idle_ms)

static inline bool snapshot_progress_is_stalled(const struct snapshot_progress *progress)
{
    return progress->phase != SNAPSHOT_INSTALLING && progress->idle_ms >= SNAPSHOT_STALL_MS;
}

/* For example "40% of the keys, 80.0 MiB in 12s". */
struct snapshot_text {
    char text[160];
};
struct snapshot_text snapshot_progress_text(const struct snapshot_progress *progress);
