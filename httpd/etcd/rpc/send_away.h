/* While the node sends its clients away (backend/status/diversion.h), it serves only those gRPC methods
 * that a client may want from this very node. JSON clients cannot retry transparently, so they get what the
 * node can give. */
#pragma once

#include "httpd/etcd/rpc/errors.h"
#include "httpd/http/request.h"

/* NULL, or the error with which the request must end before it has done anything. `message` is that of a
 * call, and NULL for a stream. */
const struct etcd_error *send_away_check(struct request *request, const void *message);
