#include "storaged/serve/wait_queue.h"

#include "common/buffer.h"

#include <stdlib.h>

struct waiting {
    struct waiting *next;
    struct wait_queue *queue;
    struct bus_request request;
    struct wait_options options;
    struct loop_timer timer;
    struct fetch fetch;
    struct buffer body; /* a copy, because the message is freed before the reply */
};

struct wait_queue {
    struct loop *loop;
    struct store *store;
    struct fetcher *fetcher;
    /* For their index, for the disk, and for the disk in order. The oldest is first. */
    struct waiting *waiting, *fetching, *ordered;
    unsigned waiting_count;
    uint64_t applied; /* at the last call of wait_queue_on_applied */
};

struct wait_queue *wait_queue_new(struct loop *loop, struct store *store, struct fetcher *fetcher)
{
    struct wait_queue *queue = memory_new_zeroed(1, sizeof(*queue));
    queue->loop = loop;
    queue->store = store;
    queue->fetcher = fetcher;
    queue->applied = store_applied_index(store);
    return queue;
}

static void waiting_free(struct waiting *waiting)
{
    waiting->queue->waiting_count--;
    loop_timer_cancel(waiting->queue->loop, &waiting->timer);
    fetch_cancel(&waiting->fetch);
    buffer_free(&waiting->body);
    free(waiting);
}

static void list_free(struct waiting **list)
{
    while (*list) {
        struct waiting *waiting = *list;
        *list = waiting->next;
        waiting_free(waiting);
    }
}

void wait_queue_free(struct wait_queue *queue)
{
    if (!queue)
        return;
    list_free(&queue->waiting);
    list_free(&queue->fetching);
    list_free(&queue->ordered);
    free(queue);
}

/* The lists are short: each client has at most LIMIT_BUS_CALLS_MAX calls. */
static struct waiting **list_find(struct waiting **list, const struct waiting *waiting)
{
    while (*list != waiting)
        list = &(*list)->next;
    return list;
}

static void list_append(struct waiting **list, struct waiting *waiting)
{
    waiting->next = NULL;
    *list_find(list, NULL) = waiting;
}

/* The request must not be in a list any more. */
static void waiting_answer(struct waiting *waiting, bool in_time)
{
    waiting->options.fn(waiting->options.context, &waiting->request, in_time);
    waiting_free(waiting);
}

static void waiting_on_timeout(void *context)
{
    struct waiting *waiting = context;
    *list_find(&waiting->queue->waiting, waiting) = waiting->next;
    waiting_answer(waiting, false);
}

/* ---- waiting for the disk ---- */

/* The first ordered request also loads the pages of those after it, so that their waits overlap. */
static void waiting_scout(void *context)
{
    for (struct waiting *each = context; each; each = each->options.is_ordered ? each->next : NULL)
        if (each->options.scout)
            each->options.scout(each->options.context, each->request);
}

static bool waiting_must_fetch(struct waiting *waiting)
{
    return waiting->options.scout && fetch_must_wait(waiting->queue->fetcher, &waiting->fetch);
}

static void continue_in_order(struct wait_queue *queue)
{
    struct waiting *first;
    while ((first = queue->ordered) && !fetch_is_waiting(&first->fetch) &&
           !waiting_must_fetch(first)) {
        queue->ordered = first->next;
        waiting_answer(first, true);
    }
}

/* The store may have been replaced by one with a smaller index. */
static void waiting_on_fetched(void *context)
{
    struct waiting *waiting = context;
    struct wait_queue *queue = waiting->queue;
    *list_find(waiting->options.is_ordered ? &queue->ordered : &queue->fetching, waiting) =
        waiting->next;
    waiting_answer(waiting, waiting->options.index_min <= store_applied_index(queue->store));
    continue_in_order(queue);
}

static void waiting_on_index(struct waiting *waiting)
{
    loop_timer_cancel(waiting->queue->loop, &waiting->timer);
    if (waiting_must_fetch(waiting))
        list_append(&waiting->queue->fetching, waiting);
    else
        waiting_answer(waiting, true);
}

/* ---- adding ---- */

static void waiting_add(struct wait_queue *queue, const struct bus_request *request,
                        const struct wait_options *options)
{
    struct waiting *waiting = memory_new_zeroed(1, sizeof(*waiting));
    uint32_t wait_ms = options->wait_ms < WAIT_QUEUE_MS_MAX ? options->wait_ms : WAIT_QUEUE_MS_MAX;
    waiting->queue = queue;
    waiting->request = *request;
    waiting->options = *options;
    waiting->fetch = (struct fetch){.scout = waiting_scout,
                                    .on_ready = waiting_on_fetched,
                                    .context = waiting,
                                    .is_bulk = options->is_bulk};
    buffer_append(&waiting->body, request->body.at, request->body.left);
    waiting->request.body = wire_reader_of(waiting->body.bytes, waiting->body.length);
    queue->waiting_count++;
    if (options->is_ordered) {
        list_append(&queue->ordered, waiting);
        continue_in_order(queue);
    } else if (options->index_min <= store_applied_index(queue->store)) {
        waiting_on_index(waiting);
    } else {
        list_append(&queue->waiting, waiting);
        loop_timer_set(queue->loop, &waiting->timer, loop_now_ms(queue->loop) + wait_ms,
                       waiting_on_timeout, waiting);
    }
}

/* An ordered request always has a place, because only raftd's few calls are. */
void wait_queue_add(struct wait_queue *queue, struct bus_request request,
                    const struct wait_options *options)
{
    bool has_index = options->index_min <= store_applied_index(queue->store);
    bool may_wait = !has_index || (options->is_ordered && queue->ordered) ||
                    (options->scout && fetcher_is_cold(queue->fetcher));
    if (may_wait && (options->is_ordered || queue->waiting_count < WAIT_QUEUE_REQUESTS_MAX))
        waiting_add(queue, &request, options);
    else
        options->fn(options->context, &request, has_index);
}

/* ---- events ---- */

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
        waiting_on_index(waiting);
    }
    if (is_smaller)
        wait_queue_clear(queue);
}

static void list_remove_link(struct waiting **at, uint64_t link)
{
    while (*at) {
        struct waiting *waiting = *at;
        if (waiting->request.route.link != link) {
            at = &waiting->next;
            continue;
        }
        *at = waiting->next;
        waiting_free(waiting);
    }
}

void wait_queue_on_gone(struct wait_queue *queue, uint64_t link)
{
    list_remove_link(&queue->waiting, link);
    list_remove_link(&queue->fetching, link);
    list_remove_link(&queue->ordered, link);
    continue_in_order(queue);
}
