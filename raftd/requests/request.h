/* The record of a request, and what a handler can tell the router (router.h) about it. */
#pragma once

#include "common/bus/bus.h"

#include <sys/queue.h>

/* A handler returns 0 if it has replied or will reply, -EPROTO if the body is invalid, or this:
 * nothing was done, and the request is to be routed again after a moment. */
#define REQUEST_RETRY 1

struct request {
    struct bus_route route;
    uint16_t type;
    struct wire_reader body;
    uint64_t forwarder, term; /* the member that has forwarded it, and its term then; or 0 */
    const uint8_t *verdicts;  /* of the quota, one for each command; NULL: it was not checked */

    /* Only the router uses the rest. */
    struct router *router;
    TAILQ_ENTRY(request) link;
    struct buffer message; /* a FORWARD that contains `body`; empty: the record is on the stack */
    uint64_t arrived_us;
    uint64_t retry_ms;   /* held: it is not routed again before */
    uint64_t leader;     /* forwarded: to this member */
    uint64_t entry_term; /* forwarded: of the entries that it creates */
    bool is_superseded;  /* forwarded: a copy is retried, so only a success is passed on */
};
TAILQ_HEAD(request_queue, request);

/* Moves the record to the heap unless it is there, and copies its body into a FORWARD of `term`. */
struct request *request_keep(struct request *request, uint64_t term);
/* Does nothing with a record on the stack. */
void request_free(struct request *request);
/* REQUEST_RETRY for a request that a handler had accepted. The router empties the queue at turn
 * end. */
void request_return(struct request_queue *returned, struct request request);
