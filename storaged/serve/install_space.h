/* What follows if the keys of a snapshot do not fit the disk beside the old store. Owner: storaged.
 *
 * The old store deletes its history and shrinks. It keeps its keys, because the leader may fail
 * before the snapshot is complete. The size of a snapshot is unknown until it has arrived, so the
 * next one is accepted only if the disk has more free space than at any failed attempt. Keys may
 * also have been deleted, or a quota raised; this is tried after a pause that grows. */
#pragma once

#include "proto/raft/snapshot.h"
#include "storaged/store/store.h"

#define INSTALL_SPACE_PAUSE_MS_MIN 60000u
#define INSTALL_SPACE_PAUSE_MS_MAX 3600000u
/* Free space that has grown by less than this fraction does not end the pause. */
#define INSTALL_SPACE_GROWTH_SHARE 32u

/* Begins with zeros. */
struct install_space {
    uint64_t free_bytes; /* the most that was not enough */
    uint64_t pause_ms, retry_ms;
    bool is_reported;
};

/* A snapshot did not fit, and its file has been removed. */
void install_space_on_full(struct install_space *space, struct store *store, uint64_t now_ms);
/* Whether another snapshot may begin: OK, or NO_SPACE with a reason. */
struct install_reply install_space_check(struct install_space *space, struct store *store,
                                         uint64_t now_ms);
