/* Transactions by means of release 0.3, which lacks proto/commands/eval.h. This folder is needed only until
 * the upgrade of a cluster is finished.
 *
 *   +--> direct ------------------------------------------+
 *   |                                                     v
 * begin --> index --LOOKUP--> compared --writes----> TXN applied --reads--> answered
 *             ^                  |                        |                    ^
 *             |                  +--only reads------------|--------------------+
 *             +--a compared key has another revision------+
 *
 * A transaction is direct if storaged can make all its comparisons. What it reads is read afterwards,
 * from the revision of the transaction, or from the one before if a later operation changes the key.
 * What is impossible in this way is passed to evaluation_begin. */
#pragma once

#include "httpd/etcd/txn/steps.h"

void legacy_begin(struct txn_call *call);
/* `legacy` may be NULL. */
void legacy_free(struct legacy *legacy);
