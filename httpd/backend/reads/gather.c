#include "httpd/backend/reads/gather.h"

#include "common/buffer.h"
#include "common/clock.h"

#include <stdint.h>
#include <stdlib.h>

struct gather {
    struct loop *loop;
    uint64_t batch;       /* the number of the next one */
    unsigned arrived;     /* reads for it */
    unsigned missing;     /* clients that are expected to return for it */
    uint64_t answered_ms; /* when a client was last answered */
    uint64_t returned_us; /* when a client last returned; 0: not since the last answer */
};

struct gather *gather_new(struct loop *loop)
{
    struct gather *gather = memory_new_zeroed(1, sizeof(*gather));
    gather->loop = loop;
    gather->batch = 1;
    return gather;
}

void gather_free(struct gather *gather)
{
    free(gather);
}

static bool is_expected(const struct request *request)
{
    return request->returns >= GATHER_RETURNS_MIN;
}

void gather_on_answer(struct gather *gather, struct request *request)
{
    request->awaited_batch = gather->batch;
    gather->missing += is_expected(request);
    gather->answered_ms = loop_now_ms(gather->loop);
    gather->returned_us = 0;
}

static bool is_late(const struct gather *gather)
{
    return loop_now_ms(gather->loop) >= gather->answered_ms + GATHER_MS_MAX;
}

void gather_stop_expecting(struct gather *gather, struct request *request)
{
    if (request->awaited_batch == gather->batch) {
        gather->missing -= is_expected(request);
        gather->returned_us = request->started_us;
    }
    request->awaited_batch = 0;
}

/* A client is also quick if one batch was sent in the meantime, because that one may not have waited
 * for it. */
void gather_on_arrival(struct gather *gather, struct request *request)
{
    bool is_quick = request->awaited_batch + 1 >= gather->batch && !is_late(gather);
    gather->arrived++;
    if (!request->awaited_batch)
        return; /* the first read on the connection, or after another request */
    gather_stop_expecting(gather, request);
    if (!is_quick)
        request->returns /= 2;
    else if (request->returns < GATHER_RETURNS_MAX)
        request->returns++;
}

bool gather_must_wait(struct gather *gather)
{
    if (!gather->missing || gather->arrived >= GATHER_COUNT_MAX || is_late(gather))
        return false;
    uint64_t now_us = clock_monotonic_us();
    if (!gather->returned_us)
        gather->returned_us = now_us;
    uint64_t until_us = gather->returned_us + GATHER_GAP_US;
    if (now_us >= until_us)
        return false;
    loop_again_within(gather->loop, (unsigned)(until_us - now_us));
    return true;
}

void gather_on_sent(struct gather *gather)
{
    gather->arrived = gather->missing = 0;
    gather->returned_us = 0;
    gather->batch++;
}
