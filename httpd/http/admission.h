/* Decides which connections a server keeps.
 *
 * The connections of the node are a pool (pool.h), whose size is that of capacity.h. A connection that it
 * does not admit goes into the reserve. There it may do everything except use keys, so probes, metrics and
 * administration work on a full node. A full reserve drops a connection of the client that has most there.
 *
 * A gRPC channel sends all kinds of RPCs on such a connection. Those for keys are sent away as by
 * PORT_DRAINED, so that it retries them on other nodes. */
#pragma once

#include "httpd/http/overrun.h"
#include "httpd/http/pool.h"
#include "httpd/http/problem.h"

#include <sys/queue.h>

struct connection;

/* Of one connection. */
struct admission_place {
    /* Set by the owner. */
    struct admission *admission;
    struct pool_client *client;
    struct connection *connection; /* only passed to functions */

    bool is_regular, is_in_reserve; /* at most one of them */
    TAILQ_ENTRY(admission_place) link;
};

/* Of one server. The owner initializes it. */
struct admission {
    unsigned regular_max, reserve_max;
    bool is_shared; /* the limit is that of all shared servers of the node together */
    bool (*is_idle)(const struct connection *connection);

    unsigned regular_count, reserve_count;
    TAILQ_HEAD(, admission_place) reserve; /* the oldest one first */
};

/* Makes the connection a regular one, or returns the limit that forbids it. */
enum overrun admission_try(struct admission_place *place);
/* The same regardless of the limits, because another connection was closed for it. */
void admission_grant(struct admission_place *place);
/* Puts it into the reserve. Returns the connection that must be closed for this, which may be the same, or
 * NULL. */
struct connection *admission_reserve(struct admission_place *place);
/* The connection no longer counts. May be repeated. */
void admission_leave(struct admission_place *place);
/* The response for a request that a connection in the reserve may not send. Returns its status. */
int admission_describe(const struct admission *admission, enum overrun limit,
                       struct problem *problem);
