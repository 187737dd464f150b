#include "storaged/store/live_size.h"

#include "storaged/store/private.h"
#include "storaged/tree/cursor.h"
#include "storaged/tree/scout.h"

#include <string.h>
#include <sys/param.h>

uint64_t live_size_bytes(const struct store *store)
{
    return store->live_size.bytes;
}

bool live_size_is_complete(const struct store *store)
{
    return store->live_size.is_complete;
}

static struct bytes last_of(const struct live_size *size)
{
    return (struct bytes){size->last, size->last_bytes};
}

bool live_size_step(struct store *store)
{
    struct live_size *size = &store->live_size;
    struct view *view = store_borrow_view(store);
    struct cursor cursor = cursor_of(view);
    struct tree_record record;
    int code = cursor_seek(&cursor, last_of(size), CURSOR_AFTER);
    for (unsigned i = 0; !code && i < LIVE_SIZE_STEP_KEYS; i++) {
        code = cursor_peek(&cursor, &record);
        if (code)
            break;
        size->bytes += record.key.length + record.value.length;
        size->last_bytes = record.key.length;
        memcpy(size->last, record.key.bytes, record.key.length);
        code = cursor_next(&cursor);
    }
    view_close(view);
    size->is_complete = code == CURSOR_END;
    return code == 0;
}

void live_size_scout(struct store *store)
{
    scout_range(&store->trees[TREE_KEYS], (struct scout_range){.from = last_of(&store->live_size),
                                                               .direction = FORWARD,
                                                               .records = LIVE_SIZE_STEP_KEYS + 2});
}

/* Each record is in a page, or in the end of the memtable's log. */
uint64_t live_size_bound(const struct store *store)
{
    uint64_t used = freemap_used(pager_freemap(store->pager)) * PAGE_BYTES;
    return used - MIN(used, recorder_bytes(&store->recorder)) + store->memtable.block.length;
}

void live_size_on_change(struct store *store, struct bytes key, size_t old_bytes, size_t new_bytes)
{
    struct live_size *size = &store->live_size;
    if (size->is_complete || (size->last_bytes && node_compare(key, last_of(size)) <= 0))
        size->bytes = size->bytes - old_bytes + new_bytes;
}
