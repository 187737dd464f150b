/* Renewals of leases (proto/raft/renewal.h). Those of one turn share a RENEW, and while all calls are in
 * flight, they accumulate for the next one.
 *
 *   renewals_add --> queue --> RENEW --> on_end
 *                                `--> the deadline is saved --> second queue --> RENEW --> on_end
 *
 * The second queue keeps the other renewals from waiting for the log. Records with a key have two more
 * queues, for RENEW_KEYS. This module also answers BARRIER,
 * so no lease expires while its renewal is here (invariant 23). */
#pragma once

#include "httpd/backend/front_state.h"
#include "proto/raft/renewal.h"

struct renewal;

/* Never called from renewals_add. Besides those of the record, the status may be BUSY, UNAVAILABLE or
 * UNKNOWN, as in rpc.h. */
typedef void renewal_fn(void *context, const struct renewed_record *result);

struct renewal_options {
    struct renew_record record; /* its key is copied */
    renewal_fn *on_end; /* called within front.write_ms_max */
    void *context;
    struct renewal **slot; /* points to the renewal until it ends */
    bool is_repeated;      /* until then, while there is no leader */
};

void renewals_add(struct front *front, const struct renewal_options *options);
/* Those that have not ended, also of clients that have left. */
unsigned renewals_count(const struct renewals *renewals);
/* The client has left: `on_end` will not be called, and the slot is cleared. The lease is renewed
 * nevertheless. `renewal` may be NULL. */
void renewal_leave(struct renewal *renewal);
/* Ends the renewal now, as if its time were over. */
void renewal_expire(struct renewal *renewal);

struct renewals *renewals_new(struct front *front);
void renewals_free(struct renewals *renewals);
void renewals_on_barrier(struct renewals *renewals, uint64_t number);
/* Sends the renewals that wait, and answers the barrier. */
void renewals_at_turn_end(struct renewals *renewals);
