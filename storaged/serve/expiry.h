/* Serves the leader's calls about leases, and reports which leases have expired and which stored
 * results (once.h) are old. The first call of a leadership loads the times of all leases
 * (lease_times.h).
 *
 * When a lease is due, raftd first passes a barrier (proto/raft/renewal.h). If the lease is still due
 * then, it is reported to raftd, which proposes its REVOKE. From then on it cannot be renewed, even if
 * the REVOKE is still on its way.
 *
 * Stored results: every minute, the applied index is noted. Results of entries up to the index that
 * was noted EXPIRY_RESULT_MINUTES ago are old, and raftd proposes FORGET until there are none. A
 * new leadership begins without notes. So results may be stored for longer, but never for a shorter
 * time. Owner: storaged. */
#pragma once

#include "common/bus/bus.h"
#include "storaged/serve/lease_times.h"
#include "storaged/serve/wait_queue.h"
#include "storaged/store/store.h"

/* Clients may repeat a command for ten minutes, and the last repetition takes some time. */
#define EXPIRY_RESULT_MINUTES 11u

struct expiry;

/* `step_ms`: as for lease_times_new. */
struct expiry *expiry_new(struct loop *loop, struct store *store, struct wait_queue *wait_queue,
                          uint64_t step_ms);
void expiry_free(struct expiry *expiry);
/* Another store has replaced the one that is known. */
void expiry_reset(struct expiry *expiry);
/* Answer LEASE_POLL, LEASE_USE (proto/commands/lease.h) and LEASE_LIST_USE. Return 0 or -EPROTO. */
int expiry_on_poll(struct expiry *expiry, struct bus_request *request);
int expiry_on_use(struct expiry *expiry, struct bus_request *request);
int expiry_on_list(struct expiry *expiry, struct bus_request *request);
/* The same for RENEW_USE, RENEW_KEYS_USE and LEASE_DUE (proto/raft/renewal.h). */
int expiry_on_renew(struct expiry *expiry, struct bus_request *request);
int expiry_on_due(struct expiry *expiry, struct bus_request *request);
/* Notes the applied index. Called by a timer every minute, and by tests. */
void expiry_on_minute(void *expiry);
