#include "storaged/serve/scan/scan.h"

#include <sys/param.h>

/* So much work of a text search takes as long as reading a record. */
#define SEARCH_WORK_PER_RECORD 512u

/* Whether the key or the value of the record contains the text. */
static int search(struct scan *scan, struct tree_record *record, bool *ret_found)
{
    scan->text.work = 0;
    *ret_found = text_search_finds(&scan->text, record->key);
    int code = *ret_found ? 0 : range_load(&scan->range, record);
    if (!code && !*ret_found)
        *ret_found = text_search_finds(&scan->text, record->value);
    return code;
}

/* Takes the record, or the folder that contains it, and moves on. */
static int pass(struct scan *scan, scan_take_fn *take, struct tree_record *record,
                struct buffer *chunk)
{
    size_t folder_bytes = range_folder_bytes(&scan->range, record->key);
    if (folder_bytes)
        *record = (struct tree_record){.key = {record->key.bytes, folder_bytes}};
    int code = take(scan, record, chunk);
    if (code)
        return code;
    scan->keys++;
    return folder_bytes ? range_skip_folder(&scan->range, record->key)
                        : range_next(&scan->range, record);
}

int scan_walk(struct scan *scan, scan_take_fn *take, struct buffer *chunk)
{
    struct tree_record record;
    for (size_t cost = 0;; cost += range_cost(&scan->range, !record.revision)) {
        bool is_found = true, is_full = cost >= LIMIT_SCAN_CHUNK_RECORDS_MAX ||
                                        chunk->length >= LIMIT_SCAN_CHUNK_BYTES_SOFT;
        int code = range_peek(&scan->range, &record);
        if (!code && scan->text.length) {
            if (is_full)
                return 0; /* the next chunk searches this record */
            code = search(scan, &record, &is_found);
            cost += scan->text.work / SEARCH_WORK_PER_RECORD;
        }
        if (code)
            return code;
        if (is_found && scan->keys == scan->keys_max) {
            scan->has_more = true;
            return CURSOR_END;
        }
        if (is_full)
            return 0;
        code = is_found ? pass(scan, take, &record, chunk) : range_next(&scan->range, &record);
        if (code)
            return code;
    }
}

struct scout_range scan_walk_reach(const struct scan *scan, bool loads_values)
{
    const uint64_t records = LIMIT_SCAN_CHUNK_RECORDS_MAX;
    if (scan->text.length) /* it may find nothing, whatever the limit and the folders are */
        return (struct scout_range){.records = records, .bytes = records * SEARCH_WORK_PER_RECORD};
    return (struct scout_range){.records = MIN(records - 1, scan->keys_max - scan->keys) + 1,
                                .bytes = loads_values ? LIMIT_SCAN_CHUNK_BYTES_SOFT : 0,
                                .delimiter = bound_bytes(&scan->range.delimiter)};
}
