/* Why a write with a lease was refused. storaged has the same status for a lease that does not exist and
 * for one that has no space for further keys, but clients of etcd get different errors. So the leases are
 * asked for before the answer. */
#pragma once

#include "httpd/etcd/rpc/call.h"

/* It must exist as long as the call. */
struct lease_error {
    struct call *call;
    const int64_t
        *leases; /* of the puts, in the order in which storaged has checked them; 0: none */
    size_t count;
    size_t asked; /* how many of them; for lease_error.c */
};

/* To be called with the status NO_LEASE: nothing was written. */
void lease_error_answer(struct lease_error *error);
