#include "httpd/api/usage.h"
#include "common/json_writer.h"

/* With the folder "/", this reaches /registry/pods/. */
#define DEFAULT_DEPTH 3u
#define DEFAULT_ROWS 20u

/* ---- the query ---- */

static int read_up_to(const struct uri *uri, const char *name, unsigned most, uint16_t *ret_value,
                      struct problem *problem)
{
    uint64_t value = *ret_value;
    if (range_read_number(uri, name, "number", &value, problem) || value > most)
        return problem_set(problem, HTTP_BAD_REQUEST,
                           "query parameter %s: invalid value: use 1 to %u", name, most);
    *ret_value = (uint16_t)value;
    return 0;
}

/* A storaged that does not know `usage` counts one key instead of listing all. */
int usage_read_query(const struct uri *uri, struct kv_read *read, struct problem *problem)
{
    struct scan_usage usage = {.depth = DEFAULT_DEPTH,
                               .rows_max = DEFAULT_ROWS,
                               .is_growth = uri_find(uri, "since") != NULL};
    struct scan_open *open = &read->range->open;
    int status = read_up_to(uri, "depth", LIMIT_USAGE_DEPTH_MAX, &usage.depth, problem);
    if (!status)
        status = read_up_to(uri, "limit", LIMIT_USAGE_ROWS_MAX, &usage.rows_max, problem);
    if (!status)
        status = range_read_flag(uri, "colons", &usage.with_colons, problem);
    if (!status)
        status = range_read_flag(uri, "keep_folders", &usage.keeps_folders, problem);
    if (!status)
        status = range_read_page(uri, read->range, problem);
    if (status)
        return status;
    open->usage = usage;
    open->flags = SCAN_COUNT_ONLY;
    open->keys_max = 1;
    if (!open->delimiter_bytes) {
        open->delimiter = (const uint8_t *)"/";
        open->delimiter_bytes = 1;
    }
    return 0;
}

/* ---- the result ---- */

bool usage_take_summary(struct message_list *records, struct usage_summary *ret_summary)
{
    struct scan_record record;
    return scan_chunk_next(records, &record) &&
           !usage_summary_decode(record.value, record.value_bytes, ret_summary);
}

static void append_sum(struct buffer *into, const struct usage_sum *sum, bool is_growth)
{
    JSON_ADD(into, "keys", sum->keys, "bytes", sum->bytes);
    if (!is_growth)
        return;
    JSON_ADD(into, "keys_grown", (int64_t)(sum->keys - sum->old_keys));
    JSON_ADD(into, "bytes_grown", usage_growth(sum));
}

static void append_figures(struct buffer *into, const struct usage_row *row, bool is_growth)
{
    append_sum(into, &row->sum, is_growth);
    if (!is_growth)
        return;
    if (row->author_bytes)
        json_add_bytes(into, "author", row->author, row->author_bytes);
    else
        JSON_ADD(into, "author", nullptr);
    JSON_ADD(into, "author_bytes", row->author_added);
}

void usage_append_row(struct buffer *into, const struct usage_summary *summary,
                      const struct scan_record *record)
{
    struct usage_row row;
    if (usage_row_decode(record->value, record->value_bytes, &row))
        return;
    json_begin_object(into, JSON_ALONE);
    json_add_bytes(into, row.is_folder ? "folder" : "key", record->key, record->key_bytes);
    append_figures(into, &row, summary->since);
    json_end_line(into);
}

void usage_append_last_line(struct buffer *into, const struct usage_summary *summary,
                            uint64_t revision, bool with_file)
{
    json_begin_object(into, JSON_ALONE);
    json_begin_object(into, "total");
    append_figures(into, &summary->total, summary->since);
    json_end_object(into);
    json_begin_object(into, "other");
    append_sum(into, &summary->other, summary->since);
    json_end_object(into);
    JSON_ADD(into, "omitted", summary->omitted, "revision", revision);
    if (summary->since)
        JSON_ADD(into, "since", summary->since);
    if (with_file)
        JSON_OBJECT(into, "file", "bytes", summary->file_bytes, "keys_bytes",
                    summary->file_bytes - summary->history_bytes - summary->free_bytes,
                    "history_bytes", summary->history_bytes, "free_bytes", summary->free_bytes);
    else
        JSON_ADD(into, "file", nullptr);
    json_end_line(into);
}
