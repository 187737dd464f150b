#include "storaged/history/change_log.h"

#include "common/clock.h"
#include "proto/contracts/revisions.h"
#include "storaged/tree/scout.h"

#include <errno.h>
#include <string.h>
#include <sys/param.h>

/* Goes on from the value of a change to the next block, or back to its own block. No block precedes the
 * name of an author. */
static int find_block(struct cursor *cursor, int (*move)(struct cursor *))
{
    struct tree_record record;
    int code = cursor_peek(cursor, &record);
    while (!code && record.key.length != CHANGE_KEY_BYTES) {
        code = record.key.length == AUTHOR_KEY_BYTES ? CURSOR_END : move(cursor);
        if (!code)
            code = cursor_peek(cursor, &record);
    }
    return code;
}

static int seek_first_block(struct cursor *cursor)
{
    return cursor_seek(cursor, change_blocks_begin(), CURSOR_AT_OR_AFTER);
}

/* An incomplete history does not count. */
static bool is_complete(const struct view *view)
{
    struct cursor cursor = cursor_of_tree(view, TREE_HISTORY);
    struct tree_record last;
    return !cursor_last(&cursor) && !cursor_peek(&cursor, &last) &&
           change_place_of(last.key.bytes).revision != UINT64_MAX;
}

/* A block that begins in the middle of an entry is complete from the next entry on. */
uint64_t change_log_oldest(const struct view *view)
{
    struct cursor cursor = cursor_of_tree(view, TREE_HISTORY);
    struct tree_record first;
    if (!is_complete(view) || seek_first_block(&cursor) || cursor_peek(&cursor, &first))
        return view_state(view)->applied_index + 1;
    struct change_place place = change_place_of(first.key.bytes);
    return place.revision + (place.ordinal > 0);
}

bool change_log_begins_compacted(const struct view *view, struct log_position at)
{
    struct cursor cursor = cursor_of_tree(view, TREE_HISTORY);
    struct tree_record first;
    if (!is_complete(view) || seek_first_block(&cursor) || cursor_peek(&cursor, &first) ||
        !change_is_block(&first) || first.is_overflow)
        return false;
    struct change_place place = change_place_of(first.key.bytes);
    if (place.revision != at.revision)
        return false;
    if (place.ordinal == CHANGE_ORDINAL_ERASED) /* a reader from before has lost its place */
        return !at.ordinal || at.ordinal >= CHANGE_ORDINAL_ERASED;
    return place.ordinal + 1 == CHANGE_ORDINAL_COMPACTED && !wire_load_u64(first.value.bytes);
}

/* Less than proto/contracts/revisions.h skips, because the client may know revisions of a cluster that was
 * restored some minutes before this one. */
#define SKIPPED_MIN (REVISIONS_SKIPPED_MIN / 10000)

/* The history does not say which revisions were skipped, but a restored cluster hardly ever writes so many
 * entries without a change of a key, and then the client only reads the keys again. If the client has
 * seen the last change before them, nothing was undone that it knows of. */
uint64_t change_log_after_skipped(const struct view *view, uint64_t revision)
{
    struct change_cursor cursor;
    struct change change;
    uint64_t next = view_state(view)->applied_index + 1;
    /* With the oldest revision, the client has the state with which the history begins. */
    if (next < REVISIONS_SKIPPED_MIN || revision == change_log_oldest(view))
        return 0;
    if (!change_cursor_seek(&cursor, view, revision - 1, 0) &&
        !change_cursor_next(&cursor, &change))
        next = change.revision;
    bool is_restored = next >= REVISIONS_SKIPPED_MIN;
    return is_restored && next > revision && next - revision > SKIPPED_MIN ? next : 0;
}

/* The last record of an incomplete history is not a block, but its end. */
static int enter_block(struct change_cursor *cursor)
{
    struct tree_record record;
    int code = cursor_peek(&cursor->block, &record);
    if (code)
        return code;
    cursor->last = change_place_of(record.key.bytes);
    cursor->at = CHANGE_BLOCK_HEADER_BYTES;
    return cursor->last.revision == UINT64_MAX ? CURSOR_END : 0;
}

static int enter_next_block(struct change_cursor *cursor)
{
    int code = cursor_next(&cursor->block);
    if (!code)
        code = find_block(&cursor->block, cursor_next);
    return code ? code : enter_block(cursor);
}

/* Skips the changes before this one in the current block. The next block does not have any. */
static int skip_in_block(struct change_cursor *cursor, uint64_t revision, uint32_t skip)
{
    struct tree_record record;
    struct change change;
    int code = cursor_peek(&cursor->block, &record);
    while (!code) {
        struct change_place last = cursor->last;
        size_t at = cursor->at;
        code = change_read(record.value, &at, &last, &change);
        if (!code &&
            (change.revision > revision || (change.revision == revision && change.ordinal > skip)))
            return 0;
        cursor->at = at;
        cursor->last = last;
    }
    return code < 0 ? code : enter_next_block(cursor);
}

/* Moves to the value of the change if that is a record of its own, and otherwise to its block or to an
 * earlier value of that block. */
static int seek_record(struct change_cursor *cursor, const struct view *view,
                       const struct change_key *key)
{
    struct tree_record record;
    *cursor = (struct change_cursor){.block = cursor_of_tree(view, TREE_HISTORY)};
    int code = cursor_seek(&cursor->block, (struct bytes){key->bytes, CHANGE_VALUE_KEY_BYTES},
                           CURSOR_AT_OR_BEFORE);
    if (!code)
        code = cursor_peek(&cursor->block, &record);
    bool is_before_all = code ? code == CURSOR_END : record.key.length == AUTHOR_KEY_BYTES;
    return is_before_all ? seek_first_block(&cursor->block) : code;
}

static int seek_in_block(struct change_cursor *cursor, uint64_t revision, uint32_t skip)
{
    int code = find_block(&cursor->block, cursor_previous);
    if (!code)
        code = enter_block(cursor);
    return code ? code : skip_in_block(cursor, revision, skip);
}

int change_cursor_seek(struct change_cursor *cursor, const struct view *view, uint64_t revision,
                       uint32_t skip)
{
    struct change_key key = change_key_of(revision, skip + 1);
    int code = seek_record(cursor, view, &key);
    return code ? code : seek_in_block(cursor, revision, skip);
}

int change_cursor_skip(struct change_cursor *cursor, unsigned skipped, struct change *ret_change)
{
    struct tree_record record;
    int code = cursor_peek(&cursor->block, &record);
    while (!code) {
        code = change_read(record.value, &cursor->at, &cursor->last, ret_change);
        if (code < 0 || (!code && !skipped--))
            return code;
        if (code && !(code = enter_next_block(cursor)))
            code = cursor_peek(&cursor->block, &record);
    }
    return code;
}

int change_cursor_next(struct change_cursor *cursor, struct change *ret_change)
{
    return change_cursor_skip(cursor, 0, ret_change);
}

int change_cursor_load(struct change_cursor *cursor, struct change *change)
{
    struct change_key key = change_key_of(change->revision, change->ordinal);
    struct cursor value = cursor->block;
    struct tree_record record;
    if (change->old_value.bytes || !change->old_value.length)
        return 0;
    int code =
        cursor_seek(&value, (struct bytes){key.bytes, CHANGE_VALUE_KEY_BYTES}, CURSOR_AT_OR_AFTER);
    if (!code)
        code = cursor_load(&value, &record);
    if (code || record.value.length != change->old_value.length)
        return code < 0 ? code : -EBADMSG;
    change->old_value = record.value;
    return 0;
}

int change_log_load(const struct view *view, uint64_t revision, uint32_t ordinal,
                    uint64_t *ret_revision, struct bytes *ret_value)
{
    struct change_key key = change_key_of(revision, ordinal);
    struct change_cursor cursor;
    struct tree_record record;
    struct change change = {0};
    int code = seek_record(&cursor, view, &key);
    if (!code)
        code = cursor_peek(&cursor.block, &record);
    if (code)
        return code;
    if (!node_compare(record.key, (struct bytes){key.bytes, CHANGE_VALUE_KEY_BYTES})) {
        code = cursor_load(&cursor.block, &record);
        change = (struct change){.old_revision = record.revision, .old_value = record.value};
    } else if (!(code = seek_in_block(&cursor, revision, ordinal - 1))) {
        code = change_cursor_next(&cursor, &change);
    }
    *ret_revision = change.old_revision;
    *ret_value = change.old_value;
    return !code && change.old_value.length && !change.old_value.bytes ? -EBADMSG : code;
}

/* Only a block tells how many changes it has, so a scout reads the blocks as its step will. If one is
 * missing, it names so many records at once: a block may have only one change. */
#define FETCHED_RECORDS 576u

static void scout_records(const struct view *view, struct bytes from, enum direction direction)
{
    scout_range(
        &view_state(view)->trees[TREE_HISTORY],
        (struct scout_range){.from = from, .direction = direction, .records = FETCHED_RECORDS});
}

unsigned change_log_scout(const struct view *view, struct log_position *at, unsigned changes,
                          struct bytes key)
{
    struct change_cursor cursor;
    struct tree_record block;
    struct change change;
    unsigned found = 0;
    size_t bytes = 0;
    int code = change_cursor_seek(&cursor, view, at->revision, at->ordinal);
    while (!code && found < changes && !(code = cursor_peek(&cursor.block, &block))) {
        while (!change_read(block.value, &cursor.at, &cursor.last, &change)) {
            found++;
            if (change.key.length != key.length || bytes >= LIMIT_SCAN_CHUNK_BYTES_SOFT ||
                node_compare(change.key, key))
                continue;
            bytes += change.old_value.length;
            (void)change_cursor_load(&cursor, &change);
        }
        *at = (struct log_position){cursor.last.revision, cursor.last.ordinal};
        code = found < changes ? enter_next_block(&cursor) : 0;
    }
    struct change_key last = change_key_of(at->revision, at->ordinal);
    if (code < 0)
        scout_records(view, (struct bytes){last.bytes, CHANGE_KEY_BYTES}, FORWARD);
    return found;
}

/* ---- times ---- */

/* The size of the blocks that one step reads. A block counts as at least a quarter full. */
#define SEARCH_STEP_BYTES (16u << 10)
/* If the history begins with more changes without a time, its oldest time counts as unknown. */
#define UNDATED_CHANGES_MAX 256u

static uint64_t earlier_of(uint64_t one_ms, uint64_t other_ms)
{
    return one_ms && other_ms ? MIN(one_ms, other_ms) : one_ms + other_ms;
}

/* Finds the last change of the block at or before the time, and passes those after it. Returns 0,
 * -EAGAIN if there is none, or -EBADMSG. */
static int search_block(struct change_search *search, const struct tree_record *block)
{
    struct change_place place = change_place_of(block->key.bytes);
    struct change change;
    size_t at = CHANGE_BLOCK_HEADER_BYTES;
    uint64_t next = 0, next_ms = 0, until_ms = 0;
    bool is_found = false;
    int code;
    while (!(code = change_read(block->value, &at, &place, &change))) {
        uint64_t time_ms = change_written_by(&change, search->bound);
        until_ms = earlier_of(until_ms, time_ms);
        if (time_ms && time_ms <= search->time_ms)
            is_found = true, next = until_ms = 0;
        else if (!next)
            next = change.revision, next_ms = change.time_ms;
    }
    search->until_ms = earlier_of(search->until_ms, until_ms);
    if (next)
        search->later = next, search->later_ms = next_ms;
    if (is_found && search->later)
        search->revision = search->later - 1;
    return code < 0 ? code : is_found ? 0 : -EAGAIN;
}

static bool is_misdated(const struct change_search *search)
{
    return search->until_ms && search->later_ms > search->until_ms + CLOCK_SKEW_MS_MAX;
}

int change_search_step(struct change_search *search, const struct view *view)
{
    struct cursor cursor = cursor_of_tree(view, TREE_HISTORY);
    struct tree_record block;
    if (!is_complete(view))
        return -ERANGE;
    if (!search->has_begun)
        search->revision = view_state(view)->applied_index;
    int code = search->has_begun
                   ? cursor_seek(&cursor, (struct bytes){search->before.bytes, CHANGE_KEY_BYTES},
                                 CURSOR_BEFORE)
                   : cursor_last(&cursor);
    for (size_t bytes = 0; !code && bytes < SEARCH_STEP_BYTES;) {
        code = find_block(&cursor, cursor_previous);
        if (!code)
            code = cursor_peek(&cursor, &block);
        if (code)
            break;
        memcpy(search->before.bytes, block.key.bytes, CHANGE_KEY_BYTES);
        search->has_begun = true;
        code = search_block(search, &block);
        if (!code && is_misdated(search))
            return -EDOM;
        search->is_found = !code;
        if (code != -EAGAIN)
            return code;
        bytes += MAX(block.value.length, CHANGE_BLOCK_BYTES_MAX / 4);
        code = cursor_previous(&cursor);
    }
    if (code == CURSOR_END)
        return is_misdated(search) ? -EDOM : -ERANGE;
    return code ? code : -EAGAIN;
}

void change_search_scout(struct change_search search, const struct view *view)
{
    if (change_search_step(&search, view) == -EBADMSG)
        scout_records(view,
                      (struct bytes){search.before.bytes, search.has_begun ? CHANGE_KEY_BYTES : 0},
                      BACKWARD);
}

uint64_t change_search_oldest_ms(const struct view *view, struct time_bound bound)
{
    struct change_cursor cursor;
    struct change change = {0};
    int code = is_complete(view) ? change_cursor_seek(&cursor, view, 1, 0) : CURSOR_END;
    for (unsigned i = 0; !code && !change.time_ms && i <= UNDATED_CHANGES_MAX; i++)
        code = change_cursor_next(&cursor, &change);
    if (code == CURSOR_END && !change.revision)
        return UINT64_MAX;
    return code ? 0 : change_written_by(&change, bound);
}
