#include "httpd/api/kv.h"

#include "httpd/api/answer.h"
#include "httpd/api/condition.h"
#include "httpd/api/delete_range.h"
#include "httpd/api/range.h"
#include "httpd/api/scans.h"
#include "httpd/api/ttl.h"
#include "httpd/api/usage.h"
#include "httpd/backend/auth/access.h"
#include "httpd/backend/reads/reads.h"
#include "httpd/backend/writes/writes.h"
#include "httpd/http/reply.h"
#include "httpd/http/route.h"
#include "proto/message.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

/* ---- the key ---- */

static int find_key(struct request *request, const uint8_t **ret_key, size_t *ret_key_bytes,
                    struct problem *problem)
{
    const struct uri *uri = &request->uri;
    const struct uri_parameter *parameter = uri_find(uri, "key");
    if (request->route->kind == ROUTE_BELOW) {
        size_t prefix = strlen(request->route->path);
        if (parameter)
            return problem_set(problem, HTTP_BAD_REQUEST,
                               "the key is given twice: in the path and in the query");
        if (uri_decode(uri->path + prefix, uri->path_bytes - prefix, false, uri->scratch,
                       ret_key_bytes))
            return problem_set(problem, HTTP_BAD_REQUEST, "invalid percent-encoding in the key");
        *ret_key = uri->scratch;
        return 0;
    }
    if (!parameter)
        return problem_set(problem, HTTP_BAD_REQUEST, "missing key: use key=K or %s/K%s",
                           request->route->path,
                           request->route->prepare == kv_prepare_read
                               ? " for one key, or prefix=P or start=A&end=B for a range"
                               : "");
    *ret_key = parameter->value;
    *ret_key_bytes = parameter->value_bytes;
    return 0;
}

int kv_read_key(struct request *request, uint8_t right, const uint8_t **ret_key,
                size_t *ret_key_bytes, struct problem *problem)
{
    size_t bytes_max = request->front->config->key_bytes_max;
    int status = find_key(request, ret_key, ret_key_bytes, problem);
    if (status)
        return status;
    if (*ret_key_bytes == 0)
        return problem_set(problem, HTTP_BAD_REQUEST,
                           "the key is empty; it must have at least one byte");
    if (*ret_key_bytes > bytes_max)
        return problem_set(problem, HTTP_CONTENT_TOO_LARGE,
                           "the key has %zu bytes, the limit is %zu", *ret_key_bytes, bytes_max);
    return access_check_key(request, right, *ret_key, *ret_key_bytes, problem);
}

/* ---- reads ---- */

static void free_read(void *data)
{
    struct kv_read *read = data;
    if (read->view.request)
        views_close(read->view.request->front, &read->view);
    buffer_free(&read->prefixes);
    free(read->range);
    free(read);
}

static void answer_read(struct request *request, const struct read_record *record,
                        uint64_t applied_index)
{
    const struct kv_read *read = request->data;
    if (record->status == PROTO_STATUS_OK)
        answer_value(request, &(struct reply_value){.bytes = record->value,
                                                    .bytes_count = record->value_bytes,
                                                    .revision = record->revision,
                                                    .is_stale = read->is_stale,
                                                    .applied_index = applied_index});
    else
        answer_status(request, record->status, NULL);
}

/* By default, a follower serves every request but this one, for which the API promises 307. A browser
 * does not let a page follow it, and a client must not send its credentials to another node. */
static bool is_redirected_by_default(const struct request *request)
{
    const struct head *head = &request->head;
    return request->front->config->follower_mode == FOLLOWER_DEFAULT &&
           request->method == METHOD_GET && request->route->kind == ROUTE_EXACT &&
           !request->token && !head->authorization && !head->origin && !head->page;
}

int kv_prepare_read(struct request *request, struct problem *problem)
{
    struct kv_read *read = memory_new_zeroed(1, sizeof(*read));
    bool has_range = range_is_asked(&request->uri);
    read->read.answer = answer_read;
    request_set_data(request, read, free_read);
    request->read = &read->read;
    int status = range_read_moment(&request->uri, read, problem);
    read->read.is_local = read->is_stale || read->at;
    if (!status && !has_range)
        status = kv_read_key(request, TOKEN_READ, &read->read.key, &read->read.key_bytes, problem);
    if (status || (!has_range && !read->at && !read->at_ms && !read->all_versions)) {
        read->read.is_for_leader = is_redirected_by_default(request);
        return status;
    }
    read->range = memory_new(sizeof(*read->range));
    read->read.on_index = scans_add;
    if (has_range)
        status = range_read(&request->uri, read->range, problem);
    else
        range_set_key(read->range, read->read.key, read->read.key_bytes);
    if (!status && has_range)
        status = access_check_range(request, TOKEN_READ, &read->range->open, problem);
    if (!status && read->range->has_leases && read->at_ms)
        status = problem_set(problem, HTTP_BAD_REQUEST,
                             "query parameter leases: needs a revision in at, not a time");
    read->range->open.at = read->at_ms ? read->at_ms : read->at;
    read->range->open.flags |= read->all_versions ? SCAN_VERSIONS : 0;
    return status;
}

int kv_prepare_usage(struct request *request, struct problem *problem)
{
    struct kv_read *read = memory_new_zeroed(1, sizeof(*read));
    read->range = memory_new_zeroed(1, sizeof(*read->range));
    read->read.on_index = scans_add;
    request_set_data(request, read, free_read);
    request->read = &read->read;
    struct scan_open *open = &read->range->open;
    int status = range_read_moment(&request->uri, read, problem);
    if (!status)
        status = usage_read_query(&request->uri, read, problem);
    read->read.is_local = read->is_stale || (read->at && !open->usage.is_growth);
    open->at = read->at_ms ? read->at_ms : read->at;
    if (!status)
        status = access_check_parts(request, open, &read->prefixes, problem);
    open->usage.prefixes = read->prefixes.bytes;
    open->usage.prefixes_bytes = read->prefixes.length;
    return status;
}

void kv_serve_read(struct request *request)
{
    reads_add(request->front->reads, request);
}

/* ---- writes ---- */

struct key_write {
    struct write write;
    struct command command;
};

static void encode_command(const struct request *request, struct buffer *into)
{
    const struct key_write *write = request->data;
    command_encode(into, &write->command);
}

static void answer_write(struct request *request, const struct result_record *record)
{
    struct command_result result = write_result(record);
    struct problem problem;
    if (result.status == PROTO_STATUS_OK) {
        uint64_t revision = result.revision ? result.revision : record->index;
        request_answer(request, HTTP_OK, reply_written(revision, result.revision != 0));
        return;
    }
    answer_set_problem(request->front, result.status, NULL, &problem);
    problem.has_revision = result.status == PROTO_STATUS_CONDITION_FAILED;
    problem.revision = result.revision;
    request_answer_problem(request, &problem);
}

static const struct write_kind key_kind = {.encode_command = encode_command,
                                           .answer = answer_write};

static int prepare_write(struct request *request, enum command_operation operation,
                         struct problem *problem)
{
    const struct head *head = &request->head;
    struct key_write *write = memory_new_zeroed(1, sizeof(*write));
    struct command *command = &write->command;
    write->write = (struct write){
        .kind = &key_kind, .operation = operation, .may_use_reserve = operation == COMMAND_DELETE};
    command->operation = operation;
    request_set_data(request, write, free);
    request->write = &write->write;
    int status = kv_read_key(request, TOKEN_WRITE, &command->key, &command->key_bytes, problem);
    return status ? status : condition_parse(head->if_match, head->if_none_match, command, problem);
}

int kv_prepare_delete(struct request *request, struct problem *problem)
{
    return range_is_asked(&request->uri) ? delete_range_prepare(request, problem)
                                         : prepare_write(request, COMMAND_DELETE, problem);
}

/* Reads the value from the query, if it is there and not in the body. If it is in neither, the
 * client probably did not mean to store an empty value: a shell ends a URL without quotes at the
 * first '&'. */
static int read_value(struct request *request, struct command *command, struct problem *problem)
{
    const struct head *head = &request->head;
    const struct uri_parameter *value = uri_find(&request->uri, "value");
    size_t bytes_max = request->front->config->value_bytes_max;
    if (!value && !head->is_chunked && !head->has_length)
        return problem_set(problem, HTTP_BAD_REQUEST,
                           "missing value: send it as the body or as value=V in the query. In a "
                           "shell, put the URL in quotes, or it ends at the first '&'");
    if (!value)
        return 0;
    if (head->is_chunked || head->content_length > 0)
        return problem_set(problem, HTTP_BAD_REQUEST,
                           "the value is given twice: in the query and in the body");
    if (value->value_bytes > bytes_max)
        return problem_set(problem, HTTP_CONTENT_TOO_LARGE,
                           "the value has %zu bytes, the limit is %zu", value->value_bytes,
                           bytes_max);
    command->value = value->value;
    command->value_bytes = value->value_bytes;
    return 0;
}

/* A part would replace the whole value (RFC 9110, 14.5). `curl -C -` names all bytes as the range. */
static int check_content_range(const struct head *head, struct problem *problem)
{
    unsigned long long length = head->content_length;
    char whole[64];
    if (!head->content_range)
        return 0;
    snprintf(whole, sizeof(whole), "bytes 0-%llu/%llu", length - 1, length);
    if (length && !strcasecmp(head->content_range, whole))
        return 0;
    return problem_set(
        problem, HTTP_BAD_REQUEST,
        "a part of a value cannot be written: send all of it, without Content-Range");
}

int kv_prepare_put(struct request *request, struct problem *problem)
{
    int status = prepare_write(request, COMMAND_PUT, problem);
    struct key_write *write = request->data;
    if (!status)
        status = ttl_read_query(&request->uri, &write->command.lease, problem);
    if (!status)
        status = read_value(request, &write->command, problem);
    if (!status)
        status = check_content_range(&request->head, problem);
    write->write.needs_key_budget = write->command.lease.id != 0;
    /* A lease would follow the value. */
    if (!status && request->head.content_length > HTTPD_BODY_COPY_BYTES_MAX &&
        !key_lease_exists(&write->command.lease))
        writes_place_body(request);
    return status;
}

void kv_serve_put(struct request *request)
{
    struct command *command = &((struct key_write *)request->data)->command;
    if (!command->value) {
        command->value = request->body.bytes + request->body_start;
        command->value_bytes = request->body.length - request->body_start;
    }
    writes_add(request->front->writes, request);
}
