#include "httpd/etcd/kv/check.h"

#include "httpd/backend/auth/access.h"
#include "httpd/etcd/kv/duplicates.h"
#include "httpd/etcd/kv/range.h"
#include "httpd/etcd/rpc/keys.h"
#include "httpd/etcd/txn/steps.h"

const struct etcd_error *txn_check_put(const struct call *call, const struct etcd_put_request *put)
{
    const struct config *config = call->request->front->config;
    const struct bytes none = {0};
    if (!put->key.length)
        return &etcd_no_key;
    if (put->ignore_value && put->value.length)
        return &etcd_value_provided;
    if (put->ignore_lease && put->lease)
        return &etcd_lease_provided;
    if (put->key.length > config->key_bytes_max)
        return etcd_key_too_long(config->key_bytes_max);
    if (put->value.length > config->value_bytes_max)
        return &etcd_too_large;
    const struct etcd_error *error = keys_check_access(call->request, TOKEN_WRITE, put->key, none);
    return error || !put->prev_kv ? error
                                  : keys_check_access(call->request, TOKEN_READ, put->key, none);
}

static const struct etcd_error *check_deletion(const struct txn_call *call,
                                               const struct etcd_delete_range_request *deletion)
{
    struct bytes key = deletion->key, end = deletion->range_end;
    if (!key.length)
        return &etcd_no_key;
    const struct etcd_error *error = keys_check_access(call->call.request, TOKEN_WRITE, key, end);
    return error || !deletion->prev_kv
               ? error
               : keys_check_access(call->call.request, TOKEN_READ, key, end);
}

static const struct etcd_error *check_range(const struct txn_call *call,
                                            const struct etcd_range_request *range)
{
    const struct etcd_error *error = range_check(range);
    return error ? error
                 : keys_check_access(call->call.request, TOKEN_READ, range->key, range->range_end);
}

static const struct etcd_error *check_parts(const struct txn_call *call,
                                            const struct etcd_txn_request *txn);

static const struct etcd_error *check_list(const struct txn_call *call,
                                           const struct etcd_request_op *list, size_t count)
{
    const struct etcd_error *error = NULL;
    for (size_t i = 0; i < count && !error; i++) {
        error = list[i].request_range          ? check_range(call, list[i].request_range)
                : list[i].request_put          ? txn_check_put(&call->call, list[i].request_put)
                : list[i].request_delete_range ? check_deletion(call, list[i].request_delete_range)
                : list[i].request_txn          ? check_parts(call, list[i].request_txn)
                                               : &etcd_key_not_found;
    }
    return error;
}

static const struct etcd_error *check_parts(const struct txn_call *call,
                                            const struct etcd_txn_request *txn)
{
    const struct etcd_error *error = NULL;
    for (size_t i = 0; i < txn->compare_count && !error; i++) {
        struct bytes key = txn->compare[i].key, end = txn->compare[i].range_end;
        error =
            key.length ? keys_check_access(call->call.request, TOKEN_READ, key, end) : &etcd_no_key;
    }
    if (!error)
        error = check_list(call, txn->success, txn->success_count);
    return error ? error : check_list(call, txn->failure, txn->failure_count);
}

/* As in etcd, an invalid operation is reported before a duplicate key. */
const struct etcd_error *check_txn(const struct txn_call *call, const struct etcd_txn_request *txn)
{
    const struct etcd_error *error = check_parts(call, txn);
    return !error && duplicates_exist(txn) ? &etcd_duplicate_key : error;
}
