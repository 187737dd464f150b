/* Finds keys that a transaction could write twice. */
#pragma once

#include "httpd/etcd/codec/messages.h"

/* As with etcd, two deletions may overlap, and a nested transaction counts with all that it could do.
 * `txn` has at most LIMIT_TXN_OPERATIONS_MAX operations. */
bool duplicates_exist(const struct etcd_txn_request *txn);
