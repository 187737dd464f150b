/* A member that was added as a learner serves only the methods that etcd's learners serve. */
#pragma once

#include "httpd/etcd/rpc/errors.h"
#include "httpd/http/request.h"

/* NULL, or the error for this request. `message` is that of a call, and NULL for a stream. */
const struct etcd_error *learner_check(const struct request *request, const void *message);
