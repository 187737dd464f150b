/* The kind of scan that adds up its keys by folder, and sends the largest folders in its last chunk.
 *
 * The keys arrive in order, so the sum of a folder is final when the first key outside of it arrives.
 * Only the folders around the current key and the largest finished ones are in memory, and every sum
 * is exact, however many folders there are. Values are not read: their records have the lengths. */
#include "storaged/serve/scan/scan.h"

#include "proto/reads/usage.h"
#include "storaged/history/authors.h"
#include "storaged/serve/scan/author_tally.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

/* The work of a step, in current keys, and what else takes as long as so many keys. */
#define STEP_COST 2048u
#define PAST_KEY_COST 3u
#define FOLDER_COST 2u
#define ROW_COST 16u
#define AUTHOR_COST 16u

/* A folder that contains the current key. */
struct level {
    size_t length;       /* of its name */
    unsigned delimiters; /* in its name, after the prefix */
    bool has_own_key;    /* one that is in no subfolder */
    struct usage_sum sum, last_subfolder;
    struct usage_sum last_delimited; /* the last subfolder if colons did not count */
    struct author_tally authors;     /* only with `is_growth` */
};

struct row {
    struct usage_sum sum;
    struct author_count author;
    bool is_folder;
    struct bytes name; /* in `bytes` */
    uint8_t bytes[];
};

struct usage {
    struct scan_usage wanted;
    struct buffer prefixes;                             /* a copy of those in `wanted` */
    struct bytes prefix;                                /* the one that an earlier key had */
    unsigned cost;                                      /* of this step */
    unsigned depth;                                     /* the index of the innermost level */
    struct level levels[2 * LIMIT_USAGE_DEPTH_MAX + 1]; /* the first is the whole range */
    uint8_t path[LIMIT_STORED_KEY_BYTES_MAX];           /* the name of the innermost level */
    uint64_t offered;                                   /* rows, also those that were too small */
    struct author_hashes hashes;
    unsigned rows_count;
    struct row *rows[LIMIT_USAGE_ROWS_MAX]; /* the largest first */
};

static void usage_open(struct scan *scan, const struct scan_open *open)
{
    struct usage *usage = scan->state;
    usage->wanted = open->usage;
    buffer_append(&usage->prefixes, open->usage.prefixes, open->usage.prefixes_bytes);
    usage->levels[0].length = open->delimiter_from;
}

static void usage_free(struct scan *scan)
{
    struct usage *usage = scan->state;
    for (unsigned i = 0; i < usage->rows_count; i++)
        free(usage->rows[i]);
    buffer_free(&usage->prefixes);
}

/* ---- the largest rows ---- */

/* Of equal rows, the earlier one stays in front; a subfolder ends before its folder. */
static unsigned find_rank(const struct usage *usage, int64_t size)
{
    unsigned low = 0, high = usage->rows_count;
    while (low < high) {
        unsigned middle = (low + high) / 2;
        if (usage_growth(&usage->rows[middle]->sum) >= size)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static void offer(struct usage *usage, const struct row *row)
{
    unsigned rows_max = usage->wanted.rows_max;
    int64_t size = usage_growth(&row->sum);
    if (!size && row->sum.keys == row->sum.old_keys)
        return;
    usage->offered++;
    if (usage->rows_count == rows_max) {
        if (size <= usage_growth(&usage->rows[rows_max - 1]->sum))
            return;
        free(usage->rows[--usage->rows_count]);
    }
    struct row *kept = memory_new(sizeof(*kept) + row->name.length);
    *kept = *row;
    kept->name.bytes = memcpy(kept->bytes, row->name.bytes, row->name.length);
    unsigned rank = find_rank(usage, size);
    memmove(&usage->rows[rank + 1], &usage->rows[rank],
            (usage->rows_count++ - rank) * sizeof(struct row *));
    usage->rows[rank] = kept;
    usage->cost += ROW_COST;
}

/* ---- folders ---- */

static void add_sum(struct usage_sum *into, const struct usage_sum *sum)
{
    into->keys += sum->keys;
    into->bytes += sum->bytes;
    into->old_keys += sum->old_keys;
    into->old_bytes += sum->old_bytes;
}

static bool is_in(struct bytes key, struct bytes folder)
{
    return key.length >= folder.length && !memcmp(key.bytes, folder.bytes, folder.length);
}

static struct bytes innermost_name(const struct usage *usage)
{
    return (struct bytes){usage->path, usage->levels[usage->depth].length};
}

/* A folder with nothing but one subfolder would only repeat its row. With `keeps_folders`, there are
 * the rows with colons and those without. But the rows of a single level should not overlap, so there
 * "tenant:" is replaced by "tenant:a/" and "tenant:b/". */
static bool has_row(const struct usage *usage, const struct level *level, bool is_delimited)
{
    if (usage->wanted.keeps_folders && is_delimited &&
        memcmp(&level->sum, &level->last_delimited, sizeof(level->sum)) != 0)
        return true;
    if (usage->depth == usage->wanted.depth)
        return usage->depth > 1 || level->has_own_key;
    return usage->depth < usage->wanted.depth &&
           memcmp(&level->sum, &level->last_subfolder, sizeof(level->sum)) != 0;
}

static void leave_folder(struct usage *usage)
{
    const struct level *level = &usage->levels[usage->depth];
    bool is_delimited = level->delimiters > level[-1].delimiters;
    if (has_row(usage, level, is_delimited))
        offer(usage, &(struct row){.sum = level->sum,
                                   .author = author_tally_winner(&level->authors),
                                   .is_folder = true,
                                   .name = innermost_name(usage)});
    struct level *parent = &usage->levels[--usage->depth];
    add_sum(&parent->sum, &level->sum);
    author_tally_merge(&parent->authors, &level->authors);
    parent->last_subfolder = level->sum;
    parent->last_delimited = is_delimited ? level->sum : level->last_delimited;
    usage->cost += FOLDER_COST;
}

static void enter_folders(struct usage *usage, const struct range *range, struct bytes key)
{
    const struct scan_usage *wanted = &usage->wanted;
    struct level *level = &usage->levels[usage->depth];
    while ((wanted->keeps_folders ? level->delimiters : usage->depth) < wanted->depth) {
        size_t from = level->length, delimited = range_folder_bytes_from(range, key, from);
        size_t end = delimited ? delimited : key.length;
        bool with_colons = wanted->with_colons && usage->depth < wanted->depth && from < end;
        const uint8_t *colon = with_colons ? memchr(key.bytes + from, ':', end - from) : NULL;
        size_t length = colon ? (size_t)(colon - key.bytes) + 1 : delimited;
        if (!length)
            break;
        memcpy(usage->path, key.bytes, length);
        unsigned delimiters = level->delimiters + (length == delimited);
        level = &usage->levels[++usage->depth];
        *level = (struct level){.length = length, .delimiters = delimiters};
    }
    level->has_own_key = true;
}

/* The growth of a key counts for one author. */
static int find_author(struct usage *usage, const struct view *view, const struct range_size *size,
                       struct author_count *ret_author)
{
    *ret_author = (struct author_count){0};
    if (!usage->wanted.is_growth || size->bytes <= size->old_bytes)
        return 0;
    *ret_author =
        (struct author_count){.id = size->author_id, .bytes = size->bytes - size->old_bytes};
    uint64_t searches = usage->hashes.searches;
    int code = author_hashes_find(&usage->hashes, view, ret_author);
    usage->cost += usage->hashes.searches > searches ? AUTHOR_COST : 1;
    return code;
}

static int add_key(struct scan *scan, const struct range_size *size)
{
    struct usage *usage = scan->state;
    struct usage_sum sum = {size->bytes > 0, size->bytes, size->old_bytes > 0, size->old_bytes};
    struct author_count author;
    int code = find_author(usage, scan->view, size, &author);
    if (code)
        return code;
    while (usage->depth && !is_in(size->key, innermost_name(usage)))
        leave_folder(usage);
    enter_folders(usage, &scan->range, size->key);
    add_sum(&usage->levels[usage->depth].sum, &sum);
    if (author.bytes)
        author_tally_add(&usage->levels[usage->depth].authors, author);
    if (!usage->depth)
        offer(usage, &(struct row){.sum = sum, .author = author, .name = size->key});
    scan->keys++;
    return 0;
}

/* Adds the key if it has a wanted prefix. Otherwise skips to the next prefix, or returns CURSOR_END. */
static int add_or_skip(struct scan *scan, const struct range_size *size)
{
    struct usage *usage = scan->state;
    struct wire_reader list = wire_reader_of(usage->prefixes.bytes, usage->prefixes.length);
    struct bytes each, next = {0};
    if (!list.left || (usage->prefix.length && is_in(size->key, usage->prefix)))
        return add_key(scan, size);
    while ((each.bytes = wire_get_blob(&list, LIMIT_KEY_BYTES_CAP, &each.length))) {
        if (is_in(size->key, each)) {
            usage->prefix = each;
            return add_key(scan, size);
        }
        if (bytes_compare(size->key, each) < 0 && (!next.length || bytes_compare(each, next) < 0))
            next = each;
    }
    usage->cost += ROW_COST;
    return next.length ? range_skip_to(&scan->range, next) : CURSOR_END;
}

/* ---- the result ---- */

static int compare_names(const void *a, const void *b)
{
    return bytes_compare((*(struct row *const *)a)->name, (*(struct row *const *)b)->name);
}

/* In the order of their names, the rows in a folder follow it. */
static struct usage_sum sum_other(const struct usage *usage)
{
    struct row *rows[LIMIT_USAGE_ROWS_MAX];
    const struct row *outer = NULL;
    struct usage_sum listed = {0}, total = usage->levels[0].sum;
    memcpy(rows, usage->rows, usage->rows_count * sizeof(struct row *));
    qsort(rows, usage->rows_count, sizeof(struct row *), compare_names);
    for (unsigned i = 0; i < usage->rows_count; i++) {
        if (outer && outer->is_folder && is_in(rows[i]->name, outer->name))
            continue;
        outer = rows[i];
        add_sum(&listed, &outer->sum);
    }
    return (struct usage_sum){total.keys - listed.keys, total.bytes - listed.bytes,
                              total.old_keys - listed.old_keys, total.old_bytes - listed.old_bytes};
}

static void explain_file(struct store *store, struct usage_summary *summary)
{
    struct store_status status;
    store_fill_status(store, &status);
    uint64_t used = status.file_bytes - status.free_bytes;
    summary->file_bytes = status.file_bytes;
    summary->history_bytes = status.history_bytes < used ? status.history_bytes : used;
    summary->free_bytes = status.free_bytes;
}

static int name_author(const struct view *view, struct author_count author, struct usage_row *row)
{
    struct bytes name = {0};
    int code = usage_growth(&row->sum) > 0 ? authors_load(view, author.id, &name) : 0;
    if (code || !name.length || name.length > sizeof(row->author))
        return code;
    memcpy(row->author, name.bytes, name.length);
    row->author_bytes = name.length;
    row->author_added = author.bytes;
    return 0;
}

static void add_record(struct buffer *chunk, struct bytes key, struct buffer *value)
{
    scan_chunk_add(chunk, &(struct scan_record){.key = key.bytes,
                                                .key_bytes = key.length,
                                                .value = value->bytes,
                                                .value_bytes = value->length});
    value->length = 0;
}

static int finish(struct scan *scan, struct buffer *chunk)
{
    struct usage *usage = scan->state;
    const struct view *view = scan->view;
    struct buffer value = {0};
    while (usage->depth)
        leave_folder(usage);
    struct usage_summary summary = {.total.sum = usage->levels[0].sum,
                                    .other = sum_other(usage),
                                    .omitted = usage->offered - usage->rows_count,
                                    .since = usage->wanted.is_growth ? scan->range.span.at : 0};
    explain_file(scan->store, &summary);
    int code = name_author(view, author_tally_winner(&usage->levels[0].authors), &summary.total);
    usage_summary_encode(&value, &summary);
    add_record(chunk, (struct bytes){(const uint8_t *)"*", 1}, &value);
    for (unsigned i = 0; !code && i < usage->rows_count; i++) {
        const struct row *row = usage->rows[i];
        struct usage_row sent = {.sum = row->sum, .is_folder = row->is_folder};
        code = name_author(view, row->author, &sent);
        usage_row_encode(&value, &sent);
        add_record(chunk, row->name, &value);
    }
    buffer_free(&value);
    return code ? code : CURSOR_END;
}

static unsigned key_cost(const struct scan *scan)
{
    return scan_is_past(scan) ? PAST_KEY_COST : 1;
}

static int usage_step(struct scan *scan, struct buffer *chunk)
{
    struct usage *usage = scan->state;
    struct range_size size;
    unsigned cost = key_cost(scan);
    int code = scan_open_range(scan);
    for (usage->cost = 0; !code && usage->cost < STEP_COST; usage->cost += cost) {
        code = range_take_size(&scan->range, &size);
        if (!code)
            code = add_or_skip(scan, &size);
    }
    return code == CURSOR_END ? finish(scan, chunk) : code ? code : -EAGAIN;
}

static void usage_scout(const struct scan *scan, const struct view *view)
{
    (void)scan_scout_range(scan, view,
                           &(struct scout_range){.records = STEP_COST / key_cost(scan)});
}

const struct scan_kind scan_of_usage = {.view = SCAN_VIEW_RENEWED,
                                        .view_of_past = SCAN_VIEW_RENEWED,
                                        .state_bytes = sizeof(struct usage),
                                        .open = usage_open,
                                        .step = usage_step,
                                        .scout = usage_scout,
                                        .free = usage_free};
