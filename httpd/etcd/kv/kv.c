#include "httpd/etcd/kv/kv.h"

#include "httpd/backend/auth/access.h"
#include "httpd/etcd/kv/check.h"
#include "httpd/etcd/kv/txn.h"
#include "httpd/etcd/rpc/etcd_writes.h"
#include "httpd/etcd/rpc/splice.h"
#include "proto/commands/command.h"
#include "proto/message.h"

/* ---- writes as transactions with one operation ---- */

static void answer_put_of_txn(struct txn_call *call, const struct etcd_txn_response *response)
{
    splice_answer(&call->call, &etcd_put_response_schema, response->responses[0].response_put);
}

static void run_put(struct txn_of_one *call)
{
    txn_run_one(call, (struct etcd_request_op){.request_put = call->txn.call.message},
                answer_put_of_txn);
}

/* ---- a put that returns only its revision ---- */

static void encode_put(const struct request *request, struct buffer *into)
{
    const struct call *call = request->data;
    const struct etcd_put_request *put = call->message;
    command_encode(into, &(struct command){.operation = COMMAND_PUT,
                                           .key = put->key.bytes,
                                           .key_bytes = put->key.length,
                                           .value = put->value.bytes,
                                           .value_bytes = put->value.length,
                                           .lease = {.id = (uint64_t)put->lease}});
}

static void answer_put(struct request *request, const struct result_record *record)
{
    struct call *call = request->data;
    struct command_result result = write_result(record);
    struct etcd_put_response response = {.header = call_header(call, record->index)};
    if (result.status == PROTO_STATUS_NO_LEASE) {
        request_stop_waiting(request);
        run_put((struct txn_of_one *)call); /* which says why */
    } else if (result.status) {
        call_fail_status(call, result.status);
    } else {
        call_answer(call, &etcd_put_response_schema, &response);
    }
}

static void begin_put(struct call *call)
{
    static const struct write_kind kind = {.encode_command = encode_put, .answer = answer_put};
    const struct etcd_put_request *put = call->message;
    call->write = (struct write){
        .kind = &kind, .operation = COMMAND_PUT, .needs_key_budget = put->lease != 0};
    etcd_writes_add(call->request);
}

/* ---- compaction ---- */

static void encode_compact(const struct request *request, struct buffer *into)
{
    const struct call *call = request->data;
    const struct etcd_compaction_request *compaction = call->message;
    uint64_t revision = compaction->revision > 0 ? (uint64_t)compaction->revision : 0;
    if (compaction->physical)
        erase_history_encode(into, &(struct erase_history){revision, .compacts = true});
    else
        compact_encode(into, &(struct forget_before){revision});
}

static void answer_compact(struct request *request, const struct result_record *record)
{
    struct call *call = request->data;
    struct command_result result = write_result(record);
    if (result.status == PROTO_STATUS_REFUSED)
        call_fail(call, &etcd_future_revision);
    else if (result.status)
        call_fail_status(call, result.status);
    else
        call_answer_header(call, record->index);
}

void kv_serve_compact(struct request *request)
{
    static const struct write_kind kind = {.encode_command = encode_compact,
                                           .answer = answer_compact};
    struct call *call = call_begin(request, &etcd_compaction_request_schema, sizeof(*call));
    struct problem problem;
    if (!call)
        return;
    const struct etcd_compaction_request *compaction = call->message;
    call->write =
        (struct write){.kind = &kind,
                       .operation = compaction->physical ? COMMAND_ERASE_HISTORY : COMMAND_COMPACT,
                       .upgrades_to = compaction->physical ? COMMAND_ERASE_HISTORY_SINCE : 0,
                       .may_use_reserve = true};
    if (access_check_all(request, TOKEN_WRITE, &problem))
        call_fail(call, &etcd_no_permission);
    else
        etcd_writes_add(request);
}

/* ---- put and delete ---- */

void kv_serve_put(struct request *request)
{
    struct txn_of_one *call = call_begin(request, &etcd_put_request_schema, sizeof(*call));
    if (!call)
        return;
    const struct etcd_put_request *put = call->txn.call.message;
    const struct etcd_error *error = txn_check_put(&call->txn.call, put);
    if (error)
        call_fail(&call->txn.call, error);
    else if (put->prev_kv || put->ignore_value || put->ignore_lease)
        run_put(call);
    else
        begin_put(&call->txn.call);
}

static void answer_delete_of_txn(struct txn_call *call, const struct etcd_txn_response *response)
{
    splice_answer(&call->call, &etcd_delete_range_response_schema,
                  response->responses[0].response_delete_range);
}

void kv_serve_delete_range(struct request *request)
{
    struct txn_of_one *call = call_begin(request, &etcd_delete_range_request_schema, sizeof(*call));
    if (call)
        txn_run_one(call, (struct etcd_request_op){.request_delete_range = call->txn.call.message},
                    answer_delete_of_txn);
}
