#include "storaged/history/range.h"

#include "common/buffer.h"
#include "storaged/history/past.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

/* Keys that did not exist at the revision, and that range_peek skips at most after each
 * range_open. */
#define PEEK_SKIPPED_MAX 2048u

void range_cache_init(struct range_cache *cache)
{
    overlays_init(&cache->overlays);
    counts_init(&cache->counts);
}

void range_cache_forget(struct range_cache *cache)
{
    overlays_forget(&cache->overlays);
    counts_forget(&cache->counts);
}

/* ---- bounds ---- */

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
    return range_folder_bytes_from(range, key, range->delimiter_from);
}

size_t range_folder_bytes_from(const struct range *range, struct bytes key, size_t from)
{
    const struct range_bound *delimiter = &range->delimiter;
    if (!delimiter->length || key.length <= from)
        return 0;
    const uint8_t *found =
        memmem(key.bytes + from, key.length - from, delimiter->bytes, delimiter->length);
    return found ? (size_t)(found - key.bytes) + delimiter->length : 0;
}

/* The span continues after `key`, in its direction. */
static void continue_after(struct span *span, struct bytes key)
{
    if (span->is_reverse)
        bound_set(&span->end, key);
    else
        bound_set_after(&span->start, key);
}

static void continue_after_folder(struct span *span, struct bytes folder)
{
    if (span->is_reverse)
        bound_set(&span->end, folder);
    else
        bound_set_after_folder(&span->start, folder);
}

/* The span may have passed the part already: after a folder, or because a shared overlay has shrunk. */
static void continue_after_part(struct span *span, const struct span *part)
{
    if (span->is_reverse && bound_ends_earlier(&part->start, &span->end))
        span->end = part->start;
    else if (!span->is_reverse && bound_starts_earlier(&span->start, &part->end))
        span->start = part->end;
}

/* Whether the span, in its direction, has not ended before the key. */
static bool reaches(const struct span *span, struct bytes key)
{
    return span->is_reverse ? bound_is_from(key, &span->start) : bound_is_before(key, &span->end);
}

/* `after` is a key, or a folder that was returned. It may be outside of the range. */
static void range_begin_after(struct range *range, struct bytes after)
{
    struct span *span = &range->span;
    struct range_bound start = span->start;
    if (span->is_reverse && !bound_is_before(after, &span->end))
        return;
    if (range_folder_bytes(range, after) == after.length)
        continue_after_folder(span, after);
    else
        continue_after(span, after);
    if (bound_starts_earlier(&span->start, &start))
        span->start = start;
}

void range_init(struct range *range, const struct scan_open *open)
{
    struct bytes after = {open->after, open->after_bytes};
    *range = (struct range){.span = {.is_reverse = open->flags & SCAN_REVERSE,
                                     .at = open->at,
                                     .is_growth = open->usage.is_growth},
                            .tree = TREE_KEYS};
    bound_set(&range->span.start, (struct bytes){open->start, open->start_bytes});
    bound_set(&range->span.end, (struct bytes){open->end, open->end_bytes});
    bound_set(&range->delimiter, (struct bytes){open->delimiter, open->delimiter_bytes});
    range->delimiter_from = open->delimiter_from;
    if (after.length)
        range_begin_after(range, after);
}

void range_free(struct range *range)
{
    overlay_release(&range->overlay);
    free(range->count);
    range->count = NULL;
}

/* ---- opening ---- */

static int seek_first(struct range *range)
{
    struct bytes start = bound_bytes(&range->span.start), end = bound_bytes(&range->span.end);
    int code;
    if (range->span.is_reverse)
        code = end.length ? cursor_seek(&range->cursor, end, CURSOR_BEFORE)
                          : cursor_last(&range->cursor);
    else
        code = start.length ? cursor_seek(&range->cursor, start, CURSOR_AT_OR_AFTER)
                            : cursor_first(&range->cursor);
    return code < 0 ? code : 0;
}

static void set_next_changed(struct range *range, struct key_place place)
{
    bool is_inside = place.entry && reaches(&range->span, place.entry->key);
    range->next_place = place;
    range->next_changed = is_inside ? (const struct overlay_key *)place.entry : nullptr;
}

static void find_next_changed(struct range *range)
{
    const struct span *span = &range->span;
    struct key_place next = {};
    if (range->overlay)
        next = span->is_reverse
                   ? key_list_last_before(&range->overlay->keys, bound_bytes(&span->end))
                   : key_list_first_from(&range->overlay->keys, bound_bytes(&span->start));
    set_next_changed(range, next);
}

uint64_t range_oldest(const struct view *view)
{
    uint64_t oldest = change_log_oldest(view);
    return oldest > 1 ? oldest - 1 : 1;
}

uint64_t range_oldest_instead(const struct view *view, uint64_t revision)
{
    if (revision + 1 < change_log_oldest(view))
        return range_oldest(view);
    uint64_t restored = change_log_after_skipped(view, revision + 1);
    return restored ? restored - 1 : 0;
}

static bool needs_overlay(const struct span *span)
{
    return span->at && bound_is_before(bound_bytes(&span->start), &span->end);
}

static int begin_part(struct range *range, const struct view *view)
{
    const struct span *span = &range->span;
    range->cursor = cursor_of_tree(view, range->tree);
    range->skipped = 0;
    range->part =
        range->overlay && span_outlasts(span, &range->overlay->span) ? &range->overlay->span : span;
    find_next_changed(range);
    return seek_first(range);
}

int range_open(struct range *range, const struct view *view, struct range_cache *cache)
{
    const struct span *span = &range->span;
    range->oldest = span->at ? range_oldest_instead(view, span->at) : 0;
    int code = range->oldest ? -ERANGE : 0;
    if (!code && needs_overlay(span))
        code = overlay_prepare(&cache->overlays, &range->overlay, span, view);
    else
        overlay_release(&range->overlay);
    return code ? code : begin_part(range, view);
}

/* ---- reading ---- */

static int move_cursor(struct range *range)
{
    int code =
        range->span.is_reverse ? cursor_previous(&range->cursor) : cursor_next(&range->cursor);
    return code < 0 ? code : 0;
}

static int peek_current(struct range *range, struct tree_record *ret_record)
{
    int code = cursor_peek(&range->cursor, ret_record);
    return code || reaches(range->part, ret_record->key) ? code : CURSOR_END;
}

int range_next(struct range *range, const struct tree_record *record)
{
    const struct overlay_key *changed = range->next_changed;
    if (range->span.at)
        continue_after(&range->span, record->key);
    if (changed && (range->is_old || !node_compare(record->key, changed->entry.key)))
        set_next_changed(
            range, key_list_next(&range->overlay->keys, range->next_place, range->span.is_reverse));
    return range->is_old ? 0 : move_cursor(range);
}

int range_skip_folder(struct range *range, struct bytes folder)
{
    continue_after_folder(&range->span, folder);
    find_next_changed(range);
    return seek_first(range);
}

int range_skip_to(struct range *range, struct bytes key)
{
    bound_set(&range->span.start, key);
    find_next_changed(range);
    return seek_first(range);
}

/* The record is still the one that the change will replace, because the view is older. */
static bool is_unchanged(const struct tree_record *current, const struct overlay_key *changed)
{
    return current->revision == changed->old_revision && changed->revision > changed->old_revision;
}

/* Returns the nearer one of the current record and the next changed key, which replaces a current
 * record with the same key. */
static int peek_old(struct range *range, struct tree_record *ret_record)
{
    for (; range->skipped < PEEK_SKIPPED_MAX; range->skipped++) {
        const struct overlay_key *changed = range->next_changed;
        int code = peek_current(range, ret_record), order = -1;
        if (code < 0)
            return code;
        if (changed)
            order = code ? 1 : node_compare(ret_record->key, changed->entry.key);
        if (changed && !code && range->span.is_reverse)
            order = -order;
        range->is_old = order > 0 || (order == 0 && !is_unchanged(ret_record, changed));
        if (!range->is_old && code && range->part != &range->span) {
            continue_after_part(&range->span, range->part);
            return -EAGAIN;
        }
        if (!range->is_old || (order == 0 && (code = move_cursor(range))))
            return code;
        *ret_record = (struct tree_record){.key = changed->entry.key,
                                           .revision = changed->old_revision,
                                           .value.length = changed->old_value_bytes};
        if (changed->old_revision)
            return 0;
        (void)range_next(range, ret_record);
    }
    return -EAGAIN;
}

int range_peek(struct range *range, struct tree_record *ret_record)
{
    return range->span.at ? peek_old(range, ret_record) : peek_current(range, ret_record);
}

int range_load(struct range *range, struct tree_record *record)
{
    const struct overlay_key *changed = range->next_changed;
    if (range->is_old && changed->entry.extra_bytes) {
        record->value.bytes = changed->bytes + changed->entry.key.length;
        return 0;
    }
    if (range->is_old)
        return past_load(range->cursor.view, changed->revision, changed->ordinal, record);
    cursor_prefetch(&range->cursor, range->span.is_reverse ? BACKWARD : FORWARD);
    return cursor_load(&range->cursor, record);
}

int range_copy_value(struct range *range, uint8_t *into)
{
    assert(!range->is_old);
    cursor_prefetch(&range->cursor, range->span.is_reverse ? BACKWARD : FORWARD);
    return cursor_copy_value(&range->cursor, into);
}

/* ---- scouts ---- */

/* Only a pass over both the overlay and the tree tells which values are needed. Returns how many records
 * it has passed, or 0 if a page of the tree is missing or no key of the range was changed. */
static uint64_t scout_old_values(struct range range, struct overlay *overlay,
                                 const struct view *view, const struct scout_range *ahead)
{
    struct tree_record record;
    uint64_t records = 0, cost = 0, bytes = 0;
    range.overlay = overlay;
    int code = begin_part(&range, view);
    if (!range.next_changed)
        return 0;
    while (!code && records < ahead->records && cost < LIMIT_SCAN_CHUNK_RECORDS_MAX &&
           bytes < ahead->bytes && !(code = range_peek(&range, &record))) {
        struct tree_record loaded = record;
        struct bytes folder = {record.key.bytes, range_folder_bytes(&range, record.key)};
        bool is_folder = folder.length && ahead->delimiter.length;
        if (!is_folder)
            (void)range_load(&range, &loaded);
        records++;
        cost += range_cost(&range, is_folder);
        bytes += record.key.length + (is_folder ? 0 : record.value.length);
        code = is_folder ? range_skip_folder(&range, folder) : range_next(&range, &record);
    }
    return code == -EBADMSG ? 0 : records;
}

/* If so, cursor_count reads every record. */
static bool has_recent_key(const struct view *view, const struct scout_range *ahead)
{
    struct tree_position recent = position_in(&view_state(view)->recent);
    struct tree_record record;
    return !position_seek(&recent, ahead->from, CURSOR_AT_OR_AFTER) &&
           !position_peek(&recent, &record) &&
           (!ahead->until.length || node_compare(record.key, ahead->until) < 0);
}

bool range_scout(const struct range *range, const struct view *view,
                 const struct range_cache *cache, bool is_open, struct scout_range *ahead)
{
    const struct span *span = &range->span;
    struct overlay *overlay = needs_overlay(span) ? range->overlay : NULL;
    if (span->at)
        (void)range_oldest_instead(view, span->at);
    if (needs_overlay(span) && !overlay_scout(&cache->overlays, &overlay, span, view))
        return false;
    ahead->direction = span->is_reverse ? BACKWARD : FORWARD;
    ahead->from = bound_bytes(span->is_reverse ? &span->end : &span->start);
    ahead->until = bound_bytes(span->is_reverse ? &span->start : &span->end);
    ahead->delimiter_from = range->delimiter_from;
    ahead->folder_records = ahead->records * RANGE_FOLDER_COST / LIMIT_SCAN_CHUNK_RECORDS_MAX;
    if (is_open && !scout_range_from(range->cursor.tree, ahead->direction, ahead))
        return false;
    ahead->only_counts = ahead->only_counts && !has_recent_key(view, ahead);
    uint64_t records = overlay && ahead->bytes ? scout_old_values(*range, overlay, view, ahead) : 0;
    ahead->records = records ? records : scout_range(&view_state(view)->trees[range->tree], *ahead);
    return true;
}

/* ---- sizes ---- */

/* Takes the nearer one of the current record and the next changed key, or both. */
static int take_both_sizes(struct range *range, struct range_size *ret_size)
{
    const struct overlay_key *changed = range->next_changed;
    struct tree_record record;
    int code = peek_current(range, &record);
    if (code == CURSOR_END && !changed && range->part != &range->span) {
        continue_after_part(&range->span, range->part);
        return -EAGAIN;
    }
    if (code < 0 || (code && !changed))
        return code;
    int order = !changed ? -1 : code ? 1 : node_compare(record.key, changed->entry.key);
    range->is_old = order > 0;
    if (range->is_old)
        record = (struct tree_record){.key = changed->entry.key};
    size_t bytes = range->is_old ? 0 : record.key.length + record.value.length;
    *ret_size = (struct range_size){.key = record.key, .bytes = bytes, .old_bytes = bytes};
    if (order >= 0) {
        struct key_growth growth = changed->growth;
        key_growth_settle(&growth, bytes);
        ret_size->author_id = growth.author_id;
        ret_size->old_bytes =
            changed->old_revision ? record.key.length + changed->old_value_bytes : 0;
    }
    return range_next(range, &record);
}

int range_take_size(struct range *range, struct range_size *ret_size)
{
    struct tree_record record;
    if (range->span.is_growth)
        return take_both_sizes(range, ret_size);
    int code = range_peek(range, &record);
    if (code)
        return code;
    *ret_size =
        (struct range_size){.key = record.key, .bytes = record.key.length + record.value.length};
    return range_next(range, &record);
}

/* ---- counting ---- */

/* Counting the current state is much faster forward. */
static int turn_forward(struct range *range)
{
    struct tree_record record;
    int code = cursor_peek(&range->cursor, &record);
    if (code)
        return code;
    bound_set_after(&range->span.end, record.key);
    range->span.is_reverse = false;
    return seek_first(range);
}

int range_count_rest(struct range *range, struct range_cache *cache)
{
    struct span *span = &range->span;
    struct tree_record record;
    if (span->is_reverse)
        return span->at ? 0 : turn_forward(range);
    int code = cache ? range_peek(range, &record) : 0;
    if (code || !cache)
        return code;
    uint64_t revision = span->at ? span->at : view_state(range->cursor.view)->applied_index;
    range->count = counts_begin(&cache->counts, span, revision, record.key);
    return 0;
}

uint64_t range_counted(struct range *range, struct range_cache *cache, uint64_t counted)
{
    struct count *count = range->count;
    range->count = NULL;
    return count ? counts_end(&cache->counts, count, counted) : counted;
}
