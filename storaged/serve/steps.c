#include "storaged/serve/steps.h"

#include "common/buffer.h"
#include "common/clock.h"

#include <assert.h>
#include <stdlib.h>

struct steps {
    struct loop *loop;
    struct loop_timer timer; /* set while there is work */
    TAILQ_HEAD(, steps_work) queue;
    uint64_t done;
};

struct steps *steps_new(struct loop *loop)
{
    struct steps *steps = memory_new_zeroed(1, sizeof(*steps));
    steps->loop = loop;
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

static void do_step(struct steps *steps, struct steps_work *work)
{
    steps->done++;
    work->count++;
    if (!work->fn(work->context))
        return;
    work->is_queued = true;
    TAILQ_INSERT_TAIL(&steps->queue, work, link);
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

void steps_begin(struct steps *steps, struct steps_work *work, steps_fn *fn, void *context)
{
    *work = (struct steps_work){
        .fn = fn, .context = context, .due_ms = loop_now_ms(steps->loop) + STEPS_CALL_MS_SOFT};
    do_step(steps, work);
    continue_in_next_turn(steps);
}

void steps_remove(struct steps *steps, struct steps_work *work)
{
    if (work->is_queued)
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
