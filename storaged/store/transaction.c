/* Transactions: conditions, and two lists of operations. If all conditions hold, the first list is
 * carried out, otherwise the second, as one entry.
 *
 * Everything that can refuse the transaction is checked before the first change. After that, only a
 * damaged page can stop it. The process then exits without another checkpoint, so the incomplete
 * change never reaches the disk (store_apply).
 *
 * The size of the result, and whether each increment is possible, must be known before the first change.
 * If a key is written before it is read, the last value written before the read counts. A hash table
 * remembers these writes. */
#include "common/buffer.h"
#include "common/counter.h"
#include "proto/commands/once.h"
#include "proto/commands/txn.h"
#include "proto/commands/work.h"
#include "proto/message.h"
#include "storaged/store/admission.h"
#include "storaged/store/delete_range.h"
#include "storaged/store/growth.h"
#include "storaged/store/private.h"
#include "storaged/store/scouts.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#define XXH_INLINE_ALL
#include <xxhash.h>

static struct bytes key_of(const struct txn_operation *operation)
{
    return (struct bytes){operation->key, operation->key_bytes};
}

static struct bytes value_of(const struct txn_operation *operation)
{
    return (struct bytes){operation->value, operation->value_bytes};
}

/* ---- conditions ---- */

static bool value_is(const struct tree_record *record, const struct txn_compare *compare)
{
    return record->value.length == compare->value_bytes &&
           (compare->value_bytes == 0 ||
            !memcmp(record->value.bytes, compare->value, compare->value_bytes));
}

static int compare_holds(struct store *store, const struct txn_compare *compare, bool *ret_holds)
{
    struct bytes key = {compare->key, compare->key_bytes};
    struct tree_record record;
    int code = store_peek(store, key, &record);
    /* So the values that are read are no larger than the command. */
    if (!code && compare->kind == TXN_VALUE && record.value.length == compare->value_bytes)
        code = store_get(store, key, &record);
    store_note_progress(store);
    if (code < 0)
        return code;
    bool exists = code != STORE_NOT_FOUND;
    switch (compare->kind) {
    case TXN_EXISTS:
        *ret_holds = exists;
        break;
    case TXN_ABSENT:
        *ret_holds = !exists;
        break;
    case TXN_REVISION:
        *ret_holds = (exists ? record.revision : 0) == compare->revision;
        break;
    default:
        *ret_holds = exists && value_is(&record, compare);
    }
    return 0;
}

static int compares_hold(struct store *store, struct message_list list, bool *ret_hold)
{
    struct txn_compare compare;
    *ret_hold = true;
    while (*ret_hold && txn_compare_next(&list, &compare)) {
        int code = compare_holds(store, &compare, ret_hold);
        if (code)
            return code;
    }
    return 0;
}

/* ---- counters ---- */

static const struct bytes missing_counter = {(const uint8_t *)"0", 1};

/* Returns 0, STORE_NOT_FOUND or -EBADMSG. A value that is too long for a counter is not read, and is empty. */
static int read_counter(struct store *store, struct bytes key, struct bytes *ret_value)
{
    struct tree_record record;
    int code = store_peek(store, key, &record);
    *ret_value = code ? missing_counter : (struct bytes){};
    if (code || record.value.length > COUNTER_BYTES_MAX)
        return code;
    code = store_get(store, key, &record);
    if (!code)
        *ret_value = record.value;
    return code;
}

/* ---- before the first change ---- */

/* The last write of each key so far. A slot is free if its key is empty. */
struct written {
    uint32_t slots_count;
    struct written_key {
        struct bytes key, value;
        bool is_deleted;
        struct counter sum; /* the value after an increment */
    } slots[];
};

static struct written_key *written_slot(struct written *written, struct bytes key)
{
    for (uint64_t hash = XXH3_64bits(key.bytes, key.length);; hash++) {
        struct written_key *slot = &written->slots[hash % written->slots_count];
        if (!slot->key.length || !node_compare(slot->key, key))
            return slot; /* there are twice as many slots as operations */
    }
}

/* Determines the size of the value that a get will find. Returns 0 or -EBADMSG. */
static int measure_get(struct store *store, struct written *written,
                       const struct txn_operation *operation, uint64_t *ret_value_bytes)
{
    const struct written_key *before = written_slot(written, key_of(operation));
    struct tree_record record;
    *ret_value_bytes = 0;
    if (before->key.length) {
        *ret_value_bytes = before->value.length;
        return 0;
    }
    int code = store_peek(store, key_of(operation), &record);
    if (!code)
        *ret_value_bytes = record.value.length;
    return code < 0 ? code : 0;
}

/* What the operations will do, before the first of them is carried out. The value of a key that a
 * range deletes before it is read still counts, so the size of the result may be too high. */
struct measure {
    uint64_t result_bytes, value_bytes; /* of everything, and of the values that gets return */
    struct txn_result_record refused;   /* the increment that fails, or zeros */
    struct counter overflowing;         /* its value */
    struct admission admission;
};

static int measure_increment(struct apply *apply, struct written_key *slot,
                             const struct txn_operation *operation, struct measure *measure)
{
    struct bytes value = slot->is_deleted ? missing_counter : slot->value;
    int code = slot->is_deleted ? STORE_NOT_FOUND : 0;
    if (!slot->key.length)
        code = read_counter(apply->store, key_of(operation), &value);
    if (code < 0)
        return code;
    if (!counter_add(value, value_of(operation), &slot->sum)) {
        struct counter *old = &measure->overflowing;
        bool is_counter = counter_add(value, missing_counter, old);
        measure->refused = (struct txn_result_record){
            .kind = TXN_INCREMENT, .value = old->text, .value_bytes = is_counter ? old->length : 0};
        return 0;
    }
    slot->key = key_of(operation);
    slot->value = (struct bytes){slot->sum.text, slot->sum.length};
    slot->is_deleted = false;
    measure->result_bytes += slot->sum.length;
    return admission_add_put(apply, &measure->admission, slot->key,
                             code == STORE_NOT_FOUND ? &operation->lease : &(struct key_lease){});
}

static int measure_operation(struct apply *apply, struct written *written,
                             const struct txn_operation *operation, struct measure *measure)
{
    uint64_t value_bytes;
    store_next_round(apply->store);
    measure->result_bytes += TXN_RESULT_RECORD_BYTES;
    if (operation->kind == TXN_GET) {
        int code = measure_get(apply->store, written, operation, &value_bytes);
        measure->result_bytes += operation->key_bytes + value_bytes;
        measure->value_bytes += value_bytes;
        return code;
    }
    if (operation->kind == TXN_DELETE_RANGE)
        return admission_add_range(apply, &measure->admission, key_of(operation),
                                   value_of(operation));
    struct written_key *slot = written_slot(written, key_of(operation));
    if (operation->kind == TXN_INCREMENT)
        return measure_increment(apply, slot, operation, measure);
    *slot =
        (struct written_key){key_of(operation), value_of(operation), operation->kind == TXN_DELETE};
    if (operation->kind == TXN_PUT)
        return admission_add_put(apply, &measure->admission, key_of(operation), &operation->lease);
    admission_add_delete(&measure->admission);
    return 0;
}

static int measure_all(struct apply *apply, struct message_list list, struct measure *ret_measure)
{
    uint32_t slots_count = 2 * list.left;
    struct written *written =
        memory_new_zeroed(1, sizeof(*written) + slots_count * sizeof(*written->slots));
    struct txn_operation operation;
    int code = 0;
    written->slots_count = slots_count;
    ret_measure->result_bytes = TXN_RESULT_HEAD_BYTES;
    ret_measure->value_bytes = 0;
    ret_measure->refused = (struct txn_result_record){};
    admission_begin(&ret_measure->admission);
    for (uint32_t i = 0;
         !code && !ret_measure->refused.kind && txn_operation_next(&list, &operation); i++) {
        code = measure_operation(apply, written, &operation, ret_measure);
        ret_measure->refused.revision = i;
    }
    free(written);
    return code;
}

/* OK, or the status with which the transaction is refused. */
static uint16_t measure_status(const struct measure *measure, uint32_t result_bytes_max)
{
    if (measure->refused.kind)
        return PROTO_STATUS_REFUSED;
    if (measure->admission.status != PROTO_STATUS_OK)
        return measure->admission.status;
    return measure->result_bytes <= result_bytes_max ? PROTO_STATUS_OK : PROTO_STATUS_TOO_LARGE;
}

/* ---- operations ---- */

static int apply_get(struct apply *apply, const struct txn_operation *operation)
{
    struct txn_result_record result = {
        .kind = TXN_GET, .key = operation->key, .key_bytes = operation->key_bytes};
    struct tree_record record;
    store_next_round(apply->store);
    int code = store_get(apply->store, key_of(operation), &record);
    if (code < 0)
        return code;
    if (code != STORE_NOT_FOUND) {
        result.existed = true;
        result.revision = record.revision;
        result.value = record.value.bytes;
        result.value_bytes = record.value.length;
    }
    txn_result_add(apply->answer, &result);
    return 0;
}

/* Turns the put of an amount into that of the sum. */
static int add_to_counter(struct store *store, struct command *put, struct counter *ret_sum)
{
    struct bytes value;
    int code = read_counter(store, (struct bytes){put->key, put->key_bytes}, &value);
    if (code < 0)
        return code;
    bool fits = counter_add(value, (struct bytes){put->value, put->value_bytes}, ret_sum);
    assert(fits); /* measure_increment has checked it */
    put->value = ret_sum->text;
    put->value_bytes = ret_sum->length;
    put->keeps_lease = code != STORE_NOT_FOUND;
    if (put->keeps_lease)
        put->lease = (struct key_lease){};
    return 0;
}

static int apply_write(struct apply *apply, const struct txn_operation *operation)
{
    struct command command = {
        .operation = operation->kind == TXN_DELETE ? COMMAND_DELETE : COMMAND_PUT,
        .key = operation->key,
        .key_bytes = operation->key_bytes,
        .value = operation->value,
        .value_bytes = operation->value_bytes,
        .lease = operation->lease,
    };
    struct command_result result;
    struct counter sum = {};
    int code = operation->kind == TXN_INCREMENT ? add_to_counter(apply->store, &command, &sum) : 0;
    if (!code)
        code = apply_key_command(apply, &command, &result);
    if (code)
        return code;
    struct txn_result_record record = {.kind = operation->kind,
                                       .revision = result.revision,
                                       .existed = result.existed,
                                       .value = sum.text,
                                       .value_bytes = sum.length};
    txn_result_add(apply->answer, &record);
    return 0;
}

static int apply_delete_range(struct apply *apply, const struct txn_operation *operation)
{
    struct txn_result_record result = {.kind = TXN_DELETE_RANGE};
    int code = delete_range_apply(apply, key_of(operation), value_of(operation), &result.revision);
    result.existed = result.revision > 0;
    if (!code)
        txn_result_add(apply->answer, &result);
    return code;
}

static int apply_one(struct apply *apply, const struct txn_operation *operation)
{
    if (operation->kind == TXN_GET)
        return apply_get(apply, operation);
    return operation->kind == TXN_DELETE_RANGE ? apply_delete_range(apply, operation)
                                               : apply_write(apply, operation);
}

static int apply_all(struct apply *apply, struct message_list list)
{
    struct txn_operation operation;
    int code = 0;
    while (!code && txn_operation_next(&list, &operation))
        code = apply_one(apply, &operation);
    return code;
}

/* The result is in the answer of the context, even if the command is invalid. */
static int apply_transaction(struct apply *apply, struct bytes command)
{
    struct txn_result_head head = {.status = PROTO_STATUS_BAD_REQUEST, .index = apply->index};
    struct measure measure;
    struct txn txn;
    txn_result_begin(apply->answer, &head);
    if (txn_decode(command.bytes, command.length, &txn))
        return 0; /* every node must treat an invalid transaction in the same way (invariant 4) */
    int code = apply_spend(apply, (uint64_t)(txn.compares.left + txn.thens.left + txn.elses.left) *
                                      WORK_OF_OPERATION);
    if (!code)
        code = compares_hold(apply->store, txn.compares, &head.succeeded);
    struct message_list list = head.succeeded ? txn.thens : txn.elses;
    if (!code)
        code = measure_all(apply, list, &measure);
    if (code)
        return code;
    uint32_t result_bytes_max = apply->once_depth ? ONCE_RESULT_BYTES_MAX : TXN_RESULT_BYTES_MAX;
    head.status = measure_status(&measure, MIN(txn.result_bytes_max, result_bytes_max));
    txn_result_begin(apply->answer, &head);
    if (head.status == PROTO_STATUS_REFUSED)
        txn_result_add(apply->answer, &measure.refused);
    if (head.status != PROTO_STATUS_OK)
        return 0;
    code = apply_spend(apply, measure.value_bytes / WORK_COPIED_BYTES);
    if (!code)
        code = admission_reserve(apply, &measure.admission);
    return code ? code : apply_all(apply, list);
}

/* ---- the scout ---- */

static uint64_t scout_operations(struct apply *apply, struct message_list list, uint64_t bytes_max)
{
    uint64_t keys = 0, bytes = 0;
    struct txn_operation operation;
    while (txn_operation_next(&list, &operation)) {
        if (operation.kind == TXN_GET)
            bytes += scouts_key(apply->store, key_of(&operation), bytes < bytes_max, false);
        else if (operation.kind == TXN_DELETE_RANGE)
            keys += delete_range_scout(apply, key_of(&operation), value_of(&operation));
        else
            keys += scout_key_command(apply->store, key_of(&operation), operation.lease.id);
    }
    return keys;
}

/* The operations are known only when the pages of the compares are cached. */
static uint64_t scout_transaction(struct apply *apply, struct bytes command)
{
    struct txn_compare compare;
    struct txn txn;
    bool hold;
    if (txn_decode(command.bytes, command.length, &txn))
        return 0;
    if (!compares_hold(apply->store, txn.compares, &hold))
        return scout_operations(apply, hold ? txn.thens : txn.elses, txn.result_bytes_max);
    while (txn_compare_next(&txn.compares, &compare))
        scouts_key(apply->store, (struct bytes){compare.key, compare.key_bytes},
                   compare.kind == TXN_VALUE, false);
    return 0;
}

/* An increment that will fail changes nothing. */
static void measure_sum(struct store *store, const struct txn_operation *increment,
                        struct growth *growth)
{
    struct bytes value;
    struct counter sum = {};
    (void)read_counter(store, key_of(increment), &value);
    (void)counter_add(value, value_of(increment), &sum);
    growth_add_put(store, key_of(increment), sum.length, growth);
}

static void measure_transaction(struct store *store, struct bytes command, struct growth *growth)
{
    struct txn txn;
    struct txn_operation each;
    if (txn_decode(command.bytes, command.length, &txn))
        return;
    bool is_certain = !txn.compares.left && !txn.elses.left;
    while (txn_operation_next(&txn.thens, &each) || txn_operation_next(&txn.elses, &each))
        if (each.kind == TXN_PUT)
            growth_add_put(store, key_of(&each), each.value_bytes, growth);
        else if (each.kind == TXN_INCREMENT)
            measure_sum(store, &each, growth);
        else if (each.kind == TXN_DELETE && is_certain)
            growth_add_delete(store, key_of(&each), growth);
        else if (each.kind == TXN_DELETE_RANGE && is_certain)
            growth_add_range(store, key_of(&each), (struct bytes){each.value, each.value_bytes},
                             growth);
}

/* It decodes for itself, because even an invalid transaction has the result of a transaction. */
const struct handler handler_of_TXN = {apply_transaction, scout_transaction, measure_transaction};
const struct handler handler_of_TXN_WITH_INCREMENTS = {apply_transaction, scout_transaction,
                                                       measure_transaction};
