/* Decides whether a request is served, waits or is refused, and what the port does with connections
 * (invariant 28 in proto/README.md). The policy is at the top of drain.c. It is applied whenever the state of
 * the node changes, so a request only looks up its action. */
#pragma once

#include "httpd/backend/front_state.h"

/* Must be called whenever a daemon connects, disconnects or hangs, or raftd reports news. */
void drain_decide(struct front *front);
/* Also changes the state of the port. */
void drain_at_turn_end(struct front *front, uint32_t conditions, bool knows_tokens);

/* What the state of the daemons means for a request: serve, wait or refuse. */
enum drain_action drain_action(const struct front *front, enum request_kind kind);
/* What the node's mode means for a gRPC request, before that: serve, try, hurry or refuse. */
enum drain_action drain_grpc_action(const struct request *request, enum request_kind kind);
bool drain_awaits_leader(const struct request *request);
/* Whether a failed JSON request of the etcd port gets a closed connection instead of the error. */
bool drain_closes_json(const struct request *request);
/* Whether the client has the metadata `hasleader`, and the node drains because it has no leader. Client
 * libraries resume a stream that is sent away without telling the application, which would never learn
 * of the partition if it has no other endpoint. So such a stream ends with "no leader" instead, as in etcd. */
bool drain_reports_partition(const struct request *request);
/* Why the node drains its connections. nullptr: it does not. */
const struct reason *drain_reason(const struct front *front);
/* Why requests stop waiting for locks: the node drains, or the process stops. nullptr: they go on. */
const char *drain_ends_waits(const struct front *front);
bool drain_ends_watches(const struct front *front, uint32_t conditions);
