#include "proto/commands/txn.h"

#include "proto/format_table.h"
#include "proto/message.h"

#include <errno.h>

/* ---- comparisons ---- */

static bool compare_is_valid(const void *value)
{
    const struct txn_compare *compare = value;
    return (compare->kind == TXN_VALUE || compare->value_bytes == 0) &&
           (compare->kind == TXN_REVISION || compare->revision == 0);
}

static const struct format compare_format = {
    sizeof(struct txn_compare),
    MEMBERS(MEMBER_FROM_TO(txn_compare, kind, TXN_EXISTS, TXN_VALUE), MEMBER(txn_compare, revision),
            BLOB(txn_compare, key, 1, LIMIT_KEY_BYTES_CAP),
            BLOB(txn_compare, value, 0, LIMIT_VALUE_BYTES_CAP)),
    .is_valid = compare_is_valid};

bool txn_compare_next(struct message_list *list, struct txn_compare *ret_compare)
{
    return format_next(list, &compare_format, ret_compare);
}

/* ---- operations ---- */

static bool operation_is_valid(const void *value)
{
    const struct txn_operation *operation = value;
    if (operation->kind == TXN_DELETE_RANGE)
        return operation->value_bytes <= LIMIT_KEY_BYTES_CAP;
    bool has_value = operation->kind == TXN_PUT || operation->kind == TXN_PUT_WITH_LEASE;
    return operation->key_bytes > 0 && (has_value || operation->value_bytes == 0);
}

/* Without the lease. */
static const struct format operation_format = {
    sizeof(struct txn_operation),
    MEMBERS(MEMBER_FROM_TO(txn_operation, kind, TXN_PUT, TXN_PUT_WITH_LEASE),
            BLOB(txn_operation, key, 0, LIMIT_KEY_BYTES_CAP),
            BLOB(txn_operation, value, 0, LIMIT_VALUE_BYTES_CAP)),
    .is_valid = operation_is_valid};

static void operations_put(struct buffer *into, const struct txn_operation *operations,
                           uint32_t count)
{
    wire_put_u32(into, count);
    for (uint32_t i = 0; i < count; i++) {
        struct txn_operation operation = operations[i];
        bool is_leased = key_lease_exists(&operation.lease);
        if (is_leased)
            operation.kind = TXN_PUT_WITH_LEASE;
        format_put(into, &operation_format, &operation);
        if (is_leased)
            format_put(into, &key_lease_format, &operation.lease);
    }
}

static bool operation_get(struct wire_reader *reader, struct txn_operation *operation)
{
    if (!format_get(reader, &operation_format, operation))
        return false;
    if (operation->kind != TXN_PUT_WITH_LEASE)
        return true;
    operation->kind = TXN_PUT;
    return format_get(reader, &key_lease_format, &operation->lease);
}

static bool operations_get(struct wire_reader *reader, struct message_list *ret_list)
{
    struct txn_operation operation;
    uint32_t count = wire_get_u32(reader);
    *ret_list = (struct message_list){.reader = *reader, .left = count};
    bool is_valid = !reader->failed && count <= LIMIT_TXN_OPERATIONS_MAX;
    for (uint32_t i = 0; is_valid && i < count; i++)
        is_valid = operation_get(reader, &operation);
    return is_valid;
}

bool txn_operation_next(struct message_list *list, struct txn_operation *ret_operation)
{
    if (!list->left)
        return false;
    list->left--;
    return operation_get(&list->reader, ret_operation);
}

/* ---- the command ---- */

static const struct format head_format = {
    sizeof(struct txn),
    MEMBERS(TAG(COMMAND_TXN), MEMBER_UP_TO(txn, result_bytes_max, TXN_RESULT_BYTES_MAX))};

void txn_encode(struct buffer *into, const struct txn_lists *lists)
{
    format_put(into, &head_format, &(struct txn){.result_bytes_max = lists->result_bytes_max});
    wire_put_u32(into, lists->compares_count);
    for (uint32_t i = 0; i < lists->compares_count; i++)
        format_put(into, &compare_format, &lists->compares[i]);
    operations_put(into, lists->thens, lists->thens_count);
    operations_put(into, lists->elses, lists->elses_count);
}

int txn_decode(const uint8_t *bytes, size_t length, struct txn *ret_txn)
{
    struct wire_reader reader = wire_reader_of(bytes, length);
    bool is_valid =
        length <= TXN_BYTES_MAX && format_get(&reader, &head_format, ret_txn) &&
        format_get_list(&reader, &compare_format, LIMIT_TXN_OPERATIONS_MAX, &ret_txn->compares) &&
        operations_get(&reader, &ret_txn->thens) && operations_get(&reader, &ret_txn->elses);
    return is_valid && wire_finished(&reader) ? 0 : -EPROTO;
}

/* ---- the result ---- */

static const struct format record_format = {
    sizeof(struct txn_result_record),
    MEMBERS(MEMBER_FROM_TO(txn_result_record, kind, TXN_PUT, TXN_DELETE_RANGE),
            MEMBER(txn_result_record, revision), MEMBER(txn_result_record, existed),
            BLOB(txn_result_record, key, 0, LIMIT_KEY_BYTES_CAP),
            BLOB(txn_result_record, value, 0, LIMIT_VALUE_BYTES_CAP))};

const struct format txn_result_format = {
    sizeof(struct txn_result_head),
    MEMBERS(MEMBER_UP_TO(txn_result_head, status, PROTO_STATUS_MAX), MEMBER(txn_result_head, index),
            MEMBER(txn_result_head, succeeded)),
    .record = &record_format};
