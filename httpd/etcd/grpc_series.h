/* The series grpc_server_* and the client traffic in /metrics. As in etcd, a JSON call counts as a
 * call of its gRPC method. */
#pragma once

#include "common/buffer.h"
#include "httpd/http/metrics.h"
#include "httpd/http/route.h"

void grpc_series_put(struct buffer *into, const struct route *routes,
                     const struct metrics *metrics);
/* At startup: counts the calls that were open when the previous process was killed as Unavailable.
 * Dashboards show the difference between started and handled calls as open streams. */
void grpc_series_end_lost_calls(struct metrics *own);
