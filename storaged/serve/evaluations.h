/* Serves EVALUATE (proto/eval.h): read-only transactions. Owner: storaged. */
#pragma once

#include "storaged/serve/wait_queue.h"

/* Returns 0, or -EPROTO if the body cannot be decoded. */
int evaluations_on_request(struct wait_queue *wait_queue, struct store *store,
                           struct bus_request *request);
