#include "proto/commands/txn.h"

#include "common/counter.h"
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
    if (operation->kind == TXN_INCREMENT)
        return operation->key_bytes > 0 &&
               counter_is_valid((struct bytes){operation->value, operation->value_bytes});
    bool has_value = operation->kind == TXN_PUT || operation->kind == TXN_PUT_WITH_LEASE;
    return operation->key_bytes > 0 && (has_value || operation->value_bytes == 0);
}

/* Without the lease. */
static const struct format operation_format = {
    sizeof(struct txn_operation),
    MEMBERS(MEMBER_FROM_TO(txn_operation, kind, TXN_PUT, TXN_INCREMENT),
            BLOB(txn_operation, key, 0, LIMIT_KEY_BYTES_CAP),
            BLOB(txn_operation, value, 0, LIMIT_VALUE_BYTES_CAP)),
    .is_valid = operation_is_valid};

static bool ttl_is_valid(const void *value)
{
    const struct key_lease *lease = value;
    return !lease->ttl_ms || lease->ttl_ms >= LIMIT_TTL_MS_MIN;
}

static const struct format ttl_format = {sizeof(struct key_lease),
                                         MEMBERS(MEMBER_UP_TO(key_lease, ttl_ms, LIMIT_TTL_MS_MAX)),
                                         .is_valid = ttl_is_valid};

static void operations_put(struct buffer *into, const struct txn_operation *operations,
                           uint32_t count)
{
    wire_put_u32(into, count);
    for (uint32_t i = 0; i < count; i++) {
        struct txn_operation operation = operations[i];
        bool is_leased = operation.kind == TXN_PUT && key_lease_exists(&operation.lease);
        if (is_leased)
            operation.kind = TXN_PUT_WITH_LEASE;
        format_put(into, &operation_format, &operation);
        if (is_leased)
            format_put(into, &key_lease_format, &operation.lease);
        else if (operation.kind == TXN_INCREMENT)
            format_put(into, &ttl_format, &operation.lease);
    }
}

static bool operation_get(struct wire_reader *reader, struct txn_operation *operation)
{
    if (!format_get(reader, &operation_format, operation))
        return false;
    if (operation->kind == TXN_INCREMENT)
        return format_get(reader, &ttl_format, &operation->lease);
    if (operation->kind != TXN_PUT_WITH_LEASE)
        return true;
    operation->kind = TXN_PUT;
    return format_get(reader, &key_lease_format, &operation->lease);
}

static bool operations_get(struct wire_reader *reader, const struct txn *txn,
                           struct message_list *ret_list)
{
    uint8_t excluded = txn->operation == COMMAND_TXN ? TXN_INCREMENT : TXN_DELETE_RANGE;
    struct txn_operation operation;
    uint32_t count = wire_get_u32(reader);
    *ret_list = (struct message_list){.reader = *reader, .left = count};
    bool is_valid = !reader->failed && count <= LIMIT_TXN_OPERATIONS_MAX;
    for (uint32_t i = 0; is_valid && i < count; i++)
        is_valid = operation_get(reader, &operation) && operation.kind != excluded;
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

static bool head_is_valid(const void *value)
{
    const struct txn *txn = value;
    return txn->operation == COMMAND_TXN || txn->operation == COMMAND_TXN_WITH_INCREMENTS;
}

static const struct format head_format = {
    sizeof(struct txn),
    MEMBERS(MEMBER(txn, operation), MEMBER_UP_TO(txn, result_bytes_max, TXN_RESULT_BYTES_MAX)),
    .is_valid = head_is_valid};

static bool has_increment(const struct txn_operation *operations, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++)
        if (operations[i].kind == TXN_INCREMENT)
            return true;
    return false;
}

enum command_operation txn_operation_of(const struct txn_lists *lists)
{
    return has_increment(lists->thens, lists->thens_count) ||
                   has_increment(lists->elses, lists->elses_count)
               ? COMMAND_TXN_WITH_INCREMENTS
               : COMMAND_TXN;
}

void txn_encode(struct buffer *into, const struct txn_lists *lists)
{
    format_put(into, &head_format,
               &(struct txn){.operation = (uint8_t)txn_operation_of(lists),
                             .result_bytes_max = lists->result_bytes_max});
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
        operations_get(&reader, ret_txn, &ret_txn->thens) &&
        operations_get(&reader, ret_txn, &ret_txn->elses);
    return is_valid && wire_finished(&reader) ? 0 : -EPROTO;
}

/* ---- the result ---- */

static const struct format record_format = {
    sizeof(struct txn_result_record),
    MEMBERS(MEMBER_FROM_TO(txn_result_record, kind, TXN_PUT, TXN_INCREMENT),
            MEMBER(txn_result_record, revision), MEMBER(txn_result_record, existed),
            BLOB(txn_result_record, key, 0, LIMIT_KEY_BYTES_CAP),
            BLOB(txn_result_record, value, 0, LIMIT_VALUE_BYTES_CAP))};

const struct format txn_result_format = {
    sizeof(struct txn_result_head),
    MEMBERS(MEMBER_UP_TO(txn_result_head, status, PROTO_STATUS_MAX), MEMBER(txn_result_head, index),
            MEMBER(txn_result_head, succeeded)),
    .record = &record_format};
