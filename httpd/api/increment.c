#include "httpd/api/increment.h"

#include "common/counter.h"
#include "httpd/api/answer.h"
#include "httpd/api/kv.h"
#include "httpd/api/ttl.h"
#include "httpd/backend/auth/access.h"
#include "httpd/backend/writes/write.h"
#include "httpd/http/reply.h"
#include "proto/message.h"

#include <stdlib.h>

static constexpr uint32_t RESULT_BYTES_MAX =
    TXN_RESULT_HEAD_BYTES + TXN_RESULT_RECORD_BYTES + COUNTER_BYTES_MAX;

struct increment {
    struct write write;
    struct txn_operation operation;
};

static void encode_command(const struct request *request, struct buffer *into)
{
    const struct increment *increment = request->data;
    txn_encode(into, &(struct txn_lists){.thens = &increment->operation,
                                         .thens_count = 1,
                                         .result_bytes_max = RESULT_BYTES_MAX});
}

void increment_refuse(struct request *request, const char *position,
                      const struct txn_result_record *refused)
{
    struct problem problem;
    if (refused->value_bytes)
        problem_set(&problem, HTTP_CONFLICT,
                    "%sthe counter is %.*s, and would overflow its range " COUNTER_RANGE
                    "; nothing was changed",
                    position, (int)refused->value_bytes, (const char *)refused->value);
    else
        problem_set(&problem, HTTP_CONFLICT,
                    "%sthe value is not a decimal 64-bit integer, such as 42 or -7, without "
                    "spaces, line breaks or leading zeros; nothing was changed",
                    position);
    request_answer_problem(request, &problem);
}

static void answer(struct request *request, const struct result_record *result)
{
    struct wire_reader body = wire_reader_of(result->result, result->result_bytes);
    struct txn_result_head head;
    struct txn_result_record sum;
    struct message_list list;
    if (txn_result_decode(&body, &head, &list))
        answer_status(request, PROTO_STATUS_UNKNOWN, nullptr);
    else if (!txn_result_next(&list, &sum))
        answer_status(request, head.status, nullptr);
    else if (head.status)
        increment_refuse(request, "", &sum);
    else
        request_answer(request, HTTP_OK,
                       reply_counter(sum.revision, (struct bytes){sum.value, sum.value_bytes}));
}

/* A POST without the parameter usually comes from `curl -d`, and was meant to be a PUT. */
static int read_amount(const struct request *request, struct txn_operation *operation,
                       struct problem *problem)
{
    static const char allow[] = "GET, HEAD, PUT, DELETE";
    const struct uri_parameter *amount = uri_find(&request->uri, "increment");
    if (!amount) {
        problem_set(
            problem, HTTP_METHOD_NOT_ALLOWED,
            "use PUT to store a value: without the parameter increment, this path allows only %s",
            allow);
        problem->allow = allow;
        return HTTP_METHOD_NOT_ALLOWED;
    }
    operation->value = amount->value;
    operation->value_bytes = amount->value_bytes;
    if (!counter_is_valid((struct bytes){amount->value, amount->value_bytes}))
        return problem_set(problem, HTTP_BAD_REQUEST,
                           "query parameter increment: must be a whole number " COUNTER_RANGE
                           ", without a plus sign or leading zeros");
    return 0;
}

int increment_prepare(struct request *request, struct problem *problem)
{
    static const struct write_kind kind = {.encode_command = encode_command, .answer = answer};
    struct increment *increment = memory_new(sizeof(*increment));
    struct txn_operation *operation = &increment->operation;
    *increment = (struct increment){{.kind = &kind,
                                     .operation = COMMAND_TXN_WITH_INCREMENTS,
                                     .result_bytes_max = RESULT_BYTES_MAX},
                                    {.kind = TXN_INCREMENT}};
    request_set_data(request, increment, free);
    request->write = &increment->write;
    int status = read_amount(request, operation, problem);
    if (!status && (request->head.if_match || request->head.if_none_match))
        status =
            problem_set(problem, HTTP_BAD_REQUEST, "an increment has no conditions; use POST /txn");
    if (!status)
        status = ttl_read_query(&request->uri, &operation->lease, problem);
    if (!status)
        status = kv_read_key(request, TOKEN_WRITE, &operation->key, &operation->key_bytes, problem);
    /* The answer reveals the value. */
    return status ? status
                  : access_check_key(request, TOKEN_READ, operation->key, operation->key_bytes,
                                     problem);
}
