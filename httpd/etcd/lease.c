#include "httpd/etcd/lease.h"

#include "httpd/backend/access.h"
#include "httpd/backend/question.h"
#include "httpd/etcd/rpc/call.h"
#include "httpd/etcd/rpc/counted.h"
#include "httpd/etcd/rpc/duplex.h"
#include "httpd/etcd/rpc/fetch.h"
#include "httpd/etcd/rpc/identity.h"
#include "httpd/etcd/rpc/splice.h"
#include "proto/command.h"
#include "proto/lease.h"
#include "proto/message.h"

#include <stdlib.h>

/* ---- grant and revoke ---- */

static uint64_t ttl_ms_of(const struct etcd_lease_grant_request *grant)
{
    uint64_t ttl_ms = grant->TTL > 0 ? (uint64_t)grant->TTL * 1000 : 0;
    return ttl_ms < LIMIT_TTL_MS_MIN ? LIMIT_TTL_MS_MIN : ttl_ms;
}

static void encode_grant(const struct request *request, struct buffer *into)
{
    const struct call *call = request->data;
    const struct etcd_lease_grant_request *grant = call->message;
    if (grant->ID)
        lease_grant_as_encode(
            into, &(struct lease_grant_as){.ttl_ms = ttl_ms_of(grant), .id = (uint64_t)grant->ID});
    else
        lease_grant_encode(into, &(struct lease_grant){ttl_ms_of(grant)});
}

static void answer_grant(struct request *request, const struct result_record *record)
{
    struct call *call = request->data;
    struct command_result result = write_result(record);
    if (result.status == PROTO_STATUS_CONDITION_FAILED) {
        call_fail(call, &etcd_lease_exists);
    } else if (result.status) {
        call_fail_status(call, result.status);
    } else {
        struct etcd_lease_response response = {.header = call_header(call, record->index),
                                               .ID = (int64_t)result.revision,
                                               .TTL = (int64_t)(ttl_ms_of(call->message) / 1000)};
        call_answer(call, &etcd_lease_response_schema, &response);
    }
}

static void begin_write(struct call *call, const struct write_kind *kind, bool is_revoke,
                        uint16_t since)
{
    struct problem problem;
    call->write = (struct write){
        .kind = kind, .may_use_reserve = is_revoke, .needs_key_budget = is_revoke, .since = since};
    if (access_check_any(call->request, TOKEN_WRITE, &problem))
        call_fail(call, &etcd_no_permission);
    else
        counted_add(call->request);
}

void lease_serve_grant(struct request *request)
{
    static const struct write_kind kind = {.encode_command = encode_grant, .answer = answer_grant};
    struct call *call = call_begin(request, &etcd_lease_grant_request_schema, sizeof(*call));
    if (!call)
        return;
    const struct etcd_lease_grant_request *grant = call->message;
    if (grant->TTL > (int64_t)(LIMIT_TTL_MS_MAX / 1000))
        call_fail(call, &etcd_lease_ttl_too_large);
    else
        begin_write(call, &kind, false, grant->ID ? COMMAND_GRANT_LEASE_AS_SINCE : 0);
}

static void encode_revoke(const struct request *request, struct buffer *into)
{
    const struct call *call = request->data;
    const struct etcd_lease *lease = call->message;
    lease_revoke_encode(into, &(struct lease_revoke){.id = (uint64_t)lease->ID});
}

static void answer_revoke(struct request *request, const struct result_record *record)
{
    struct call *call = request->data;
    struct command_result result = write_result(record);
    if (result.status == PROTO_STATUS_NOT_FOUND)
        call_fail(call, &etcd_no_lease);
    else if (result.status == PROTO_STATUS_TOO_LARGE)
        call_fail(call, etcd_too_many_keys(KEY_LIMIT_DELETE, call->write.key_budget));
    else if (result.status)
        call_fail_status(call, result.status);
    else
        call_answer_header(call, record->index);
}

void lease_serve_revoke(struct request *request)
{
    static const struct write_kind kind = {.encode_command = encode_revoke,
                                           .encode_addition = access_encode_key_check,
                                           .addition_is_check = true,
                                           .answer = answer_revoke};
    struct call *call = call_begin(request, &etcd_lease_schema, sizeof(*call));
    if (call)
        begin_write(call, &kind, true, access_key_check_since(request));
}

/* ---- using a lease ---- */

static struct buffer *use_message(const struct request *request, enum lease_action action,
                                  int64_t id)
{
    return lease_message(
        &(struct lease_request){.action = action, .id = (uint64_t)id, .token = request->token});
}

/* Returns the status. */
static unsigned read_use(unsigned status, struct wire_reader *body, struct lease_reply *ret_reply,
                         struct message_list *ret_keys)
{
    if (status)
        return status;
    return lease_ok_decode(body, ret_reply, ret_keys) ? PROTO_STATUS_UNAVAILABLE
                                                      : ret_reply->status;
}

static int64_t seconds_of(uint64_t ms)
{
    return (int64_t)((ms + 999) / 1000);
}

struct time_to_live {
    struct call call; /* first */
    struct lease_reply reply;
};

static struct etcd_lease_time_to_live_response times_of(struct call *call,
                                                        const struct lease_reply *reply)
{
    const struct etcd_lease_time_to_live_request *message = call->message;
    return (struct etcd_lease_time_to_live_response){.header = call_header(call, 0),
                                                     .ID = message->ID,
                                                     .TTL = seconds_of(reply->remaining_ms),
                                                     .grantedTTL = seconds_of(reply->ttl_ms)};
}

static void on_keys(void *context, unsigned status)
{
    struct time_to_live *shown = context;
    struct call *call = &shown->call;
    if (status) {
        call_fail_status(call, status);
        return;
    }
    struct etcd_lease_time_to_live_response response = times_of(call, &shown->reply);
    fetch_selection(call->fetch, 0)->member = &response.keys;
    splice_answer(call, &etcd_lease_time_to_live_response_schema, &response);
}

static void fetch_one(struct call *call, const struct selection *selection, uint64_t index,
                      void (*on_end)(void *call, unsigned status))
{
    request_stop_waiting(call->request);
    call->fetch = fetch_new(call->request, 1);
    (void)fetch_add(call->fetch, selection);
    fetch_begin(call->fetch,
                &(struct fetch_options){.index_min = index, .on_end = on_end, .context = call});
}

/* The leader sends only the first keys of a large lease, so all are read from this node. */
static void begin_keys(struct request *request, uint64_t index)
{
    struct call *call = request->data;
    const struct etcd_lease_time_to_live_request *message = call->message;
    struct selection keys = {.lease = (uint64_t)message->ID,
                             .field = gap_field(&etcd_lease_time_to_live_response_schema)};
    fetch_one(call, &keys, index, on_keys);
}

static void answer_time_to_live(struct call *call, const struct lease_reply *reply,
                                struct message_list *list)
{
    const struct etcd_lease_time_to_live_request *message = call->message;
    if (message->keys && reply->keys_count > LEASE_KEYS_SHOWN_MAX) {
        ((struct time_to_live *)call)->reply = *reply;
        call->read.on_index = begin_keys;
        budget_release(&call->request->claim);
        reads_add(call->request->front->reads, call->request);
        return;
    }
    struct etcd_lease_time_to_live_response response = times_of(call, reply);
    struct bytes *keys = memory_new((list->left + 1) * sizeof(*keys));
    struct lease_key key;
    while (message->keys && lease_ok_next(list, &key))
        keys[response.keys_count++] = (struct bytes){key.key, key.key_bytes};
    response.keys = keys;
    call_answer(call, &etcd_lease_time_to_live_response_schema, &response);
    free(keys);
}

/* A lease that does not exist is no error. */
static void on_shown(void *context, unsigned status, struct wire_reader *body)
{
    struct request *request = context;
    struct call *call = request->data;
    const struct etcd_lease_time_to_live_request *message = call->message;
    struct problem problem;
    struct message_list keys;
    struct lease_reply reply;
    if (body && message->keys && !budget_reserve(&request->claim, body->left, request_serve_again))
        return;
    status = read_use(status, body, &reply, &keys);
    if (status == PROTO_STATUS_UNKNOWN)
        status = PROTO_STATUS_UNAVAILABLE; /* nothing was to be changed */
    if (status == PROTO_STATUS_NOT_FOUND || status == PROTO_STATUS_NO_LEASE) {
        struct etcd_lease_time_to_live_response response = {
            .header = call_header(call, 0), .ID = message->ID, .TTL = -1};
        call_answer(call, &etcd_lease_time_to_live_response_schema, &response);
    } else if (status) {
        call_fail_status(call, status);
    } else if (message->keys && access_check_lease_keys(request, TOKEN_READ, keys, &problem)) {
        call_fail(call, &etcd_no_permission);
    } else {
        answer_time_to_live(call, &reply, &keys);
    }
}

void lease_serve_time_to_live(struct request *request)
{
    struct call *call =
        call_begin(request, &etcd_lease_time_to_live_request_schema, sizeof(struct time_to_live));
    if (!call)
        return;
    const struct etcd_lease_time_to_live_request *show = call->message;
    question_ask_for(request,
                     (struct question_options){.type = PROTO_LEASE,
                                               .body = use_message(request, LEASE_SHOW, show->ID),
                                               .on_end = on_shown});
}

/* ---- all leases ---- */

static void on_leases(void *context, unsigned status)
{
    struct call *call = context;
    struct selection *selection = fetch_selection(call->fetch, 0);
    if (status) {
        call_fail_status(call, status);
        return;
    }
    struct etcd_lease_leases_response response = {.header = call_header(call, selection->index)};
    selection->member = &response.leases;
    splice_answer(call, &etcd_lease_leases_response_schema, &response);
}

static void begin_leases(struct request *request, uint64_t index)
{
    struct selection leases = {.is_of_leases = true,
                               .field = gap_field(&etcd_lease_leases_response_schema)};
    fetch_one(request->data, &leases, index, on_leases);
}

void lease_serve_leases(struct request *request)
{
    struct call *call = call_begin(request, &etcd_empty_schema, sizeof(*call));
    struct problem problem;
    if (!call)
        return;
    call->read.on_index = begin_leases;
    if (access_check_all(request, TOKEN_READ, &problem))
        call_fail(call, &etcd_no_permission);
    else
        reads_add(request->front->reads, request);
}

/* ---- keeping leases alive ---- */

/* The next message is read after the answer to the one before. */
struct keep_alive {
    struct duplex duplex; /* first */
    struct question *question;
    int64_t id;              /* of the lease in the question */
    uint64_t since_ms;       /* when it was asked first */
    struct loop_timer pause; /* until it is asked again, or raftd is checked */
};

/* A renewal without an answer is repeated after this time: a daemon may be restarting. */
#define REPEAT_MS 20u
/* While it waits, the stream ends if raftd hangs, so that the client renews at another node in time. */
#define CHECK_MS 100u

static void renew(void *context);

static void repeat(struct keep_alive *stream, unsigned status)
{
    struct loop *loop = stream->duplex.front->loop;
    uint64_t now_ms = loop_now_ms(loop);
    bool is_lost = status == PROTO_STATUS_UNAVAILABLE || status == PROTO_STATUS_UNKNOWN;
    if (is_lost && !stream->duplex.front->pulse.is_lost &&
        now_ms < stream->since_ms + HTTPD_RECONNECT_MS_MAX)
        loop_timer_set(loop, &stream->pause, now_ms + REPEAT_MS, renew, stream);
    else
        duplex_end(&stream->duplex, etcd_error_of_status(status));
}

/* Without a TTL, the client knows that the lease has expired. */
static void on_renewed(void *context, unsigned status, struct wire_reader *body)
{
    struct keep_alive *stream = context;
    struct message_list keys;
    struct lease_reply reply;
    loop_timer_cancel(stream->duplex.front->loop, &stream->pause);
    status = read_use(status, body, &reply, &keys);
    bool is_gone = status == PROTO_STATUS_NOT_FOUND || status == PROTO_STATUS_NO_LEASE;
    if (status && !is_gone) {
        repeat(stream, status);
        return;
    }
    struct etcd_response_header header = identity_header(stream->duplex.front, 0);
    duplex_send(&stream->duplex,
                &(struct etcd_lease_response){.header = &header,
                                              .ID = stream->id,
                                              .TTL = is_gone ? 0 : seconds_of(reply.ttl_ms)});
}

static void check_raftd(void *context)
{
    struct keep_alive *stream = context;
    struct front *front = stream->duplex.front;
    if (front->pulse.is_lost && stream->question)
        question_expire(stream->question);
    else
        loop_timer_set(front->loop, &stream->pause, loop_now_ms(front->loop) + CHECK_MS,
                       check_raftd, stream);
}

static void renew(void *context)
{
    struct keep_alive *stream = context;
    const struct request *request = stream->duplex.out.request;
    struct buffer *message = use_message(request, LEASE_RENEW, stream->id);
    check_raftd(stream);
    question_ask(stream->duplex.front, &(struct question_options){.type = PROTO_LEASE,
                                                                  .body = message,
                                                                  .on_end = on_renewed,
                                                                  .context = stream,
                                                                  .slot = &stream->question});
}

static void on_keep_alive(struct duplex *duplex, const void *message)
{
    struct keep_alive *stream = (struct keep_alive *)duplex;
    stream->id = ((const struct etcd_lease *)message)->ID;
    stream->since_ms = loop_now_ms(duplex->front->loop);
    renew(stream);
}

static bool is_busy(const struct duplex *duplex)
{
    const struct keep_alive *stream = (const struct keep_alive *)duplex;
    return stream->question || loop_timer_is_set(&stream->pause);
}

static void free_keep_alive(struct duplex *duplex)
{
    struct keep_alive *stream = (struct keep_alive *)duplex;
    if (stream->question)
        question_leave(stream->question);
    loop_timer_cancel(duplex->front->loop, &stream->pause);
}

void lease_serve_keep_alive(struct request *request)
{
    static const struct duplex_kind kind = {.request = &etcd_lease_schema,
                                            .response = &etcd_lease_response_schema,
                                            .on_message = on_keep_alive,
                                            .is_busy = is_busy,
                                            .free = free_keep_alive};
    duplex_answer(duplex_new(request, &kind, sizeof(struct keep_alive)));
}
