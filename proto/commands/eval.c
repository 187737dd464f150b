#include "proto/commands/eval.h"

#include "proto/format_table.h"
#include "proto/message.h"

#include <errno.h>

/* ---- items ---- */

static bool item_is_valid(const void *value)
{
    static const uint8_t flags_of[] = {
        [EVAL_COMPARE] = EVAL_HAS_END,
        [EVAL_RANGE] = EVAL_HAS_END | EVAL_REVERSE | EVAL_KEYS_ONLY | EVAL_COUNT_ONLY,
        [EVAL_PUT] = EVAL_PREVIOUS | EVAL_KEEP_VALUE | EVAL_KEEP_LEASE,
        [EVAL_DELETE] = EVAL_HAS_END | EVAL_PREVIOUS,
    };
    const struct eval_item *item = value;
    return !(item->flags & ~flags_of[item->kind]) &&
           (item->kind == EVAL_BEGIN) == !item->key_bytes &&
           !(item->flags & EVAL_KEEP_LEASE && item->number);
}

UNROLL_MEMBERS(eval_item, MEMBER_FROM_TO(eval_item, kind, EVAL_BEGIN, EVAL_DELETE),
               MEMBER_UP_TO(eval_item, flags, EVAL_FLAGS_MAX), MEMBER(eval_item, branch),
               MEMBER_UP_TO(eval_item, target, EVAL_VALUE),
               MEMBER_UP_TO(eval_item, orders, EVAL_ANY_ORDER), MEMBER(eval_item, number),
               MEMBER(eval_item, keys_max), BLOB(eval_item, key, 0, LIMIT_KEY_BYTES_CAP),
               BLOB(eval_item, end, 0, LIMIT_KEY_BYTES_CAP + 1),
               BLOB(eval_item, value, 0, EVAL_BYTES_MAX));
const struct format eval_item_format = {UNROLLED(eval_item), .is_valid = item_is_valid};

void eval_put_item(struct buffer *into, const struct eval_item *item)
{
    format_put(into, &eval_item_format, item);
}

bool eval_next(struct message_list *items, struct eval_item *ret_item)
{
    return format_next(items, &eval_item_format, ret_item);
}

/* ---- the command ---- */

static const struct format head_format = {
    sizeof(struct eval_head),
    MEMBERS(TAG(COMMAND_EVAL), MEMBER(eval_head, front), MEMBER(eval_head, ticket),
            MEMBER(eval_head, oldest),
            MEMBER_UP_TO(eval_head, records_bytes_max, LIMIT_TXN_RECORDS_BYTES_MAX))};

void eval_put_head(struct buffer *into, const struct eval_head *head, uint32_t count)
{
    format_put(into, &head_format, head);
    wire_put_u32(into, count);
}

/* The first item is an EVAL_BEGIN, each branch is open before it is used, and compares directly
 * follow their EVAL_BEGIN. */
static bool get_items(struct wire_reader *reader, struct eval *eval)
{
    struct eval_item item;
    unsigned begins = 0, operations = 0;
    bool may_compare = false;
    for (uint32_t i = 0; i < eval->items.left; i++) {
        if (!format_get(reader, &eval_item_format, &item) || item.branch >= eval_then(begins))
            return false;
        if (item.kind == EVAL_COMPARE) {
            if (!may_compare || item.branch != eval_then(begins - 1))
                return false;
            continue;
        }
        may_compare = item.kind == EVAL_BEGIN;
        begins += may_compare;
        eval->has_writes = eval->has_writes || eval_is_write(&item);
        if (!begins || operations++ > LIMIT_TXN_OPERATIONS_MAX ||
            item.value_bytes > LIMIT_VALUE_BYTES_CAP)
            return false;
    }
    return begins > 0;
}

int eval_decode(const uint8_t *bytes, size_t length, struct eval *ret_eval)
{
    struct wire_reader reader = wire_reader_of(bytes, length);
    if (length > EVAL_BYTES_MAX || !format_get(&reader, &head_format, &ret_eval->head))
        return -EPROTO;
    uint32_t count = wire_get_u32(&reader);
    ret_eval->items = (struct message_list){.reader = reader, .left = count};
    ret_eval->has_writes = false;
    return count <= EVAL_ITEMS_MAX && get_items(&reader, ret_eval) && wire_finished(&reader)
               ? 0
               : -EPROTO;
}

/* ---- the result ---- */

UNROLL_MEMBERS(scan_record, MEMBER(scan_record, revision), LINEAGE(scan_record, lineage),
               BLOB(scan_record, key, 1, LIMIT_KEY_BYTES_CAP),
               BLOB(scan_record, value, 0, LIMIT_VALUE_BYTES_CAP));
static const struct format record_format = {UNROLLED(scan_record)};

UNROLL_MEMBERS(scan_chunk_head, SCAN_CHUNK_MEMBERS);
const struct format eval_chunk_format = {UNROLLED(scan_chunk_head), .record = &record_format};

UNROLL_MEMBERS(eval_outcome, MEMBER(eval_outcome, count), MEMBER(eval_outcome, changes),
               BLOB(eval_outcome, chunk, 0, LIMIT_TXN_RECORDS_BYTES_MAX));
static const struct format outcome_format = {UNROLLED(eval_outcome)};

const struct format eval_result_format = {
    sizeof(struct eval_result),
    MEMBERS(MEMBER_UP_TO(eval_result, status, PROTO_STATUS_MAX), MEMBER(eval_result, exceeded),
            MEMBER(eval_result, compares_too_much), MEMBER(eval_result, entry),
            MEMBER(eval_result, oldest)),
    .record = &outcome_format};
