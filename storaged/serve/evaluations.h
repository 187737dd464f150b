/* Serves the call EVALUATE (proto/reads/evaluate.h). Owner: storaged.
 *
 * An evaluation is not interrupted. So only one long one runs in a turn of the event loop, and entries
 * and other reads are served between two of them. One that has waited longer than its caller does not
 * run. */
#pragma once

#include "storaged/serve/wait_queue.h"

struct evaluations;

struct evaluations *evaluations_new(struct loop *loop, struct wait_queue *wait_queue,
                                    struct store *store);
void evaluations_free(struct evaluations *evaluations);
/* Returns 0 or -EPROTO. */
int evaluations_on_request(struct evaluations *evaluations, struct bus_request *request);
/* The caller with this connection has left. */
void evaluations_on_gone(struct evaluations *evaluations, uint64_t link);
