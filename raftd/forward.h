/* Sends httpd's requests to the leader's raftd and returns the replies (follower_mode: forward, or if
 * clients have tokens), and always those of etcdd.
 *
 * A request is forwarded at most once: a node that receives a forwarded request and is not the
 * leader refuses it. Then nothing was done, and the node that forwarded it waits for a moment and
 * tries again (held.h). If the connection to the leader breaks before the reply, a write may or may
 * not have been applied. It is never sent again; its outcome is reported as unknown. */
#pragma once

#include "common/bus/bus.h"

#include <stdbool.h>

struct raftd;
struct forward;

struct forward *forward_new(struct raftd *raftd);
/* Requests that still wait for a reply end without an answer. */
void forward_free(struct forward *forward);
/* No forwarded request waits for a reply. */
bool forward_is_idle(const struct forward *forward);

/* Only the leader can handle requests of this type. */
bool forward_is_for_leader(uint16_t type);
/* Whether the request is forwarded if another node leads: because of its type or follower_mode, or
 * because the front end that has sent it requires this (availability.h). */
bool forward_is_wanted(const struct forward *forward, const struct bus_request *request);
/* Whether it is forwarded, and may be sent again if the leader ends before it answers, because it
 * changes nothing. */
bool forward_may_repeat(const struct forward *forward, const struct bus_request *request);
/* False if this node leads, knows no leader, or does not forward the request. */
bool forward_is_needed(const struct forward *forward, const struct bus_request *request);
/* Forwards a request that this node received from its httpd at `arrived_us`. While the leader cannot
 * be reached, the request waits for the next leader (held.h); then it is refused. A request that may
 * not be repeated is only sent to a leader that has answered a PING since then, so that its outcome
 * is known. */
void forward_send(struct forward *forward, const struct bus_request *request, uint64_t arrived_us);
/* The leader has changed, or is not known any more. Requests that change nothing are sent to the next
 * one, because the old one may hang. */
void forward_on_role(struct forward *forward);
/* FORWARD from another member. 0 or -EPROTO. */
int forward_receive(struct forward *forward, uint64_t from, struct bus_request *request);
/* A request for the leader that this node cannot handle now, usually because it is not the leader
 * any more. Nothing was done, and the request is repeated after a moment. */
void forward_return(struct forward *forward, const struct bus_request *request);
