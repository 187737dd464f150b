/* Ranges of keys: the method Range, and what other methods need of it. */
#pragma once

#include "httpd/etcd/rpc/call.h"
#include "httpd/etcd/rpc/fetch.h"

void range_serve(struct request *request);
void range_serve_stream(struct request *request);

/* NULL, or why the request is refused. */
const struct etcd_error *range_check(const struct etcd_range_request *range);
