#include "storaged/salvage/entries.h"

#include "proto/commands/envelope.h"
#include "proto/commands/eval.h"
#include "proto/commands/txn.h"
#include "storaged/offline/replay.h"
#include "storaged/salvage/lease_records.h"
#include "storaged/store/leases.h"

#include <sys/param.h>

static int extend_reach(void *context, uint64_t first_index, struct message_list list,
                        struct error *error)
{
    struct entries_reach *reach = context;
    (void)error;
    reach->has_gap = reach->has_gap || first_index > reach->index + 1;
    reach->is_complete = !reach->has_gap && !list.left && first_index == reach->index + 1;
    if (!reach->has_gap)
        reach->index = MAX(reach->index, first_index + list.left - 1);
    return 0;
}

int entries_reach(FILE *in, uint64_t index, struct entries_reach *ret_reach, struct error *error)
{
    *ret_reach = (struct entries_reach){.index = index};
    rewind(in);
    return replay_walk(in, extend_reach, ret_reach, error);
}

/* ---- the keys of a command, in all its branches ---- */

struct inspection {
    struct store *store;
    struct losses *losses;
    bool names_writes; /* as uncertain */
    bool has_condition, reads_losses;
};

/* Any command may be refused now although it was applied, so that a lease lives on, for example. */
static bool lacks_context(const struct losses *losses)
{
    return losses->missing_index || losses->parts & (PART_USERS | PART_TOKENS | PART_LOCKS);
}

static void note_lease(struct inspection *inspection, uint64_t id)
{
    const struct losses *losses = inspection->losses;
    inspection->has_condition |= id != 0;
    inspection->reads_losses |=
        id && (lacks_context(losses) ||
               (losses->parts & PART_LEASES && !lease_records_have(inspection->store, id)));
}

/* A read counts as a condition, because its size can get the command refused. So does a deleted range. */
static void note(struct inspection *inspection, struct span span, bool reads, bool writes)
{
    inspection->has_condition |= reads;
    inspection->reads_losses |= reads && losses_concern(inspection->losses, span);
    if (writes && inspection->names_writes)
        ranges_add(&inspection->losses->uncertain, span);
}

static void inspect_key(struct inspection *inspection, struct bytes bytes)
{
    struct command command;
    if (command_decode(bytes.bytes, bytes.length, &command))
        return;
    note_lease(inspection, command.lease.id);
    note(inspection, span_of_key((struct bytes){command.key, command.key_bytes}),
         command.condition != COMMAND_ALWAYS, true);
}

static void inspect_txn(struct inspection *inspection, struct bytes bytes)
{
    struct txn txn;
    struct txn_compare compare;
    struct txn_operation each;
    if (txn_decode(bytes.bytes, bytes.length, &txn))
        return;
    while (txn_compare_next(&txn.compares, &compare))
        note(inspection, span_of_key((struct bytes){compare.key, compare.key_bytes}), true, false);
    while (txn_operation_next(&txn.thens, &each) || txn_operation_next(&txn.elses, &each)) {
        struct span span = {{each.key, each.key_bytes}, {each.value, each.value_bytes}};
        bool is_range = each.kind == TXN_DELETE_RANGE;
        note_lease(inspection, each.lease.id);
        note(inspection, is_range ? span : span_of_key(span.start),
             is_range || each.kind == TXN_GET || each.kind == TXN_INCREMENT, each.kind != TXN_GET);
    }
}

static void inspect_eval(struct inspection *inspection, struct bytes bytes)
{
    struct eval eval;
    struct eval_item item;
    if (eval_decode(bytes.bytes, bytes.length, &eval))
        return;
    while (eval_next(&eval.items, &item)) {
        struct span span = {{item.key, item.key_bytes}, {item.end, item.end_bytes}};
        bool reads = item.kind == EVAL_COMPARE ||
                     item.flags & (EVAL_HAS_END | EVAL_KEEP_VALUE | EVAL_KEEP_LEASE);
        note_lease(inspection, item.kind == EVAL_PUT ? item.number : 0);
        inspection->reads_losses |= item.target == EVAL_LEASE && inspection->losses->unleased.count;
        if (item.kind == EVAL_COMPARE || eval_is_write(&item))
            note(inspection, item.flags & EVAL_HAS_END ? span : span_of_key(span.start), reads,
                 eval_is_write(&item));
    }
}

static void note_leased_key(void *inspection, struct bytes key)
{
    note(inspection, span_of_key(key), false, true);
}

static void note_ended_lease(struct inspection *inspection, uint64_t id)
{
    if (inspection->names_writes)
        (void)leases_walk_keys(inspection->store, id, UINT32_MAX, note_leased_key, inspection);
    ranges_move(&inspection->losses->uncertain, &inspection->losses->unleased);
}

static void inspect_lock(struct inspection *inspection, struct bytes bytes)
{
    struct lock_command lock;
    if (bytes.bytes[0] == COMMAND_RELEASE_LOCK &&
        !lock_command_decode(bytes.bytes, bytes.length, &lock))
        note_ended_lease(inspection, lock.lease);
}

/* These commands name no key. */
static void inspect_nothing(struct inspection *inspection, struct bytes bytes)
{
    struct lease_revoke revoke;
    if (!lease_revoke_decode(bytes.bytes, bytes.length, &revoke))
        note_ended_lease(inspection, revoke.id);
}

static void (*const inspectors[UINT8_MAX + 1])(struct inspection *, struct bytes) = {
#define COMMAND(name, number, since, keys) [number] = inspect_##keys,
#define WRAPPER(...)
#include "proto/commands/commands.def"
};

/* ---- applying ---- */

/* Without the stored results, a repeated command is not recognized. */
static bool admit(struct inspection inspection, const struct apply_entry *entry)
{
    const struct losses *losses = inspection.losses;
    struct envelope envelope;
    struct bytes outer = envelope_decode((struct bytes){entry->data, entry->data_bytes}, &envelope);
    struct bytes command = envelope_content(outer);
    uint8_t operation = command_operation_of(command);
    if (!inspectors[operation])
        return true;
    inspectors[operation](&inspection, command);
    bool may_be_repeated = losses->parts & PART_RESULTS && command.bytes != outer.bytes;
    bool is_skipped = inspection.reads_losses || (may_be_repeated && inspection.has_condition);
    inspection.names_writes = true;
    if (is_skipped || may_be_repeated || lacks_context(losses))
        inspectors[operation](&inspection, command);
    return !is_skipped;
}

static int apply_list(void *context, uint64_t index, struct message_list list, struct error *error)
{
    const struct inspection *blank = context;
    struct store *store = blank->store;
    struct apply_entry entry;
    int code = 0;
    for (; !code && apply_next(&list, &entry); index++) {
        if (index <= store_applied_index(store) || entry.term < store_applied_term(store))
            continue; /* the latter are from before a snapshot */
        if (index > store_applied_index(store) + 1) {
            losses_miss_entry(blank->losses, store_applied_index(store) + 1);
            store_begin_cluster(store, index - 1, entry.term);
        }
        if (entry.kind == ENTRY_COMMAND && !admit(*blank, &entry))
            entry.data_bytes = 0; /* has no effect */
        code = replay_reserve(store, 0);
        code = code ? error_set_errno(error, code, "cannot write the store")
                    : replay_entry(store, &entry, error);
    }
    return code;
}

int entries_apply(FILE *in, struct store *store, struct losses *losses, struct error *error)
{
    rewind(in);
    return replay_walk(in, apply_list, &(struct inspection){.store = store, .losses = losses},
                       error);
}
