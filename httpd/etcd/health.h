/* The service grpc.health.v1.Health, for probes and load balancers. As with etcd, it knows only the
 * service "", needs no token, and does not depend on a leader: a node without one still serves
 * serializable reads. A node is NOT_SERVING while raftd or storaged is down, while it catches up,
 * and when etcdd ends. */
#pragma once

#include "httpd/http/request.h"

void health_serve_check(struct request *request);
void health_serve_watch(struct request *request);
/* Tells the clients of Watch if the status has changed. */
void health_at_turn_end(struct front *front);
