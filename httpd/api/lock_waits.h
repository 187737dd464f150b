/* Clients that wait for a lock. proto/commands/lock.h explains locks.
 *
 *   WAITING --LEASE_RENEW: it owns the lock--> the client gets the fence number
 *      |   \--LEASE_RENEW: there is no such lease--> 410
 *      |
 *      +--its time is over, or it has disconnected--> LEAVING --LEASE_END--> the lease is gone
 *
 * Only the leader knows whether a lease still exists. So a client gets the lock only when the leader
 * has just renewed the lease, and then has the lock for its full time. httpd renews after each third
 * of the time, and when storaged answers the LOCK_WAIT that all clients share. raftd passes LEASE on
 * to the leader, so a new leader does not interrupt the waiting.
 *
 * A client with an Idempotency-Key can return through any node, and continues with the same lease.
 * If it disconnects, its lease therefore remains until it expires, or until it gets the lock and
 * nobody renews it (storaged/store/locks.h). When its time is over, LEASE_LEAVE first tells whether it
 * has just got the lock. Owner: httpd. */
#pragma once

#include "httpd/backend/front_state.h"
#include "httpd/http/request.h"

struct lock_waits;
struct lock_wait;

struct lock_waits *lock_waits_new(struct front *front);
void lock_waits_free(struct lock_waits *waits);
void lock_waits_at_turn_end(struct lock_waits *waits);
/* The node is shutting down, or sends its clients away: nobody waits any more. */
void lock_waits_drain(struct lock_waits *waits);

struct lock_wait_options {
    uint64_t lease, ttl_ms;
    uint64_t index; /* of the entry that has created the lease */
    uint64_t
        wait_ms; /* 0: the lease was the owner, and the leader only confirms that it still is */
    bool is_repeated; /* the request was sent before, so the lease may be the owner by now */
};
/* Waits until the request can be answered. Its data is a struct lease_data (leases.h). */
void lock_waits_add(struct request *request, const struct lock_wait_options *options);
/* The request has ended without an answer. */
void lock_waits_abandon(struct lock_wait *wait);

/* The client owns the lock. */
void lock_answer_owner(struct request *request, uint64_t lease, uint64_t fence);
