#include "httpd/api/locks.h"

#include "common/json_writer.h"
#include "common/text.h"
#include "common/utf8.h"
#include "httpd/api/answer.h"
#include "httpd/api/lease_lists.h"
#include "httpd/api/leases.h"
#include "httpd/api/lock_waits.h"
#include "httpd/api/ttl.h"
#include "httpd/backend/auth/access.h"
#include "httpd/backend/daemons/rpc.h"
#include "httpd/http/reply.h"
#include "httpd/http/route.h"
#include "httpd/http/share.h"
#include "proto/commands/lock.h"
#include "proto/message.h"

#include <stdlib.h>
#include <string.h>

struct lock_data {
    struct lease_data base;
    uint64_t wait_ms;
};

static struct lock_data *data_of(const struct request *request)
{
    return request->data;
}

static void free_data(void *context)
{
    struct lock_data *data = context;
    if (data->base.wait)
        lock_waits_abandon(data->base.wait);
    free(data);
}

/* ---- commands ---- */

static void encode_command(const struct request *request, struct buffer *into)
{
    const struct lock_data *data = data_of(request);
    struct lock_command command = {.operation = data->base.write.operation,
                                   .is_waiting = data->wait_ms > 0,
                                   .ttl_ms = data->base.lease.ttl_ms,
                                   .name = data->base.lock,
                                   .name_bytes = data->base.lock_bytes};
    if (command.operation == COMMAND_RELEASE_LOCK)
        command.lease = data->base.lease.id;
    lock_command_encode(into, &command);
}

/* If the request is repeated, the result is that of the first one, and the client may have lost the
 * lock since then. A client that would wait and has left loses the lock as if it had waited. */
static void answer_lease(struct request *request, uint64_t lease, bool is_owner, uint64_t index)
{
    struct lock_data *data = data_of(request);
    if (is_owner && !data->base.write.is_repeated &&
        !(data->wait_ms && request_is_disconnected(request)))
        lock_answer_owner(request, lease, index);
    else
        lock_waits_add(request,
                       &(struct lock_wait_options){.lease = lease,
                                                   .index = index,
                                                   .ttl_ms = data->base.lease.ttl_ms,
                                                   .wait_ms = data->wait_ms,
                                                   .is_repeated = data->base.write.is_repeated});
}

static void answer_acquired(struct request *request, const struct result_record *record)
{
    struct command_result result = write_result(record);
    struct problem problem;
    if (result.status == PROTO_STATUS_CONDITION_FAILED) {
        problem_set(&problem, HTTP_CONFLICT,
                    "another client has the lock, with the fence number %llu",
                    (unsigned long long)result.revision);
        request_answer_problem(request, &problem);
    } else if (result.status != PROTO_STATUS_OK) {
        answer_status(request, result.status, NULL);
    } else {
        answer_lease(request, result.revision, !result.existed, record->index);
    }
}

static void answer_released(struct request *request, const struct result_record *record)
{
    struct command_result result = write_result(record);
    struct problem problem;
    problem_set(&problem, HTTP_NOT_FOUND,
                "the lease %llu does not own this lock or wait for it; it may have expired",
                (unsigned long long)data_of(request)->base.lease.id);
    if (result.status == PROTO_STATUS_OK)
        request_answer(request, HTTP_OK, reply_written(record->index, false));
    else if (result.status == PROTO_STATUS_TOO_LARGE)
        answer_too_many_keys(request);
    else if (result.status == PROTO_STATUS_NO_LEASE)
        request_answer_problem(request, &problem);
    else
        answer_status(request, result.status, NULL);
}

static const struct write_kind acquire_kind = {.encode_command = encode_command,
                                               .answer = answer_acquired};
static const struct write_kind release_kind = {.encode_command = encode_command,
                                               .answer = answer_released};

void locks_serve_acquire(struct request *request)
{
    if (data_of(request)->wait_ms &&
        !pool_admits(request->client, POOL_LOCK_WAITS, share_now().lock_waits, 1,
                     HTTPD_LOCK_WAITS_MAX)) {
        request_overrun(request, OVERRUN_LOCK_WAITS);
        answer_status(request, PROTO_STATUS_BUSY, NULL);
    } else {
        writes_add(request->front->writes, request);
    }
}

/* ---- showing a lock ---- */

/* `queue` has only the ids, as in earlier releases. */
static void answer_lock(struct request *request, struct message_list leases)
{
    struct listed_lease lease;
    struct buffer body = {};
    json_begin_object(&body, JSON_ALONE);
    if (lease_listed_next(&leases, &lease))
        lease_lists_append_client(&body, &lease, true);
    else
        JSON_ADD(&body, "owner", nullptr);
    json_begin_array(&body, "waiting");
    for (struct message_list waiting = leases; lease_listed_next(&waiting, &lease);)
        lease_lists_append_client(&body, &lease, false);
    json_end_array(&body);
    json_begin_array(&body, "queue");
    while (lease_listed_next(&leases, &lease))
        JSON_ADD(&body, JSON_ELEMENT, lease.id);
    json_end_array(&body);
    json_end_line(&body);
    request_answer(request, HTTP_OK, reply_json(&body));
}

/* The list begins with the shortest name that has the prefix, which is this lock if it has an owner. */
static void on_listed(void *context, unsigned status, struct wire_reader *body)
{
    struct request *request = context;
    const struct lease_data *data = request->data;
    struct message_list leases, first;
    struct listed_lease owner;
    bool more;
    status = lease_lists_read(request, status, body, &more, &leases);
    if (status) {
        answer_status(request, status, NULL);
        return;
    }
    first = leases;
    if (lease_listed_next(&first, &owner) && owner.lock_bytes != data->lock_bytes)
        leases.left = 0;
    answer_lock(request, leases);
}

void locks_serve_show(struct request *request)
{
    const struct lease_data *data = request->data;
    struct lease_list list = {
        .is_of_locks = true, .count_max = 1, .prefix_bytes = data->lock_bytes};
    memcpy(list.prefix, data->lock, data->lock_bytes);
    rpc_call_for(request, (struct rpc_options){.type = PROTO_LEASE_LIST,
                                               .body = lease_list_message(&list),
                                               .on_end = on_listed});
}

/* ---- the request ---- */

static int read_name(struct request *request, struct lease_data *data, struct problem *problem)
{
    const struct uri *uri = &request->uri;
    size_t prefix = strlen(request->route->path);
    data->lock = uri->scratch;
    if (uri_decode(uri->path + prefix, uri->path_bytes - prefix, false, uri->scratch,
                   &data->lock_bytes))
        return problem_set(problem, HTTP_BAD_REQUEST, "invalid percent-encoding in the name");
    if (!data->lock_bytes || data->lock_bytes > LIMIT_LOCK_NAME_BYTES_MAX)
        return problem_set(problem, HTTP_BAD_REQUEST, "the name of a lock must have 1 to %u bytes",
                           LIMIT_LOCK_NAME_BYTES_MAX);
    return 0;
}

static int read_client(const struct request *request, struct lock_data *data,
                       struct problem *problem)
{
    const struct uri_parameter *client = uri_find(&request->uri, "client");
    if (!client || !client->value_bytes)
        return 0;
    if (client->value_bytes > LIMIT_LOCK_CLIENT_BYTES_MAX ||
        !text_is_readable(client->value, client->value_bytes))
        return problem_set(problem, HTTP_BAD_REQUEST,
                           "query parameter client: must be a text of at most %u bytes in UTF-8, "
                           "without control characters",
                           LIMIT_LOCK_CLIENT_BYTES_MAX);
    data->base.write.client = (struct bytes){client->value, client->value_bytes};
    return 0;
}

static int read_query(struct request *request, struct lock_data *data, struct problem *problem)
{
    const struct uri_parameter *ttl = uri_find(&request->uri, "ttl");
    const struct uri_parameter *wait = uri_find(&request->uri, "wait");
    const struct uri_parameter *lease = uri_find(&request->uri, "lease");
    if (request->method == METHOD_POST &&
        (!ttl || !ttl_read(ttl->value, ttl->value_bytes, &data->base.lease.ttl_ms)))
        return problem_set(problem, HTTP_BAD_REQUEST, "query parameter ttl: must be " TTL_ALLOWED);
    if (wait && !ttl_read_duration(wait->value, wait->value_bytes, 0, HTTPD_LOCK_WAIT_MS_MAX,
                                   &data->wait_ms))
        return problem_set(problem, HTTP_BAD_REQUEST,
                           "query parameter wait: must be a duration up to 1h, such as 30s");
    if (request->method == METHOD_DELETE &&
        (!lease || !text_read_number(lease->value, lease->value_bytes, &data->base.lease.id)))
        return problem_set(problem, HTTP_BAD_REQUEST,
                           "query parameter lease: must be the lease that POST has returned");
    return read_client(request, data, problem);
}

int locks_prepare(struct request *request, struct problem *problem)
{
    struct lock_data *data = memory_new_zeroed(1, sizeof(*data));
    bool is_release = request->method == METHOD_DELETE;
    data->base.write =
        (struct write){.kind = is_release ? &release_kind : &acquire_kind,
                       .operation = is_release ? COMMAND_RELEASE_LOCK : COMMAND_ACQUIRE_LOCK,
                       .needs_key_budget = is_release,
                       .is_open_ended = is_release,
                       .may_use_reserve = is_release,
                       .checks_keys = is_release && access_needs_key_check(request)};
    request_set_data(request, data, free_data);
    request->write = &data->base.write;
    int status = read_name(request, &data->base, problem);
    if (!status)
        status =
            access_check_key(request, request->method & READ_METHODS ? TOKEN_READ : TOKEN_WRITE,
                             data->base.lock, data->base.lock_bytes, problem);
    return status ? status : read_query(request, data, problem);
}
