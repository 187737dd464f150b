/* The deadline of a call: its header field grpc-timeout, counted from the arrival of the head. */
#pragma once

#include "httpd/etcd/rpc/errors.h"
#include "httpd/http/request.h"

/* Sets the timer if the request has a deadline. Returns NULL, or the error with which the call must
 * end without being executed: the deadline is over, or the field is invalid. */
const struct etcd_error *deadline_set(const struct request *request, struct loop_timer *timer,
                                      loop_fn *on_deadline, void *context);
