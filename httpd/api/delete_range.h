/* DELETE /kv?prefix=P or start=A&end=B: deletes all these keys in one step. It is a transaction with
 * one operation (proto/commands/txn.h). */
#pragma once

#include "httpd/http/request.h"

/* Returns 0, or the status in `problem`. */
int delete_range_prepare(struct request *request, struct problem *problem);
