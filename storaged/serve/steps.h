/* Requests that cannot be answered within one turn of the event loop without blocking it. They are
 * worked on in short steps, one request after the other, for at most STEPS_US in each turn. A step
 * whose pages are not cached waits for them while the others go on.
 *
 * A call gets only a limited number of steps. Then it is answered with what there is, and its caller
 * continues with another call. So the work ends when the caller has left, and a long read does not
 * occupy one of the few calls of a front end (invariant 25). Owner: storaged. */
#pragma once

#include "common/loop.h"
#include "storaged/store/fetcher.h"

#include <stdbool.h>
#include <sys/queue.h>

#define STEPS_US 1000u
#define STEPS_OF_CALL_MAX 128u
/* The call that begins a read gets fewer, because short reads of other clients wait behind such calls. */
#define STEPS_OF_FIRST_CALL_MAX 32u
/* If storaged is busy or its disk slow, the reply is due earlier, before the caller gives up. */
#define STEPS_CALL_MS_SOFT 1000u

struct steps;

/* One step, of about 100 microseconds. Returns true if there is more to do. Otherwise the function
 * may have freed the work. */
typedef bool steps_fn(void *context);

/* The caller owns the memory, and must remove the work before freeing it. */
struct steps_work {
    TAILQ_ENTRY(steps_work) link;
    struct steps *steps;
    bool is_queued; /* or waiting for the disk */
    struct fetch fetch;
    fetch_fn *scout;
    steps_fn *fn;
    void *context;
    unsigned count; /* of steps, including the current one */
    uint64_t due_ms;
};

struct steps *steps_new(struct loop *loop, struct fetcher *fetcher);
/* There must be no work left. */
void steps_free(struct steps *steps);
/* Does the first step at once, and the others in later turns. `scout` is that of the next step. */
void steps_begin(struct steps *steps, struct steps_work *work, steps_fn *fn, fetch_fn *scout,
                 void *context);
/* During a step that has changed what the scout looks at: whether it can go on without the disk. */
bool steps_has_pages(struct steps_work *work);
void steps_remove(struct steps *steps, struct steps_work *work);
/* During a step: whether it must be the last one of the call. */
bool steps_is_due(const struct steps_work *work, bool is_first_call);
/* How many steps were done so far: for tests. */
uint64_t steps_done(const struct steps *steps);
