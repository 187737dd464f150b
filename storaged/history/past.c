#include "storaged/history/past.h"

#include <errno.h>

/* Changes that past_find reads at most. If each needs a search, this takes about a millisecond. */
#define FIND_CHANGES_MAX 512u

static bool is_equal(struct bytes a, struct bytes b)
{
    return node_compare(a, b) == 0;
}

/* Returns CURSOR_END if the key does not exist. */
static int seek_current(const struct view *view, struct bytes key, struct cursor *cursor,
                        struct tree_record *ret_record)
{
    *cursor = cursor_of(view);
    int code = cursor_seek(cursor, key, CURSOR_AT_OR_AFTER);
    if (!code)
        code = cursor_peek(cursor, ret_record);
    return code || is_equal(ret_record->key, key) ? code : CURSOR_END;
}

/* Finds the first change of the key in the entry `revision`. *left is the number of changes that may
 * still be read. */
static int find_in_entry(const struct view *view, uint64_t revision, struct bytes key,
                         unsigned *left, struct change *ret_change)
{
    struct change_cursor cursor;
    int code = change_cursor_seek(&cursor, view, revision, 0);
    while (!code && *left > 0) {
        --*left;
        code = change_cursor_next(&cursor, ret_change);
        if (!code && ret_change->revision != revision)
            break;
        if (!code && is_equal(ret_change->key, key))
            return 0;
    }
    return code < 0 ? code : PAST_IS_UNKNOWN;
}

int past_find(const struct view *view, struct bytes key, uint64_t revision,
              struct change *ret_change, struct tree_record *ret_current, unsigned *cost)
{
    struct cursor cursor;
    unsigned left = FIND_CHANGES_MAX;
    int code = seek_current(view, key, &cursor, ret_current);
    if (code)
        return code < 0 ? code : PAST_IS_UNKNOWN;
    if (ret_current->revision <= revision)
        return (code = cursor_load(&cursor, ret_current)) ? code : PAST_IS_CURRENT;
    for (uint64_t changed = ret_current->revision; changed > revision;
         changed = ret_change->old_revision) {
        unsigned before = left;
        code = find_in_entry(view, changed, key, &left, ret_change);
        *cost += PAST_SEEK_COST + before - left;
        if (code)
            return code;
    }
    return ret_change->old_revision ? 0 : PAST_IS_UNKNOWN;
}

int past_load(const struct view *view, uint64_t revision, uint32_t ordinal,
              struct tree_record *ret_record)
{
    int code = change_log_load(view, revision, ordinal, &ret_record->revision, &ret_record->value);
    return code > 0 ? -EBADMSG : code;
}

int past_load_current(const struct view *view, struct bytes key, struct tree_record *ret_record)
{
    struct cursor cursor;
    int code = seek_current(view, key, &cursor, ret_record);
    return code ? code : cursor_load(&cursor, ret_record);
}
