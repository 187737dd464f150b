#include "httpd/etcd/alarm.h"

#include "httpd/backend/auth/access.h"
#include "httpd/backend/auth/confirm.h"
#include "httpd/backend/daemons/rpc.h"
#include "httpd/backend/status/front_health.h"
#include "httpd/etcd/rpc/call.h"
#include "httpd/etcd/rpc/identity.h"
#include "httpd/http/share.h"
#include "proto/message.h"

/* After space was made, raftd notices it within a second. */
#define SPACE_WAIT_MS 3000u
#define SPACE_RETRY_MS 50u
/* It then reports disk_full for five more seconds (raftd/disk/disk_space.h). */
#define SPACE_DOUBT_MS 6000u

struct alarm_call {
    struct call call; /* first */
    struct etcd_alarm_member alarms[2];
    struct etcd_alarm_response response;
    struct loop_timer timer;
    uint64_t until_ms;
};

/* ---- whether a client was refused ---- */

/* The sum of all processes, or 0 after the alarm was disarmed. rpc/call.c counts. */
static uint64_t count_refusals(void)
{
    static struct share_figures total;
    share_total(SHARE_ETCDD, &total);
    return total.full_refusals;
}

/* Each process writes only its own number. It wraps around, so that the sum becomes 0. */
static void forget_refusals(void)
{
    share_own()->figures.full_refusals -= count_refusals();
}

/* ---- disarming ---- */

/* As in etcd, the alarm ends as soon as it is disarmed, and the next refusal raises it again. */
static bool was_just_disarmed(const struct front *front)
{
    for (const struct share_part *part = NULL; (part = share_next(part));)
        if (part->disarmed_ms && loop_now_ms(front->loop) < part->disarmed_ms + SPACE_DOUBT_MS)
            return true;
    return false;
}

static void answer(struct alarm_call *call)
{
    call->response.header = call_header(&call->call, 0);
    call_answer(&call->call, &etcd_alarm_response_schema, &call->response);
}

static void on_written(struct request *request, const struct result_record *record)
{
    (void)record;
    forget_refusals();
    share_own()->disarmed_ms = loop_now_ms(request->front->loop);
    answer(request->data);
}

static void try_write(void *context);

static void on_refused(struct request *request, unsigned status)
{
    struct alarm_call *call = request->data;
    struct loop *loop = request->front->loop;
    request_stop_waiting(request);
    if (status == PROTO_STATUS_NO_SPACE && loop_now_ms(loop) < call->until_ms)
        loop_timer_set(loop, &call->timer, loop_now_ms(loop) + SPACE_RETRY_MS, try_write, call);
    else
        call_fail_status(&call->call, status);
}

/* A write that is refused like a put, but has no effect. With a key budget, it needs no right `cluster`. */
static void try_write(void *context)
{
    static const struct write_kind kind = {
        .encode_command = confirm_encode, .answer = on_written, .fail = on_refused};
    struct call *call = context;
    call->write =
        (struct write){.kind = &kind, .operation = CONFIRM_OPERATION, .needs_key_budget = true};
    call->request->head.idempotency_key = NULL; /* it has no meaning for this request */
    writes_add(call->request->front->writes, call->request);
}

/* ---- the method ---- */

static void add_alarm(struct alarm_call *call, bool is_on, enum etcd_alarm_type type)
{
    const struct etcd_alarm_request *request = call->call.message;
    uint64_t id = identity_header(call->call.request->front, 0).member_id;
    bool is_wanted = (!request->memberID || request->memberID == id) &&
                     (!request->alarm || request->alarm == type);
    if (is_on && is_wanted)
        call->alarms[call->response.alarms_count++] = (struct etcd_alarm_member){id, type};
}

static void on_status(struct request *request, const struct node_status *node)
{
    struct alarm_call *call = request->data;
    const struct etcd_alarm_request *message = call->call.message;
    if (!node->storaged_up) {
        call_fail_status(&call->call, node->errors[UPSTREAM_STORAGED]);
        return;
    }
    call->response.alarms = call->alarms;
    uint32_t conditions = front_conditions_after(request->front, node, COLLECT_STORE);
    if (was_just_disarmed(request->front))
        conditions &= ~IS(disk_full) | front_condition_of_store(&node->store);
    add_alarm(call, conditions_with(conditions, ALARM_NOSPACE) || count_refusals(),
              ETCD_ALARM_NOSPACE);
    bool is_full = call->response.alarms_count;
    add_alarm(call, conditions_with(conditions, ALARM_CORRUPT), ETCD_ALARM_CORRUPT);
    if (message->action != ETCD_ALARM_DEACTIVATE || !is_full)
        answer(call);
    else if (conditions & IS(quota_reached))
        call_fail_status(&call->call, PROTO_STATUS_OVER_QUOTA);
    else
        try_write(call);
}

static void free_call(struct call *base)
{
    struct alarm_call *call = (struct alarm_call *)base;
    loop_timer_cancel(base->request->front->loop, &call->timer);
}

void alarm_serve(struct request *request)
{
    struct alarm_call *call =
        call_begin(request, &etcd_alarm_request_schema, sizeof(struct alarm_call));
    if (!call)
        return;
    const struct etcd_alarm_request *message = call->call.message;
    call->call.free = free_call;
    call->until_ms = loop_now_ms(request->front->loop) + SPACE_WAIT_MS;
    struct problem problem;
    if (message->action != ETCD_ALARM_GET && access_check_maintenance(request, &problem))
        call_fail(&call->call, &etcd_no_permission);
    else if (message->action == ETCD_ALARM_ACTIVATE)
        call_fail(&call->call, &etcd_unsupported);
    else
        collector_ask_for(request, COLLECT_STORE, on_status);
}
