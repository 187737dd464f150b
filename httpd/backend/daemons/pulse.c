#include "httpd/backend/daemons/pulse.h"

#include "common/buffer.h"
#include "common/bus/bus.h"
#include "common/logger.h"
#include "httpd/backend/drain.h"
#include "proto/message.h"
#include "proto/status/availability.h"

#include <assert.h>

static void ask(void *context);

static void schedule(struct front *front)
{
    struct loop *loop = front->loop;
    if (!loop_timer_is_set(&front->pulse.timer))
        loop_timer_set(loop, &front->pulse.timer, loop_now_ms(loop) + PULSE_MS, ask, front);
}

static void on_answer(void *context, enum bus_end end, uint16_t type, struct wire_reader *body)
{
    struct front *front = context;
    struct pulse *pulse = &front->pulse;
    bool was_lost = pulse->is_lost;
    (void)type, (void)body;
    assert(pulse->is_asked);
    pulse->is_asked = false;
    if (bus_is_disconnect(end))
        return;
    pulse->is_lost = end == BUS_TIMED_OUT;
    drain_decide(front);
    if (pulse->is_lost && !was_lost)
        logger_warning("raftd_not_responding",
                       "reason=\"raftd does not answer; its disk may be hanging\"");
    if (was_lost && !pulse->is_lost)
        logger_info("raftd_responding", "%s", "");
    if (pulse->is_lost || pulse->calls_in_flight)
        schedule(front);
}

/* raftd answers immediately, because its version is never UINT64_MAX. */
static void ask(void *context)
{
    struct front *front = context;
    struct pulse *pulse = &front->pulse;
    struct availability_call call = {UINT64_MAX, front->forwards};
    if (pulse->is_asked || (!pulse->calls_in_flight && !pulse->is_lost))
        return;
    pulse->is_asked = !bus_call(front->upstreams[UPSTREAM_RAFTD].client, PROTO_AVAILABILITY,
                                availability_message(&call),
                                loop_now_ms(front->loop) + PULSE_SILENCE_MS_MAX, on_answer, front);
}

void pulse_on_call(struct front *front)
{
    front->pulse.calls_in_flight++;
    schedule(front);
}

void pulse_end(struct front *front)
{
    loop_timer_cancel(front->loop, &front->pulse.timer);
}
