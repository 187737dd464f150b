/* Both positions are at the current record or the next one of their tree. If both have the same
 * key, the record of the memtable counts. */
#include "storaged/tree/cursor.h"

#include "storaged/tree/memtable.h"
#include "storaged/tree/page_loader.h"

#include <assert.h>
#include <errno.h>

struct cursor cursor_of(const struct view *view)
{
    return cursor_of_tree(view, TREE_KEYS);
}

struct cursor cursor_of_tree(const struct view *view, enum tree_kind kind)
{
    const struct view_state *state = view_state(view);
    struct cursor cursor = {
        .view = view, .tree = position_in(&state->trees[kind]), .hides_log = kind == TREE_SYSTEM};
    if (kind == TREE_KEYS)
        cursor.recent = position_in(&state->recent);
    return cursor;
}

static bool has_recent(const struct cursor *cursor)
{
    return cursor->recent.tree.root.number != 0;
}

static const uint8_t log_key = MEMTABLE_LOG_KEY;
static const struct bytes log_begin = {&log_key, 1};

/* `code` is the result of moving the position in the only tree. */
static int without_log(struct cursor *cursor, int code)
{
    struct tree_record record;
    if (code || !cursor->hides_log)
        return code;
    code = position_peek(&cursor->tree, &record);
    if (code || !memtable_is_log(record.key))
        return code;
    cursor->tree.is_on_record = false;
    return CURSOR_END;
}

static int end_of(int code)
{
    return code == CURSOR_END ? 0 : code;
}

/* Chooses the nearer record. */
static int choose(struct cursor *cursor, int code)
{
    struct tree_record record, recent;
    cursor->is_recent = cursor->recent.is_on_record;
    cursor->is_in_both = false;
    if (code || !cursor->tree.is_on_record)
        return code || cursor->is_recent ? code : CURSOR_END;
    if (!cursor->is_recent)
        return 0;
    code = position_peek(&cursor->tree, &record);
    if (!code)
        code = position_peek(&cursor->recent, &recent);
    int order = code ? 0 : node_compare(recent.key, record.key);
    cursor->is_recent = cursor->direction == FORWARD ? order <= 0 : order >= 0;
    cursor->is_in_both = order == 0;
    return code;
}

static int check(const struct cursor *cursor)
{
    return view_is_expired(cursor->view) ? -ESTALE : 0;
}

/* ---- moving ---- */

static int move_to_edge(struct cursor *cursor, enum direction direction)
{
    int code = check(cursor);
    if (!code && cursor->hides_log && direction == BACKWARD)
        return position_seek(&cursor->tree, log_begin, CURSOR_BEFORE);
    if (!code)
        code = position_edge(&cursor->tree, direction);
    if (!has_recent(cursor) || code < 0)
        return without_log(cursor, code);
    cursor->direction = direction;
    return choose(cursor, end_of(position_edge(&cursor->recent, direction)));
}

int cursor_first(struct cursor *cursor)
{
    return move_to_edge(cursor, FORWARD);
}

int cursor_last(struct cursor *cursor)
{
    return move_to_edge(cursor, BACKWARD);
}

int cursor_seek(struct cursor *cursor, struct bytes key, enum cursor_position position)
{
    int code = check(cursor);
    if (!code)
        code = position_seek(&cursor->tree, key, position);
    if (!has_recent(cursor) || code < 0)
        return without_log(cursor, code);
    bool is_after = position == CURSOR_AT_OR_AFTER || position == CURSOR_AFTER;
    cursor->direction = is_after ? FORWARD : BACKWARD;
    return choose(cursor, end_of(position_seek(&cursor->recent, key, position)));
}

/* The position that does not have the current record goes to the other side of it. */
static int turn(struct cursor *cursor, enum direction direction)
{
    struct tree_record record;
    enum cursor_position side = direction == FORWARD ? CURSOR_AFTER : CURSOR_BEFORE;
    int code = position_peek(cursor->is_recent ? &cursor->recent : &cursor->tree, &record);
    cursor->direction = direction;
    cursor->is_in_both = false;
    if (code)
        return code;
    return end_of(
        position_seek(cursor->is_recent ? &cursor->tree : &cursor->recent, record.key, side));
}

static int move(struct cursor *cursor, enum direction direction)
{
    int code = check(cursor);
    if (!has_recent(cursor))
        return code ? code : without_log(cursor, position_step(&cursor->tree, direction));
    struct tree_position *at = cursor->is_recent ? &cursor->recent : &cursor->tree;
    if (!code && !at->is_on_record)
        code = CURSOR_END;
    if (!code && cursor->direction != direction)
        code = turn(cursor, direction);
    if (!code && cursor->is_in_both)
        code = end_of(position_step(&cursor->tree, direction));
    return code ? code : choose(cursor, end_of(position_step(at, direction)));
}

int cursor_next(struct cursor *cursor)
{
    return move(cursor, FORWARD);
}

int cursor_previous(struct cursor *cursor)
{
    return move(cursor, BACKWARD);
}

/* ---- reading ---- */

int cursor_load(struct cursor *cursor, struct tree_record *ret_record)
{
    int code = check(cursor);
    return code ? code
                : position_load(cursor->is_recent ? &cursor->recent : &cursor->tree, ret_record);
}

int cursor_copy_value(struct cursor *cursor, uint8_t *into)
{
    int code = check(cursor);
    assert(!cursor->is_recent && cursor->tree.is_on_record); /* the memtable has no runs */
    return code ? code : tree_copy_value(&cursor->tree.tree, &cursor->tree.path, into);
}

int cursor_peek(struct cursor *cursor, struct tree_record *ret_record)
{
    int code = check(cursor);
    return code ? code
                : position_peek(cursor->is_recent ? &cursor->recent : &cursor->tree, ret_record);
}

void cursor_prefetch(struct cursor *cursor, enum direction direction)
{
    struct tree_position *at = &cursor->tree;
    if (!check(cursor) && !cursor->is_recent && at->is_on_record)
        tree_prefetch_value(&at->tree, &at->path, direction == FORWARD ? 1 : -1);
}

int cursor_walk(const struct view *view, enum tree_kind kind, cursor_visit_fn *fn, void *context)
{
    struct cursor cursor = cursor_of_tree(view, kind);
    struct tree_record record;
    uint64_t kept = pager_verified_pages(view_pager(view)), loaded = 0;
    int code = cursor_first(&cursor);
    while (!code && !(code = cursor_load(&cursor, &record)) && !(code = fn(context, &record))) {
        page_load_ahead(&cursor.tree.tree, &record, &loaded);
        pager_trim_verified(view_pager(view), kept);
        code = cursor_next(&cursor);
    }
    return code == CURSOR_END ? 0 : code;
}

/* Whether the memtable has no key from the current record to `until`. */
static bool is_only_in_tree(struct cursor *cursor, struct bytes until)
{
    struct tree_record recent;
    if (!has_recent(cursor))
        return true;
    if (cursor->is_recent || cursor->direction != FORWARD)
        return false;
    return !cursor->recent.is_on_record ||
           (until.length && !position_peek(&cursor->recent, &recent) &&
            node_compare(recent.key, until) >= 0);
}

/* Complete leaves can be counted only if no record of the memtable hides one of theirs. */
int cursor_count(struct cursor *cursor, struct bytes until, uint64_t records_max, uint64_t *count)
{
    struct tree_record record;
    int code = check(cursor);
    if (cursor->hides_log && !until.length)
        until = log_begin;
    if (code || is_only_in_tree(cursor, until))
        return code ? code : position_count(&cursor->tree, until, records_max, count);
    for (; !code && records_max > 0; records_max--) {
        code = cursor_peek(cursor, &record);
        if (!code && until.length && node_compare(record.key, until) >= 0)
            return CURSOR_END;
        *count += code == 0;
        code = code ? code : cursor_next(cursor);
    }
    return code;
}
