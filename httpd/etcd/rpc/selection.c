#include "httpd/etcd/rpc/selection.h"

#include "httpd/etcd/rpc/keys.h"
#include "proto/commands/eval.h"

#include <stdlib.h>
#include <string.h>

/* ---- the request ---- */

static bool has_filter(const struct etcd_range_request *range)
{
    return range->min_mod_revision || range->max_mod_revision || range->min_create_revision ||
           range->max_create_revision;
}

static bool is_between(int64_t revision, int64_t min, int64_t max)
{
    return (!min || revision >= min) && (!max || revision <= max);
}

bool selection_accepts(const struct etcd_range_request *range, const struct etcd_key_value *record)
{
    return !range->count_only &&
           is_between(record->mod_revision, range->min_mod_revision, range->max_mod_revision) &&
           is_between(record->create_revision, range->min_create_revision,
                      range->max_create_revision);
}

/* storaged returns the records in the order of their keys, or in the reverse order. */
bool selection_is_sorted(const struct selection *selection)
{
    return selection->range.sort_target != ETCD_SORT_KEY;
}

static uint64_t wanted(const struct selection *selection)
{
    int64_t limit = selection->range.limit;
    return limit > 0 ? (uint64_t)limit - selection->position.count : UINT64_MAX;
}

bool selection_is_full(const struct selection *selection)
{
    return !wanted(selection) || selection->range.count_only;
}

static bool needs_only_sizes(const struct selection *selection)
{
    return selection->state == SELECTION_MEASURING &&
           selection->range.sort_target != ETCD_SORT_VALUE;
}

static uint8_t flags_of(const struct selection *selection)
{
    const struct etcd_range_request *range = &selection->range;
    bool is_reverse = !selection_is_sorted(selection) && range->sort_order == ETCD_SORT_DESCEND;
    bool needs_values = !range->keys_only || range->sort_target == ETCD_SORT_VALUE;
    int counting = range->count_only                       ? SCAN_COUNT_ONLY
                   : selection->state == SELECTION_SENDING ? 0
                                                           : SCAN_COUNT_ALL;
    return (uint8_t)(counting | (needs_values ? 0 : SCAN_KEYS_ONLY) |
                     (is_reverse ? SCAN_REVERSE : 0) | (selection->is_of_leases ? SCAN_LEASES : 0));
}

/* The range of one key ends before the same key with an additional NUL. */
struct scan_open selection_begin_pass(struct selection *selection, uint8_t *space)
{
    const struct etcd_range_request *range = &selection->range;
    struct bytes key = range->key, range_end = range->range_end;
    keys_shorten(&key, &range_end, space);
    struct scan_open open = keys_range(key, range_end);
    open.at = range->revision > 0 ? (uint64_t)range->revision : 0;
    open.entry = selection->entry;
    open.lease = selection->lease;
    open.flags = flags_of(selection);
    open.sizes_only = needs_only_sizes(selection);
    if (key.length && keys_are_one(range_end)) {
        open.end = memcpy(space, key.bytes, key.length);
        space[key.length] = 0;
        open.end_bytes = key.length + 1;
    }
    selection->window.range = range;
    if (selection_is_sorted(selection))
        return open;
    open.after = selection->position.last.key.bytes;
    open.after_bytes = selection->position.last.key.length;
    selection->skipped = selection->position.seen;
    if (range->limit > 0 && !has_filter(range) && !range->count_only)
        open.keys_max = wanted(selection);
    return open;
}

/* ---- the text ---- */

/* Protobuf is a little shorter than the chunk, unless records are left out. */
static void begin_piece(struct selection *selection, size_t chunk_bytes)
{
    if (!chunk_bytes || selection->state == SELECTION_MEASURING || selection_is_full(selection) ||
        selection_is_sorted(selection) || has_filter(&selection->range))
        return;
    if (selection->text.length) {
        struct selection_piece *piece = memory_new(sizeof(*piece));
        size_t length = selection->text.length; /* the budget counts no more */
        *piece =
            (struct selection_piece){.text = {.bytes = memory_resize(selection->text.bytes, length),
                                              .length = length,
                                              .capacity = length}};
        *(selection->pieces ? &selection->last_piece->next : &selection->pieces) = piece;
        selection->last_piece = piece;
        selection->pieces_bytes += piece->text.length;
        selection->text = (struct buffer){0};
    }
    (void)buffer_reserve(&selection->text, chunk_bytes);
}

static struct buffer take_piece(struct selection *selection)
{
    struct selection_piece *piece = selection->pieces;
    struct buffer text = piece ? piece->text : selection->text;
    if (!piece) {
        selection->text = (struct buffer){0};
        return text;
    }
    selection->pieces = piece->next;
    selection->pieces_bytes -= text.length;
    free(piece);
    return text;
}

bool selection_has_text(const struct selection *selection)
{
    return selection->pieces || selection->text.length;
}

void selection_give_text(struct selection *selection, struct buffer *into)
{
    struct buffer text = take_piece(selection);
    if (into->length) {
        buffer_append(into, text.bytes, text.length);
        buffer_free(&text);
    } else {
        buffer_free(into);
        *into = text;
    }
}

/* ---- records ---- */

static struct etcd_key_value record_of(const struct scan_record *found)
{
    return (struct etcd_key_value){.key = {found->key, found->key_bytes},
                                   .value = {found->value, found->value_bytes},
                                   .create_revision = (int64_t)found->lineage.created,
                                   .mod_revision = (int64_t)found->revision,
                                   .version = (int64_t)found->lineage.version,
                                   .lease = (int64_t)found->lineage.lease};
}

static struct etcd_lease lease_of(struct bytes key)
{
    uint64_t id = 0;
    for (size_t i = 0; i < key.length; i++)
        id = id << 8 | key.bytes[i];
    return (struct etcd_lease){.ID = (int64_t)id};
}

/* The next record of the response. If it was not measured, left_bytes wraps around. */
static void select_record(struct selection *selection, struct etcd_key_value record)
{
    struct etcd_lease lease =
        selection->is_of_leases ? lease_of(record.key) : (struct etcd_lease){0};
    const void *element = selection->is_of_leases ? (const void *)&lease
                          : selection->lease      ? (const void *)&record.key
                                                  : &record;
    bool is_first = !selection->position.count++;
    if (selection->range.keys_only)
        record.value.length = 0;
    if (selection->state == SELECTION_MEASURING) {
        size_t bytes = gap_record_bytes(selection->field, element);
        selection->bytes += bytes;
        selection->left_bytes += bytes;
        if (bytes > selection->largest_bytes)
            selection->largest_bytes = bytes;
        return;
    }
    size_t bytes =
        gap_add_record(selection->field, selection->encoding, element, is_first, &selection->text);
    if (selection->state == SELECTION_KEEPING)
        selection->bytes += bytes;
    else
        selection->left_bytes -= bytes;
}

static void take_record(struct selection *selection, const struct etcd_key_value *record)
{
    const struct etcd_key_value *last = &selection->position.last;
    if (!selection_accepts(&selection->range, record))
        return;
    if (!wanted(selection))
        selection->more = true;
    else if (!selection_is_sorted(selection))
        select_record(selection, *record);
    else if (!last->key.length || window_compare(&selection->window, record, last) > 0)
        window_add(&selection->window, record, wanted(selection));
}

static void continue_after(struct selection *selection, struct etcd_key_value record)
{
    if (selection->range.sort_target != ETCD_SORT_VALUE)
        record.value = (struct bytes){0};
    record_free(&selection->position.last);
    selection->position.last = record_copy(&record);
}

/* ---- passes ---- */

/* Returns whether another window follows. */
static bool end_window(struct selection *selection)
{
    struct window *window = &selection->window;
    window_sort(window, wanted(selection));
    bool has_rest = window->cut && window->count < wanted(selection);
    selection->more = selection->more || (window->cut && (!has_rest || !selection->field));
    if (!selection->field)
        return false;
    if (has_rest)
        continue_after(selection, window->records[window->count - 1]);
    for (size_t i = 0; i < window->count; i++)
        select_record(selection, window->records[i]);
    window_clear(window);
    return has_rest;
}

static void end_pass(struct selection *selection, const struct scan_chunk_head *head)
{
    bool has_rest = selection_is_sorted(selection) && end_window(selection);
    if (selection->state != SELECTION_SENDING) {
        selection->index = head->index;
        selection->all_count = selection->skipped + head->keys;
        selection->more = selection->more || head->more;
    }
    if (has_rest && selection->state == SELECTION_KEEPING) { /* the view has ended with the pass */
        selection_reset(selection);
        selection_measure_rest(selection);
    } else if (!has_rest && selection->state == SELECTION_MEASURING) {
        record_free(&selection->position.last);
        selection->position = selection->mark;
        selection->mark = (struct selection_position){0};
        selection->state = SELECTION_SENDING;
    } else if (!has_rest) {
        selection->state = SELECTION_DONE;
    }
}

bool selection_take(struct selection *selection, const struct scan_chunk_head *head,
                    struct message_list *records)
{
    struct etcd_key_value record = {0};
    struct scan_record found;
    begin_piece(selection, records->left ? records->reader.left : 0);
    while (scan_chunk_next(records, &found)) {
        record = record_of(&found);
        if (needs_only_sizes(selection) && found.value_bytes != sizeof(uint32_t))
            return false;
        if (needs_only_sizes(selection))
            record.value = (struct bytes){NULL, wire_load_u32(found.value)};
        selection->position.seen++;
        take_record(selection, &record);
    }
    if (!head->scan)
        end_pass(selection, head);
    else if (record.key.length && !selection_is_sorted(selection))
        continue_after(selection, record);
    if (selection->state == SELECTION_SENDING && !selection->left_bytes)
        selection->state = SELECTION_DONE;
    return selection->left_bytes <= (selection->state == SELECTION_DONE ? 0 : selection->bytes);
}

void selection_measure_rest(struct selection *selection)
{
    window_clear(&selection->window);
    selection->mark = selection->position;
    selection->mark.last = record_copy(&selection->position.last);
    selection->state = SELECTION_MEASURING;
}

void selection_reset(struct selection *selection)
{
    while (selection->pieces || selection->text.bytes) {
        struct buffer text = take_piece(selection);
        buffer_free(&text);
    }
    window_clear(&selection->window);
    record_free(&selection->position.last);
    record_free(&selection->mark.last);
    *selection = (struct selection){.range = selection->range,
                                    .entry = selection->entry,
                                    .is_of_leases = selection->is_of_leases,
                                    .lease = selection->lease,
                                    .field = selection->field,
                                    .encoding = selection->encoding};
}

/* ---- the response ---- */

void selection_set_response(struct selection *selection, struct etcd_range_response *response)
{
    selection->member = &response->kvs;
    response->more = selection->more;
    response->count = (int64_t)selection->all_count;
}

struct etcd_range_response selection_of_chunk(const struct etcd_range_request *range,
                                              const struct scan_chunk_head *head,
                                              struct message_list records,
                                              struct etcd_key_value *space)
{
    struct scan_record found;
    size_t count = 0;
    while (eval_chunk_next(&records, &found)) {
        space[count] = record_of(&found);
        count += selection_accepts(range, &space[count]);
    }
    if (range->sort_target != ETCD_SORT_KEY)
        records_sort(range, space, count);
    for (size_t i = 0; range->keys_only && i < count; i++)
        space[i].value.length = 0;
    bool is_cut = range->limit > 0 && count > (uint64_t)range->limit;
    return (struct etcd_range_response){.kvs = space,
                                        .kvs_count = is_cut ? (size_t)range->limit : count,
                                        .more = is_cut || head->more,
                                        .count = (int64_t)head->keys};
}

struct etcd_key_value selection_record(struct bytes key, const struct read_record *record)
{
    return (struct etcd_key_value){.key = key,
                                   .value = {record->value, record->value_bytes},
                                   .create_revision = (int64_t)record->lineage.created,
                                   .mod_revision = (int64_t)record->revision,
                                   .version = (int64_t)record->lineage.version,
                                   .lease = (int64_t)record->lineage.lease};
}

/* ---- memory ---- */

size_t selection_held_bytes(const struct selection *selection)
{
    return selection->pieces_bytes + selection->text.length + selection->window.bytes;
}

/* A window and its text exist together for a moment. Base64 adds a third. */
size_t selection_step_bytes(const struct selection *selection)
{
    uint64_t bytes = LIMIT_SCAN_CHUNK_BYTES_SOFT + selection->largest_bytes;
    if (selection_is_sorted(selection))
        return 2 * ETCD_SORT_WINDOW_BYTES;
    if (bytes > selection->left_bytes)
        bytes = selection->left_bytes;
    return selection->encoding == ENCODING_JSON ? bytes + bytes / 3 : bytes;
}
