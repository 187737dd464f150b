/* Keeps the copies up to date with a watch of all keys, and with what no watch shows: leases and
 * users. Results are those of source.h. After SOURCE_LOST, call follower_disconnect, and the same
 * function again; after SOURCE_AHEAD, follower_load. */
#pragma once

#include "deploy/admin/migration/move/crew.h"
#include "deploy/admin/migration/move/replica.h"
#include "deploy/admin/migration/move/source.h"

struct follower {
    struct crew *crew;
    struct source *source;
    bool is_fenced; /* set by the caller: etcd no longer changes */
    struct replica *replica;
    struct source_users users; /* read before the snapshot */
    struct etcd_stream *watch;
    struct replica_state etcd; /* the last count of etcd's keys */
    /* The keys that later revisions have added. */
    int64_t added;
    int64_t shown_revision;
    uint64_t shown_ms;
};

/* Replaces the copies with a new snapshot. */
int follower_load(struct follower *follower, struct error *error);

/* Applies one response, or returns -EAGAIN after `wait_ms`. */
int follower_receive(struct follower *follower, unsigned wait_ms, struct error *error);
int follower_reach(struct follower *follower, int64_t revision, struct error *error);
/* Reaches the revision that etcd has at the call. */
int follower_catch_up(struct follower *follower, struct error *error);

int follower_count_keys(struct follower *follower, struct error *error);
int follower_reconcile_leases(struct follower *follower, struct error *error);
int follower_compare_users(struct follower *follower, struct error *error);
/* Verifies and completes the copies. The keys must have been counted. */
int follower_finish(struct follower *follower, struct replica_state *ret_state,
                    struct error *error);

void follower_disconnect(struct follower *follower);
void follower_close(struct follower *follower);
