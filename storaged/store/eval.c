#include "storaged/store/eval.h"

#include "proto/commands/work.h"
#include "proto/message.h"
#include "storaged/store/admission.h"
#include "storaged/store/delete_range.h"
#include "storaged/store/eval_keys.h"
#include "storaged/store/growth.h"
#include "storaged/store/lineage.h"
#include "storaged/store/private.h"
#include "storaged/store/scouts.h"

#include <assert.h>
#include <stdlib.h>
#include <sys/param.h>

/* An item that was chosen. */
struct step {
    struct eval_item item;
    bool has_failed; /* a compare of this EVAL_BEGIN */
};

struct evaluation {
    struct apply *apply;
    struct store *store;
    const struct eval *eval;
    struct eval_result result;
    struct step *steps, *end;
    uint64_t compared; /* eval_keys_compare */
    bool deletes_ranges;
    uint32_t changes; /* of keys, so far */

    bool has_reader;
    struct eval_budget budget;
    struct result_views *views; /* NULL: the front end is on another node */
    const struct step *viewed;  /* the last view shows the state before it; NULL: there is none */
    uint32_t viewed_changes;
};

static bool is_written(const struct eval_item *item, const struct step *from, const struct step *to)
{
    for (; from < to; from++)
        if (eval_is_write(&from->item) && eval_keys_intersect(&from->item, item))
            return true;
    return false;
}

static bool is_past(const struct eval_item *item)
{
    return item->kind == EVAL_RANGE && item->number;
}

static bool has_records(const struct eval_item *item)
{
    return item->kind == EVAL_RANGE || item->flags & EVAL_PREVIOUS;
}

/* ---- choose ---- */

static int choose(struct evaluation *evaluation)
{
    bool is_taken[EVAL_BRANCHES_MAX] = {true};
    struct message_list items = evaluation->eval->items;
    struct eval_item item;
    unsigned begins = 0;
    int code = apply_spend(evaluation->apply, (items.left - 1ull) * WORK_OF_OPERATION);
    while (!code && eval_next(&items, &item)) {
        bool holds = true;
        if (item.kind == EVAL_BEGIN)
            is_taken[eval_then(begins++)] = is_taken[item.branch];
        if (!is_taken[item.branch])
            continue;
        if (item.kind == EVAL_COMPARE)
            code = eval_keys_compare(evaluation->apply, &item, &evaluation->compared, &holds);
        else
            *evaluation->end++ = (struct step){.item = item};
        if (holds)
            continue;
        is_taken[eval_then(begins - 1)] = false;
        is_taken[eval_else(begins - 1)] = evaluation->end[-1].has_failed = true;
    }
    evaluation->result.compares_too_much = evaluation->compared > LIMIT_TXN_COMPARED_KEYS_MAX;
    if (evaluation->result.compares_too_much)
        evaluation->result.status = PROTO_STATUS_TOO_LARGE;
    return code;
}

/* ---- validate ---- */

/* A kept value is written again, so it counts as if the command contained it. */
static int admit_put(struct evaluation *evaluation, const struct step *step,
                     struct admission *admission, uint64_t *kept_bytes)
{
    const struct eval_item *put = &step->item;
    struct tree_record old;
    if (put->flags & (EVAL_KEEP_VALUE | EVAL_KEEP_LEASE)) {
        int code = store_peek(evaluation->store, eval_key(put), &old);
        if (code || is_written(put, evaluation->steps, step)) {
            admission->status = PROTO_STATUS_NOT_FOUND;
            return code < 0 ? code : 0;
        }
        size_t bytes = put->flags & EVAL_KEEP_VALUE ? old.value.length : 0;
        *kept_bytes += bytes;
        code = *kept_bytes > EVAL_BYTES_MAX
                   ? 0
                   : apply_spend(evaluation->apply, bytes / WORK_COPIED_BYTES);
        if (code)
            return code;
    }
    if (*kept_bytes > EVAL_BYTES_MAX)
        admission->status = PROTO_STATUS_TOO_LARGE;
    return admission_add_put(evaluation->apply, admission, eval_key(put),
                             &(struct key_lease){.id = put->number});
}

static uint16_t status_of_revisions(const struct evaluation *evaluation)
{
    for (const struct step *step = evaluation->steps; step < evaluation->end; step++) {
        uint64_t revision = step->item.number;
        if (!is_past(&step->item))
            continue;
        if (revision >= evaluation->result.entry)
            return PROTO_STATUS_REFUSED;
        if (revision < lineage_oldest(evaluation->store) ||
            revision < evaluation->eval->head.oldest)
            return PROTO_STATUS_GAP;
    }
    return PROTO_STATUS_OK;
}

/* As in etcd, an error of a write comes before that of a range. */
static int validate(struct evaluation *evaluation)
{
    struct store *store = evaluation->store;
    struct admission admission;
    uint64_t kept_bytes = 0;
    int code = 0;
    admission_begin(&admission);
    for (const struct step *step = evaluation->steps;
         step < evaluation->end && !code && !admission.status; step++) {
        const struct eval_item *item = &step->item;
        store_next_round(store);
        if (item->kind == EVAL_PUT)
            code = admit_put(evaluation, step, &admission, &kept_bytes);
        else if (item->kind == EVAL_DELETE && item->flags & EVAL_HAS_END)
            code =
                admission_add_range(evaluation->apply, &admission, eval_key(item), eval_end(item));
        else if (item->kind == EVAL_DELETE)
            admission_add_delete(&admission);
    }
    evaluation->deletes_ranges = admission.deleted_keys > 0;
    evaluation->result.exceeded = (uint8_t)admission.exceeded;
    evaluation->result.status =
        admission.status ? admission.status : status_of_revisions(evaluation);
    if (code || evaluation->result.status || !admission.writes)
        return code;
    code = kept_bytes ? store_reserve(store, kept_bytes, admission.writes) : 0;
    return code ? code : admission_reserve(evaluation->apply, &admission);
}

/* ---- apply: reads ---- */

/* After each view, pages are copied again. The reserve of a full disk allows for that once. */
static void keep_view(struct evaluation *evaluation, const struct step *step)
{
    bool has_space = !evaluation->viewed || !pager_is_short_of_space(evaluation->store->pager);
    evaluation->viewed = step;
    evaluation->viewed_changes = evaluation->changes;
    if (evaluation->views && has_space)
        result_views_keep(evaluation->views, evaluation->store,
                          &(struct scan_entry){.ticket = evaluation->eval->head.ticket,
                                               .index = evaluation->result.entry,
                                               .changes = evaluation->changes},
                          evaluation->deletes_ranges);
}

/* Earlier revisions are read from the state before all writes, with the history that it has. */
static void keep_view_of_past(struct evaluation *evaluation)
{
    for (const struct step *step = evaluation->steps; step < evaluation->end && !evaluation->viewed;
         step++)
        if (is_past(&step->item))
            keep_view(evaluation, evaluation->steps);
}

/* The leader and the node of the front end agree on which records the result lacks, so the latter
 * keeps a view for exactly these. */
static int read_records(struct evaluation *evaluation, const struct step *step,
                        struct eval_outcome *outcome, struct buffer *chunk)
{
    const struct eval_item *item = &step->item;
    outcome->changes = is_past(item) ? 0 : evaluation->changes;
    if (!evaluation->has_reader || is_past(item))
        return 0;
    int code = eval_keys_read(evaluation->store, item, &evaluation->budget, chunk);
    if (code || chunk->length)
        return code;
    if (!evaluation->viewed || (evaluation->viewed_changes != evaluation->changes &&
                                is_written(item, evaluation->viewed, step)))
        keep_view(evaluation, step);
    outcome->changes = evaluation->viewed_changes;
    return 0;
}

/* ---- apply: writes ---- */

static int apply_put(struct apply *apply, const struct eval_item *put)
{
    struct command command = {.operation = COMMAND_PUT,
                              .key = put->key,
                              .key_bytes = put->key_bytes,
                              .value = put->value,
                              .value_bytes = put->value_bytes,
                              .lease.id = put->number,
                              .keeps_lease = put->flags & EVAL_KEEP_LEASE};
    struct buffer kept = {0}; /* its page changes during the put */
    if (put->flags & EVAL_KEEP_VALUE) {
        struct tree_record old;
        int code = store_get(apply->store, eval_key(put), &old);
        if (code)
            return code;
        buffer_append(&kept, old.value.bytes, old.value.length);
        command.value = kept.length ? kept.bytes : put->key;
        command.value_bytes = kept.length;
    }
    int code = apply_key_command(apply, &command, &(struct command_result){0});
    buffer_free(&kept);
    return code;
}

static int apply_delete(struct apply *apply, const struct eval_item *item, uint64_t *ret_count)
{
    struct command command = {
        .operation = COMMAND_DELETE, .key = item->key, .key_bytes = item->key_bytes};
    struct command_result result = {0};
    if (item->flags & EVAL_HAS_END)
        return delete_range_apply(apply, eval_key(item), eval_end(item), ret_count);
    int code = apply_key_command(apply, &command, &result);
    *ret_count = result.existed;
    return code;
}

/* The records are already in their place, unless they have outgrown the result's memory. */
static void add_outcome(struct buffer *into, struct eval_outcome outcome, struct buffer *chunk)
{
    outcome.chunk = chunk->is_borrowed ? format_gap : chunk->bytes;
    outcome.chunk_bytes = chunk->length;
    eval_result_add(into, &outcome);
    assert(!chunk->is_borrowed || chunk->bytes + chunk->length == into->bytes + into->length);
    buffer_free(chunk);
}

static int apply_step(struct evaluation *evaluation, const struct step *step, struct buffer *into)
{
    const struct eval_item *item = &step->item;
    struct buffer chunk = buffer_borrow_spare(into, EVAL_OUTCOME_BYTES);
    struct eval_outcome outcome = {0};
    uint64_t changed = item->kind == EVAL_PUT;
    int code = 0;
    store_next_round(evaluation->store);
    if (has_records(item))
        code = read_records(evaluation, step, &outcome, &chunk);
    if (!code && item->kind == EVAL_PUT)
        code = apply_put(evaluation->apply, item);
    if (!code && item->kind == EVAL_DELETE)
        code = apply_delete(evaluation->apply, item, &changed);
    evaluation->changes += (uint32_t)changed;
    outcome.count = item->kind == EVAL_BEGIN ? !step->has_failed : (uint32_t)changed;
    add_outcome(into, outcome, &chunk);
    return code;
}

static int apply_steps(struct evaluation *evaluation, struct buffer *into)
{
    int code = 0;
    keep_view_of_past(evaluation);
    for (const struct step *step = evaluation->steps; step < evaluation->end && !code; step++)
        code = apply_step(evaluation, step, into);
    return code;
}

static uint64_t scout_step(struct evaluation *evaluation, const struct eval_item *item)
{
    struct store *store = evaluation->store;
    if (has_records(item) && evaluation->has_reader && !is_past(item))
        eval_keys_scout_read(store, item, &evaluation->budget);
    if (item->flags & EVAL_KEEP_VALUE)
        scouts_key(store, eval_key(item), true, false);
    if (!eval_is_write(item))
        return 0;
    return item->flags & EVAL_HAS_END
               ? delete_range_scout(evaluation->apply, eval_key(item), eval_end(item))
               : scout_key_command(store, eval_key(item),
                                   item->kind == EVAL_PUT ? item->number : 0);
}

/* ---- all passes ---- */

/* Reads are not counted, because not every node does them. They stop instead, and the front end reads
 * the rest in steps. */
static uint64_t read_keys_max(const struct apply *apply)
{
    uint64_t steps = apply->work.limit ? apply->work.limit : WORK_MAX;
    return MIN(steps * WORK_READ_KEYS_PER_STEP, LIMIT_SCAN_CHUNK_COUNT_MAX);
}

/* Its steps must be freed. Within a ONCE, the result is stored, so it has no records on any node. */
static struct evaluation evaluation_of(struct apply *apply, const struct eval *eval, bool is_call)
{
    const struct eval_readers *readers = apply->once_depth ? NULL : apply->store->readers;
    bool is_local =
        readers && eval->head.front && readers->is_connected(readers->context, eval->head.front);
    struct result_views *views = is_local ? readers->views : NULL;
    struct step *steps = memory_new(eval->items.left * sizeof(*steps));
    return (struct evaluation){
        .apply = apply,
        .store = apply->store,
        .eval = eval,
        .result.entry = apply->index,
        .steps = steps,
        .end = steps,
        .has_reader = is_call || views || (readers && readers->has_proposer),
        .budget = {.bytes = eval->head.records_bytes_max, .keys = read_keys_max(apply)},
        .views = views};
}

static int evaluate(struct apply *apply, const struct eval *eval, bool is_call)
{
    struct evaluation evaluation = evaluation_of(apply, eval, is_call);
    int code = choose(&evaluation);
    if (!code && !evaluation.result.status)
        code = validate(&evaluation);
    eval_result_begin(apply->answer, &evaluation.result);
    if (!code && !evaluation.result.status)
        code = apply_steps(&evaluation, apply->answer);
    free(evaluation.steps);
    return code;
}

/* The steps are known only when the pages of the compares are cached. */
static uint64_t scout(struct apply *apply, const struct eval *eval, bool is_call)
{
    struct evaluation evaluation = evaluation_of(apply, eval, is_call);
    struct message_list items = eval->items;
    struct eval_item item;
    uint64_t keys = 0;
    int code = choose(&evaluation);
    while (code == -EBADMSG && eval_next(&items, &item))
        if (item.kind == EVAL_COMPARE)
            eval_keys_scout_compare(evaluation.store, &item, evaluation.compared);
    for (const struct step *step = evaluation.steps; !code && step < evaluation.end; step++)
        keys += scout_step(&evaluation, &step->item);
    free(evaluation.steps);
    return keys;
}

static int apply_eval(struct apply *apply, const struct eval *eval)
{
    return evaluate(apply, eval, false);
}

static uint64_t scout_eval(struct apply *apply, const struct eval *eval)
{
    return scout(apply, eval, false);
}

static void measure_eval(struct store *store, const struct eval *eval, struct growth *growth)
{
    struct message_list items = eval->items;
    struct eval_item each;
    while (eval_next(&items, &each))
        if (each.kind == EVAL_PUT)
            growth_add_put(store, (struct bytes){each.key, each.key_bytes}, each.value_bytes,
                           growth);
}

COMMAND_HANDLER(EVAL, eval, eval_decode, apply_eval, scout_eval, measure_eval);

int eval_read(struct store *store, const struct eval *eval, uint32_t steps_max,
              struct buffer *ret_result)
{
    struct apply apply = {.store = store,
                          .index = store->applied_index + 1,
                          .work.limit = steps_max,
                          .answer = ret_result};
    return evaluate(&apply, eval, true);
}

void eval_scout_read(struct store *store, const struct eval *eval, uint32_t steps_max)
{
    (void)scout(&(struct apply){.store = store, .work.limit = steps_max}, eval, true);
}

void eval_set_readers(struct store *store, const struct eval_readers *readers)
{
    store->readers = readers;
}
