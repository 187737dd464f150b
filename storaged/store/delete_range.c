#include "storaged/store/delete_range.h"

#include "common/buffer.h"
#include "common/limits.h"
#include "proto/commands/key_budget.h"
#include "proto/commands/work.h"
#include "storaged/store/leases.h"
#include "storaged/store/private.h"
#include "storaged/store/scouts.h"
#include "storaged/tree/cursor.h"

#include <sys/param.h>

/* A borrowed view is valid only until the next write. So the keys are collected first, in groups
 * that are so small that their leaves are still verified when the keys are deleted. */
constexpr unsigned GROUP_KEYS_MAX = PAGER_VERIFIED_PAGES_SOFT / 16;
#define COUNTED_KEYS_SOFT 16u                    /* in one step */
#define DETACHED_KEYS_MAX (SCOUT_CHECKS_MAX / 8) /* each needs two searches */

static int seek_first(struct cursor *cursor, struct bytes start)
{
    return start.length ? cursor_seek(cursor, start, CURSOR_AT_OR_AFTER) : cursor_first(cursor);
}

int delete_range_count(struct store *store, enum tree_kind tree, struct bytes start,
                       struct bytes end, uint64_t count_max, uint64_t *count)
{
    struct view *view = store_borrow_view(store);
    struct cursor cursor = cursor_of_tree(view, tree);
    int code = seek_first(&cursor, start);
    while (!code && *count <= count_max) {
        code = cursor_count(&cursor, end, COUNTED_KEYS_SOFT, count);
        store_next_round(store);
    }
    view_close(view);
    return code < 0 ? code : 0;
}

/* Appends each key after its length. Returns 0 if there may be more, CURSOR_END, or an error. */
static int collect_keys(struct store *store, const struct view *view, struct bytes start,
                        struct bytes end, struct buffer *keys)
{
    struct tree_record record;
    struct cursor cursor = cursor_of(view);
    int code = seek_first(&cursor, start);
    for (unsigned count = 0; !code && count < GROUP_KEYS_MAX; count++) {
        code = cursor_peek(&cursor, &record);
        if (!code && end.length && node_compare(record.key, end) >= 0)
            return CURSOR_END;
        if (code)
            return code;
        wire_put_blob(keys, record.key.bytes, record.key.length);
        store_next_round(store);
        code = cursor_next(&cursor);
    }
    return code;
}

static int delete_keys(struct apply *apply, const struct buffer *keys, uint64_t *count)
{
    struct wire_reader reader = wire_reader_of(keys->bytes, keys->length);
    struct command command = {.operation = COMMAND_DELETE};
    struct command_result result;
    int code = 0;
    for (; !code && reader.left; ++*count) {
        command.key = wire_get_blob(&reader, LIMIT_KEY_BYTES_CAP, &command.key_bytes);
        code = apply_key_command(apply, &command, &result);
        store_after_delete(apply->store);
    }
    return code;
}

int delete_range_apply(struct apply *apply, struct bytes start, struct bytes end,
                       uint64_t *ret_count)
{
    struct buffer keys = {0};
    int code = 0;
    *ret_count = 0;
    leases_begin_deletes(apply);
    store_use_trails(apply->store, true);
    while (!code) {
        struct view *view = store_borrow_view(apply->store);
        keys.length = 0;
        code = collect_keys(apply->store, view, start, end, &keys);
        view_close(view);
        int failure = code < 0 ? 0 : delete_keys(apply, &keys, ret_count);
        code = failure ? failure : code;
    }
    store_use_trails(apply->store, false);
    buffer_free(&keys);
    return code < 0 ? code : leases_end_deletes(apply);
}

/* The changes of one entry share blocks of the history, so its keys count less than single ones. */
uint64_t delete_range_scout(struct apply *apply, struct bytes start, struct bytes end)
{
    uint64_t count_max = MIN(key_budget_limits(apply->key_budget, apply->short_key_budget).deleted,
                             apply_steps_left(apply) / WORK_OF_DELETED_KEY);
    uint64_t count = scouts_keys(
        apply->store, (struct scout_range){start, end, FORWARD, .records = count_max + 1});
    leases_scout_detach(apply->store, start, end, MIN(count_max, DETACHED_KEYS_MAX));
    return 1 + count / SCOUTS_TRIMMED_RECORDS;
}
