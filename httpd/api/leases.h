/* The paths /leases and /leases/ID. Creating and deleting a lease are writes (writes.h). To show
 * one, httpd asks raftd with LEASE (proto/commands/lease.h). Renewals are sent in batches (renewals.h).
 *
 * Invariant 8: a renewal that was sent and not answered is reported as unknown (504). */
#pragma once

#include "httpd/backend/front_state.h"
#include "httpd/backend/writes/writes.h"
#include "httpd/http/request.h"
#include "proto/commands/command.h"
#include "proto/commands/lease.h"

/* The data of a request for a lease, or for a lock (locks.h). */
struct lease_data {
    struct write write; /* to create or delete it */
    struct key_lease lease;
    const uint8_t *lock;     /* its name, in the target of the request */
    size_t lock_bytes;       /* 0: the request is for a lease */
    struct lock_wait *wait;  /* for the lock (lock_waits.h); NULL: the client does not wait now */
    struct renewal *renewal; /* that is under way, or NULL */
};

int leases_prepare_new(struct request *request, struct problem *problem);
/* For all requests with an id. */
int leases_prepare_id(struct request *request, struct problem *problem);
/* Renews or shows a lease. */
void leases_serve_use(struct request *request);
