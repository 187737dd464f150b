/* Answers LOCK_WAIT (proto/commands/lock.h): tells a front end when a waiting client gets its lock. Owner:
 * storaged. */
#pragma once

#include "common/bus/bus.h"
#include "storaged/store/store.h"

struct lock_waits;

struct lock_waits *lock_waits_new(struct store *store);
void lock_waits_free(struct lock_waits *waits);
/* Returns 0 or -EPROTO. */
int lock_waits_on_request(struct lock_waits *waits, struct bus_request *request);
/* The client has disconnected. */
void lock_waits_on_gone(struct lock_waits *waits, uint64_t link);
/* Call this after entries were applied or the store was replaced. */
void lock_waits_on_applied(struct lock_waits *waits);
