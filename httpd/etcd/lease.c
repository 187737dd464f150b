#include "httpd/etcd/lease.h"

#include "httpd/backend/auth/access.h"
#include "httpd/backend/daemons/rpc.h"
#include "httpd/backend/drain.h"
#include "httpd/backend/writes/renewals.h"
#include "httpd/etcd/rpc/call.h"
#include "httpd/etcd/rpc/duplex.h"
#include "httpd/etcd/rpc/etcd_writes.h"
#include "httpd/etcd/rpc/fetch.h"
#include "httpd/etcd/rpc/identity.h"
#include "httpd/etcd/rpc/splice.h"
#include "proto/commands/command.h"
#include "proto/commands/lease.h"
#include "proto/message.h"

#include <stdlib.h>
#include <sys/param.h>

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

static void begin_write(struct call *call, const struct write_kind *kind,
                        enum command_operation operation)
{
    bool is_revoke = operation == COMMAND_REVOKE_LEASE;
    struct problem problem;
    call->write = (struct write){.kind = kind,
                                 .operation = operation,
                                 .may_use_reserve = is_revoke,
                                 .needs_key_budget = is_revoke,
                                 .is_open_ended = is_revoke,
                                 .checks_keys = is_revoke && access_needs_key_check(call->request)};
    if (access_check_any(call->request, TOKEN_WRITE, &problem))
        call_fail(call, &etcd_no_permission);
    else
        etcd_writes_add(call->request);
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
        begin_write(call, &kind, grant->ID ? COMMAND_GRANT_LEASE_AS : COMMAND_GRANT_LEASE);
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
        call_fail(call, etcd_too_many_keys(KEY_LIMIT_DELETE, call->write.key_budget,
                                           call->write.short_key_budget));
    else if (result.status)
        call_fail_status(call, result.status);
    else
        call_answer_header(call, record->index);
}

void lease_serve_revoke(struct request *request)
{
    static const struct write_kind kind = {.encode_command = encode_revoke,
                                           .answer = answer_revoke};
    struct call *call = call_begin(request, &etcd_lease_schema, sizeof(*call));
    if (call)
        begin_write(call, &kind, COMMAND_REVOKE_LEASE);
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
    uint64_t left_ms = request_time_left_ms(request, request->front->write_ms_max);
    rpc_call_for(request, (struct rpc_options){.type = PROTO_LEASE,
                                               .ms_max = MIN(left_ms, LIMIT_WRITE_MS_MAX),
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

/* etcd's client renews all its leases on one stream. So messages are read while earlier ones wait for
 * their responses, up to this number for one stream and for all streams. Then a stream continues after
 * its next response. */
#define KEEP_ALIVES_OF_STREAM_MAX 16384u
#define KEEP_ALIVES_MAX (8 * KEEP_ALIVES_OF_STREAM_MAX)
/* While it waits, the stream ends if raftd hangs, so that the client renews at another node in time. */
#define CHECK_MS 100u

/* A message without a response. */
struct keep_alive {
    struct keep_alives *stream;
    int64_t id;
    struct renewal *renewal; /* NULL: it has its result, and waits for earlier messages */
    uint16_t status;
    uint64_t ttl_ms;
    STAILQ_ENTRY(keep_alive) link;
};

struct keep_alives {
    struct duplex duplex; /* first */
    STAILQ_HEAD(, keep_alive) messages;
    unsigned count;
    struct loop_timer check;
};

static unsigned keep_alives_count; /* of all streams */

static void remove_first(struct keep_alives *stream)
{
    struct keep_alive *first = STAILQ_FIRST(&stream->messages);
    STAILQ_REMOVE_HEAD(&stream->messages, link);
    stream->count--;
    keep_alives_count--;
    renewal_leave(first->renewal);
    free(first);
}

/* Without a TTL, the client knows that the lease has expired. */
static void respond(struct duplex *duplex, const struct keep_alive *message)
{
    bool is_gone =
        message->status == PROTO_STATUS_NOT_FOUND || message->status == PROTO_STATUS_NO_LEASE;
    if (message->status && !is_gone) {
        duplex_end(duplex, etcd_error_of_status(message->status));
        return;
    }
    struct etcd_response_header header = identity_header(duplex->front, 0);
    duplex_send(duplex,
                &(struct etcd_lease_response){.header = &header,
                                              .ID = message->id,
                                              .TTL = is_gone ? 0 : seconds_of(message->ttl_ms)});
}

/* Responses have the order of the messages. */
static void on_renewed(void *context, const struct renewed_record *result)
{
    struct keep_alive *message = context;
    struct keep_alives *stream = message->stream;
    stream->duplex.out.request->waiting_since_ms = 0;
    message->status = result->status;
    message->ttl_ms = result->ttl_ms;
    while (stream->count && !STAILQ_FIRST(&stream->messages)->renewal) {
        respond(&stream->duplex, STAILQ_FIRST(&stream->messages));
        remove_first(stream);
    }
    if (!stream->count)
        loop_timer_cancel(stream->duplex.front->loop, &stream->check);
}

static void check_raftd(void *context)
{
    struct keep_alives *stream = context;
    struct front *front = stream->duplex.front;
    uint64_t since_ms =
        stream->duplex.out.request->waiting_since_ms; /* JSON has waited for a leader */
    if (drain_action(front, KIND_RENEWAL) == DO_REFUSE ||
        (since_ms &&
         loop_now_ms(front->loop) > since_ms + front->write_ms_max + HTTPD_ATTEMPT_MS_MIN))
        duplex_end(&stream->duplex, etcd_error_of_status(PROTO_STATUS_UNAVAILABLE));
    else
        loop_timer_set(front->loop, &stream->check, loop_now_ms(front->loop) + CHECK_MS,
                       check_raftd, stream);
}

static void on_keep_alive(struct duplex *duplex, const void *lease)
{
    struct keep_alives *stream = (struct keep_alives *)duplex;
    struct keep_alive *message = memory_new(sizeof(*message));
    *message = (struct keep_alive){.stream = stream, .id = ((const struct etcd_lease *)lease)->ID};
    STAILQ_INSERT_TAIL(&stream->messages, message, link);
    keep_alives_count++;
    renewals_add(duplex->front, &(struct renewal_options){
                                    .record = {(uint64_t)message->id, duplex->out.request->token},
                                    .on_end = on_renewed,
                                    .context = message,
                                    .slot = &message->renewal,
                                    .is_repeated = true});
    if (!stream->count++)
        check_raftd(stream);
}

static bool is_busy(const struct duplex *duplex)
{
    return ((const struct keep_alives *)duplex)->count > 0;
}

static bool reads_ahead(const struct duplex *duplex)
{
    return ((const struct keep_alives *)duplex)->count < KEEP_ALIVES_OF_STREAM_MAX &&
           keep_alives_count < KEEP_ALIVES_MAX &&
           renewals_count(duplex->front->renewals) < KEEP_ALIVES_MAX;
}

static void free_keep_alives(struct duplex *duplex)
{
    struct keep_alives *stream = (struct keep_alives *)duplex;
    while (stream->count)
        remove_first(stream);
    loop_timer_cancel(duplex->front->loop, &stream->check);
}

void lease_serve_keep_alive(struct request *request)
{
    static const struct duplex_kind kind = {.request = &etcd_lease_schema,
                                            .response = &etcd_lease_response_schema,
                                            .on_message = on_keep_alive,
                                            .is_busy = is_busy,
                                            .reads_ahead = reads_ahead,
                                            .free = free_keep_alives};
    struct duplex *duplex = duplex_new(request, &kind, sizeof(struct keep_alives));
    STAILQ_INIT(&((struct keep_alives *)duplex)->messages);
    duplex_answer(duplex);
}
