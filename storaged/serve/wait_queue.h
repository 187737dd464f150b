/* Requests that wait until an entry is applied, or until their time is over; and then until their pages
 * are cached. Owner: storaged. */
#pragma once

#include "common/bus/bus.h"
#include "common/loop.h"
#include "storaged/store/fetcher.h"

/* All calls of all processes of both front ends.
 * Further requests are answered at once, as if their time were over. */
#define WAIT_QUEUE_REQUESTS_MAX (2 * LIMIT_FRONTS_MAX * LIMIT_BUS_CALLS_MAX)
#define WAIT_QUEUE_MS_MAX 600000u /* the maximum of barrier_timeout */

struct wait_queue;

/* Answers a request. `in_time` is false if the index was not applied in time. */
typedef void wait_answer_fn(void *context, struct bus_request *request, bool in_time);

/* The scout (tree/scout.h) of a request. */
typedef void wait_scout_fn(void *context, struct bus_request request);

struct wait_options {
    uint64_t index_min;
    uint32_t wait_ms;
    wait_answer_fn *fn;
    wait_scout_fn *scout; /* may be NULL */
    bool is_bulk;         /* as in struct fetch */
    /* It does not overtake an earlier request with this flag. Only for requests without an index. */
    bool is_ordered;
    void *context;
};

struct wait_queue *wait_queue_new(struct loop *loop, struct store *store, struct fetcher *fetcher);
void wait_queue_free(struct wait_queue *wait_queue);
/* Calls options->fn at once if there is nothing to wait for or the queue is full, otherwise later. The body
 * of the request, which nobody has read yet, is copied if it has to wait. */
void wait_queue_add(struct wait_queue *wait_queue, struct bus_request request,
                    const struct wait_options *options);
/* Answers the requests whose index is applied. Call this after entries were applied or the store
 * was replaced. If the applied index has become smaller, the store belongs to another cluster; all
 * requests are then answered as if their time were over. */
void wait_queue_on_applied(struct wait_queue *wait_queue);
/* The client has disconnected: its requests end without a call of their function. */
void wait_queue_on_gone(struct wait_queue *wait_queue, uint64_t link);
