/* Locks as part of the replicated state (proto/commands/lock.h). A lock exists while its queue has a lease.
 * Owner: storaged.
 *
 * System records (leases.h has those of leases):
 *
 *   'Q' u8 length of the name, name, id -> client           a lease in the queue of a lock
 *   'W' id                              -> u64 fence, name  the lock of a lease; fence 0: it waits
 *   'J' name                            -> nothing          revision: the id that has joined last
 *
 * The client is the text that names it, or nothing. Ids increase within a queue, so the order of the
 * records 'Q' is the order in which the clients have asked. The first id is random, and each further one
 * is a random step above that in 'J', so the id of a client that has left is not used again. Ids that
 * are derived from indexes (proto/commands/lease.h) increase by themselves, and need no 'J'. */
#pragma once

#include "proto/commands/lock.h"
#include "storaged/store/context.h"
#include "storaged/store/store.h"

/* When a lease gets the lock after waiting for it, the node of its client renews it at once, and then
 * answers the client. If nobody does so in this time, the client has left or its node has failed, and
 * the next one gets the lock. This takes one or two round trips. It cannot depend on a setting, because
 * all members must store the same time. */
#define LOCK_CLAIM_MS_MAX 2000u
/* Larger steps would make it less likely that a queue repeats an id after a rollback, but reach
 * LEASE_SEEDED_ID_MAX sooner. That takes over 200 million clients during which the lock is never free.
 * Nobody can then wait for it until the queue is empty. */
#define LOCK_ID_STEP_MAX (1u << 22)

/* Functions return 0 or -EBADMSG, unless they say more. */

/* The entry `index` has deleted the lease. If it owned a lock, the next one in the queue does
 * now. */
int locks_on_lease_deleted(struct store *store, uint64_t lease, uint64_t index);

/* STORE_NOT_FOUND: the lease is in no queue. *ret_fence is 0 while it waits. */
int locks_fence(struct store *store, uint64_t lease, uint64_t *ret_fence);
/* The first lease in the queue whose id is at least `from`. STORE_NOT_FOUND: there is none. */
int locks_next(struct store *store, struct bytes name, uint64_t from, uint64_t *ret_lease);

/* The text that names the client of this lease, valid until the next change. Empty: there is none. */
int locks_client(struct store *store, struct bytes name, uint64_t lease, struct bytes *ret_client);

struct lock_name {
    uint8_t bytes[LIMIT_LOCK_NAME_BYTES_MAX];
    size_t length; /* 0: before the first lock */
};
/* Replaces the name by the next one that begins with `prefix`, in the order of the records.
 * STORE_NOT_FOUND: there is none. */
int locks_next_name(struct store *store, struct bytes prefix, struct lock_name *name);
