/* GET /metrics: the status of the three daemons and the counters of httpd in the text format of
 * Prometheus, version 0.0.4. */
#pragma once

#include "httpd/backend/status/collector.h"
#include "httpd/http/request.h"

void exposition_serve(struct request *request);

/* The text, which the caller frees. `has_names`: it may name clients. */
char *exposition_render(const struct front *front, const struct node_status *node,
                        uint32_t conditions, bool has_names);
