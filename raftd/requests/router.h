/* Decides where each request of a front end is served, and is the only module that retries one.
 * raftd/README.md lists the rules.
 *
 *   held <-----> forwarded   sent to the leader's raftd, whose reply is passed on
 *     ^--------> local       passed to its handler
 *
 * A request begins in any of these states. It is only copied when it is held or forwarded.
 *
 * After the process of a leader has ended, the next one is elected within about 100 ms. If requests
 * were refused meanwhile, many clients would wait for a whole second before they try again. If they
 * were sent to the old leader, they could hang there. So they are held. */
#pragma once

#include "common/limits.h"
#include "raftd/requests/writes.h"

#define ROUTER_POLL_MS 10u /* from one check whether requests must still be held to the next */
/* Later, httpd would answer that the outcome of the write is unknown. */
#define ROUTER_HELD_MS_MAX (LIMIT_WRITE_MS_MAX - 1000u)
/* All httpds and etcdds together have no more calls in flight. Further ones are not held. */
#define ROUTER_HELD_MAX (2 * LIMIT_FRONTS_MAX * LIMIT_BUS_CALLS_MAX)

/* How a message is routed. The table is in dispatch.c. */
struct router_rule {
    int (*serve)(struct raftd *raftd, struct request *request); /* returns as request.h says */
    /* A request for the leader may be held. Only these use the members that follow. */
    enum { ANY_NODE, LEADER } server;
    /* BY_MODE: if follower_mode says so, or if its front end requires it (availability.h), which
     * etcdd does, and httpd if clients have tokens. Otherwise the handler names the leader. */
    enum { BY_MODE, ALWAYS } forward;
    /* IF_REFUSED: only if nothing was done. IF_LOST: also if the outcome is unknown. */
    enum { IF_REFUSED, IF_LOST } retry;
    enum { SMALL, LARGE } size; /* selects the connection to the leader (peers.h) */
    uint32_t ms_max;            /* no front end waits longer, at the default election timeout */
    void (*refuse)(const struct request *request, uint16_t status); /* the router gives up */
};

struct router_options {
    struct loop *loop;
    const struct config *config;
    struct consensus *consensus;
    struct peers *peers;
    const struct availability *availability;
    const struct writes *writes;
    struct request_queue *returned;  /* see request_return */
    const struct router_rule *rules; /* by the number of the message */
    struct raftd *raftd;             /* for `serve` */
};

struct router *router_new(const struct router_options *options);
/* Requests that are held or forwarded end without a reply. */
void router_free(struct router *router);
/* A call of a process on this node. */
void router_on_request(struct router *router, const struct bus_request *call);
/* FORWARD from the member `from`. 0 or -EPROTO. */
int router_on_forward(struct router *router, uint64_t from, struct bus_request *call);
/* The callback of quota_checks.h. */
void router_on_checked(void *router, struct request request);
/* The role or the leader has changed. Call after the handlers have returned their requests. */
void router_on_role(struct router *router);
/* This member has fallen silent. */
void router_on_silent(struct router *router, uint64_t member);
/* Routes the returned and the held requests again. Call at turn end. */
void router_flush(struct router *router);
/* No request is held or waits for the leader's reply. */
bool router_is_idle(const struct router *router);
