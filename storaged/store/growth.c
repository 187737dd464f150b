#include "storaged/store/growth.h"

#include "proto/commands/envelope.h"
#include "proto/commands/eval.h"
#include "proto/commands/txn.h"
#include "storaged/store/once.h"
#include "storaged/store/private.h"

#include <sys/param.h>

static void add_put(struct store *store, struct bytes key, size_t bytes, struct growth *growth)
{
    struct tree_record old;
    if (store_peek(store, key, &old)) {
        growth->adds_key = true;
    } else if (bytes > old.value.length) {
        growth->bytes += bytes - old.value.length;
        growth->adds_kib |= bytes > roundup(old.value.length, (size_t)1024);
    }
}

static void measure_put(struct store *store, struct bytes command, struct growth *growth)
{
    struct command put;
    if (!command_decode(command.bytes, command.length, &put))
        add_put(store, (struct bytes){put.key, put.key_bytes}, put.value_bytes, growth);
}

static void measure_txn(struct store *store, struct bytes command, struct growth *growth)
{
    struct txn txn;
    struct txn_operation each;
    if (txn_decode(command.bytes, command.length, &txn))
        return;
    while (txn_operation_next(&txn.thens, &each) || txn_operation_next(&txn.elses, &each))
        if (each.kind == TXN_PUT)
            add_put(store, (struct bytes){each.key, each.key_bytes}, each.value_bytes, growth);
}

static void measure_eval(struct store *store, struct bytes command, struct growth *growth)
{
    struct eval eval;
    struct eval_item each;
    if (eval_decode(command.bytes, command.length, &eval))
        return;
    while (eval_next(&eval.items, &each))
        if (each.kind == EVAL_PUT)
            add_put(store, (struct bytes){each.key, each.key_bytes}, each.value_bytes, growth);
}

/* The commands that can put keys. */
static void (*const measures[UINT8_MAX + 1])(struct store *, struct bytes, struct growth *) = {
    [COMMAND_PUT] = measure_put,
    [COMMAND_PUT_WITH_LEASE] = measure_put,
    [COMMAND_TXN] = measure_txn,
    [COMMAND_EVAL] = measure_eval,
};

/* A retry of an applied write must get its result, and not a refusal (invariant 14). */
struct growth growth_of(struct store *store, struct bytes entry)
{
    struct growth growth = {0};
    struct bytes command = envelope_decode(entry, &(struct envelope){0});
    struct bytes content = envelope_content(command);
    uint8_t operation = command_operation_of(content);
    if (measures[operation] && !once_is_repeated(store, command))
        measures[operation](store, content, &growth);
    return growth;
}
