#include "httpd/api/lock_waits.h"

#include "common/json_writer.h"
#include "common/logger.h"
#include "httpd/api/answer.h"
#include "httpd/api/httpd.h"
#include "httpd/api/leases.h"
#include "httpd/backend/auth/access.h"
#include "httpd/backend/daemons/rpc.h"
#include "httpd/backend/daemons/upstreams.h"
#include "httpd/backend/drain.h"
#include "httpd/backend/writes/renewals.h"
#include "httpd/http/reply.h"
#include "httpd/http/share.h"
#include "proto/commands/lease.h"
#include "proto/message.h"
#include "proto/reads/lock_wait.h"

#include <stdlib.h>
#include <sys/queue.h>

struct lock_wait {
    struct lock_waits *waits;
    struct request *request; /* NULL: LEAVING */
    uint64_t lease, index, ttl_ms;
    uint64_t token;           /* of the client */
    enum lease_action action; /* of the next LEASE */
    struct rpc *rpc;          /* the LEASE that was asked, or NULL */
    struct renewal *renewal;  /* the same for LEASE_RENEW */
    struct loop_timer timer;  /* when the next one is due */
    bool has_key;             /* an Idempotency-Key */
    bool only_confirms;
    bool may_own;    /* the request is repeated, and the leader has not yet said who has the lock */
    bool is_overdue; /* its time to wait has ended meanwhile */
    bool is_told;    /* storaged has answered that this lease does not wait any more */
    TAILQ_ENTRY(lock_wait) others;
};

struct lock_waits {
    struct front *front;
    TAILQ_HEAD(, lock_wait) list;
    bool needs_wait_call; /* LOCK_WAIT must be sent (again) */
    unsigned wait_calls;  /* LOCK_WAIT in flight */
    struct buffer message;
};

static struct lease_data *data_of(const struct request *request)
{
    return request->data;
}

/* ---- LEASE ---- */

static void on_due(void *context);

static void set_timer(struct lock_wait *wait, uint64_t ms)
{
    struct loop *loop = wait->waits->front->loop;
    loop_timer_set(loop, &wait->timer, loop_now_ms(loop) + ms, on_due, wait);
}

static void on_used(void *context, unsigned status, struct wire_reader *body);

static void on_result(void *context, const struct renewed_record *result);

static void ask(struct lock_wait *wait)
{
    struct front *front = wait->waits->front;
    struct lease_request use = {.action = wait->action, .id = wait->lease, .token = wait->token};
    renewal_leave(wait->renewal);
    if (wait->rpc)
        rpc_cancel(wait->rpc);
    if (wait->action == LEASE_RENEW)
        renewals_add(front, &(struct renewal_options){.record = {wait->lease, wait->token},
                                                      .on_end = on_result,
                                                      .context = wait,
                                                      .slot = &wait->renewal});
    else
        rpc_call(front, &(struct rpc_options){.type = PROTO_LEASE,
                                              .body = lease_message(&use),
                                              .on_end = on_used,
                                              .context = wait,
                                              .slot = &wait->rpc});
    set_timer(wait, wait->ttl_ms / 3);
}

static void on_due(void *context)
{
    struct lock_wait *wait = context;
    if (wait->rpc || wait->renewal)
        set_timer(wait, wait->ttl_ms / 3);
    else
        ask(wait);
}

/* ---- the end ---- */

static void wait_free(struct lock_wait *wait)
{
    loop_timer_cancel(wait->waits->front->loop, &wait->timer);
    if (wait->rpc)
        rpc_cancel(wait->rpc);
    renewal_leave(wait->renewal);
    TAILQ_REMOVE(&wait->waits->list, wait, others);
    free(wait);
}

/* The request does not wait any more. What happens to its lease: LEASE_SHOW means nothing. */
static void leave(struct lock_wait *wait, enum lease_action action)
{
    share_own()->figures.now.lock_waits--;
    wait->request->client->held[POOL_LOCK_WAITS]--;
    data_of(wait->request)->wait = NULL;
    wait->request = NULL;
    wait->action = action;
    if (action == LEASE_SHOW)
        wait_free(wait);
    else
        ask(wait);
}

void lock_waits_abandon(struct lock_wait *wait)
{
    leave(wait, wait->has_key ? LEASE_SHOW : LEASE_END);
}

void lock_answer_owner(struct request *request, uint64_t lease, uint64_t fence)
{
    struct buffer body = {0};
    JSON_LINE(&body, "fence", fence, "lease", lease);
    request_answer(request, HTTP_OK, reply_json(&body));
}

/* The client may have sent the request to another node, too, and have the lock there. */
static void answer_taken(struct lock_wait *wait)
{
    struct request *request = wait->request;
    struct problem problem;
    leave(wait, wait->has_key ? LEASE_LEAVE : LEASE_END);
    problem_set(&problem, HTTP_CONFLICT, "another client still has the lock");
    request_answer_problem(request, &problem);
}

static void on_timeout(struct request *request);

/* LEASE_LEAVE spares an owner, and the lock may pass to the lease at this moment. If the client got
 * 409 first, nobody would release that lock. */
static void give_up(struct lock_wait *wait)
{
    if (!wait->has_key) {
        answer_taken(wait);
        return;
    }
    wait->action = LEASE_LEAVE;
    wait->is_told = true;
    request_set_timeout(wait->request, HTTPD_LOCK_LEAVE_MS_MAX, on_timeout);
    ask(wait);
}

static void on_timeout(struct request *request)
{
    struct lock_wait *wait = data_of(request)->wait;
    if (wait->action == LEASE_LEAVE) {
        answer_taken(wait);
    } else if (wait->only_confirms) {
        leave(wait, LEASE_SHOW);
        answer_status(request, PROTO_STATUS_UNAVAILABLE, NULL);
    } else if (wait->may_own) {
        wait->only_confirms = wait->is_overdue = true;
        request_set_timeout(request, LIMIT_WRITE_MS_MAX, on_timeout);
    } else {
        give_up(wait);
    }
}

static void answer_expired(struct request *request, uint64_t lease)
{
    struct problem problem;
    problem_set(&problem, HTTP_GONE,
                "the lease %llu of this request has expired; send a new request (with another "
                "Idempotency-Key)",
                (unsigned long long)lease);
    request_answer_problem(request, &problem);
}

/* ---- the answer of the leader ---- */

/* The lease exists and has its full time. */
static void on_renewed(struct lock_wait *wait, uint64_t fence)
{
    struct request *request = wait->request;
    uint64_t lease = wait->lease;
    wait->may_own = false;
    if (request_is_disconnected(request)) {
        lock_waits_abandon(wait);
        answer_status(request, PROTO_STATUS_UNAVAILABLE, NULL); /* nobody receives it */
    } else if (fence) {
        leave(wait, LEASE_SHOW);
        lock_answer_owner(request, lease, fence);
    } else if (wait->is_overdue) {
        give_up(wait);
    }
}

/* The leader has ended the lease, unless that owns the lock. */
static void on_given_up(struct lock_wait *wait, uint64_t fence)
{
    if (!fence) {
        answer_taken(wait);
        return;
    }
    wait->action = LEASE_RENEW;
    wait->only_confirms = true;
    request_set_timeout(wait->request, LIMIT_WRITE_MS_MAX, on_timeout);
    ask(wait);
}

/* The lease has expired, or will expire because the client's token was deleted. */
static void on_ended(struct lock_wait *wait, unsigned status)
{
    struct request *request = wait->request;
    uint64_t lease = wait->lease;
    if (!request) {
        wait_free(wait);
        return;
    }
    leave(wait, LEASE_SHOW);
    if (status == PROTO_STATUS_NOT_FOUND)
        answer_expired(request, lease);
    else
        answer_status(request, status, NULL);
}

static void on_result(void *context, const struct renewed_record *result)
{
    struct lock_wait *wait = context;
    bool is_gone = result->status == PROTO_STATUS_NOT_FOUND;
    if (wait->request && wait->action == LEASE_LEAVE && (is_gone || !result->status))
        on_given_up(wait, is_gone ? 0 : result->fence);
    else if (is_gone || access_is_refusal(result->status))
        on_ended(wait, result->status);
    else if (result->status == PROTO_STATUS_OK && wait->request)
        on_renewed(wait, result->fence);
    else if (result->status == PROTO_STATUS_OK && wait->action == LEASE_LEAVE && result->fence)
        wait_free(wait);
    else /* also until the lease that has ended is gone */
        set_timer(wait, HTTPD_LOCK_RETRY_MS);
}

static void on_used(void *context, unsigned status, struct wire_reader *body)
{
    struct lease_reply reply = {0};
    struct message_list keys;
    if (status || lease_ok_decode(body, &reply, &keys))
        reply.status = PROTO_STATUS_UNAVAILABLE;
    on_result(context, &(struct renewed_record){.status = reply.status, .fence = reply.fence});
}

/* ---- LOCK_WAIT ---- */

static void on_told(struct lock_waits *waits, uint64_t lease)
{
    struct lock_wait *wait;
    TAILQ_FOREACH(wait, &waits->list, others)
    {
        if (wait->lease != lease || !wait->request || wait->is_told)
            continue;
        wait->is_told = true;
        ask(wait);
    }
}

static void on_wait_reply(void *context, unsigned status, struct wire_reader *body)
{
    struct lock_waits *waits = context;
    struct message_list leases;
    struct lock_lease lease;
    waits->wait_calls--;
    waits->needs_wait_call = waits->needs_wait_call || !waits->wait_calls;
    if (status)
        return;
    if (lock_wait_decode(body, &leases)) {
        logger_error("message_damaged", "type=LOCK_WAIT_OK");
        return;
    }
    while (lock_wait_next(&leases, &lease))
        on_told(waits, lease.id);
}

/* Returns false if all clients know that their lease does not wait any more. */
static bool encode_wait(struct lock_waits *waits)
{
    struct lock_wait *wait;
    bool has_some = false;
    lock_wait_begin(&waits->message);
    TAILQ_FOREACH(wait, &waits->list, others)
    {
        if (!wait->request || wait->is_told)
            continue;
        lock_wait_add(&waits->message, &(struct lock_lease){wait->lease, wait->index});
        has_some = true;
    }
    return has_some;
}

void lock_waits_at_turn_end(struct lock_waits *waits)
{
    /* The only call may wait in rpc.c, which has the timer for the pause after a refusal. */
    if (!waits->needs_wait_call || !upstream_is_up(waits->front, UPSTREAM_STORAGED) ||
        (waits->wait_calls && !rpc_is_possible(waits->front, PROTO_LOCK_WAIT)) ||
        !encode_wait(waits))
        return;
    rpc_call(waits->front, &(struct rpc_options){.type = PROTO_LOCK_WAIT,
                                                 .body = &waits->message,
                                                 .on_end = on_wait_reply,
                                                 .context = waits});
    waits->wait_calls++;
    waits->needs_wait_call = false;
}

/* ---- waiting ---- */

static void end_for_drain(struct request *request)
{
    lock_waits_abandon(data_of(request)->wait);
    answer_unavailable(request, drain_ends_waits(request->front));
}

void lock_waits_add(struct request *request, const struct lock_wait_options *options)
{
    struct lock_waits *waits = httpd_of(request->front)->lock_waits;
    struct lock_wait *wait = memory_new_zeroed(1, sizeof(*wait));
    *wait = (struct lock_wait){.waits = waits,
                               .request = request,
                               .lease = options->lease,
                               .index = options->index,
                               .ttl_ms = options->ttl_ms,
                               .token = request->token,
                               .action = LEASE_RENEW,
                               .has_key = request->head.idempotency_key != NULL,
                               .only_confirms = !options->wait_ms,
                               .may_own = options->is_repeated};
    data_of(request)->wait = wait;
    TAILQ_INSERT_TAIL(&waits->list, wait, others);
    share_own()->figures.now.lock_waits++;
    request->client->held[POOL_LOCK_WAITS]++;
    waits->needs_wait_call = true;
    request_move(request, NULL);
    request->waits_long = true;
    request_set_timeout(request, options->wait_ms ? options->wait_ms : LIMIT_WRITE_MS_MAX,
                        on_timeout);
    set_timer(wait, options->is_repeated ? 0 : options->ttl_ms / 3);
    if (drain_ends_waits(request->front) && !wait->only_confirms)
        end_for_drain(request);
}

void lock_waits_drain(struct lock_waits *waits)
{
    struct lock_wait *wait, *next;
    for (wait = TAILQ_FIRST(&waits->list); wait; wait = next) {
        struct request *request = wait->request;
        next = TAILQ_NEXT(wait, others);
        if (!request)
            continue;
        end_for_drain(request);
    }
}

/* ---- life ---- */

struct lock_waits *lock_waits_new(struct front *front)
{
    struct lock_waits *waits = memory_new_zeroed(1, sizeof(*waits));
    waits->front = front;
    TAILQ_INIT(&waits->list);
    return waits;
}

void lock_waits_free(struct lock_waits *waits)
{
    while (!TAILQ_EMPTY(&waits->list))
        wait_free(TAILQ_FIRST(&waits->list));
    buffer_free(&waits->message);
    free(waits);
}
