/* The kind of scan that counts keys. If there are more than the limit, it sends the last one. */
#include "storaged/serve/scan/scan.h"

#include <sys/param.h>

/* No leaf has more records. */
#define LEAF_RECORDS_MAX (PAGE_CONTENT_BYTES / LEAF_RECORD_BYTES)

struct counter {
    uint64_t sent_keys; /* before the scan became a count */
    struct scan_record last;
    uint8_t last_key[LIMIT_STORED_KEY_BYTES_MAX];
};

static void counts_open(struct scan *scan, const struct scan_open *open)
{
    static const uint8_t no_size[4];
    struct counter *counter = scan->state;
    counter->sent_keys = scan->keys;
    counter->last.value = no_size;
    counter->last.value_bytes = open->pins && open->sizes_only ? sizeof(no_size) : 0;
}

/* How many keys the next step counts by complete leaves. 0: it must look at each record, as near the
 * limit, where the last key must be known. */
static uint64_t keys_by_leaves(const struct scan *scan)
{
    uint64_t left = scan->keys_max - scan->keys;
    if (scan->range.span.is_reverse || scan_is_past(scan) || scan->range.delimiter.length ||
        scan->text.length || left <= 2 * LEAF_RECORDS_MAX)
        return 0;
    /* cursor_count may count one leaf more than requested. */
    return MIN(left - LEAF_RECORDS_MAX, LIMIT_SCAN_CHUNK_COUNT_MAX);
}

static int note_last(struct scan *scan, struct tree_record *record, struct buffer *chunk)
{
    struct counter *counter = scan->state;
    (void)chunk;
    if (scan->keys + 1 < scan->keys_max)
        return 0;
    counter->last.revision = record->revision;
    counter->last.key_bytes = record->key.length - scan->prefix_bytes;
    counter->last.key =
        memcpy(counter->last_key, record->key.bytes + scan->prefix_bytes, counter->last.key_bytes);
    return 0;
}

static int counts_step(struct scan *scan, struct buffer *chunk)
{
    struct counter *counter = scan->state;
    struct range *range = &scan->range;
    uint64_t keys = keys_by_leaves(scan);
    int code = scan_open_range(scan);
    range->cursor.tree.only_counts = true;
    if (!code)
        code = keys ? cursor_count(&range->cursor, bound_bytes(&range->span.end), keys, &scan->keys)
                    : scan_walk(scan, note_last, chunk);
    if (code != CURSOR_END)
        return code;
    if (scan->has_more && counter->last.key)
        scan_chunk_add(chunk, &counter->last);
    scan->keys = counter->sent_keys +
                 range_counted(range, &scan->cache->ranges, scan->keys - counter->sent_keys);
    return CURSOR_END;
}

static void counts_scout(const struct scan *scan, const struct view *view)
{
    struct scout_range reach = {.records = keys_by_leaves(scan), .only_counts = true};
    if (!reach.records)
        reach = scan_walk_reach(scan, false);
    (void)scan_scout_range(scan, view, &reach);
}

const struct scan_kind scan_of_counts = {.view = SCAN_VIEW_ON_DEMAND,
                                         .view_of_past = SCAN_VIEW_OF_STEP,
                                         .state_bytes = sizeof(struct counter),
                                         .open = counts_open,
                                         .step = counts_step,
                                         .scout = counts_scout};
