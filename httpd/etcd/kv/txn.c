#include "httpd/etcd/kv/txn.h"

#include "httpd/etcd/kv/check.h"
#include "httpd/etcd/rpc/etcd.h"
#include "httpd/etcd/rpc/splice.h"
#include "httpd/etcd/txn/evaluation.h"
#include "httpd/etcd/txn/response.h"

void txn_free(struct call *call)
{
    struct txn_call *txn = (struct txn_call *)call;
    etcd_of(call->request->front)->kept_bytes -= txn->kept;
    txn->kept = 0;
    response_free(txn);
}

void txn_run(struct txn_call *call, const struct etcd_txn_request *txn)
{
    call->root.request_txn = txn;
    call->size = steps_size(txn);
    if (!call->call.free)
        call->call.free = txn_free;
    bool is_too_long = call->size.operations > LIMIT_TXN_OPERATIONS_MAX ||
                       call->size.comparisons > LIMIT_TXN_OPERATIONS_MAX;
    const struct etcd_error *error = is_too_long ? &etcd_too_many_operations : check_txn(call, txn);
    if (error)
        call_fail(&call->call, error);
    else
        evaluation_begin(call);
}

void txn_run_one(struct txn_of_one *one, struct etcd_request_op op, txn_answer_fn *answer_fn)
{
    one->op = op;
    one->request = (struct etcd_txn_request){.compare = &one->compare,
                                             .compare_count = one->compare.key.length > 0,
                                             .success = &one->op,
                                             .success_count = 1};
    one->txn.is_one_operation = true;
    one->txn.answer = answer_fn;
    txn_run(&one->txn, &one->request);
}

void txn_answer_header(struct txn_call *call, const struct etcd_txn_response *response)
{
    (void)response;
    call_answer_header(&call->call, call->revision);
}

static void answer_txn(struct txn_call *call, const struct etcd_txn_response *response)
{
    splice_answer(&call->call, &etcd_txn_response_schema, response);
}

void txn_serve(struct request *request)
{
    struct txn_call *call = call_begin(request, &etcd_txn_request_schema, sizeof(*call));
    if (!call)
        return;
    call->answer = answer_txn;
    txn_run(call, call->call.message);
}
