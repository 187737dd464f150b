#include "httpd/etcd/txn/legacy/command.h"

#include "httpd/etcd/rpc/keys.h"
#include "httpd/etcd/txn/legacy/compare.h"
#include "httpd/etcd/txn/steps.h"

#include <stdlib.h>

const struct etcd_key_value *command_find_known(const struct txn_call *call, struct bytes key)
{
    for (size_t i = 0; i < call->legacy->known_count; i++)
        if (!bytes_compare(call->legacy->known[i].key, key))
            return call->legacy->known[i].exists ? &call->legacy->known[i].record : NULL;
    return NULL;
}

static struct key_lease lease_of(const struct txn_call *call, const struct etcd_put_request *put)
{
    const struct etcd_key_value *known =
        put->ignore_lease ? command_find_known(call, put->key) : NULL;
    return (struct key_lease){.id = (uint64_t)(known ? known->lease : put->lease)};
}

static struct txn_operation operation_of(const struct txn_call *call,
                                         const struct etcd_request_op *op)
{
    const struct etcd_put_request *put = op->request_put;
    const struct etcd_delete_range_request *deletion = op->request_delete_range;
    if (put) {
        const struct etcd_key_value *known =
            put->ignore_value ? command_find_known(call, put->key) : NULL;
        struct bytes value = known ? known->value : put->value;
        return (struct txn_operation){.kind = TXN_PUT,
                                      .key = put->key.bytes,
                                      .key_bytes = put->key.length,
                                      .value = value.bytes,
                                      .value_bytes = value.length,
                                      .lease = lease_of(call, put)};
    }
    bool is_key = keys_are_one(deletion->range_end);
    bool has_end = !is_key && !keys_are_open_ended(deletion->range_end);
    return (struct txn_operation){.kind = is_key ? TXN_DELETE : TXN_DELETE_RANGE,
                                  .key = deletion->key.bytes,
                                  .key_bytes = deletion->key.length,
                                  .value = has_end ? deletion->range_end.bytes : NULL,
                                  .value_bytes = has_end ? deletion->range_end.length : 0};
}

/* Returns the number of writes, which storaged carries out. */
static uint32_t add_writes(const struct txn_call *call, const struct etcd_request_op *list,
                           size_t count, struct txn_operation *into)
{
    uint32_t added = 0;
    for (size_t i = 0; i < count; i++)
        if (operation_is_write(&list[i]))
            into[added++] = operation_of(call, &list[i]);
    return added;
}

static void encode_direct(const struct txn_call *call, struct txn_lists *lists,
                          struct txn_compare *compares, struct txn_operation *operations)
{
    const struct etcd_txn_request *txn = call->root.request_txn;
    for (size_t i = 0; i < txn->compare_count; i++)
        (void)compare_translate(&txn->compare[i], &compares[i]);
    lists->compares_count = (uint32_t)txn->compare_count;
    lists->thens_count = add_writes(call, txn->success, txn->success_count, operations);
    lists->elses = operations + lists->thens_count;
    lists->elses_count =
        add_writes(call, txn->failure, txn->failure_count, operations + lists->thens_count);
}

/* The keys that were read must still have the same revisions; 0: they do not exist. */
static void encode_chosen(const struct txn_call *call, struct txn_lists *lists,
                          struct txn_compare *compares, struct txn_operation *operations)
{
    for (size_t i = 0; i < call->legacy->known_count; i++)
        compares[i] =
            (struct txn_compare){.kind = TXN_REVISION,
                                 .key = call->legacy->known[i].key.bytes,
                                 .key_bytes = call->legacy->known[i].key.length,
                                 .revision = (uint64_t)call->legacy->known[i].record.mod_revision};
    lists->compares_count = (uint32_t)call->legacy->known_count;
    for (size_t i = 0; i < call->steps_count; i++)
        lists->thens_count +=
            add_writes(call, call->steps[i].op, 1, operations + lists->thens_count);
}

void command_of_txn(const struct request *request, struct buffer *into)
{
    const struct txn_call *call = request->data;
    size_t operations_max = call->size.operations + 1;
    size_t compares_max = call->root.request_txn->compare_count + call->legacy->known_count + 1;
    struct txn_compare *compares = memory_new(compares_max * sizeof(*compares));
    struct txn_operation *operations = memory_new(operations_max * sizeof(*operations));
    struct txn_lists lists = {.compares = compares,
                              .thens = operations,
                              .result_bytes_max = (uint32_t)call->call.write.result_bytes_max};
    (call->legacy->is_direct ? encode_direct : encode_chosen)(call, &lists, compares, operations);
    txn_encode(into, &lists);
    free(compares);
    free(operations);
}

void command_take_results(struct txn_call *call, struct message_list *list)
{
    struct txn_result_record record;
    for (size_t i = 0; i < call->steps_count; i++)
        if (operation_is_write(call->steps[i].op) && txn_result_next(list, &record))
            call->steps[i].deleted =
                record.kind == TXN_DELETE_RANGE ? record.revision : record.existed;
}
