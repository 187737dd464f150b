/* What can be checked without the state: the form of a request, and the rights of its client. */
#pragma once

#include "httpd/etcd/txn/steps.h"

/* Both return NULL, or why the request is refused. */
const struct etcd_error *check_txn(const struct txn_call *call, const struct etcd_txn_request *txn);
const struct etcd_error *txn_check_put(const struct call *call, const struct etcd_put_request *put);
