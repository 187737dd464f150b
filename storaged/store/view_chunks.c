#include "storaged/store/view_chunks.h"

#include "storaged/tree/scout.h"

struct view_chunks view_chunks_of(const struct view *view)
{
    return (struct view_chunks){.tree = TREE_KEYS,
                                .cursor = cursor_of(view),
                                .has_origins = pager_has_origins(view_pager(view))};
}

/* Returns 0 if there is more, CURSOR_END, or an error. */
static int fill_chunk(struct view_chunks *chunks, size_t bytes_max, unsigned records_max,
                      struct buffer *into)
{
    struct buffer origins = {0};
    struct tree_record record;
    bool has_origin = false;
    unsigned count = 0;
    int code = 0;
    while (!code && into->length + origins.length < bytes_max && count++ < records_max) {
        code = cursor_load(&chunks->cursor, &record);
        if (code)
            break;
        struct install_record added = {.revision = record.revision,
                                       .key = record.key.bytes,
                                       .key_bytes = record.key.length,
                                       .value = record.value.bytes,
                                       .value_bytes = record.value.length,
                                       .created = record.origin.created,
                                       .version = record.origin.version};
        snapshot_chunk_add(into, &added);
        if (chunks->tree != TREE_HISTORY)
            state_hash_add(chunks->state_hash, &record);
        if (chunks->has_origins && chunks->tree == TREE_KEYS)
            snapshot_origins_add(&origins, &added);
        has_origin = has_origin || added.version;
        pager_release_value(view_pager(chunks->cursor.view), record.value.bytes);
        code = cursor_next(&chunks->cursor);
    }
    if (origins.length && has_origin)
        buffer_append(into, origins.bytes, origins.length);
    buffer_free(&origins);
    return code;
}

static enum tree_kind last_tree(const struct view *view)
{
    enum tree_kind last = TREES_COUNT - 1;
    while (last > TREE_KEYS && !view_state(view)->trees[last].root.number)
        last--;
    return last;
}

/* After the last record of a tree, adds an empty chunk and then goes to the next tree. Returns
 * 0, or CURSOR_END if there are no more records, or an error. */
static int end_tree(struct view_chunks *chunks, bool is_chunk_empty)
{
    const struct view *view = chunks->cursor.view;
    if (chunks->tree == last_tree(view))
        return CURSOR_END;
    if (!is_chunk_empty)
        return 0;
    chunks->cursor = cursor_of_tree(view, ++chunks->tree);
    int code = cursor_first(&chunks->cursor);
    return code == CURSOR_END ? 0 : code; /* another empty chunk follows */
}

int view_chunks_read(struct view_chunks *chunks, size_t bytes_max, unsigned records_max,
                     struct buffer *into)
{
    size_t empty_bytes = into->length;
    int code = chunks->has_begun ? 0 : cursor_first(&chunks->cursor);
    chunks->has_begun = true;
    if (!code)
        code = fill_chunk(chunks, bytes_max, records_max, into);
    if (code == CURSOR_END)
        code = end_tree(chunks, into->length == empty_bytes);
    if (code == CURSOR_END && !view_confirm_hash(chunks->cursor.view, chunks->state_hash))
        return -EBADMSG;
    return code;
}

void view_chunks_scout(const struct view_chunks *chunks, size_t bytes_max, unsigned records_max)
{
    struct scout_range range = {.direction = FORWARD, .records = records_max, .bytes = bytes_max};
    const struct tree_position *at = &chunks->cursor.tree;
    if (!view_is_expired(chunks->cursor.view) &&
        (!chunks->has_begun || scout_range_from(*at, FORWARD, &range)))
        scout_range(&at->tree, range);
}

bool view_chunks_next_record(struct install_records *records, struct tree_record *ret_record)
{
    struct install_record found;
    if (!install_records_next(records, &found))
        return false;
    *ret_record = record_of((struct bytes){found.key, found.key_bytes}, found.revision,
                            (struct bytes){found.value, found.value_bytes});
    ret_record->origin = (struct origin){found.created, found.version};
    return true;
}
