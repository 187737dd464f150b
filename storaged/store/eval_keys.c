#include "storaged/store/eval_keys.h"

#include "proto/commands/work.h"
#include "proto/reads/scan.h"
#include "storaged/store/lineage.h"
#include "storaged/store/private.h"
#include "storaged/store/scouts.h"
#include "storaged/tree/cursor.h"

#include <sys/param.h>

/* A value that is compared counts as one more key for so many bytes. */
#define COMPARED_BYTES_PER_KEY 1024u
#define COUNTED_KEYS_SOFT 64u /* in one step */
/* Any key may end a compare, so its scout gets only so many times as far as the compare has got. */
#define SCOUTED_FACTOR 16u

static bool contains(const struct eval_item *item, struct bytes key)
{
    int order = node_compare(key, eval_key(item));
    if (!(item->flags & EVAL_HAS_END))
        return !order;
    return order >= 0 && (!item->end_bytes || node_compare(key, eval_end(item)) < 0);
}

bool eval_keys_intersect(const struct eval_item *a, const struct eval_item *b)
{
    if (!(a->flags & EVAL_HAS_END))
        return contains(b, eval_key(a));
    if (!(b->flags & EVAL_HAS_END))
        return contains(a, eval_key(b));
    /* Either range may be empty. Otherwise, the intersection begins with the later start. */
    struct bytes start = eval_key(bytes_compare(eval_key(a), eval_key(b)) > 0 ? a : b);
    return contains(a, start) && contains(b, start);
}

/* ---- walking: the functions return 0, CURSOR_END or -EBADMSG ---- */

struct walk {
    struct store *store;
    const struct eval_item *item;
    struct view *view; /* NULL for one key, because a view writes the newest block of the history */
    struct cursor cursor;
    struct memtable_path path; /* of one key */
    struct lineages lineages;
    struct tree_record record; /* until walk_load, without a large value */
};

static int arrive(struct walk *walk, int code)
{
    if (!code)
        code = cursor_peek(&walk->cursor, &walk->record);
    return code || contains(walk->item, walk->record.key) ? code : CURSOR_END;
}

/* walk->view must be closed afterwards. */
static int walk_begin(struct walk *walk, struct store *store, const struct eval_item *item)
{
    walk->store = store;
    walk->item = item;
    walk->view = item->flags & EVAL_HAS_END ? store_borrow_view(store) : NULL;
    walk->lineages = lineages_now(store);
    if (!walk->view) {
        int code = memtable_search(&store->memtable, eval_key(item), &walk->path);
        if (code || !walk->path.found)
            return code ? code : CURSOR_END;
        return memtable_peek(&store->memtable, &walk->path, &walk->record);
    }
    walk->cursor = cursor_of(walk->view);
    if (!(item->flags & EVAL_REVERSE))
        return arrive(walk, cursor_seek(&walk->cursor, eval_key(item), CURSOR_AT_OR_AFTER));
    return arrive(walk, item->end_bytes ? cursor_seek(&walk->cursor, eval_end(item), CURSOR_BEFORE)
                                        : cursor_last(&walk->cursor));
}

static int walk_next(struct walk *walk)
{
    store_next_round(walk->store);
    if (!walk->view)
        return CURSOR_END;
    return arrive(
        walk, (walk->item->flags & EVAL_REVERSE ? cursor_previous : cursor_next)(&walk->cursor));
}

static int walk_load(struct walk *walk)
{
    if (!walk->record.is_overflow)
        return 0;
    return walk->view ? cursor_load(&walk->cursor, &walk->record)
                      : memtable_load(&walk->store->memtable, &walk->path, &walk->record);
}

/* The current record has a plain run. */
static int walk_copy_value(struct walk *walk, uint8_t *into)
{
    return walk->view ? cursor_copy_value(&walk->cursor, into)
                      : tree_copy_value(walk->store->memtable.keys, &walk->path.tree, into);
}

static struct scout_range range_of(const struct eval_item *item, uint64_t records)
{
    return item->flags & EVAL_REVERSE
               ? (struct scout_range){eval_end(item), eval_key(item), BACKWARD, .records = records}
               : (struct scout_range){eval_key(item), eval_end(item), FORWARD, .records = records};
}

/* ---- compares ---- */

static bool accepts(const struct eval_item *compare, int order)
{
    return compare->orders & (order < 0 ? EVAL_LESS : order > 0 ? EVAL_GREATER : EVAL_EQUAL);
}

static bool accepts_number(const struct eval_item *compare, uint64_t number)
{
    int64_t found = (int64_t)number, operand = (int64_t)compare->number;
    return accepts(compare, (found > operand) - (found < operand));
}

static int compare_number(struct walk *walk, bool *ret_holds)
{
    struct lineage lineage = {0};
    uint8_t target = walk->item->target;
    int code = target == EVAL_MODIFIED ? 0 : lineage_read(&walk->lineages, &walk->record, &lineage);
    const uint64_t numbers[] = {[EVAL_VERSION] = lineage.version,
                                [EVAL_CREATED] = lineage.created,
                                [EVAL_MODIFIED] = walk->record.revision,
                                [EVAL_LEASE] = lineage.lease};
    *ret_holds = accepts_number(walk->item, numbers[target]);
    return code;
}

static int compare_value(struct walk *walk, bool *ret_holds)
{
    struct bytes operand = {walk->item->value, walk->item->value_bytes};
    int code = walk_load(walk);
    *ret_holds = !code && accepts(walk->item, bytes_compare(walk->record.value, operand));
    return code;
}

int eval_keys_compare(struct apply *apply, const struct eval_item *compare, uint64_t *compared,
                      bool *ret_holds)
{
    bool is_of_value = compare->target == EVAL_VALUE;
    struct walk walk;
    int code = walk_begin(&walk, apply->store, compare);
    *ret_holds = !code || (!is_of_value && accepts_number(compare, 0));
    while (!code && *ret_holds && *compared <= LIMIT_TXN_COMPARED_KEYS_MAX) {
        uint64_t of_value = is_of_value ? walk.record.value.length / COMPARED_BYTES_PER_KEY : 0;
        *compared += 1 + of_value;
        code = apply_spend(apply, ((walk.view ? 1 : 0) + of_value) * WORK_OF_COMPARED_KEY);
        if (!code)
            code = (is_of_value ? compare_value : compare_number)(&walk, ret_holds);
        if (!code)
            code = walk_next(&walk);
    }
    view_close(walk.view);
    return code < 0 ? code : 0;
}

void eval_keys_scout_compare(struct store *store, const struct eval_item *compare,
                             uint64_t compared)
{
    struct scout_range keys = range_of(compare, SCOUTED_FACTOR * (compared + SCOUTED_FACTOR));
    bool is_of_value = compare->target == EVAL_VALUE;
    bool with_lineage = !is_of_value && compare->target != EVAL_MODIFIED;
    keys.bytes = is_of_value ? keys.records * COMPARED_BYTES_PER_KEY : 0;
    if (!(compare->flags & EVAL_HAS_END))
        scouts_key(store, eval_key(compare), is_of_value, with_lineage);
    else if (with_lineage)
        scouts_keys(store, keys);
    else
        scout_range(&store->trees[TREE_KEYS], keys);
}

/* ---- reads ---- */

static size_t value_bytes_of(const struct walk *walk)
{
    return walk->item->flags & EVAL_KEYS_ONLY ? 0 : walk->record.value.length;
}

/* A long value gets a frame instead, in which it stays verified for the next read. */
static bool copies_from_file(const struct walk *walk)
{
    size_t bytes = value_bytes_of(walk);
    return walk->record.is_plain && bytes && bytes <= PAGER_SHORT_VALUE_BYTES;
}

static int add_record(struct walk *walk, struct buffer *chunk)
{
    struct scan_record record = {.revision = walk->record.revision,
                                 .value_bytes = value_bytes_of(walk)};
    bool copies_value = copies_from_file(walk);
    int code = record.value_bytes && !copies_value ? walk_load(walk) : 0;
    if (!code)
        code = lineage_read(&walk->lineages, &walk->record, &record.lineage);
    if (code)
        return code;
    record.key = walk->record.key.bytes;
    record.key_bytes = walk->record.key.length;
    record.value = copies_value ? format_gap : walk->record.value.bytes;
    if (copies_value)
        code = walk_copy_value(walk, format_add_with_gap(chunk, &eval_chunk_format, &record));
    else
        eval_chunk_add(chunk, &record);
    pager_release_short_value(walk->store->pager, (struct bytes){record.value, record.value_bytes});
    return code ? code : walk_next(walk);
}

/* Counts all keys of a walk that has one, but stops somewhere above `keys_max`. */
static int count_keys(struct walk *walk, uint64_t keys_max, uint64_t *ret_keys)
{
    *ret_keys = !walk->view;
    int code = walk->view ? cursor_seek(&walk->cursor, eval_key(walk->item), CURSOR_AT_OR_AFTER)
                          : CURSOR_END;
    for (; !code && *ret_keys <= keys_max; store_next_round(walk->store))
        code = cursor_count(&walk->cursor, eval_end(walk->item), COUNTED_KEYS_SOFT, ret_keys);
    return code;
}

/* Returns CURSOR_END if the chunk is complete, and 0 if it would exceed the budget. */
static int fill_chunk(struct walk *walk, const struct eval_budget *budget,
                      struct scan_chunk_head *head, struct buffer *chunk)
{
    const struct eval_item *item = walk->item;
    int code = 0;
    for (; !code; head->keys++) {
        head->more = head->keys && head->keys == item->keys_max;
        if (head->more || item->flags & EVAL_COUNT_ONLY)
            return count_keys(walk, budget->keys, &head->keys);
        if (chunk->length + value_bytes_of(walk) > budget->bytes || head->keys >= budget->keys)
            return 0;
        code = add_record(walk, chunk);
    }
    return code;
}

int eval_keys_read(struct store *store, const struct eval_item *item, struct eval_budget *budget,
                   struct buffer *chunk)
{
    struct scan_chunk_head head = {0};
    struct walk walk;
    eval_chunk_begin(chunk, NULL);
    int code = walk_begin(&walk, store, item);
    if (!code)
        code = fill_chunk(&walk, budget, &head, chunk);
    view_close(walk.view);
    eval_chunk_finish(chunk, &head);
    if (code == CURSOR_END && chunk->length <= budget->bytes && head.keys <= budget->keys) {
        budget->bytes -= chunk->length;
        budget->keys -= head.keys;
    } else {
        *budget = (struct eval_budget){0};
        chunk->length = 0;
    }
    return code < 0 ? code : 0;
}

/* Ranges do not spend the budget: the front end reads the records that exceed it next. */
void eval_keys_scout_read(struct store *store, const struct eval_item *item,
                          struct eval_budget *budget)
{
    bool has_values = !(item->flags & (EVAL_KEYS_ONLY | EVAL_COUNT_ONLY));
    struct scout_range keys = range_of(item, budget->keys + 1);
    if (!(item->flags & EVAL_HAS_END)) {
        size_t bytes = scouts_key(store, eval_key(item), has_values && budget->bytes, true);
        budget->bytes -= MIN(budget->bytes, bytes);
        return;
    }
    if (item->keys_max || item->flags & EVAL_COUNT_ONLY)
        scout_range(&store->trees[TREE_KEYS], keys);
    keys.records = item->keys_max ? MIN(item->keys_max, budget->keys) : keys.records;
    keys.bytes = has_values ? budget->bytes + 1 : 0;
    if (!(item->flags & EVAL_COUNT_ONLY))
        scouts_keys(store, keys);
}
