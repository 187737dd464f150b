#include "httpd/api/delete_range.h"

#include "common/buffer.h"
#include "common/json_writer.h"
#include "httpd/api/answer.h"
#include "httpd/api/range.h"
#include "httpd/backend/auth/access.h"
#include "httpd/backend/writes/writes.h"
#include "httpd/http/reply.h"
#include "proto/commands/txn.h"
#include "proto/message.h"

#include <stdlib.h>

struct range_write {
    struct write write;
    struct range range;
};

static void encode_command(const struct request *request, struct buffer *into)
{
    const struct scan_open *keys = &((const struct range_write *)request->data)->range.open;
    struct txn_operation operation = {.kind = TXN_DELETE_RANGE,
                                      .key = keys->start,
                                      .key_bytes = keys->start_bytes,
                                      .value = keys->end,
                                      .value_bytes = keys->end_bytes};
    txn_encode(into, &(struct txn_lists){.thens = &operation,
                                         .thens_count = 1,
                                         .result_bytes_max = TXN_RESULT_BYTES_MAX});
}

static void answer_deleted(struct request *request, uint64_t count, uint64_t revision)
{
    struct buffer body = {0};
    request->busy.load.keys += count;
    JSON_LINE(&body, "deleted", count, "revision", revision);
    request_answer(request, HTTP_OK, reply_transaction(&body, revision));
}

static void answer(struct request *request, const struct result_record *result)
{
    struct txn_result_record deleted = {0};
    struct wire_reader body = wire_reader_of(result->result, result->result_bytes);
    struct txn_result_head head;
    struct message_list list;
    if (txn_result_decode(&body, &head, &list))
        head.status = PROTO_STATUS_UNKNOWN;
    if (head.status == PROTO_STATUS_OK && txn_result_next(&list, &deleted)) {
        answer_deleted(request, deleted.revision, head.index);
    } else if (head.status == PROTO_STATUS_TOO_LARGE) {
        answer_too_many_keys(request);
    } else {
        answer_status(request, head.status, NULL);
    }
}

static const struct write_kind range_kind = {.encode_command = encode_command, .answer = answer};

int delete_range_prepare(struct request *request, struct problem *problem)
{
    const struct head *head = &request->head;
    const struct uri_parameter *prefix = uri_find(&request->uri, "prefix");
    struct range_write *write = memory_new_zeroed(1, sizeof(*write));
    write->write =
        (struct write){.kind = &range_kind,
                       .operation = COMMAND_TXN,
                       .may_use_reserve = true,
                       .needs_key_budget = true,
                       .is_open_ended = true,
                       .result_bytes_max = TXN_RESULT_HEAD_BYTES + TXN_RESULT_RECORD_BYTES};
    request_set_data(request, write, free);
    request->write = &write->write;
    if (head->if_match || head->if_none_match)
        return problem_set(problem, HTTP_BAD_REQUEST,
                           "conditions are possible only for a single key; use POST /txn");
    /* In a script, this is more often an empty variable than an intention. */
    if (prefix && !prefix->value_bytes)
        return problem_set(problem, HTTP_BAD_REQUEST,
                           "the prefix is empty; to delete all keys, use start=&end=");
    const struct scan_open *keys = &write->range.open;
    int status = range_read(&request->uri, &write->range, problem);
    if (status)
        return status;
    if (keys->end_bytes > LIMIT_KEY_BYTES_CAP) /* the end in a TXN is no longer than a key */
        range_set_end_after(&write->range, (struct bytes){keys->end, LIMIT_KEY_BYTES_CAP});
    return access_check_range(request, TOKEN_WRITE, keys, problem);
}
