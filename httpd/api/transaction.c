#include "httpd/api/transaction.h"

#include "common/json_writer.h"
#include "httpd/api/answer.h"
#include "httpd/api/increment.h"
#include "httpd/api/transaction_read.h"
#include "httpd/backend/auth/access.h"
#include "httpd/backend/writes/writes.h"
#include "httpd/http/reply.h"
#include "proto/commands/once.h"
#include "proto/commands/work.h"
#include "proto/message.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

/* The data of the request. */
struct transaction_write {
    struct write write;
    struct transaction transaction;
};

/* ---- the command ---- */

static void encode_command(const struct request *request, struct buffer *into)
{
    const struct transaction_write *write = request->data;
    txn_encode(into, &write->transaction.lists);
}

static void on_sent(struct request *request)
{
    struct transaction_write *write = request->data;
    transaction_free_lists(&write->transaction);
}

/* ---- the answer ---- */

static void append_get(struct buffer *into, const struct txn_result_record *record)
{
    json_add_bytes(into, "key", record->key, record->key_bytes);
    JSON_ADD(into, "exists", record->existed);
    if (record->existed) {
        json_add_bytes(into, "value", record->value, record->value_bytes);
        JSON_ADD(into, "revision", record->revision);
    }
}

static void append_result(struct buffer *into, const struct txn_result_record *record)
{
    bool is_increment = record->kind == TXN_INCREMENT;
    json_begin_object(into, JSON_ELEMENT);
    json_begin_object(into, record->kind == TXN_GET   ? "get"
                            : record->kind == TXN_PUT ? "put"
                            : is_increment            ? "increment"
                                                      : "delete");
    if (record->kind == TXN_PUT || is_increment)
        JSON_ADD(into, "revision", record->revision);
    if (record->kind == TXN_GET)
        append_get(into, record);
    else
        JSON_ADD(into, "existed", record->existed);
    if (is_increment)
        json_add_bytes(into, "value", record->value, record->value_bytes);
    json_end_object(into);
    json_end_object(into);
}

static void answer_results(struct request *request, const struct txn_result_head *head,
                           struct message_list list)
{
    struct buffer body = {0};
    struct txn_result_record record;
    JSON_BEGIN(&body, JSON_ALONE, "succeeded", head->succeeded, "revision", head->index);
    json_begin_array(&body, "results");
    while (txn_result_next(&list, &record))
        append_result(&body, &record);
    json_end_array(&body);
    json_end_line(&body);
    request_answer(request, HTTP_OK, reply_transaction(&body, head->index));
}

static void answer(struct request *request, const struct result_record *record)
{
    struct wire_reader body = wire_reader_of(record->result, record->result_bytes);
    struct txn_result_head head;
    struct message_list list;
    struct txn_result_record refused;
    struct problem problem;
    if (txn_result_decode(&body, &head, &list))
        head.status = PROTO_STATUS_UNKNOWN;
    if (head.status == PROTO_STATUS_OK) {
        answer_results(request, &head, list);
    } else if (head.status == PROTO_STATUS_REFUSED && txn_result_next(&list, &refused)) {
        char position[64];
        (void)snprintf(position, sizeof(position),
                       "%s[%" PRIu64 "].increment: ", head.succeeded ? "then" : "else",
                       refused.revision);
        increment_refuse(request, position, &refused);
    } else if (head.status == PROTO_STATUS_TOO_LARGE) {
        problem_set(&problem, HTTP_CONTENT_TOO_LARGE,
                    request->head.idempotency_key
                        ? "the result has more than 64 KiB, the limit for requests with an "
                          "Idempotency-Key; nothing was changed"
                        : "the values that the gets return are too large for one answer; nothing "
                          "was changed");
        problem.limit = OVERRUN_RESPONSE_SIZE;
        request_answer_problem(request, &problem);
    } else {
        answer_status(request, head.status, NULL);
    }
}

_Static_assert(ONCE_RESULT_BYTES_MAX == 64 << 10, "the text for PROTO_STATUS_TOO_LARGE names it");

/* ---- the request ---- */

static const struct write_kind transaction_kind = {
    .encode_command = encode_command, .on_sent = on_sent, .answer = answer};

static void free_data(void *data)
{
    struct transaction_write *write = data;
    transaction_free_lists(&write->transaction);
    free(write);
}

static int check_operations(struct request *request, const struct txn_operation *list,
                            uint32_t count, struct problem *problem)
{
    int status = 0;
    for (const struct txn_operation *each = list; count-- && !status; each++) {
        if (each->kind != TXN_GET)
            status = access_check_key(request, TOKEN_WRITE, each->key, each->key_bytes, problem);
        if (!status && (each->kind == TXN_GET || each->kind == TXN_INCREMENT))
            status = access_check_key(request, TOKEN_READ, each->key, each->key_bytes, problem);
    }
    return status;
}

/* Comparisons and increments need the right to read, because the answer reveals the value. */
static int check_access(struct request *request, const struct txn_lists *lists,
                        struct problem *problem)
{
    int status = 0;
    for (uint32_t i = 0; i < lists->compares_count && !status; i++)
        status = access_check_key(request, TOKEN_READ, lists->compares[i].key,
                                  lists->compares[i].key_bytes, problem);
    if (!status)
        status = check_operations(request, lists->thens, lists->thens_count, problem);
    return status ? status : check_operations(request, lists->elses, lists->elses_count, problem);
}

static bool uses_lease(const struct txn_operation *list, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++)
        if (list[i].lease.id)
            return true;
    return false;
}

static void send_write(struct request *request)
{
    writes_add(request->front->writes, request);
}

/* The body is read only once, because that changes it. */
static int read_body(struct request *request, struct problem *problem)
{
    if (request->data)
        return 0;
    struct transaction_write *write = memory_new_zeroed(1, sizeof(*write));
    request_set_data(request, write, free_data);
    request->write = &write->write;
    return transaction_read(request->body.bytes, request->body.length, request->front->config,
                            &write->transaction, problem);
}

/* The memory for the results is reserved first, because a write cannot be repeated. */
void transaction_serve(struct request *request)
{
    struct problem problem;
    int status = read_body(request, &problem);
    struct transaction_write *write = request->data;
    if (status || check_access(request, &write->transaction.lists, &problem)) {
        request_answer_problem(request, &problem);
        return;
    }
    const struct txn_lists *lists = &write->transaction.lists;
    write->write =
        (struct write){.kind = &transaction_kind,
                       .operation = txn_operation_of(lists),
                       .may_use_reserve = !write->transaction.has_puts,
                       .needs_key_budget = uses_lease(lists->thens, lists->thens_count) ||
                                           uses_lease(lists->elses, lists->elses_count),
                       .steps = (lists->compares_count + lists->thens_count + lists->elses_count) *
                                WORK_OF_OPERATION,
                       .is_open_ended = write->transaction.has_gets,
                       .result_bytes_max = write->transaction.lists.result_bytes_max};
    if (budget_reserve(&request->claim, write->write.result_bytes_max, send_write))
        send_write(request);
}
