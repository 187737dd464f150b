/* Lets storaged evaluate a transaction (proto/commands/eval.h).
 *
 *   with writes:  PROPOSE ----------------+--> response
 *   read-only:    READ_INDEX, EVALUATE ---+       ^
 *                                         +--> large results and earlier revisions: rpc/fetch.h
 *
 * Writes must not be applied if a range of an earlier revision cannot be returned. Only the local
 * storaged knows how much history it has, so such a transaction asks it first. */
#pragma once

#include "httpd/etcd/txn/steps.h"

/* Whether the processes concerned can do it, and it prevents no downgrade that is still possible. */
bool evaluation_is_available(const struct txn_call *call);
/* If it is not available, it fails while a process is too old, and otherwise finishes the upgrade. */
void evaluation_begin(struct txn_call *call);
