#include "storaged/serve/scans.h"

#include "common/buffer.h"
#include "common/limits.h"
#include "proto/message.h"
#include "proto/reads/scan.h"
#include "storaged/history/range.h"
#include "storaged/serve/scan/lease_ranges.h"
#include "storaged/serve/scan/text_search.h"
#include "storaged/serve/scan/times.h"
#include "storaged/serve/scan/usage.h"
#include "storaged/serve/scan/versions.h"
#include "storaged/store/lineage.h"
#include "storaged/store/scouts.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

/* No leaf has more records. */
#define LEAF_RECORDS_MAX (PAGE_CONTENT_BYTES / LEAF_RECORD_BYTES)
/* So much work of a text search takes as long as reading a record. */
#define SEARCH_WORK_PER_RECORD 512u

struct scan {
    TAILQ_ENTRY(scan) link;
    struct scans *scans;
    uint64_t number; /* never reused */
    struct view *view;
    struct view *own_view; /* while `view` is that of a transaction (result_views.h); else NULL */
    struct range range;
    struct change_search search; /* for the revision of a time; time_ms 0: none was given */
    struct text_search text;     /* that the records must contain */
    struct versions versions;    /* only with SCAN_VERSIONS */
    struct usage *usage;         /* NULL: the scan returns keys */
    struct lineages lineages;    /* of the view, only with `with_lineage` */
    unsigned store_number;       /* store_replacements when the scan began */
    uint8_t flags;
    bool is_of_leases;   /* or of the keys of one */
    size_t prefix_bytes; /* of each key, which are not sent */
    bool with_lineage, is_pinned, sizes_only;
    bool is_open;       /* the range has its position in the view */
    uint64_t compacted; /* lineage_oldest when the view was opened */
    uint64_t keys, keys_max;
    uint64_t sent_keys;     /* of `keys`, while the rest is counted */
    bool has_more;          /* there are more keys than the limit allows */
    uint64_t last_revision; /* of the last key that the limit allows, if keys are counted */
    size_t last_bytes;
    uint8_t last_key[LIMIT_STORED_KEY_BYTES_MAX];
    uint32_t next_chunk;
    struct bus_route route; /* of the call for the chunk that is being read */
    struct steps_work work;
};

struct scans {
    struct loop *loop;
    struct wait_queue *wait_queue;
    struct steps *steps;
    struct store *store;
    struct result_views *result_views;
    TAILQ_HEAD(, scan) list; /* the one that was not continued for the longest time is first */
    uint64_t number_last;
    struct range_cache cache;
    struct scan_times times;
    unsigned store_number; /* of the cache */
    struct loop_timer cache_timer;
    struct buffer reply;
};

/* ---- beginning and ending ---- */

static bool is_short(const struct scan *scan)
{
    return scan->flags & SCAN_SHORT;
}

static void scan_end(struct scan *scan)
{
    struct scans *scans = scan->scans;
    TAILQ_REMOVE(&scans->list, scan, link);
    steps_remove(scans->steps, &scan->work);
    view_close(scan->own_view ? scan->own_view : scan->view);
    result_views_release(scans->result_views, scan->number);
    range_free(&scan->range);
    versions_free(&scan->versions);
    usage_free(scan->usage);
    free(scan);
}

static struct scan *scans_find(struct scans *scans, uint64_t number)
{
    struct scan *scan;
    TAILQ_FOREACH(scan, &scans->list, link)
    {
        if (scan->number == number)
            return scan;
    }
    return NULL;
}

/* A front end never has more scans than the limit, so it has forgotten the first one. */
static void end_first_above_limit(struct scans *scans, uint64_t front)
{
    struct scan *scan, *first = NULL;
    unsigned count = 0;
    TAILQ_FOREACH(scan, &scans->list, link)
    {
        if (scan->route.link != front || is_short(scan))
            continue;
        first = first ? first : scan;
        count++;
    }
    if (count >= LIMIT_SCANS_MAX)
        scan_end(first);
}

static void scan_set_range(struct scan *scan, const struct scan_open *open)
{
    scan->keys = scan->sent_keys = scan->next_chunk = 0;
    scan->has_more = scan->is_open = false;
    scan->with_lineage = open->with_lineage;
    scan->sizes_only = open->pins && open->sizes_only;
    scan->flags = open->flags;
    scan->keys_max = open->keys_max ? open->keys_max : UINT64_MAX;
    scan->is_of_leases = open->flags & SCAN_LEASES || open->lease;
    scan->prefix_bytes = 0;
    if (scan->is_of_leases)
        scan->prefix_bytes = lease_ranges_init(&scan->range, scan->scans->store, open);
    else
        range_init(&scan->range, open);
    if (open->is_time) {
        scan->range.span.at = 0;
        scan->search.time_ms = open->at;
    }
    text_search_init(&scan->text, (struct bytes){open->search, open->search_bytes});
}

static void forget_cache(void *context)
{
    struct scans *scans = context;
    range_cache_forget(&scans->cache);
    scans->times = (struct scan_times){.next = 0};
    scans->store_number = store_replacements(scans->store);
}

static struct scan *scan_new(struct scans *scans, uint64_t front, const struct scan_open *open)
{
    struct scan *scan = memory_new_zeroed(1, sizeof(*scan));
    scan->scans = scans;
    scan->number = ++scans->number_last;
    scan->store_number = store_replacements(scans->store);
    if (scan->store_number != scans->store_number)
        forget_cache(scans);
    scan_set_range(scan, open);
    scan->usage = open->usage.depth ? usage_new(open) : NULL;
    if (!is_short(scan))
        end_first_above_limit(scans, front);
    TAILQ_INSERT_TAIL(&scans->list, scan, link);
    return scan;
}

/* ---- chunks ---- */

static void chunk_add(struct buffer *into, const struct scan *scan,
                      const struct tree_record *record, const struct lineage *lineage)
{
    bool has_value = !scan->is_of_leases && !(scan->flags & SCAN_KEYS_ONLY);
    struct scan_record line = {.revision = record->revision,
                               .key = record->key.bytes + scan->prefix_bytes,
                               .key_bytes = record->key.length - scan->prefix_bytes,
                               .value = has_value ? record->value.bytes : NULL,
                               .value_bytes = has_value ? record->value.length : 0,
                               .lineage = *lineage};
    uint8_t size[4];
    if (scan->sizes_only) {
        wire_store_u32(size, (uint32_t)line.value_bytes);
        line.value = size;
        line.value_bytes = sizeof(size);
    }
    scan_chunk_add(into, &line);
}

/* Of a record that was replaced since, the history has it. */
static int read_lineage(struct scan *scan, const struct tree_record *record,
                        struct lineage *ret_lineage)
{
    if (!scan->with_lineage || scan->is_of_leases)
        return 0;
    if (!scan->range.is_old)
        return lineage_read(&scan->lineages, record, ret_lineage);
    *ret_lineage = lineage_of_replaced(range_old_lineage(&scan->range), record->revision);
    return 0;
}

/* Adds the record, or the folder that contains it, or only counts it. */
static int scan_take(struct scan *scan, struct buffer *into, struct tree_record *record)
{
    bool is_counted = scan->flags & SCAN_COUNT_ONLY;
    struct lineage lineage = {0};
    size_t folder_bytes = range_folder_bytes(&scan->range, record->key);
    if (folder_bytes)
        *record = (struct tree_record){.key = {record->key.bytes, folder_bytes}};
    int code = folder_bytes || scan->sizes_only || scan->flags & (SCAN_KEYS_ONLY | SCAN_COUNT_ONLY)
                   ? 0
                   : range_load(&scan->range, record);
    if (!code && !is_counted)
        code = read_lineage(scan, record, &lineage);
    if (code)
        return code;
    if (!is_counted)
        chunk_add(into, scan, record, &lineage);
    if (++scan->keys == scan->keys_max && is_counted) {
        scan->last_revision = record->revision;
        scan->last_bytes = record->key.length;
        memcpy(scan->last_key, record->key.bytes, record->key.length);
    }
    return folder_bytes ? range_skip_folder(&scan->range, record->key)
                        : range_next(&scan->range, record);
}

/* There is another key after those that the limit allows. */
static void scan_end_at_limit(struct scan *scan, struct buffer *into)
{
    struct tree_record last = {.key = {scan->last_key, scan->last_bytes},
                               .revision = scan->last_revision};
    if (scan->flags & SCAN_COUNT_ONLY)
        chunk_add(into, scan, &last, &(struct lineage){0});
    scan->has_more = true;
}

/* Whether the key or the value of the record contains the text. */
static int scan_search(struct scan *scan, struct tree_record *record, bool *ret_found)
{
    *ret_found = text_search_finds(&scan->text, record->key);
    int code = *ret_found ? 0 : range_load(&scan->range, record);
    if (!code && !*ret_found)
        *ret_found = text_search_finds(&scan->text, record->value);
    return code;
}

/* Takes records until the chunk is full (0) or the range ends (CURSOR_END). */
static int fill_records(struct scan *scan, struct buffer *into)
{
    struct tree_record record = {.revision = 1};
    for (size_t cost = 0;; cost += range_cost(&scan->range, !record.revision)) {
        bool is_found = true, is_full = cost >= LIMIT_SCAN_CHUNK_RECORDS_MAX ||
                                        into->length >= LIMIT_SCAN_CHUNK_BYTES_SOFT;
        int code = range_peek(&scan->range, &record);
        if (!code && scan->text.length) {
            if (is_full)
                return 0; /* the next chunk searches this record */
            scan->text.work = 0;
            code = scan_search(scan, &record, &is_found);
            cost += scan->text.work / SEARCH_WORK_PER_RECORD;
        }
        if (code)
            return code;
        if (is_found && scan->keys == scan->keys_max) {
            scan_end_at_limit(scan, into);
            return CURSOR_END;
        }
        if (is_full)
            return 0;
        code = is_found ? scan_take(scan, into, &record) : range_next(&scan->range, &record);
        if (code)
            return code;
    }
}

static int fill_versions(struct scan *scan, struct buffer *into)
{
    const struct range_bound *key = &scan->range.span.start;
    int code = versions_read(&scan->versions, scan->view, bound_bytes(key),
                             steps_is_due(&scan->work, !scan->next_chunk), into);
    scan->keys = scan->versions.count;
    return code;
}

static int fill_usage(struct scan *scan, struct buffer *into)
{
    int code = usage_step(scan->usage, &scan->range, scan->scans->store, into);
    scan->keys = usage_keys(scan->usage);
    return code;
}

/* If only the number of current keys is needed, complete leaves are counted, except near the limit,
 * where the last key must be known. */
static int fill_or_count(struct scan *scan, struct buffer *into)
{
    struct range *range = &scan->range;
    uint64_t left = scan->keys_max - scan->keys;
    if (scan->flags & SCAN_VERSIONS)
        return fill_versions(scan, into);
    if (scan->usage)
        return fill_usage(scan, into);
    if (!(scan->flags & SCAN_COUNT_ONLY) || range->span.is_reverse || range->span.at ||
        range->delimiter.length || scan->text.length || left <= 2 * LEAF_RECORDS_MAX)
        return fill_records(scan, into);
    left -= LEAF_RECORDS_MAX; /* cursor_count may count one leaf more than requested */
    if (left > LIMIT_SCAN_CHUNK_COUNT_MAX)
        left = LIMIT_SCAN_CHUNK_COUNT_MAX;
    return cursor_count(&range->cursor,
                        (struct bytes){range->span.end.bytes, range->span.end.length}, left,
                        &scan->keys);
}

/* A transaction may see only a part of a revision. */
static int scan_count_rest(struct scan *scan, struct buffer *into)
{
    bool is_revision = !scan->is_of_leases && !scan->own_view;
    scan->flags = (scan->flags | SCAN_COUNT_ONLY) & (uint8_t)~SCAN_COUNT_ALL;
    scan->keys_max = UINT64_MAX;
    scan->sent_keys = scan->keys;
    int code = range_count_rest(&scan->range, is_revision ? &scan->scans->cache : NULL);
    if (code || !steps_has_pages(&scan->work))
        return code;
    code = scan->is_open ? 0 : range_open(&scan->range, scan->view, &scan->scans->cache);
    return code ? code : fill_or_count(scan, into);
}

/* Fills the next chunk. Returns 0 if there is more, CURSOR_END, or an error. */
static int scan_fill(struct scan *scan, struct buffer *into)
{
    int code = fill_or_count(scan, into);
    if (code == CURSOR_END && scan->has_more && scan->flags & SCAN_COUNT_ALL)
        code = scan_count_rest(scan, into);
    if (code == CURSOR_END)
        scan->keys = scan->sent_keys +
                     range_counted(&scan->range, &scan->scans->cache, scan->keys - scan->sent_keys);
    return code;
}

static uint16_t status_of(struct scans *scans, int code)
{
    static const struct {
        int code;
        uint16_t status;
    } statuses[] = {{-ESTALE, PROTO_STATUS_TIMEOUT},
                    {-EBUSY, PROTO_STATUS_BUSY},
                    {-ERANGE, PROTO_STATUS_GAP},
                    {-EINVAL, PROTO_STATUS_BAD_REQUEST}};
    if (code >= 0)
        return PROTO_STATUS_OK;
    for (unsigned i = 0; i < sizeof(statuses) / sizeof(*statuses); i++)
        if (statuses[i].code == code)
            return statuses[i].status;
    store_log_damage(scans->store);
    return PROTO_STATUS_DAMAGED;
}

/* Sends the chunk in scans->reply. Any code except 0 makes it the last one. */
static void scan_answer(struct scan *scan, int code)
{
    struct scans *scans = scan->scans;
    const struct span *span = &scan->range.span;
    const struct view_state *state = view_state(scan->view);
    struct scan_chunk_head head = {.status = status_of(scans, code),
                                   .scan = code ? 0 : scan->number,
                                   .index = span->at && !span->is_growth ? span->at
                                                                         : state->applied_index,
                                   .keys = scan->keys,
                                   .more = scan->has_more};
    if (code == -ERANGE)
        head.oldest = scan->range.oldest;
    scan_chunk_finish(&scans->reply, &head);
    bus_reply(&scan->route, PROTO_SCAN_CHUNK, &scans->reply);
    buffer_clear(&scans->reply, 2 * LIMIT_BATCH_BYTES_SOFT);
    TAILQ_REMOVE(&scans->list, scan, link);
    TAILQ_INSERT_TAIL(&scans->list, scan, link);
    scan->next_chunk++;
}

static void answer_status(struct scans *scans, const struct bus_request *request, uint16_t status)
{
    scan_chunk_begin(&scans->reply, &(struct scan_chunk_head){.status = status});
    bus_reply(&request->route, PROTO_SCAN_CHUNK, &scans->reply);
}

/* ---- steps ---- */

static bool is_past(const struct scan *scan)
{
    return scan->range.span.at || scan->search.time_ms;
}

static int scan_find_revision(struct scan *scan)
{
    int code = scan_times_find(&scan->scans->times, &scan->search, scan->scans->store, scan->view);
    if (code == -ERANGE)
        scan->range.oldest = range_oldest(scan->view);
    if (code == -ERANGE && scan->range.span.is_growth && scan->range.oldest == 1) {
        scan->search.revision = 1; /* the cluster is younger, so all its keys are new */
        scan->search.is_found = true;
        code = 0;
    }
    if (!code)
        scan->range.span.at = scan->search.revision;
    return code;
}

/* Whether COMPACT has hidden the revision. */
static bool is_compacted(const struct scan *scan)
{
    return scan->with_lineage && scan->range.span.at && scan->range.span.at < scan->compacted;
}

static int scan_borrow_view(struct scan *scan)
{
    struct store *store = scan->scans->store;
    scan->view = store_borrow_view(store);
    scan->compacted = lineage_oldest(store);
    if (scan->with_lineage)
        scan->lineages = lineages_of_view(scan->view);
    return scan->store_number == store_replacements(store) ? 0 : -ESTALE;
}

static uint64_t deadline_of(const struct scan *scan)
{
    return loop_now_ms(scan->scans->loop) +
           (scan->is_pinned ? LIMIT_SCAN_PINNED_MS_MAX : LIMIT_SCAN_MS_MAX);
}

static int scan_retain_view(struct scan *scan)
{
    if (views_open(view_pager(scan->view)) >=
        LIMIT_SCAN_VIEWS_MAX + result_views_count(scan->scans->result_views))
        return -EBUSY;
    return view_retain(scan->view, deadline_of(scan));
}

/* The first chunk, and each chunk of an earlier revision, is read from a view of the current
 * state, unless the scan is pinned or adds up sizes. */
static int scan_open_view(struct scan *scan)
{
    if (scan->is_open)
        return 0;
    bool is_first = !scan->view;
    int code = is_first ? scan_borrow_view(scan) : view_is_expired(scan->view) ? -ESTALE : 0;
    if (code)
        return code;
    if (is_compacted(scan)) {
        scan->range.oldest = scan->compacted;
        return -ERANGE;
    }
    scan->is_open = !is_past(scan);
    if (scan->usage && is_first && (code = scan_retain_view(scan)))
        return code;
    if (scan->flags & SCAN_VERSIONS) /* even one chunk may take several turns */
        return scan_retain_view(scan);
    code = scan->search.time_ms ? scan_find_revision(scan) : 0;
    return code ? code : range_open(&scan->range, scan->view, &scan->scans->cache);
}

/* More chunks follow, so the scan of the current state must keep its view. */
static int scan_keep_view(struct scan *scan)
{
    if (is_short(scan)) {
        scan_times_keep(&scan->scans->times, &scan->search);
        return -EBUSY;
    }
    if (is_past(scan) || scan->next_chunk || scan->flags & SCAN_VERSIONS || scan->usage)
        return 0;
    return scan_retain_view(scan);
}

/* Reads and sends the next chunk. Returns true if this takes several steps. */
static bool scan_read_chunk(void *context)
{
    struct scan *scan = context;
    struct buffer *reply = &scan->scans->reply;
    scan_chunk_begin(reply, NULL);
    size_t empty_bytes = reply->length;
    int code = scan_open_view(scan);
    if (!code)
        code = scan_fill(scan, reply);
    if (code == -EAGAIN &&
        (reply->length > empty_bytes || steps_is_due(&scan->work, !scan->next_chunk)))
        code = 0;
    if (!code)
        code = scan_keep_view(scan);
    if (code != -EAGAIN)
        scan_answer(scan, code);
    if (scan->is_pinned || scan->usage) {
        view_set_deadline(scan->view, deadline_of(scan));
    } else if (is_past(scan)) {
        view_close(scan->view);
        scan->view = NULL;
    }
    if (code && code != -EAGAIN && !(scan->is_pinned && code == CURSOR_END))
        scan_end(scan);
    return code == -EAGAIN;
}

/* How far a step may read. */
static struct scout_range reach_of(const struct scan *scan)
{
    bool reads_all = scan->usage || scan->text.length; /* whatever the limit and the folders are */
    bool is_counted = scan->flags & SCAN_COUNT_ONLY && !is_past(scan) && !reads_all;
    bool has_values = scan->text.length || !(scan->flags & (SCAN_KEYS_ONLY | SCAN_COUNT_ONLY) ||
                                             scan->sizes_only || scan->usage);
    uint64_t records = is_counted ? LIMIT_SCAN_CHUNK_COUNT_MAX : LIMIT_SCAN_CHUNK_RECORDS_MAX;
    uint64_t bytes = scan->text.length ? LIMIT_SCAN_CHUNK_RECORDS_MAX * SEARCH_WORK_PER_RECORD
                                       : LIMIT_SCAN_CHUNK_BYTES_SOFT;
    return (struct scout_range){
        .records = reads_all ? records : MIN(records - 1, scan->keys_max - scan->keys) + 1,
        .bytes = has_values ? bytes : 0,
        .delimiter = {scan->range.delimiter.bytes, reads_all ? 0 : scan->range.delimiter.length}};
}

static void scout_chunk(void *context)
{
    struct scan *scan = context;
    struct scout_range reach = reach_of(scan);
    if (scan->view && view_is_expired(scan->view))
        return;
    struct view *view = scan->view ? scan->view : store_borrow_view(scan->scans->store);
    if (scan->flags & SCAN_VERSIONS)
        versions_scout(&scan->versions, view);
    else if (scan->search.time_ms && !scan->range.span.at)
        change_search_scout(scan->search, view);
    else if (range_scout(&scan->range, view, &scan->scans->cache, scan->is_open, &reach) &&
             scan->with_lineage && !(scan->flags & SCAN_COUNT_ONLY))
        scouts_lineages(&view_state(view)->trees[TREE_SYSTEM], reach);
    if (view != scan->view)
        view_close(view);
}

static void scan_request_chunk(struct scan *scan, const struct bus_request *request)
{
    struct scans *scans = scan->scans;
    scan->route = request->route;
    if (is_past(scan) && !loop_timer_is_set(&scans->cache_timer))
        loop_timer_set(scans->loop, &scans->cache_timer,
                       loop_now_ms(scans->loop) + SCANS_CACHE_MS_MAX, forget_cache, scans);
    steps_begin(scans->steps, &scan->work, scan_read_chunk, scout_chunk, scan);
}

/* ---- messages ---- */

/* Without a view of this state, the history has it. */
static void scan_enter_entry(struct scan *scan, const struct scan_entry *entry)
{
    struct view *kept =
        result_views_claim(scan->scans->result_views, entry, scan->number, deadline_of(scan));
    scan->own_view = scan->own_view ? scan->own_view : scan->view;
    scan->view = kept ? kept : scan->own_view;
    scan->compacted = 0;
    if (!kept && !scan->range.span.at) {
        scan->range.span.at = entry->index - 1;
        scan->range.span.at_changes = entry->changes;
    }
    if (!view_is_expired(scan->view))
        scan->lineages = lineages_of_view(scan->view);
}

/* A view cannot show a revision that is newer than itself. */
static int scan_pin(struct scan *scan, const struct scan_entry *entry)
{
    scan->is_pinned = true;
    if (!scan->view) {
        int code = scan_borrow_view(scan);
        code = code ? code : scan_retain_view(scan);
        if (code)
            return code;
    }
    if (entry->index)
        scan_enter_entry(scan, entry);
    uint64_t newest = scan->range.span.at + (scan->range.span.at_changes > 0);
    return newest > view_state(scan->view)->applied_index ? -ESTALE : 0;
}

static void answer_pin(struct scans *scans, const struct bus_request *request,
                       const struct scan_open *open)
{
    struct scan *scan =
        open->scan ? scans_find(scans, open->scan) : scan_new(scans, request->route.link, open);
    if (!scan || scan->work.is_queued || (open->scan && !scan->with_lineage)) {
        answer_status(scans, request, PROTO_STATUS_NOT_FOUND);
        return;
    }
    range_free(&scan->range);
    scan_set_range(scan, open);
    scan->route = request->route;
    int code = scan_pin(scan, &open->entry);
    scan_chunk_begin(&scans->reply, NULL);
    scan_answer(scan, code);
    if (code)
        scan_end(scan);
}

static void answer_open(void *context, struct bus_request *request, bool in_time)
{
    struct scans *scans = context;
    struct scan_open open;
    if (scan_open_decode(&request->body, &open))
        return; /* cannot happen: it was decoded before it waited */
    if (in_time && open.pins)
        answer_pin(scans, request, &open);
    else if (in_time)
        scan_request_chunk(scan_new(scans, request->route.link, &open), request);
    else
        answer_status(scans, request, PROTO_STATUS_TIMEOUT);
}

int scans_on_open(struct scans *scans, struct bus_request *request)
{
    struct bus_request unread = *request;
    struct scan_open open;
    int code = scan_open_decode(&request->body, &open);
    if (code)
        return code;
    struct wait_options options = {
        .index_min = open.index_min, .wait_ms = open.wait_ms, .fn = answer_open, .context = scans};
    if (!open.is_time && open.at > open.index_min)
        options.index_min = open.at;
    wait_queue_add(scans->wait_queue, unread, &options);
    return 0;
}

int scans_on_next(struct scans *scans, struct bus_request *request)
{
    struct scan_next next;
    int code = scan_next_decode(&request->body, &next);
    if (code)
        return code;
    struct scan *scan = scans_find(scans, next.scan);
    if (scan && next.chunk == scan->next_chunk && next.with_lineage == scan->with_lineage &&
        !scan->work.is_queued)
        scan_request_chunk(scan, request);
    else
        answer_status(scans, request, PROTO_STATUS_NOT_FOUND);
    return 0;
}

int scans_on_close(struct scans *scans, struct bus_request *request)
{
    uint64_t number;
    int code = scan_close_decode(&request->body, &number);
    if (code)
        return code;
    struct scan *scan = scans_find(scans, number);
    if (scan)
        scan_end(scan);
    bus_reply(&request->route, PROTO_SCAN_CLOSED, NULL);
    return 0;
}

void scans_on_gone(struct scans *scans, uint64_t link)
{
    struct scan *scan = TAILQ_FIRST(&scans->list), *next;
    for (; scan; scan = next) {
        next = TAILQ_NEXT(scan, link);
        if (scan->route.link == link)
            scan_end(scan);
    }
}

/* ---- creating and freeing ---- */

struct scans *scans_new(struct loop *loop, struct wait_queue *wait_queue, struct steps *steps,
                        struct store *store, struct result_views *result_views)
{
    struct scans *scans = memory_new_zeroed(1, sizeof(*scans));
    scans->loop = loop;
    scans->wait_queue = wait_queue;
    scans->steps = steps;
    scans->store = store;
    scans->result_views = result_views;
    TAILQ_INIT(&scans->list);
    range_cache_init(&scans->cache);
    return scans;
}

struct range_cache *scans_cache(struct scans *scans)
{
    return &scans->cache;
}

void scans_free(struct scans *scans)
{
    if (!scans)
        return;
    while (!TAILQ_EMPTY(&scans->list))
        scan_end(TAILQ_FIRST(&scans->list));
    loop_timer_cancel(scans->loop, &scans->cache_timer);
    range_cache_forget(&scans->cache);
    buffer_free(&scans->reply);
    free(scans);
}
