/* An exact copy of a running etcd in the staged data directory (staging.h). It begins as a snapshot,
 * and a conure-storaged process then applies etcd's revision r as index r.
 *
 *   staging_begin, replica_open
 *   replica_apply ...                    the watch of all keys from the snapshot's revision + 1
 *   replica_set_leases, replica_sync     shortly before the fence, so that little is left to do
 *   replica_apply ...                    up to the final revision
 *   replica_set_leases, replica_finish
 *   replica_close, staging_commit
 *
 * The working directory must be the data directory. All functions block, and return 0 or a negative
 * errno with a text. After an error other than that of `ask`, only replica_close may be called. */
#pragma once

#include "common/config/config.h"
#include "common/error.h"
#include "httpd/etcd/codec/messages.h"

struct replica;

struct replica_state {
    int64_t revision, keys;
};

/* Only checks whether the snapshot can be imported, and prints all refusals on stderr. It needs no
 * data directory, and keeps its temporary files next to the snapshot. */
int replica_check(const struct config *config, const char *snapshot,
                  struct replica_state *ret_state, struct error *error);

/* Imports the snapshot, which may be deleted afterwards. Progress and refusals appear on stderr.
 * `config` must outlive the replica. */
int replica_open(struct replica **ret_replica, const struct config *config, const char *snapshot,
                 struct replica_state *ret_state, struct error *error);

/* Passes on the events of a response, which has whole revisions and needs no prev_kv. It does not wait
 * until they are applied, so a later call may be the one that reports a gap, a difference from etcd
 * or an exceeded limit. */
int replica_apply(struct replica *replica, const struct etcd_watch_response *response,
                  struct error *error);
/* The last revision that was passed on. A new watch continues after it. */
int64_t replica_revision(const struct replica *replica);

/* Asks etcd for the grantedTTL of a lease, in seconds; 0 if the lease is gone. */
typedef int replica_ttl_fn(void *context, int64_t id, int64_t *ret_ttl, struct error *error);
/* Reconciles the leases with etcd's list. `ask` is called only for those whose TTL the replica does
 * not know yet, so a call before the fence makes the one after it short. The list may be older or
 * newer than the events, except in the last call. */
int replica_set_leases(struct replica *replica, const struct etcd_lease_leases_response *list,
                       replica_ttl_fn *ask, void *context, struct error *error);

/* Waits until all complete revisions are applied and, unless one is incomplete, on the disk. */
int replica_sync(struct replica *replica, struct error *error);

/* Verifies that the copy has etcd's final revision, number of keys and leases, and completes the staged
 * directory: the node is the only member of a new cluster, which continues after that revision. */
int replica_finish(struct replica *replica, const struct replica_state *expected,
                   struct error *error);

/* Ends the process, and leaves the staged directory as it is. Accepts NULL. */
void replica_close(struct replica *replica);
