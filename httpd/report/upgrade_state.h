/* The state of an upgrade, for /status and /metrics. The upgrade to this node's release is finished when
 * the cluster requires that release. Until then, the samples of the members (proto/status/nodes.h) show
 * which of them run an older one, which costs a further call to raftd. */
#pragma once

#include "httpd/backend/status/collector.h"

/* Calls `respond` with a copy of `node` in which `upgrade` is set, unless the client leaves before. */
void upgrade_state_add(struct request *request, const struct node_status *node,
                       collector_respond_fn *respond);
