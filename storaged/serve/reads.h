/* Answers READ, which asks for the records of single keys. A request waits until its
 * index is applied:
 *
 *   arrives --index is applied--------------------------------------> answered
 *      |                                                                 ^
 *      +--index is not applied--> in the wait queue --index is applied---+
 *                                       |                                |
 *                                       +--time is over: TIMEOUT---------+
 *
 * Owner: storaged. */
#pragma once

#include "common/bus/bus.h"
#include "storaged/serve/wait_queue.h"
#include "storaged/store/store.h"

struct reads;

struct reads *reads_new(struct wait_queue *wait_queue, struct store *store,
                        struct fetcher *fetcher);
void reads_free(struct reads *reads);
/* Returns 0, or -EPROTO if the body cannot be decoded. */
int reads_on_request(struct reads *reads, struct bus_request *request);
