/* Turns what etcd reports into the requests that keep a copy equal to it (copy.h). All copies get the
 * same ones.
 *
 *   replica_new
 *   replica_apply ...                    the watch of all keys from the snapshot's revision + 1
 *   replica_set_leases, replica_sync     shortly before the fence, so that little is left to do
 *   replica_apply ...                    up to the final revision
 *   replica_set_leases, replica_finish
 *
 * All functions block, and return 0 or a negative errno with a text. After an error other than that of
 * `ask`, only replica_free may be called. */
#pragma once

#include "common/buffer.h"
#include "common/error.h"
#include "httpd/etcd/codec/messages.h"

struct replica;

struct replica_state {
    int64_t revision, keys;
};

enum replica_delivery {
    REPLICA_PASS,   /* there is no reply */
    REPLICA_CALL,   /* the last request has one */
    REPLICA_FINISH, /* the same, and FOLLOW_FINISH is the only request */
};
/* `requests` are those of proto/contracts/follow_pipe.h. `ret_reply` is replaced by the data of the reply. */
typedef int replica_deliver_fn(void *context, enum replica_delivery delivery, struct bytes requests,
                               struct buffer *ret_reply, struct error *error);

/* `revision` is that of the snapshot. */
struct replica *replica_new(int64_t revision, replica_deliver_fn *fn, void *context);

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
 * directory: the node is a founder of a new cluster, which continues after that revision. */
int replica_finish(struct replica *replica, const struct replica_state *expected,
                   struct error *error);

/* Accepts NULL. */
void replica_free(struct replica *replica);
