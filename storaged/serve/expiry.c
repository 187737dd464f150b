#include "storaged/serve/expiry.h"

#include "common/buffer.h"
#include "common/clock.h"
#include "common/limits.h"
#include "proto/message.h"
#include "proto/raft/propose.h"
#include "proto/raft/renewal.h"
#include "storaged/serve/lease_pages.h"
#include "storaged/store/leases.h"
#include "storaged/store/locks.h"
#include "storaged/store/once.h"
#include "storaged/store/tokens.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

/* Between two FORGET, so that other entries do not wait for long. Nevertheless, results are deleted
 * faster than storaged can create them. */
#define FORGET_PAUSE_MS 20u
/* Leases that get their countdown in one turn of the event loop, which takes about 1 ms. */
#define LOAD_LEASES_MAX 1024u

/* If raftd has not asked for so long, this node is not the leader any more, and the memory of the
 * countdowns is freed. raftd asks several times in this time. */
#define ASKED_MS_MAX 60000u

struct expiry {
    struct loop *loop;
    struct store *store;
    struct wait_queue *wait_queue;
    uint64_t leadership; /* 0: none, nothing is counted */
    struct lease_times *times;
    uint64_t report_ms; /* when due_timer is due; UINT64_MAX: it is not set */
    struct loop_timer due_timer;
    uint64_t loaded_id; /* older leases have a countdown */
    struct loop_timer load_timer;
    bool is_polled;      /* raftd waits for a report */
    uint32_t key_budget; /* in its last poll */
    uint64_t asked_ms;   /* when it asked last, or when the leadership began */
    /* The applied index when the last minute began, and in the minutes before; 0: not known. */
    uint64_t noted[EXPIRY_RESULT_MINUTES + 1];
    struct loop_timer minute_timer, forget_timer;
    bool has_old_results; /* to be reported */
    struct bus_route route;
    struct buffer reply;

    struct bus_route due_route; /* of the last LEASE_DUE */
    bool waits_for_due;         /* it has no reply yet */
    uint64_t passed_ms;         /* in it; before the first one, no lease may expire */
    struct loop_timer barrier_timer;
};

/* ---- reporting ---- */

static void report(void *context);

/* Answers LEASE_DUE as soon as a lease needs a barrier. */
static void request_barrier(void *context)
{
    struct expiry *expiry = context;
    uint64_t due_ms = expiry->waits_for_due ? lease_times_barrier_ms(expiry->times) : UINT64_MAX;
    if (due_ms <= clock_monotonic_ms()) {
        expiry->waits_for_due = false;
        bus_reply(&expiry->due_route, PROTO_LEASE_DUE_OK,
                  lease_due_message(lease_times_now_ms(expiry->times)));
    } else if (due_ms != UINT64_MAX) {
        loop_timer_set(expiry->loop, &expiry->barrier_timer, due_ms, request_barrier, expiry);
    }
}

/* Call this when a lease may be due earlier than before. */
static void schedule(struct expiry *expiry)
{
    if (expiry->is_polled) {
        uint64_t report_ms = lease_times_schedule(expiry->times, expiry->report_ms);
        if (report_ms != expiry->report_ms)
            loop_timer_set(expiry->loop, &expiry->due_timer, report_ms, report, expiry);
        expiry->report_ms = report_ms;
    }
    request_barrier(expiry);
}

static void report(void *context)
{
    struct expiry *expiry = context;
    struct buffer command = {0};
    if (!expiry->is_polled)
        return;
    loop_timer_cancel(expiry->loop, &expiry->due_timer);
    propose_begin(&expiry->reply);
    if (expiry->has_old_results) {
        forget_encode(&command, &(struct forget){expiry->noted[EXPIRY_RESULT_MINUTES]});
        propose_take(&expiry->reply, &command, true);
    }
    lease_times_report(expiry->times, expiry->key_budget, &expiry->reply);
    expiry->has_old_results = false;
    expiry->is_polled = false;
    bus_reply(&expiry->route, PROTO_LEASE_POLLED, &expiry->reply);
    buffer_clear(&expiry->reply, LIMIT_BATCH_BYTES_SOFT);
    request_barrier(expiry);
}

static void report_nothing(struct expiry *expiry, const struct bus_route *route)
{
    propose_begin(&expiry->reply);
    bus_reply(route, PROTO_LEASE_POLLED, &expiry->reply);
    buffer_clear(&expiry->reply, LIMIT_BATCH_BYTES_SOFT);
}

/* ---- old results ---- */

static void check_results(void *context)
{
    struct expiry *expiry = context;
    uint64_t now_ms = loop_now_ms(expiry->loop);
    expiry->has_old_results = once_has_older(expiry->store, expiry->noted[EXPIRY_RESULT_MINUTES]);
    if (!expiry->has_old_results)
        return;
    loop_timer_set(expiry->loop, &expiry->forget_timer, now_ms + FORGET_PAUSE_MS, check_results,
                   expiry);
    report(expiry);
}

void expiry_on_minute(void *context)
{
    struct expiry *expiry = context;
    uint64_t now_ms = loop_now_ms(expiry->loop);
    if (clock_monotonic_ms() > expiry->asked_ms + ASKED_MS_MAX) {
        expiry_reset(expiry);
        return;
    }
    memmove(expiry->noted + 1, expiry->noted, sizeof(expiry->noted) - sizeof(*expiry->noted));
    expiry->noted[0] = store_applied_index(expiry->store);
    loop_timer_set(expiry->loop, &expiry->minute_timer, now_ms + 60000, expiry_on_minute, expiry);
    check_results(expiry);
}

/* ---- leaderships ---- */

/* Also a lease that has waited for a lock and gets it now begins its time again (locks.h),
 * unless its time is over: its client has left, and would block the lock. One that ends in steps is
 * due for the next step. */
static void on_lease(void *context, uint64_t id, uint64_t ttl_ms)
{
    struct expiry *expiry = context;
    if (!ttl_ms) {
        lease_times_remove(expiry->times, id);
    } else if (expiry->leadership &&
               (ttl_ms == LEASE_ENDING_TTL_MS || !lease_times_is_over(expiry->times, id))) {
        lease_times_begin(expiry->times, id, ttl_ms);
        schedule(expiry);
    }
}

void expiry_reset(struct expiry *expiry)
{
    lease_times_reset(expiry->times);
    if (expiry->is_polled)
        report_nothing(expiry, &expiry->route);
    expiry->is_polled = false;
    loop_timer_cancel(expiry->loop, &expiry->due_timer);
    loop_timer_cancel(expiry->loop, &expiry->barrier_timer);
    loop_timer_cancel(expiry->loop, &expiry->load_timer);
    loop_timer_cancel(expiry->loop, &expiry->minute_timer);
    loop_timer_cancel(expiry->loop, &expiry->forget_timer);
    memset(expiry->noted, 0, sizeof(expiry->noted));
    expiry->has_old_results = false;
    expiry->leadership = 0;
}

/* Begins the countdowns of all leases, in many turns of the event loop. A page that cannot be read is
 * not their end. */
static void load_leases(void *context)
{
    struct expiry *expiry = context;
    struct lease_info lease;
    int code = 0;
    for (unsigned i = 0; !code && i < LOAD_LEASES_MAX; i++) {
        code = expiry->loaded_id < UINT64_MAX
                   ? leases_find_any(expiry->store, expiry->loaded_id + 1, &lease)
                   : STORE_NOT_FOUND;
        if (!code)
            code = lease_times_load(expiry->times, &lease);
        if (!code) {
            schedule(expiry);
            expiry->loaded_id = lease.id;
        }
    }
    if (code != STORE_NOT_FOUND)
        loop_timer_set(expiry->loop, &expiry->load_timer,
                       loop_now_ms(expiry->loop) + (code ? LEASE_TIMES_RETRY_MS : 0), load_leases,
                       expiry);
}

/* The store must have applied what was committed when the request was sent, or it may have deadlines
 * that were cleared. A request of an earlier leadership may have waited for an entry until now. */
static void set_leadership(struct expiry *expiry, uint64_t leadership)
{
    if (leadership <= expiry->leadership)
        return;
    expiry_reset(expiry);
    expiry->leadership = leadership;
    expiry->asked_ms = clock_monotonic_ms();
    expiry->loaded_id = 0;
    load_leases(expiry);
    expiry_on_minute(expiry);
}

/* ---- messages ---- */

static void await_report(struct expiry *expiry, const struct bus_route *route,
                         const struct lease_poll *poll)
{
    set_leadership(expiry, poll->leadership);
    expiry->route = *route;
    expiry->key_budget = poll->key_budget;
    expiry->asked_ms = clock_monotonic_ms();
    expiry->is_polled = true;
    expiry->report_ms = UINT64_MAX;
    lease_times_on_poll(expiry->times, poll->may_save);
    lease_times_on_barrier(expiry->times, expiry->passed_ms);
    schedule(expiry);
    if (expiry->has_old_results)
        report(expiry);
}

static void when_applied(struct expiry *expiry, const struct bus_request *request, uint64_t index,
                         wait_answer_fn *fn, wait_scout_fn *scout)
{
    wait_queue_add(expiry->wait_queue, *request,
                   &(struct wait_options){.index_min = index,
                                          .wait_ms = LIMIT_WRITE_MS_MAX,
                                          .fn = fn,
                                          .scout = scout,
                                          .context = expiry});
}

static void answer_poll(void *context, struct bus_request *request, bool in_time)
{
    struct expiry *expiry = context;
    struct lease_poll poll;
    if (lease_poll_decode(&request->body, &poll) || !in_time ||
        poll.leadership < expiry->leadership)
        report_nothing(expiry, &request->route);
    else
        await_report(expiry, &request->route, &poll);
}

int expiry_on_poll(struct expiry *expiry, struct bus_request *request)
{
    struct wire_reader body = request->body;
    struct lease_poll poll;
    int code = lease_poll_decode(&body, &poll);
    if (!code)
        when_applied(expiry, request, poll.index_min, answer_poll, nullptr);
    return code;
}

int expiry_on_due(struct expiry *expiry, struct bus_request *request)
{
    int code = lease_due_decode(&request->body, &expiry->passed_ms);
    if (code)
        return code;
    expiry->due_route = request->route;
    expiry->waits_for_due = true;
    lease_times_on_barrier(expiry->times, expiry->passed_ms);
    schedule(expiry);
    return 0;
}

static void add_key(void *context, struct bytes key)
{
    lease_ok_add(context, &(struct lease_key){key.bytes, key.length});
}

/* Carries out the action, and fills in the times of an existing lease and its fence number. Returns
 * 0, STORE_NOT_FOUND if it has expired, or -EBADMSG. */
static int use_lease(struct expiry *expiry, const struct lease_info *lease,
                     enum lease_action action, struct lease_reply *reply)
{
    bool is_expired =
        lease->ttl_ms == LEASE_ENDING_TTL_MS || lease_times_is_expired(expiry->times, lease->id);
    if (locks_fence(expiry->store, lease->id, &reply->fence) < 0)
        return -EBADMSG;
    bool ends = action == LEASE_END || (action == LEASE_LEAVE && !reply->fence);
    if (!is_expired && ends)
        lease_times_begin(expiry->times, lease->id, 0);
    if (!is_expired && action == LEASE_RENEW && !lease_times_renew(expiry->times, lease))
        reply->status = PROTO_STATUS_GAP;
    reply->ttl_ms = lease->ttl_ms;
    reply->remaining_ms = lease_times_remaining_ms(expiry->times, lease);
    return is_expired ? STORE_NOT_FOUND : 0;
}

static struct lease_reply use_as(struct expiry *expiry, uint64_t token, uint64_t id,
                                 enum lease_action action, uint64_t *call_steps)
{
    int allowed = action == LEASE_RENEW ? leases_check_renewal(expiry->store, token, id, call_steps)
                                        : leases_check_token(expiry->store, token, id);
    if (allowed < 0)
        return (struct lease_reply){.status = allowed == -E2BIG ? PROTO_STATUS_BUSY
                                                                : PROTO_STATUS_UNAVAILABLE};
    struct lease_reply reply = {.status = tokens_status(allowed)};
    struct lease_info lease;
    if (reply.status != PROTO_STATUS_OK)
        return reply; /* the client may not use the lease */
    int code = leases_find(expiry->store, id, &lease);
    if (!code)
        code = lease.id == id ? use_lease(expiry, &lease, action, &reply) : STORE_NOT_FOUND;
    if (code)
        return (struct lease_reply){.status = code < 0 ? PROTO_STATUS_UNAVAILABLE
                                                       : PROTO_STATUS_NOT_FOUND};
    reply.keys_count = lease.keys_count;
    return reply;
}

static void fill_lease(struct expiry *expiry, const struct lease_request *request)
{
    struct lease_reply reply =
        use_as(expiry, request->token, request->id, request->action, &(uint64_t){0});
    schedule(expiry);
    lease_ok_begin(&expiry->reply, &reply);
    if (reply.status == PROTO_STATUS_OK && request->action == LEASE_SHOW)
        (void)leases_walk_keys(expiry->store, request->id, LEASE_KEYS_SHOWN_MAX, add_key,
                               &expiry->reply);
}

static void fill_lock(struct expiry *expiry, const struct lease_request *request)
{
    struct bytes name = {request->lock, request->lock_bytes};
    struct lease_reply reply = {0};
    struct lease_info owner;
    uint64_t lease;
    int code = locks_next(expiry->store, name, 0, &lease);
    if (!code && !leases_find(expiry->store, lease, &owner))
        (void)use_lease(expiry, &owner, LEASE_SHOW, &reply);
    lease_ok_begin(&expiry->reply, &reply);
    for (unsigned i = 0; !code && i < LEASE_KEYS_SHOWN_MAX; i++) {
        uint8_t id[8];
        wire_store_u64(id, lease);
        lease_ok_add(&expiry->reply, &(struct lease_key){id, sizeof(id)});
        code = locks_next(expiry->store, name, lease + 1, &lease);
    }
}

static void answer_use(void *context, struct bus_request *request, bool in_time)
{
    struct expiry *expiry = context;
    struct lease_use use;
    if (lease_use_decode(&request->body, &use))
        return; /* it was checked when it arrived */
    if (in_time)
        set_leadership(expiry, use.leadership);
    struct pager_task task = pager_begin_task(store_pager(expiry->store));
    if (in_time)
        (use.request.lock_bytes ? fill_lock : fill_lease)(expiry, &use.request);
    if (!in_time || pager_end_task(task, 0))
        lease_ok_begin(&expiry->reply, &(struct lease_reply){.status = PROTO_STATUS_UNAVAILABLE});
    bus_reply(&request->route, PROTO_LEASE_USED, &expiry->reply);
    buffer_clear(&expiry->reply, LIMIT_BATCH_BYTES_SOFT);
}

int expiry_on_use(struct expiry *expiry, struct bus_request *request)
{
    struct wire_reader body = request->body;
    struct lease_use use;
    int code = lease_use_decode(&body, &use);
    if (!code)
        when_applied(expiry, request, use.index_min, answer_use, nullptr);
    return code;
}

/* Fills in the revision and the lease of the key. Returns 0, STORE_NOT_FOUND or -EBADMSG. */
static int find_key(struct store *store, const struct renew_record *renewal,
                    struct renewed_record *result)
{
    struct bytes key = {renewal->key, renewal->key_bytes};
    struct bytes own_key = {};
    struct tree_record record;
    int code = store_peek(store, key, &record);
    if (code)
        return code;
    result->revision = record.revision;
    code = leases_of_key(store, key, &result->lease);
    if (!code)
        code = leases_own_key(store, result->lease, &own_key);
    result->is_own = own_key.length;
    return code < 0 ? code : 0;
}

/* A client may see the times of each key that it may read, which its front end has checked. */
static struct renewed_record renew(struct expiry *expiry, const struct renew_record *renewal,
                                   uint64_t *call_steps)
{
    struct renewed_record result = {.lease = renewal->id};
    int code = renewal->key_bytes ? find_key(expiry->store, renewal, &result) : 0;
    if (code)
        return (struct renewed_record){code < 0 ? PROTO_STATUS_UNAVAILABLE
                                                : PROTO_STATUS_NOT_FOUND};
    if (renewal->key_bytes && !result.lease)
        return result;
    bool only_shows = renewal->key_bytes && (renewal->only_shows || !result.is_own);
    struct lease_reply reply =
        use_as(expiry, only_shows ? TOKEN_ADMIN : renewal->token, result.lease,
               only_shows ? LEASE_SHOW : LEASE_RENEW, call_steps);
    result.status = reply.status;
    result.ttl_ms = reply.ttl_ms;
    result.remaining_ms = only_shows ? reply.remaining_ms : reply.ttl_ms;
    result.fence = reply.fence;
    result.keys_count = reply.keys_count;
    return result;
}

static int decode_renewals(struct bus_request request, struct renew_use *ret_use,
                           struct message_list *ret_list)
{
    const struct renew_messages *messages = renew_messages_of(request.type);
    int code = format_decode(&request.body, messages->use_format, ret_use);
    if (code)
        return code;
    struct wire_reader body = wire_reader_of(ret_use->renew, ret_use->renew_bytes);
    return format_decode_list(&body, messages->call_format, &(struct renew_head){}, ret_list);
}

static void answer_renew(void *context, struct bus_request *request, bool in_time)
{
    const struct renew_messages *messages = renew_messages_of(request->type);
    struct expiry *expiry = context;
    struct renew_use use;
    struct renew_record renewal;
    struct message_list renewals;
    uint64_t steps = 0;
    if (decode_renewals(*request, &use, &renewals))
        return; /* it was checked when it arrived */
    if (in_time)
        set_leadership(expiry, use.leadership);
    format_begin(&expiry->reply, messages->reply_format,
                 &(struct renewed_head){in_time ? PROTO_STATUS_OK : PROTO_STATUS_UNAVAILABLE});
    while (in_time && format_next(&renewals, messages->call_format->record, &renewal)) {
        struct renewed_record result = renew(expiry, &renewal, &steps);
        format_add(&expiry->reply, messages->reply_format, &result);
    }
    bus_reply(&request->route, messages->reply, &expiry->reply);
    buffer_clear(&expiry->reply, LIMIT_BATCH_BYTES_SOFT);
    schedule(expiry);
}

static void scout_keys(void *context, struct bus_request request)
{
    const struct expiry *expiry = context;
    struct renew_record renewal;
    struct message_list renewals;
    if (decode_renewals(request, &(struct renew_use){}, &renewals))
        return;
    while (renew_keys_next(&renewals, &renewal))
        (void)find_key(expiry->store, &renewal, &(struct renewed_record){});
}

int expiry_on_renew(struct expiry *expiry, struct bus_request *request)
{
    struct wire_reader body = request->body;
    struct renew_use use;
    int code = format_decode(&body, renew_messages_of(request->type)->use_format, &use);
    if (!code)
        when_applied(expiry, request, use.index_min, answer_renew,
                     request->type == PROTO_RENEW_KEYS_USE ? scout_keys : nullptr);
    return code;
}

/* TOKEN_TIMES_USE has no `list`. */
static int decode_list(struct bus_request request, struct lease_list_use *ret_use)
{
    const struct format *format =
        request.type == PROTO_TOKEN_TIMES_USE ? &token_times_use_format : &lease_list_use_format;
    return format_decode(&request.body, format, ret_use);
}

static void answer_list(void *context, struct bus_request *request, bool in_time)
{
    struct expiry *expiry = context;
    struct lease_list_use use;
    if (decode_list(*request, &use))
        return; /* it was checked when it arrived */
    if (in_time) {
        set_leadership(expiry, use.leadership);
        lease_pages_fill(expiry->store, expiry->times,
                         request->type == PROTO_TOKEN_TIMES_USE ? nullptr : &use.list,
                         &expiry->reply);
    } else {
        lease_listed_begin(&expiry->reply,
                           &(struct lease_listed_head){.status = PROTO_STATUS_UNAVAILABLE});
    }
    bus_reply(&request->route, PROTO_LEASE_LIST_USED, &expiry->reply);
    buffer_clear(&expiry->reply, LIMIT_BATCH_BYTES_SOFT);
}

int expiry_on_list(struct expiry *expiry, struct bus_request *request)
{
    struct lease_list_use use;
    int code = decode_list(*request, &use);
    if (!code)
        when_applied(expiry, request, use.index_min, answer_list, nullptr);
    return code;
}

/* ---- life ---- */

struct expiry *expiry_new(struct loop *loop, struct store *store, struct wait_queue *wait_queue,
                          uint64_t step_ms)
{
    struct expiry *expiry = memory_new_zeroed(1, sizeof(*expiry));
    expiry->loop = loop;
    expiry->store = store;
    expiry->wait_queue = wait_queue;
    expiry->times = lease_times_new(store, step_ms);
    store_on_lease(store, on_lease, expiry);
    return expiry;
}

void expiry_free(struct expiry *expiry)
{
    if (!expiry)
        return;
    expiry->is_polled = false; /* the connection may be gone */
    expiry_reset(expiry);
    lease_times_free(expiry->times);
    buffer_free(&expiry->reply);
    free(expiry);
}
