#include "storaged/serve/steps.h"

#include "common/buffer.h"
#include "common/clock.h"

#include <assert.h>
#include <stdlib.h>

struct steps {
    struct loop *loop;
    struct fetcher *fetcher;
    struct loop_timer timer; /* set while there is work */
    TAILQ_HEAD(, steps_work) queue;
    uint64_t done;
};

struct steps *steps_new(struct loop *loop, struct fetcher *fetcher)
{
    struct steps *steps = memory_new_zeroed(1, sizeof(*steps));
    steps->loop = loop;
    steps->fetcher = fetcher;
    TAILQ_INIT(&steps->queue);
    return steps;
}

void steps_free(struct steps *steps)
{
    if (!steps)
        return;
    assert(TAILQ_EMPTY(&steps->queue));
    loop_timer_cancel(steps->loop, &steps->timer);
    free(steps);
}

static void do_step_now(struct steps *steps, struct steps_work *work)
{
    assert(!work->is_queued);
    steps->done++;
    work->count++;
    if (!work->fn(work->context))
        return;
    work->is_queued = true;
    TAILQ_INSERT_TAIL(&steps->queue, work, link);
}

static void do_step(struct steps *steps, struct steps_work *work)
{
    work->is_queued = fetch_must_wait(steps->fetcher, &work->fetch);
    if (!work->is_queued)
        do_step_now(steps, work);
}

static void do_steps(void *context);

/* The timer is due in the next turn. */
static void continue_in_next_turn(struct steps *steps)
{
    if (!TAILQ_EMPTY(&steps->queue))
        loop_timer_set(steps->loop, &steps->timer, loop_now_ms(steps->loop), do_steps, steps);
}

static void do_steps(void *context)
{
    struct steps *steps = context;
    uint64_t until_us = clock_monotonic_us() + STEPS_US;
    while (!TAILQ_EMPTY(&steps->queue) && clock_monotonic_us() < until_us) {
        struct steps_work *work = TAILQ_FIRST(&steps->queue);
        steps_remove(steps, work);
        do_step(steps, work);
    }
    continue_in_next_turn(steps);
}

static void scout_step(void *context)
{
    struct steps_work *work = context;
    work->scout(work->context);
}

static void on_fetched(void *context)
{
    struct steps_work *work = context;
    struct steps *steps = work->steps;
    assert(work->is_queued);
    work->is_queued = false;
    do_step_now(steps, work);
    continue_in_next_turn(steps);
}

void steps_begin(struct steps *steps, struct steps_work *work, steps_fn *fn, fetch_fn *scout,
                 void *context)
{
    assert(!work->is_queued && !fetch_is_waiting(&work->fetch));
    *work = (struct steps_work){
        .steps = steps,
        .fetch = {.scout = scout_step, .on_ready = on_fetched, .context = work, .is_bulk = true},
        .scout = scout,
        .fn = fn,
        .context = context,
        .due_ms = loop_now_ms(steps->loop) + STEPS_CALL_MS_SOFT};
    do_step(steps, work);
    continue_in_next_turn(steps);
}

bool steps_has_pages(struct steps_work *work)
{
    return fetcher_has_pages(work->steps->fetcher, work->scout, work->context);
}

void steps_remove(struct steps *steps, struct steps_work *work)
{
    if (fetch_is_waiting(&work->fetch))
        fetch_cancel(&work->fetch);
    else if (work->is_queued)
        TAILQ_REMOVE(&steps->queue, work, link);
    work->is_queued = false;
}

bool steps_is_due(const struct steps_work *work, bool is_first_call)
{
    return work->count >= (is_first_call ? STEPS_OF_FIRST_CALL_MAX : STEPS_OF_CALL_MAX) ||
           clock_monotonic_ms() >= work->due_ms;
}

uint64_t steps_done(const struct steps *steps)
{
    return steps->done;
}
