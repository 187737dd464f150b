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

void evaluation_begin(struct txn_call *call);
