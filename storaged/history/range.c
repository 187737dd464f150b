#include "storaged/history/range.h"

#include "common/buffer.h"
#include "storaged/history/past.h"

#include <errno.h>
#include <string.h>

/* Changes that range_open reads at most. */
#define OPEN_CHANGES_MAX 512u
/* Keys that did not exist at the revision, and that range_peek skips at most. */
#define PEEK_SKIPPED_MAX 2048u

/* A key that was changed after the revision, and its first change. */
struct changed_key {
    struct key_entry entry;
    uint64_t revision;
    uint32_t ordinal;
    uint64_t old_revision; /* 0: the key did not exist */
    struct lineage old_lineage;
    uint8_t bytes[];
};

/* ---- bounds ---- */

static struct bytes bound_bytes(const struct range_bound *bound)
{
    return (struct bytes){bound->bytes, bound->length};
}

static void bound_set(struct range_bound *bound, struct bytes key)
{
    bound->length = (uint16_t)key.length;
    if (key.length)
        memcpy(bound->bytes, key.bytes, key.length);
}

static void bound_set_after(struct range_bound *bound, struct bytes key)
{
    bound_set(bound, key);
    bound->bytes[bound->length++] = 0;
}

/* No key is so long, so all keys that begin with the folder are before this bound, also if the next
 * folder cannot be calculated because all bytes are 0xff. */
static void bound_set_after_folder(struct range_bound *bound, struct bytes folder)
{
    bound_set(bound, folder);
    memset(bound->bytes + folder.length, 0xff, sizeof(bound->bytes) - folder.length);
    bound->length = sizeof(bound->bytes);
}

size_t range_folder_bytes(const struct range *range, struct bytes key)
{
    const struct range_bound *delimiter = &range->delimiter;
    size_t from = range->delimiter_from;
    if (!delimiter->length || key.length <= from)
        return 0;
    const uint8_t *found =
        memmem(key.bytes + from, key.length - from, delimiter->bytes, delimiter->length);
    return found ? (size_t)(found - key.bytes) + delimiter->length : 0;
}

/* The range continues after `key`, in its direction. */
static void range_continue_after(struct range *range, struct bytes key)
{
    if (range->is_reverse)
        bound_set(&range->end, key);
    else
        bound_set_after(&range->start, key);
}

static void range_continue_after_folder(struct range *range, struct bytes folder)
{
    if (range->is_reverse)
        bound_set(&range->end, folder);
    else
        bound_set_after_folder(&range->start, folder);
}

static bool is_before_end(const struct range *range, struct bytes key)
{
    return !range->end.length || node_compare(key, bound_bytes(&range->end)) < 0;
}

static bool is_within(const struct range *range, struct bytes key)
{
    return is_before_end(range, key) && node_compare(key, bound_bytes(&range->start)) >= 0;
}

static bool is_one_key(const struct range *range)
{
    return range->end.length == range->start.length + 1 &&
           range->end.bytes[range->start.length] == 0 &&
           !memcmp(range->start.bytes, range->end.bytes, range->start.length);
}

void range_set_revision(struct range *range, uint64_t revision)
{
    range->at = revision;
    range->read_revision = revision + 1;
}

void range_set_change(struct range *range, uint64_t revision, uint32_t changes)
{
    range_set_revision(range, revision - 1);
    range->read_ordinal = range->at_changes = changes;
}

/* `after` is a key, or a folder that was returned. It may be outside of the range. */
static void range_begin_after(struct range *range, struct bytes after)
{
    struct range_bound start = range->start;
    if (range->is_reverse && !is_before_end(range, after))
        return;
    if (range_folder_bytes(range, after) == after.length)
        range_continue_after_folder(range, after);
    else
        range_continue_after(range, after);
    if (node_compare(bound_bytes(&range->start), bound_bytes(&start)) < 0)
        range->start = start;
}

void range_init(struct range *range, const struct scan_open *open)
{
    struct bytes after = {open->after, open->after_bytes};
    *range = (struct range){.tree = TREE_KEYS,
                            .is_reverse = open->flags & SCAN_REVERSE,
                            .window_bytes = RANGE_WINDOW_BYTES_MIN};
    range_set_revision(range, open->at);
    bound_set(&range->start, (struct bytes){open->start, open->start_bytes});
    bound_set(&range->end, (struct bytes){open->end, open->end_bytes});
    bound_set(&range->delimiter, (struct bytes){open->delimiter, open->delimiter_bytes});
    range->delimiter_from = open->delimiter_from;
    if (after.length)
        range_begin_after(range, after);
}

void range_free(struct range *range)
{
    key_list_free(&range->changed);
}

/* ---- the keys that were changed after the revision ---- */

/* The window becomes smaller, so that it contains only the nearer half of the changed keys. */
static void drop_farther_half(struct range *range)
{
    struct key_list *changed = &range->changed;
    struct range_bound *far = range->is_reverse ? &range->start : &range->end;
    if (!range->has_rest)
        range->rest = *far;
    range->has_rest = true;
    key_list_remove_half(changed, range->is_reverse);
    if (range->is_reverse)
        bound_set(far, key_list_first_from(changed, (struct bytes){NULL, 0})->key);
    else
        bound_set_after(far, key_list_last_before(changed, (struct bytes){NULL, 0})->key);
    range->changed_bytes /= 2; /* about */
}

static void add_changed(struct range *range, const struct change *change)
{
    if (key_list_find(&range->changed, change->key))
        return; /* only the first change counts */
    struct changed_key *added = memory_new(sizeof(*added) + change->key.length);
    *added = (struct changed_key){.entry.key = {added->bytes, change->key.length},
                                  .revision = change->revision,
                                  .ordinal = change->ordinal,
                                  .old_revision = change->old_revision,
                                  .old_lineage = change->old_lineage};
    memcpy(added->bytes, change->key.bytes, change->key.length);
    key_list_insert(&range->changed, &added->entry);
    range->changed_bytes += sizeof(*added) + change->key.length;
    if (range->changed_bytes > range->window_bytes)
        drop_farther_half(range);
}

static void forget_changed(struct range *range)
{
    key_list_free(&range->changed);
    range->changed_bytes = 0;
    range->read_revision = range->at + 1;
    range->read_ordinal = range->at_changes;
}

/* Returns false if the window is the last one. A folder may continue after the window, and then the next
 * one begins after the folder. */
static bool begin_next_window(struct range *range)
{
    if (!range->has_rest)
        return false;
    if (range->is_reverse) {
        if (!is_before_end(range, bound_bytes(&range->start)))
            range->start = range->end;
        range->end = range->start;
        range->start = range->rest;
    } else {
        if (is_before_end(range, bound_bytes(&range->start)))
            range->start = range->end;
        range->end = range->rest;
    }
    range->has_rest = false;
    if (range->window_bytes < RANGE_WINDOW_BYTES_MAX)
        range->window_bytes *= 4;
    forget_changed(range);
    return true;
}

/* A range of one key needs only one change. Returns 0 if it was found or does not exist, or
 * PAST_IS_UNKNOWN. */
static int find_change_of_one_key(struct range *range, const struct view *view)
{
    struct change change;
    int code = past_find(view, bound_bytes(&range->start), range->at, &change);
    if (!code)
        add_changed(range, &change);
    return code == PAST_IS_CURRENT ? 0 : code;
}

/* Reads the changes since the last call. Returns -EAGAIN if there are more. */
static int collect_changed(struct range *range, const struct view *view)
{
    struct change_cursor cursor;
    struct change change;
    bool is_one = is_one_key(range);
    int code = PAST_IS_UNKNOWN;
    if (is_one && range->changed.count)
        return 0;
    if (is_one && range->read_revision == range->at + 1 && !range->read_ordinal)
        code = find_change_of_one_key(range, view);
    if (code != PAST_IS_UNKNOWN)
        return code;
    code = change_cursor_seek(&cursor, view, range->read_revision, range->read_ordinal);
    for (unsigned i = 0; !code && i < OPEN_CHANGES_MAX; i++) {
        code = change_cursor_next(&cursor, &change);
        if (code)
            break;
        range->read_revision = change.revision;
        range->read_ordinal = change.ordinal;
        if (!is_within(range, change.key))
            continue;
        add_changed(range, &change);
        if (is_one)
            return 0;
    }
    return code ? (code == CURSOR_END ? 0 : code) : -EAGAIN;
}

/* ---- reading ---- */

static int seek_first(struct range *range)
{
    struct bytes start = bound_bytes(&range->start), end = bound_bytes(&range->end);
    if (range->is_reverse)
        return end.length ? cursor_seek(&range->cursor, end, CURSOR_BEFORE)
                          : cursor_last(&range->cursor);
    return start.length ? cursor_seek(&range->cursor, start, CURSOR_AT_OR_AFTER)
                        : cursor_first(&range->cursor);
}

static void find_next_changed(struct range *range)
{
    struct key_entry *next = range->is_reverse
                                 ? key_list_last_before(&range->changed, bound_bytes(&range->end))
                                 : key_list_first_from(&range->changed, bound_bytes(&range->start));
    range->next_changed = (struct changed_key *)next;
}

uint64_t range_oldest_instead(const struct view *view, uint64_t revision)
{
    if (revision + 1 < change_log_oldest(view))
        return range_oldest(view);
    uint64_t restored = change_log_after_skipped(view, revision + 1);
    return restored ? restored - 1 : 0;
}

int range_open(struct range *range, const struct view *view)
{
    int code = 0;
    range->cursor = cursor_of_tree(view, range->tree);
    range->oldest = range->at ? range_oldest_instead(view, range->at) : 0;
    if (range->oldest)
        return -ERANGE;
    if (range->at)
        code = collect_changed(range, view);
    if (code)
        return code;
    find_next_changed(range);
    code = seek_first(range);
    return code < 0 ? code : 0;
}

static int move_cursor(struct range *range)
{
    return range->is_reverse ? cursor_previous(&range->cursor) : cursor_next(&range->cursor);
}

static int peek_current(struct range *range, struct tree_record *ret_record)
{
    int code = cursor_peek(&range->cursor, ret_record);
    if (code)
        return code;
    bool is_in_range = range->is_reverse
                           ? node_compare(ret_record->key, bound_bytes(&range->start)) >= 0
                           : is_before_end(range, ret_record->key);
    return is_in_range ? 0 : CURSOR_END;
}

int range_next(struct range *range, const struct tree_record *record)
{
    if (range->at)
        range_continue_after(range, record->key);
    if (range->is_old) {
        find_next_changed(range);
        return 0;
    }
    int code = move_cursor(range);
    return code < 0 ? code : 0;
}

int range_skip_folder(struct range *range, struct bytes folder)
{
    range_continue_after_folder(range, folder);
    find_next_changed(range);
    int code = seek_first(range);
    return code < 0 ? code : 0;
}

/* Returns the nearer one of the current record and the next changed key, which replaces a current
 * record with the same key. */
static int peek_old(struct range *range, struct tree_record *ret_record)
{
    for (unsigned i = 0; i < PEEK_SKIPPED_MAX; i++) {
        const struct changed_key *changed = range->next_changed;
        int code = peek_current(range, ret_record), order = -1;
        if (code < 0)
            return code;
        if (changed)
            order = code ? 1 : node_compare(ret_record->key, changed->entry.key);
        if (changed && !code && range->is_reverse)
            order = -order;
        range->is_old = order >= 0;
        if (!range->is_old)
            return code && begin_next_window(range) ? -EAGAIN : code;
        if (order == 0 && (code = move_cursor(range)) < 0)
            return code;
        *ret_record =
            (struct tree_record){.key = changed->entry.key, .revision = changed->old_revision};
        if (changed->old_revision)
            return 0;
        (void)range_next(range, ret_record);
    }
    return -EAGAIN;
}

int range_peek(struct range *range, struct tree_record *ret_record)
{
    return range->at ? peek_old(range, ret_record) : peek_current(range, ret_record);
}

int range_load(struct range *range, struct tree_record *record)
{
    const struct changed_key *changed = range->next_changed;
    return range->is_old
               ? past_load(range->cursor.view, changed->revision, changed->ordinal, record)
               : cursor_load(&range->cursor, record);
}

struct lineage range_old_lineage(const struct range *range)
{
    return range->next_changed->old_lineage;
}

int range_count_rest(struct range *range)
{
    struct tree_record record;
    if (!range->is_reverse || range->at)
        return 0;
    int code = cursor_peek(&range->cursor, &record);
    if (code)
        return code;
    bound_set_after(&range->end, record.key);
    range->is_reverse = false;
    return seek_first(range);
}

uint64_t range_oldest(const struct view *view)
{
    uint64_t oldest = change_log_oldest(view);
    return oldest > 1 ? oldest - 1 : 1;
}
