#include "httpd/backend/reads/views.h"

#include "httpd/backend/daemons/rpc.h"
#include "httpd/backend/daemons/upstreams.h"
#include "httpd/backend/reads/parts.h"
#include "httpd/http/connection.h"
#include "proto/message.h"
#include "proto/reads/scan.h"

#include <assert.h>
#include <stdlib.h>

struct views {
    TAILQ_HEAD(, view_slot) taken, waiting;
    unsigned count; /* also those that are being closed */
    bool has_freed; /* since the waiting slots were checked */
    struct loop_timer timer;
};

unsigned views_count(const struct front *front)
{
    return front->views->count + parts_abandoned(front);
}

static bool is_full(const struct front *front)
{
    unsigned count = views_count(front);
    return count >= LIMIT_SCANS_MIN && (count + 1) * share_count_processes() > LIMIT_SCANS_MAX;
}

static bool has_its_share(const struct request *request)
{
    return request->connection->views_count >= HTTPD_CONNECTION_VIEWS_MAX;
}

/* ---- taking ---- */

static void take(struct view_slot *slot, struct request *request)
{
    struct views *views = request->front->views;
    assert(!slot->is_taken && !slot->on_taken);
    slot->request = request;
    slot->is_taken = true;
    views->count++;
    request->connection->views_count++;
    TAILQ_INSERT_TAIL(&views->taken, slot, link);
}

bool views_take(struct view_slot *slot, struct request *request)
{
    if (!slot->is_taken && !request->front->views->has_freed && !is_full(request->front) &&
        !has_its_share(request))
        take(slot, request);
    return slot->is_taken;
}

void views_wait(struct view_slot *slot, struct request *request, void (*on_taken)(void *context),
                void *context)
{
    assert(!slot->is_taken && !slot->on_taken);
    *slot = (struct view_slot){.request = request, .on_taken = on_taken, .context = context};
    TAILQ_INSERT_TAIL(&request->front->views->waiting, slot, link);
    request_pause_timeout(request);
    budget_release(&request->claim);
}

static void stop_waiting(struct view_slot *slot)
{
    TAILQ_REMOVE(&slot->request->front->views->waiting, slot, link);
    slot->on_taken = NULL;
}

void views_set_scan(struct front *front, struct view_slot *slot, uint64_t scan)
{
    slot->scan = scan;
    slot->connection = upstream_connections(front, UPSTREAM_STORAGED);
}

bool views_has_scan(const struct front *front, const struct view_slot *slot)
{
    return slot->scan && upstream_is_connected(front, UPSTREAM_STORAGED) &&
           slot->connection == upstream_connections(front, UPSTREAM_STORAGED);
}

/* ---- returning ---- */

void views_leave(struct view_slot *slot)
{
    struct request *request = slot->request;
    if (slot->on_taken) {
        stop_waiting(slot);
    } else if (request) {
        assert(slot->is_taken && request->connection->views_count > 0);
        TAILQ_REMOVE(&request->front->views->taken, slot, link);
        request->connection->views_count--;
    }
    slot->request = NULL;
}

static void on_closed(void *context, unsigned status, struct wire_reader *body)
{
    struct views *views = context;
    (void)status, (void)body;
    assert(views->count > 0);
    views->count--;
    views->has_freed = !TAILQ_EMPTY(&views->waiting);
}

void views_close(struct front *front, struct view_slot *slot)
{
    views_leave(slot);
    if (slot->is_taken && views_has_scan(front, slot))
        rpc_call(front, &(struct rpc_options){.type = PROTO_SCAN_CLOSE,
                                              .body = scan_close_message(slot->scan),
                                              .on_end = on_closed,
                                              .context = front->views});
    else if (slot->is_taken)
        on_closed(front->views, PROTO_STATUS_OK, NULL);
    *slot = (struct view_slot){0};
}

/* ---- waiting ---- */

static struct request *find_stalled(const struct views *views)
{
    const struct view_slot *slot;
    TAILQ_FOREACH(slot, &views->taken, link)
    {
        if (request_is_stalled(slot->request))
            return slot->request;
    }
    return NULL;
}

/* Frees a view for each range that waits for those of other connections. */
static void on_timer(void *context)
{
    struct front *front = context;
    const struct view_slot *slot;
    struct request *stalled;
    unsigned wanted = 0;
    TAILQ_FOREACH(slot, &front->views->waiting, link)
    {
        wanted += !has_its_share(slot->request);
    }
    for (; wanted && is_full(front) && (stalled = find_stalled(front->views)); wanted--)
        request_abort(stalled, OVERRUN_VIEWS);
    front->views->has_freed = true;
}

void views_at_turn_end(struct front *front)
{
    struct views *views = front->views;
    struct view_slot *slot = views->has_freed ? TAILQ_FIRST(&views->waiting) : NULL, *next;
    views->has_freed = false;
    for (; slot && !is_full(front); slot = next) {
        void (*on_taken)(void *context) = slot->on_taken;
        next = TAILQ_NEXT(slot, link);
        if (has_its_share(slot->request))
            continue;
        stop_waiting(slot);
        take(slot, slot->request);
        request_restart_timeout(slot->request);
        on_taken(slot->context);
    }
    if (!TAILQ_EMPTY(&views->waiting) && !loop_timer_is_set(&views->timer))
        loop_timer_set(front->loop, &views->timer, loop_now_ms(front->loop) + HTTPD_BUDGET_CHECK_MS,
                       on_timer, front);
}

/* ---- life ---- */

struct views *views_new(void)
{
    struct views *views = memory_new_zeroed(1, sizeof(*views));
    TAILQ_INIT(&views->taken);
    TAILQ_INIT(&views->waiting);
    return views;
}

void views_end(struct front *front)
{
    loop_timer_cancel(front->loop, &front->views->timer);
    free(front->views);
}
