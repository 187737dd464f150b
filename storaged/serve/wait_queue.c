#include "storaged/serve/wait_queue.h"

#include "common/buffer.h"

#include <stdlib.h>

struct waiting {
    struct waiting *next;
    struct wait_queue *queue;
    struct bus_request request;
    struct wait_options options;
    struct loop_timer timer;
    struct buffer body; /* a copy, because the message is freed before the reply */
};

struct wait_queue {
    struct loop *loop;
    struct store *store;
    struct waiting *waiting; /* oldest first */
    unsigned waiting_count;
    uint64_t applied; /* at the last call of wait_queue_on_applied */
};

struct wait_queue *wait_queue_new(struct loop *loop, struct store *store)
{
    struct wait_queue *queue = memory_new_zeroed(1, sizeof(*queue));
    queue->loop = loop;
    queue->store = store;
    queue->applied = store_applied_index(store);
    return queue;
}

static void waiting_free(struct waiting *waiting)
{
    waiting->queue->waiting_count--;
    loop_timer_cancel(waiting->queue->loop, &waiting->timer);
    buffer_free(&waiting->body);
    free(waiting);
}

void wait_queue_free(struct wait_queue *queue)
{
    while (queue && queue->waiting) {
        struct waiting *waiting = queue->waiting;
        queue->waiting = waiting->next;
        waiting_free(waiting);
    }
    free(queue);
}

/* The request must not be in the list any more. */
static void waiting_answer(struct waiting *waiting, bool in_time)
{
    waiting->request.body = wire_reader_of(waiting->body.bytes, waiting->body.length);
    waiting->options.fn(waiting->options.context, &waiting->request, in_time);
    waiting_free(waiting);
}

static void waiting_on_timeout(void *context)
{
    struct waiting *waiting = context;
    struct waiting **link = &waiting->queue->waiting;
    while (*link != waiting)
        link = &(*link)->next;
    *link = waiting->next;
    waiting_answer(waiting, false);
}

static void waiting_add(struct wait_queue *queue, const struct bus_request *request,
                        const struct wait_options *options)
{
    struct waiting *waiting = memory_new_zeroed(1, sizeof(*waiting));
    uint32_t wait_ms = options->wait_ms < WAIT_QUEUE_MS_MAX ? options->wait_ms : WAIT_QUEUE_MS_MAX;
    waiting->queue = queue;
    waiting->request = *request;
    waiting->options = *options;
    buffer_append(&waiting->body, request->body.at, request->body.left);
    struct waiting **last = &queue->waiting;
    while (*last) /* the list is short: each client has at most LIMIT_BUS_CALLS_MAX calls */
        last = &(*last)->next;
    *last = waiting;
    queue->waiting_count++;
    loop_timer_set(queue->loop, &waiting->timer, loop_now_ms(queue->loop) + wait_ms,
                   waiting_on_timeout, waiting);
}

void wait_queue_add(struct wait_queue *queue, struct bus_request request,
                    const struct wait_options *options)
{
    if (options->index_min <= store_applied_index(queue->store))
        options->fn(options->context, &request, true);
    else if (queue->waiting_count == WAIT_QUEUE_REQUESTS_MAX)
        options->fn(options->context, &request, false);
    else
        waiting_add(queue, &request, options);
}

static void wait_queue_clear(struct wait_queue *queue)
{
    while (queue->waiting) {
        struct waiting *waiting = queue->waiting;
        queue->waiting = waiting->next;
        waiting_answer(waiting, false);
    }
}

void wait_queue_on_applied(struct wait_queue *queue)
{
    uint64_t applied = store_applied_index(queue->store);
    bool is_smaller = applied < queue->applied;
    struct waiting **link = &queue->waiting;
    queue->applied = applied;
    while (*link) {
        struct waiting *waiting = *link;
        if (waiting->options.index_min > applied) {
            link = &waiting->next;
            continue;
        }
        *link = waiting->next;
        waiting_answer(waiting, true);
    }
    if (is_smaller)
        wait_queue_clear(queue);
}

void wait_queue_on_gone(struct wait_queue *queue, uint64_t link)
{
    for (struct waiting **at = &queue->waiting; *at;) {
        struct waiting *waiting = *at;
        if (waiting->request.route.link != link) {
            at = &waiting->next;
            continue;
        }
        *at = waiting->next;
        waiting_free(waiting);
    }
}
