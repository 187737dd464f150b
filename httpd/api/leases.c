#include "httpd/api/leases.h"

#include "common/json_writer.h"
#include "common/text.h"
#include "httpd/api/answer.h"
#include "httpd/api/ttl.h"
#include "httpd/backend/auth/access.h"
#include "httpd/backend/daemons/rpc.h"
#include "httpd/backend/writes/renewals.h"
#include "httpd/http/reply.h"
#include "httpd/http/route.h"
#include "proto/message.h"

#include <stdlib.h>
#include <string.h>

static const struct key_lease *lease_of(const struct request *request)
{
    return &((const struct lease_data *)request->data)->lease;
}

static void answer_failure(struct request *request, unsigned status)
{
    struct problem problem;
    if (status != PROTO_STATUS_NOT_FOUND && status != PROTO_STATUS_NO_LEASE) {
        answer_status(request, status, NULL);
        return;
    }
    problem_set(&problem, HTTP_NOT_FOUND, "there is no lease %llu; it may have expired",
                (unsigned long long)lease_of(request)->id);
    request_answer_problem(request, &problem);
}

/* ---- create and delete ---- */

static void encode_grant(const struct request *request, struct buffer *into)
{
    lease_grant_encode(into, &(struct lease_grant){lease_of(request)->ttl_ms});
}

static void encode_revoke(const struct request *request, struct buffer *into)
{
    lease_revoke_encode(into, &(struct lease_revoke){.id = lease_of(request)->id});
}

static void answer_write(struct request *request, const struct result_record *record)
{
    uint64_t ttl_ms = lease_of(request)->ttl_ms;
    struct command_result result = write_result(record);
    struct buffer body = {0};
    if (result.status == PROTO_STATUS_TOO_LARGE) {
        answer_too_many_keys(request);
    } else if (result.status != PROTO_STATUS_OK) {
        answer_failure(request, result.status);
    } else if (ttl_ms) {
        JSON_BEGIN(&body, JSON_ALONE, "id", result.revision);
        json_add_seconds(&body, "ttl_s", ttl_ms);
        json_end_line(&body);
        request_answer(request, HTTP_OK, reply_transaction(&body, result.revision));
    } else {
        request_answer(request, HTTP_OK, reply_written(record->index, false));
    }
}

static const struct write_kind grant_kind = {.encode_command = encode_grant,
                                             .answer = answer_write};
static const struct write_kind revoke_kind = {.encode_command = encode_revoke,
                                              .answer = answer_write};

/* ---- renew and show ---- */

static bool is_renewal(const struct request *request)
{
    return request->method == METHOD_POST;
}

static void append_keys(struct buffer *into, struct message_list *keys)
{
    struct lease_key key;
    json_begin_array(into, "keys");
    while (lease_ok_next(keys, &key)) {
        json_begin_object(into, JSON_ELEMENT);
        json_add_bytes(into, "key", key.key, key.key_bytes);
        json_end_object(into);
    }
    json_end_array(into);
}

static void answer_lease(struct request *request, const struct lease_reply *reply,
                         struct message_list *keys)
{
    struct buffer body = {0};
    struct problem problem;
    if (access_check_lease_keys(request, TOKEN_READ | TOKEN_WRITE, *keys, &problem)) {
        request_answer_problem(request, &problem);
        return;
    }
    JSON_BEGIN(&body, JSON_ALONE, "id", lease_of(request)->id);
    json_add_seconds(&body, "ttl_s", reply->ttl_ms);
    json_add_seconds(&body, "remaining_s", reply->remaining_ms);
    JSON_ADD(&body, "keys_count", reply->keys_count);
    if (!is_renewal(request))
        append_keys(&body, keys);
    json_end_line(&body);
    request_answer(request, HTTP_OK, reply_json(&body));
}

static void on_reply(void *context, unsigned status, struct wire_reader *body)
{
    static struct lease_reply reply;
    struct request *request = context;
    struct message_list keys;
    if (!status)
        status = lease_ok_decode(body, &reply, &keys) ? PROTO_STATUS_UNKNOWN : reply.status;
    if (status == PROTO_STATUS_UNKNOWN)
        status = PROTO_STATUS_UNAVAILABLE; /* nothing was to be changed */
    if (status)
        answer_failure(request, status);
    else
        answer_lease(request, &reply, &keys);
}

static void on_renewed(void *context, const struct renewed_record *result)
{
    struct lease_reply reply = {
        .ttl_ms = result->ttl_ms, .remaining_ms = result->ttl_ms, .keys_count = result->keys_count};
    if (result->status)
        answer_failure(context, result->status);
    else
        answer_lease(context, &reply, &(struct message_list){.left = 0});
}

static void on_renewal_timeout(struct request *request)
{
    renewal_expire(((struct lease_data *)request->data)->renewal);
}

static void renew(struct request *request)
{
    struct lease_data *data = request->data;
    request_stop_waiting(request);
    request_set_timeout(request, LIMIT_WRITE_MS_MAX, on_renewal_timeout); /* also ends a drain */
    renewals_add(request->front,
                 &(struct renewal_options){.record = {data->lease.id, request->token},
                                           .on_end = on_renewed,
                                           .context = request,
                                           .slot = &data->renewal});
}

void leases_serve_use(struct request *request)
{
    const struct lease_data *data = request->data;
    struct lease_request use = {
        .action = LEASE_SHOW, .id = data->lease.id, .token = request->token};
    if (is_renewal(request)) {
        renew(request);
        return;
    }
    rpc_call_for(
        request,
        (struct rpc_options){.type = PROTO_LEASE, .body = lease_message(&use), .on_end = on_reply});
}

/* ---- the request ---- */

static void free_data(void *context)
{
    struct lease_data *data = context;
    renewal_leave(data->renewal);
    free(data);
}

static struct key_lease *set_data(struct request *request, const struct write_kind *kind)
{
    struct lease_data *data = memory_new_zeroed(1, sizeof(*data));
    bool is_revoke = kind == &revoke_kind;
    data->write = (struct write){
        .kind = kind,
        .operation = is_revoke ? COMMAND_REVOKE_LEASE : COMMAND_GRANT_LEASE,
        .may_use_reserve = is_revoke,
        .needs_key_budget = is_revoke,
        .is_open_ended = is_revoke,
        .checks_keys = request->method == METHOD_DELETE && access_needs_key_check(request)};
    request_set_data(request, data, free_data);
    request->write = &data->write;
    return &data->lease;
}

int leases_prepare_new(struct request *request, struct problem *problem)
{
    struct key_lease *lease = set_data(request, &grant_kind);
    int status = access_check_any(request, TOKEN_WRITE, problem);
    if (!status)
        status = ttl_read_query(&request->uri, lease, problem);
    if (!status && !lease->ttl_ms)
        status = problem_set(problem, HTTP_BAD_REQUEST, "missing ttl: use ttl=30s");
    return status;
}

int leases_prepare_id(struct request *request, struct problem *problem)
{
    const struct uri *uri = &request->uri;
    size_t prefix = strlen(request->route->path);
    struct key_lease *lease = set_data(request, &revoke_kind);
    if (!text_read_number(uri->path + prefix, uri->path_bytes - prefix, &lease->id))
        return problem_set(problem, HTTP_BAD_REQUEST, "invalid lease: the id must be a number");
    return access_check_any(request, TOKEN_WRITE, problem); /* storaged checks the keys */
}
