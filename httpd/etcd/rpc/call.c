#include "httpd/etcd/rpc/call.h"

#include "common/clock.h"
#include "common/json_writer.h"
#include "httpd/backend/auth/access.h"
#include "httpd/backend/auth/refresh.h"
#include "httpd/backend/drain.h"
#include "httpd/backend/status/grace.h"
#include "httpd/backend/status/liveness.h"
#include "httpd/backend/waiting.h"
#include "httpd/etcd/codec/protobuf.h"
#include "httpd/etcd/rpc/deadline.h"
#include "httpd/etcd/rpc/etcd.h"
#include "httpd/etcd/rpc/frame.h"
#include "httpd/etcd/rpc/identity.h"
#include "httpd/http/reply.h"
#include "httpd/http/route.h"
#include "httpd/http/share.h"
#include "proto/message.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

/* The paths of gRPC begin with the name of a service, for example "/etcdserverpb.KV/Range", and those of
 * JSON with a version, for example "/v3/kv/range". A request that was refused before it had a
 * route may have no path. */
enum encoding call_encoding(const struct request *request)
{
    const struct uri *uri = &request->uri;
    if (!request->route)
        return head_is_grpc(&request->head) ? ENCODING_PROTOBUF : ENCODING_JSON;
    return memchr(uri->path, '.', uri->path_bytes) ? ENCODING_PROTOBUF : ENCODING_JSON;
}

bool call_has_access(const struct request *request)
{
    return access_is_public(request) || access_is_still_valid(request);
}

/* The client of a certificate cannot log in again. It was perhaps taken for an anonymous one, or has
 * other rights now; its next attempt gets the verdict. */
const struct etcd_error *call_lost_access(const struct request *request)
{
    if (access_is_outdated(request->front))
        return &etcd_undecided;
    if (access_has_lost_right(request))
        return &etcd_no_permission;
    if (*access_credentials(request)) /* a node that is still open has not checked them */
        return request->token ? &etcd_no_token : &etcd_undecided;
    return request->credentials->certificate[0] ? &etcd_undecided : &etcd_no_token;
}

bool call_is_of_user(const struct request *request)
{
    return request->token ? user_is_number(request->token)
                          : access_accounts(request->front)->state.is_enabled;
}

bool call_identify_again(struct request *request)
{
    struct problem problem;
    uint64_t token = request->token;
    if (call_is_of_user(request) && !request->server->authorize(request, &problem))
        return true;
    request->token = token;
    return false;
}

/* ---- errors ---- */

static void answer_grpc(struct request *request, struct buffer *messages,
                        const struct etcd_error *error)
{
    etcd_append_status(&request->trailers, error);
    request_answer(request, HTTP_OK, reply_grpc(messages));
}

/* Old clients read the member `error`, and new ones `message`. */
static void answer_json_error(struct request *request, unsigned http_status, enum etcd_code code,
                              const char *text)
{
    struct buffer body = {0};
    JSON_OBJECT(&body, JSON_ALONE, "error", text, "message", text, "code", code);
    request_answer(request, http_status, reply_json(&body));
}

static void answer_error(struct request *request, unsigned http_status,
                         const struct etcd_error *error)
{
    struct buffer nothing = {0};
    request->grpc_code = error->code;
    request_overrun(request, error->limit);
    if (call_encoding(request) == ENCODING_PROTOBUF)
        answer_grpc(request, &nothing, error);
    else
        answer_json_error(request, http_status, error->code, error->text);
}

void etcd_answer_error(struct request *request, const struct etcd_error *error)
{
    answer_error(request, etcd_code_to_http(error->code), error);
}

/* JSON clients cannot retry transparently, so they get what the node can give. */
static enum drain_action action_for(const struct call *call)
{
    return call && call->message && call->encoding == ENCODING_PROTOBUF
               ? drain_grpc_action(call->request, call->kind)
               : DO_SERVE;
}

static bool is_read(const struct call *call)
{
    return call->kind == KIND_READ || call->kind == KIND_STALE_READ;
}

/* UNAVAILABLE means that nothing was done, so the request may wait for a daemon or a leader. */
void etcd_answer_status(struct request *request, unsigned status, const struct leader_hint *hint)
{
    const struct etcd_error *error = etcd_error_of_status(status);
    if (status == PROTO_STATUS_NO_TOKEN) {
        etcd_answer_error(request, call_lost_access(request));
        return;
    }
    if (status == PROTO_STATUS_FORBIDDEN && !(request->write && request->write->kind)) {
        call_fail(request->data, error); /* it was not storaged that has decided this */
        return;
    }
    if (write_is_too_new(request, status)) { /* no other node could do it either */
        etcd_answer_error(request, &etcd_not_capable);
        return;
    }
    if (error == &etcd_no_leader && server_is_stopping(request->server))
        error = &etcd_stopped;
    if (status == PROTO_STATUS_NO_SPACE)
        share_own()->figures.full_refusals++;
    if (status == PROTO_STATUS_UNAVAILABLE && waiting_for_daemon(request))
        return;
    if (error->code == ETCD_UNAVAILABLE && action_for(request->data) != DO_SERVE &&
        (status == PROTO_STATUS_UNAVAILABLE || is_read(request->data))) /* a retry is safe */
        request->is_sent_away = true;
    else if (error == &etcd_no_leader && waiting_for_leader(request, hint))
        return;
    request_overrun(request, error->limit);
    request->grpc_code = error->code;
    if (error->code == ETCD_UNAVAILABLE && request->write && request->write->kind)
        share_own()->figures.failed_writes++;
    bool closes = error->code == ETCD_UNAVAILABLE && status != PROTO_STATUS_UNKNOWN &&
                  call_encoding(request) == ENCODING_JSON && drain_closes_json(request);
    if (!closes || !request_drop(request))
        etcd_answer_error(request, error);
}

/* What backend/auth/access.h refuses, in the words by which programs decide whether to log in again. NULL: the
 * problem has no such words. */
static const struct etcd_error *access_error_of(const struct request *request,
                                                const struct problem *problem)
{
    if (problem->status == HTTP_UNAUTHORIZED)
        return problem->token_error ? &etcd_no_token : &etcd_no_user;
    /* Without auth, etcd refuses nobody. No program expects its words then, and ours name the remedy. */
    bool has_auth = access_is_closed(request->front) || request->credentials->is_limited;
    return problem->status == HTTP_FORBIDDEN && request->route && has_auth ? &etcd_no_permission
                                                                           : NULL;
}

/* HAProxy's default HTTP check is OPTIONS, which etcd accepts for any target. It allows a browser nothing. */
static bool is_options(const struct request *request, const struct problem *problem)
{
    return !request->route && problem->status != HTTP_FORBIDDEN && request->head.method &&
           !strcmp(request->head.method, "OPTIONS");
}

/* A path that does not exist is a method that ConureDB lacks. */
void etcd_answer_problem(struct request *request, const struct problem *problem)
{
    const struct etcd_error *error = access_error_of(request, problem);
    bool is_unknown = problem->status == HTTP_NOT_FOUND;
    if (error)
        etcd_answer_error(request, error);
    else if (is_options(request, problem))
        request_answer(request, HTTP_OK, reply_static("", "text/plain"));
    else
        answer_error(request, problem->status,
                     &(struct etcd_error){etcd_code_of_http(problem->status),
                                          is_unknown ? etcd_unsupported.text : problem->detail});
}

/* ---- begin ---- */

static void free_method(struct call *call)
{
    if (call->free)
        call->free(call);
    call->free = NULL;
    fetch_free(call->fetch);
    call->fetch = NULL;
}

static void free_call(void *data)
{
    struct call *call = data;
    free_method(call);
    loop_timer_cancel(call->request->server->loop, &call->deadline);
    loop_timer_cancel(call->request->server->loop, &call->late);
    TAILQ_REMOVE(&etcd_of(call->request->front)->calls, call, link);
    arena_free(&call->arena);
    buffer_free(&call->body);
    free(call);
}

static bool is_open(const struct call *call)
{
    return call->request->state == REQUEST_SERVING;
}

/* A write may still be applied, which DEADLINE_EXCEEDED allows. */
static void on_deadline(void *context)
{
    struct call *call = context;
    if (is_open(call)) {
        free_method(call);
        call_fail(call, &etcd_deadline_exceeded);
    } else if (call->request->answer.stream) {
        request_abort(call->request, OVERRUN_NONE);
    }
}

/* Returns false if the call was refused. */
static bool set_deadline(struct call *call)
{
    const struct etcd_error *error =
        deadline_set(call->request, &call->deadline, on_deadline, call);
    if (error)
        call_fail(call, error);
    return !error;
}

static bool must_hurry(const struct call *call)
{
    return is_read(call) && action_for(call) >= DO_HURRY;
}

/* The later reads of the connection end, too, so that its GOAWAY can exclude them all. */
static void on_late(void *context)
{
    struct call *late = context;
    for (struct call *call = is_open(late) ? late : NULL; call; call = TAILQ_NEXT(call, link))
        if (call->request->connection == late->request->connection && is_open(call) &&
            must_hurry(call))
            call_give_up(call, PROTO_STATUS_TIMEOUT);
}

static const struct etcd_error *find_message(const struct call *call, struct bytes *ret_message)
{
    struct bytes rest = {call->body.bytes, call->body.length};
    if (call->encoding == ENCODING_JSON) {
        *ret_message = rest;
        return NULL;
    }
    const struct etcd_error *error = frame_next(call->request, call->encoding, &rest, ret_message);
    return !error && (!ret_message->bytes || rest.length) ? &etcd_not_one_message : error;
}

static enum request_kind kind_of_range(const struct etcd_range_request *range)
{
    return !range ? KIND_WRITE : range->serializable ? KIND_STALE_READ : KIND_READ;
}

/* A transaction needs as much as its most demanding operation. One that only compares is a linearizable read. */
static enum request_kind kind_of(const struct call *call, const struct schema *schema)
{
    const struct etcd_txn_request *txn = call->message;
    if (schema == &etcd_range_request_schema)
        return kind_of_range(call->message);
    if (schema != &etcd_txn_request_schema)
        return call->request->route->request_kind;
    enum request_kind kind = txn->success_count + txn->failure_count ? KIND_STALE_READ : KIND_READ;
    for (size_t i = 0; i < txn->success_count; i++)
        kind = MIN(kind, kind_of_range(txn->success[i].request_range));
    for (size_t i = 0; i < txn->failure_count; i++)
        kind = MIN(kind, kind_of_range(txn->failure[i].request_range));
    return kind;
}

/* NULL, or why this node does not serve the call now. */
static const struct etcd_error *check_node(const struct call *call)
{
    call->request->is_sent_away = action_for(call) == DO_REFUSE;
    if (call->request->is_sent_away)
        return &etcd_stopped;
    return liveness_reports_no_leader(call->request) ? &etcd_no_leader : nullptr;
}

/* Returns false if the call was refused. */
static bool read_message(struct call *call, const struct schema *schema)
{
    struct bytes text;
    const struct etcd_error *refusal = find_message(call, &text);
    if (refusal) {
        call_fail(call, refusal);
        return false;
    }
    struct error error = {""};
    struct etcd_error invalid = {
        call->encoding == ENCODING_JSON ? ETCD_INVALID_ARGUMENT : ETCD_INTERNAL, error.text};
    void *message = arena_new(&call->arena, schema->struct_bytes);
    call->message = message;
    int code = message_decode(schema, call->encoding, (uint8_t *)(uintptr_t)text.bytes, text.length,
                              &call->arena, message, &error);
    if (code) {
        call_fail(call, code == -EMSGSIZE ? &etcd_too_large : &invalid);
        return false;
    }
    call->kind = kind_of(call, schema);
    refusal = check_node(call);
    const struct front *front = call->request->front;
    if (refusal)
        call_fail(call, refusal);
    else if (must_hurry(call))
        loop_timer_set(front->loop, &call->late,
                       loop_now_ms(front->loop) + grace_read_ms(front, front->read_ms_max), on_late,
                       call);
    return !refusal;
}

/* The message was decoded before, which may have changed its bytes. */
static void *begin_again(struct call *call, size_t bytes)
{
    free_method(call);
    memset(call + 1, 0, bytes - sizeof(*call));
    const struct etcd_error *refusal = check_node(call);
    if (refusal)
        call_fail(call, refusal);
    return !refusal && set_deadline(call) ? call : NULL;
}

void *call_begin(struct request *request, const struct schema *schema, size_t bytes)
{
    /* The wait for a leader, a daemon or new tokens counts towards the time limit, but that for memory does not. */
    if ((request->data || request->knowledge != KNOWLEDGE_LOCAL) && !request->claim.reserved)
        request->waiting_since_ms = request->started_us / 1000;
    assert(request->state == REQUEST_SERVING && bytes >= sizeof(struct call));
    if (request->data)
        return begin_again(request->data, bytes);
    struct call *call = memory_new_zeroed(1, bytes);
    call->request = request;
    call->encoding = call_encoding(request);
    request->read = &call->read;
    request->write = &call->write;
    call->body = request->body;
    request->body = (struct buffer){0};
    request_set_data(request, call, free_call);
    TAILQ_INSERT_TAIL(&etcd_of(request->front)->calls, call, link);
    return set_deadline(call) && read_message(call, schema) ? call : NULL;
}

/* ---- the answer ---- */

const struct etcd_response_header *call_header(struct call *call, uint64_t revision)
{
    identity_on_applied(call->request->front, revision);
    call->header = identity_header(call->request->front, revision);
    return &call->header;
}

/* The token may have been deleted since the request began. storaged has checked it for writes, and the
 * client must learn that they were carried out. */
bool call_may_answer(const struct call *call)
{
    return call->write.kind || call->has_changed_members || call_has_access(call->request);
}

void call_answer_encoded(struct call *call, struct buffer *body)
{
    call->request->grpc_code = ETCD_OK;
    if (call->encoding == ENCODING_PROTOBUF)
        answer_grpc(call->request, body, NULL);
    else
        request_answer(call->request, HTTP_OK, reply_json(body));
}

void call_answer(struct call *call, const struct schema *schema, const void *answer)
{
    if (!call_may_answer(call)) {
        call_fail(call, call_lost_access(call->request));
        return;
    }
    struct buffer body = {0};
    size_t bytes = schema->protobuf_bytes(answer);
    (void)buffer_reserve(&body, FRAME_GRPC_HEAD_BYTES + bytes);
    size_t begin = frame_begin(call->encoding, false, &body);
    if (call->encoding == ENCODING_PROTOBUF)
        protobuf_encode_sized(schema, answer, bytes, &body);
    else
        message_encode(schema, call->encoding, answer, &body);
    frame_end(call->encoding, false, &body, begin);
    call_answer_encoded(call, &body);
}

void call_answer_header(struct call *call, uint64_t revision)
{
    call_answer(call, &etcd_header_response_schema,
                &(struct etcd_header_response){.header = call_header(call, revision)});
}

bool call_is_current(struct call *call)
{
    if (call->request->knowledge == KNOWLEDGE_CURRENT)
        return true;
    if (!refresh_hold(call->request))
        etcd_answer_error(call->request, &etcd_undecided);
    return false;
}

void call_fail(struct call *call, const struct etcd_error *error)
{
    if (error != &etcd_no_permission || call_is_current(call))
        etcd_answer_error(call->request, error);
}

void call_fail_status(struct call *call, unsigned status)
{
    etcd_answer_status(call->request, status, NULL);
}

void call_give_up(struct call *call, unsigned status)
{
    free_method(call);
    call_fail_status(call, status);
}

/* ---- long waits ---- */

/* A write in flight must end first: only then does the method know what it has to undo. */
static bool is_waiting(const struct call *call)
{
    const struct request *request = call->request;
    return request->waits_long && is_open(call) && !request->list && !request->slot &&
           !request->rpc;
}

/* A call may still take a lock that is free, or that becomes so just after it has arrived. */
static bool delays_drain(const struct call *call)
{
    const struct request *request = call->request;
    return server_is_stopping(request->server) && call->is_queued &&
           (clock_monotonic_us() - request->started_us) / 1000 >= HTTPD_DRAIN_IDLE_MS_MAX;
}

void call_check_waiting(struct front *front)
{
    struct call *call;
    TAILQ_FOREACH(call, &etcd_of(front)->calls, link)
    {
        if (!is_waiting(call))
            continue;
        if (!call_has_access(call->request) &&
            !(call_identify_again(call->request) && call->is_permitted(call)))
            call_give_up(call, PROTO_STATUS_NO_TOKEN);
        else if (delays_drain(call) || drain_reason(front))
            call_give_up(call, PROTO_STATUS_UNAVAILABLE);
    }
}
