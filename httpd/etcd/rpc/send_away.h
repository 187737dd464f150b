/* While the node sends its clients away (backend/status/diversion.h), it serves only those gRPC methods
 * that a client may want from this very node. JSON clients cannot retry transparently, so they get what the
 * node can give.
 *
 * If only reads are drained, every call begins, and a read is refused when it is late. A refusal ends the
 * connection. If it came at once, it would also hit the writes that a client without another endpoint sends
 * behind the read, on each new connection, and gRPC retries them only once. */
#pragma once

#include "httpd/etcd/rpc/errors.h"
#include "httpd/http/request.h"

struct call;

/* NULL, or the error with which the request must end before it has done anything. `message` is that of a
 * call, and NULL for a stream. */
const struct etcd_error *send_away_check(struct request *request, const void *message);
/* The same decision for a call that has waited without success, and has done nothing. `call` may be NULL. */
bool send_away_if_undone(const struct call *call);
/* Whether the call is refused instead of failing with UNAVAILABLE, because it is a read, and a retry is
 * safe. `call` may be NULL. */
bool send_away_if_failed(const struct call *call);
/* Whether it also fails after diversion_wait_ms, because this node probably cannot serve it. */
bool send_away_soon(const struct call *call);
