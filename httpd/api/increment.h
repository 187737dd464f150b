/* POST /kv/KEY?increment=N: adds to a counter, and answers with its new value. It is a transaction with one
 * operation (proto/commands/txn.h). */
#pragma once

#include "httpd/http/request.h"
#include "proto/commands/txn.h"

int increment_prepare(struct request *request, struct problem *problem);
/* Answers that this increment has failed. The message begins with `position`. */
void increment_refuse(struct request *request, const char *position,
                      const struct txn_result_record *refused);
