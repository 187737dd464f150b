#include "httpd/backend/waiting.h"

#include "common/clock.h"
#include "httpd/backend/drain.h"
#include "httpd/backend/reads/reads.h"
#include "proto/message.h"

#include <sys/param.h>

static constexpr uint64_t RETRY_MS = 50; /* raftd has refused a request, but reports a leader */

static bool wait(struct request *request, uint64_t ms_max, uint64_t pause_ms_max, request_fn *then)
{
    uint64_t waited_ms = (clock_monotonic_us() - request->started_us) / 1000;
    if (waited_ms >= ms_max || server_is_stopping(request->server))
        return false;
    request_move(request, &request->front->waiting);
    request_set_timeout(request, MIN(ms_max - waited_ms, pause_ms_max), then);
    return true;
}

static void fail(struct request *request)
{
    request->front->answer_status(request, PROTO_STATUS_UNAVAILABLE, nullptr);
}

bool waiting_for_daemon(struct request *request)
{
    const struct front *front = request->front;
    uint64_t ms_max = request->read && request->read->is_local
                          ? HTTPD_STALE_READ_MS_MAX
                          : MAX(TIMEOUTS_DAEMON_MS, front->read_ms_max);
    return (drain_action(front, KIND_READ) == DO_WAIT ||
            drain_action(front, KIND_STALE_READ) == DO_WAIT) &&
           wait(request, ms_max, ms_max, fail);
}

void waiting_for_daemon_or_fail(struct request *request)
{
    if (!waiting_for_daemon(request))
        fail(request);
}

bool waiting_for_leader(struct request *request, const struct leader_hint *hint)
{
    const struct front *front = request->front;
    uint64_t ms_max = request->is_write ? front->write_ms_max : front->read_ms_max;
    if (!drain_awaits_leader(request) || (!front->drain.lacks_leader && !hint))
        return false;
    request->waiting_since_ms = request->started_us / 1000;
    request_stop_waiting(request);
    return wait(request, ms_max, front->drain.lacks_leader ? ms_max : RETRY_MS,
                request_serve_again);
}

void waiting_at_turn_end(struct front *front)
{
    const struct request *last =
        front->has_drain_changed ? TAILQ_LAST(&front->waiting, request_list) : nullptr;
    front->has_drain_changed = false;
    for (struct request *each = nullptr; each != last && (each = TAILQ_FIRST(&front->waiting));)
        request_serve_again(each); /* if it must still wait, it returns to the end of the list */
}
