/* Translates a TxnRequest into the items of the command EVAL (proto/commands/eval.h). */
#pragma once

#include "httpd/etcd/txn/steps.h"

/* Appends one item for the transaction, and one for each compare and operation in it. */
void items_encode(const struct etcd_txn_request *txn, struct buffer *into);
