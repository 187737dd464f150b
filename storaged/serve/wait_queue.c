#include "storaged/serve/wait_queue.h"

#include "common/buffer.h"

#include <assert.h>
#include <stdlib.h>

TAILQ_HEAD(waiting_list, waiting);

struct waiting {
    TAILQ_ENTRY(waiting) link;
    struct waiting_list *list; /* NULL: it is in none */
    struct wait_queue *queue;
    struct bus_request request;
    struct wait_options options;
    struct loop_timer timer;
    struct fetch fetch;
    struct buffer body; /* a copy, because the message is freed before the reply */
    bool *has_ended;    /* during waiting_add, which copies the body only if the request remains */
};

struct wait_queue {
    struct loop *loop;
    struct store *store;
    struct fetcher *fetcher;
    /* For their index, for the disk, and for the disk in order. The oldest is first. */
    struct waiting_list waiting, fetching, ordered;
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
    TAILQ_INIT(&queue->waiting);
    TAILQ_INIT(&queue->fetching);
    TAILQ_INIT(&queue->ordered);
    return queue;
}

static void waiting_move(struct waiting *waiting, struct waiting_list *to)
{
    if (waiting->list)
        TAILQ_REMOVE(waiting->list, waiting, link);
    if (to)
        TAILQ_INSERT_TAIL(to, waiting, link);
    waiting->list = to;
}

static void waiting_free(struct waiting *waiting)
{
    assert(waiting->queue->waiting_count > 0);
    if (waiting->has_ended)
        *waiting->has_ended = true;
    waiting_move(waiting, NULL);
    waiting->queue->waiting_count--;
    loop_timer_cancel(waiting->queue->loop, &waiting->timer);
    fetch_cancel(&waiting->fetch);
    buffer_free(&waiting->body);
    free(waiting);
}

/* Frees the requests that came over this link, or all with NULL. */
static void free_requests(struct wait_queue *queue, const uint64_t *link)
{
    struct waiting_list *lists[] = {&queue->waiting, &queue->fetching, &queue->ordered};
    for (size_t i = 0; i < sizeof(lists) / sizeof(*lists); i++) {
        for (struct waiting *each = TAILQ_FIRST(lists[i]), *next; each; each = next) {
            next = TAILQ_NEXT(each, link);
            if (!link || each->request.route.link == *link)
                waiting_free(each);
        }
    }
}

void wait_queue_free(struct wait_queue *queue)
{
    if (!queue)
        return;
    free_requests(queue, NULL);
    free(queue);
}

static void waiting_answer(struct waiting *waiting, bool in_time)
{
    assert(!waiting->options.is_ordered || waiting == TAILQ_FIRST(&waiting->queue->ordered));
    assert(!in_time || waiting->options.index_min <= store_applied_index(waiting->queue->store));
    waiting_move(waiting, NULL);
    waiting->options.fn(waiting->options.context, &waiting->request, in_time);
    waiting_free(waiting);
}

static void waiting_on_timeout(void *context)
{
    waiting_answer(context, false);
}

/* ---- waiting for the disk ---- */

/* The first ordered request also loads the pages of those after it, so that their waits overlap. */
static void waiting_scout(void *context)
{
    for (struct waiting *each = context; each;
         each = each->options.is_ordered ? TAILQ_NEXT(each, link) : NULL)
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
    while ((first = TAILQ_FIRST(&queue->ordered)) && !fetch_is_waiting(&first->fetch) &&
           !waiting_must_fetch(first))
        waiting_answer(first, true);
}

/* The store may have been replaced by one with a smaller index. */
static void waiting_on_fetched(void *context)
{
    struct waiting *waiting = context;
    struct wait_queue *queue = waiting->queue;
    waiting_answer(waiting, waiting->options.index_min <= store_applied_index(queue->store));
    continue_in_order(queue);
}

static void waiting_on_index(struct waiting *waiting)
{
    loop_timer_cancel(waiting->queue->loop, &waiting->timer);
    if (waiting_must_fetch(waiting))
        waiting_move(waiting, &waiting->queue->fetching);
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
    bool has_ended = false;
    waiting->has_ended = &has_ended;
    queue->waiting_count++;
    if (options->is_ordered) {
        waiting_move(waiting, &queue->ordered);
        continue_in_order(queue);
    } else if (options->index_min <= store_applied_index(queue->store)) {
        waiting_on_index(waiting);
    } else {
        waiting_move(waiting, &queue->waiting);
        loop_timer_set(queue->loop, &waiting->timer, loop_now_ms(queue->loop) + wait_ms,
                       waiting_on_timeout, waiting);
    }
    if (has_ended)
        return;
    waiting->has_ended = NULL;
    buffer_append(&waiting->body, request->body.at, request->body.left);
    waiting->request.body = wire_reader_of(waiting->body.bytes, waiting->body.length);
}

/* An ordered request always has a place, because only raftd's few calls are. */
void wait_queue_add(struct wait_queue *queue, struct bus_request request,
                    const struct wait_options *options)
{
    bool has_index = options->index_min <= store_applied_index(queue->store);
    bool may_wait = !has_index || (options->is_ordered && !TAILQ_EMPTY(&queue->ordered)) ||
                    (options->scout && fetcher_is_cold(queue->fetcher));
    if (may_wait && (options->is_ordered || queue->waiting_count < WAIT_QUEUE_REQUESTS_MAX))
        waiting_add(queue, &request, options);
    else
        options->fn(options->context, &request, has_index);
}

/* ---- events ---- */

void wait_queue_on_applied(struct wait_queue *queue)
{
    uint64_t applied = store_applied_index(queue->store);
    bool is_smaller = applied < queue->applied;
    queue->applied = applied;
    for (struct waiting *each = TAILQ_FIRST(&queue->waiting), *next; each; each = next) {
        next = TAILQ_NEXT(each, link);
        if (each->options.index_min <= applied)
            waiting_on_index(each);
        else if (is_smaller)
            waiting_answer(each, false);
    }
}

void wait_queue_on_gone(struct wait_queue *queue, uint64_t link)
{
    free_requests(queue, &link);
    continue_in_order(queue);
}
