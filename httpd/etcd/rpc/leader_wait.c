#include "httpd/etcd/rpc/leader_wait.h"

#include "httpd/backend/daemons/outage.h"
#include "httpd/backend/status/diversion.h"
#include "httpd/backend/status/liveness.h"
#include "httpd/etcd/rpc/etcd.h"

#define POLL_MS 50u

static bool lacks_leader(const struct front *front)
{
    return front->availability.conditions & IS(no_leader);
}

static bool works(const struct front *front)
{
    return front->availability.state.kind == AVAILABILITY_MEMBER && !front->server.is_draining &&
           !conditions_with(front->availability.conditions, NO_DATA) &&
           outage_action(front, OUTAGE_READ) == OUTAGE_PROCEED;
}

/* The node sends its clients away, although it lacks nothing but a leader. */
static bool is_cut_off(const struct front *front)
{
    return front->diversion.level == CLIENTS_DRAINED && lacks_leader(front) && works(front);
}

/* nginx retries no request that is sent away, and avoids the node for 10 s. If a partition has affected all
 * nodes, that would prolong the outage. */
bool leader_wait_keeps(const struct request *request)
{
    return request->is_one_shot && lacks_leader(request->front) && works(request->front);
}

bool leader_wait_is_useless(const struct request *request)
{
    return !works(request->front) ||
           (request->front->diversion.level >= CLIENTS_DRAINED && !leader_wait_keeps(request));
}

uint64_t leader_wait_greeting_ms(const struct front *front)
{
    if (!is_cut_off(front))
        return 0;
    return front->diversion.changed_ms + front->write_ms_max - diversion_patience_ms(front);
}

static void on_poll(struct request *request)
{
    if (!leader_wait_try(request, NULL))
        request_serve_again(request);
}

bool leader_wait_try(struct request *request, const struct leader_hint *hint)
{
    const struct front *front = request->front;
    uint64_t ms_max = request->is_write ? front->write_ms_max : front->read_ms_max;
    bool wants_to_wait = lacks_leader(front) ? !request->head.has_leader : hint != NULL;
    if (!wants_to_wait || leader_wait_is_useless(request) ||
        loop_now_ms(front->loop) >= request->started_us / 1000 + ms_max)
        return false;
    request->waiting_since_ms = request->started_us / 1000;
    request_stop_waiting(request);
    request_move(request, &etcd_of(request->front)->without_leader);
    request_set_timeout(request, POLL_MS, on_poll);
    return true;
}

bool leader_wait_reports_partition(const struct request *request)
{
    return request->head.has_leader && is_cut_off(request->front);
}

bool leader_wait_is_declined(const struct request *request)
{
    return leader_wait_reports_partition(request) ||
           (request->head.has_leader && liveness_has(request->front->liveness, LIVENESS_NO_LEADER));
}
