#include "httpd/api/scans.h"

#include "common/clock.h"
#include "common/json_writer.h"
#include "common/text.h"
#include "httpd/api/answer.h"
#include "httpd/api/httpd.h"
#include "httpd/api/range.h"
#include "httpd/api/usage.h"
#include "httpd/backend/auth/access.h"
#include "httpd/backend/daemons/upstreams.h"
#include "httpd/backend/reads/changes.h"
#include "httpd/backend/reads/parts.h"
#include "httpd/backend/waiting.h"
#include "httpd/http/reply.h"
#include "proto/contracts/event_id.h"
#include "proto/message.h"

#include <stdlib.h>
#include <string.h>

/* How long the response for a range at an earlier revision waits for its first key. Until then, a time
 * that the history does not have gets a status instead of an error line. */
#define PAST_BEGIN_MS_MAX 1000u
/* Between two lines that show the progress of GET /usage. */
#define PROGRESS_MS 200u

struct scans {
    struct front *front;
    struct request_list future; /* read a revision that storaged has not applied yet */
    struct watcher watcher;     /* waits for the first revision of `future` */
};

/* A part is the body of a SCAN_CHUNK. */
struct scan {
    struct parts parts; /* first */
    const struct scan_events *events;
    uint8_t flags;
    struct scan_chunk_head head;
    uint64_t passed;             /* keys, for busy_request_pass */
    struct message_list records; /* of the chunk, those that were not rendered yet */
    struct scan_record record;   /* that is being rendered */
    bool is_in_value;
    struct json_bytes value; /* the rest of its value */
    uint8_t last_key[LIMIT_KEY_BYTES_CAP];
    size_t last_key_bytes;
    /* For GET /usage: */
    bool is_usage;
    uint64_t progress_due_ms;
    struct usage_summary summary;
};

/* ---- lines ---- */

static void add_line_end(struct scan *scan)
{
    struct buffer *text = &scan->parts.out.text;
    JSON_ADD(text, "revision", scan->record.revision);
    if (scan->record.lineage.lease)
        JSON_ADD(text, "lease", scan->record.lineage.lease);
    if (scan->flags & SCAN_VERSIONS) {
        json_add_time(text, "time", scan->record.time_ms);
        json_add_label(text, "author", scan->record.author, scan->record.author_bytes);
    }
    json_end_line(text);
    if (scan->events)
        buffer_append(text, "\n", 1);
}

static void add_record(struct scan *scan)
{
    const struct scan_record *record = &scan->record;
    struct buffer *text = &scan->parts.out.text;
    if (scan->events)
        buffer_printf(text, "event: put\ndata: ");
    json_begin_object(text, JSON_ALONE);
    if (!record->revision) {
        json_add_bytes(text, "folder", record->key, record->key_bytes);
        json_end_line(text);
        return;
    }
    json_add_bytes(text, "key", record->key, record->key_bytes);
    if (record->deletion)
        JSON_ADD(text, "deleted", true);
    if (record->deletion == WATCH_EXPIRE)
        JSON_ADD(text, "expired", true);
    if (record->deletion || scan->flags & SCAN_KEYS_ONLY) {
        add_line_end(scan);
        return;
    }
    scan->value = json_begin_bytes(text, "value", record->value, record->value_bytes);
    scan->is_in_value = true;
}

static void add_value(struct scan *scan)
{
    scan->is_in_value =
        json_more_bytes(&scan->parts.out.text, &scan->value, HTTPD_STREAM_STEP_BYTES);
    if (!scan->is_in_value)
        add_line_end(scan);
}

static void add_last_line(struct scan *scan)
{
    const struct scan_chunk_head *head = &scan->head;
    struct buffer *text = &scan->parts.out.text;
    JSON_BEGIN(text, JSON_ALONE, "count", head->keys, "more", head->more);
    if (head->more)
        json_add_bytes(text, "next", scan->last_key, scan->last_key_bytes);
    else
        JSON_ADD(text, "next", nullptr);
    JSON_ADD(text, "revision", head->index);
    json_end_line(text);
}

static void add_progress(struct scan *scan)
{
    uint64_t now_ms = loop_now_ms(scan->parts.front->loop);
    if (now_ms < scan->progress_due_ms)
        return;
    scan->progress_due_ms = now_ms + PROGRESS_MS;
    JSON_LINE(&scan->parts.out.text, "progress", scan->head.keys);
}

static void add_failure(struct scan *scan)
{
    unsigned status = scan->parts.status;
    struct problem problem;
    if (status == PROTO_STATUS_GAP)
        answer_set_gone(&problem, scan->head.oldest);
    else
        answer_set_problem(scan->parts.front, status, NULL, &problem);
    if (status == PROTO_STATUS_TIMEOUT || status == PROTO_STATUS_NOT_FOUND)
        problem_set(&problem, HTTP_SERVICE_UNAVAILABLE,
                    scan->is_usage
                        ? "adding up the sizes was aborted, because it made no progress or too "
                          "much was written meanwhile; try again, or use a longer prefix"
                        : "the client read too slowly and the scan was aborted; continue with "
                          "after=<last key>, and use a limit");
    problem_append(&scan->parts.out.text, &problem);
}

/* ---- chunks ---- */

/* A search or a list of folders reports only what it finds, but each full chunk costs the same. */
static void count_load(struct scan *scan)
{
    bool is_full = scan->parts.open_class == RPC_LIST && scan->parts.view;
    uint64_t keys = is_full ? (uint64_t)scan->parts.number * LIMIT_SCAN_CHUNK_RECORDS_MAX : 0;
    busy_request_pass(&scan->parts.out.request->busy,
                      keys > scan->head.keys ? keys : scan->head.keys, &scan->passed);
}

static unsigned read_chunk(struct parts *parts)
{
    struct scan *scan = (struct scan *)parts;
    struct wire_reader reader = wire_reader_of(parts->bytes.bytes, parts->bytes.length);
    bool is_damaged = scan_chunk_decode(&reader, &scan->head, &scan->records);
    parts->view = is_damaged ? 0 : scan->head.scan;
    parts->is_empty = !scan->records.left;
    if (parts->out.request && !is_damaged)
        count_load(scan);
    if (!is_damaged && scan->is_usage && !scan->head.status) {
        parts->deadline_ms = loop_now_ms(parts->front->loop) + HTTPD_SCAN_MS_MAX;
        parts->is_empty = parts->view && !scan->head.keys;
        is_damaged = !parts->view && !usage_take_summary(&scan->records, &scan->summary);
    }
    return is_damaged ? PROTO_STATUS_UNAVAILABLE : scan->head.status;
}

/* A chunk that only counts keys has no record, or only the last key. */
static bool next_record(struct scan *scan)
{
    if (!scan_chunk_next(&scan->records, &scan->record))
        return false;
    if (scan->records.left == 0) {
        memcpy(scan->last_key, scan->record.key, scan->record.key_bytes);
        scan->last_key_bytes = scan->record.key_bytes;
    }
    return true;
}

static bool render(struct parts *parts)
{
    struct scan *scan = (struct scan *)parts;
    if (scan->is_usage && parts->view) {
        add_progress(scan);
        return false;
    }
    while (parts->out.text.length < HTTPD_STREAM_STEP_BYTES) {
        if (scan->is_in_value)
            add_value(scan);
        else if (!next_record(scan))
            return false;
        else if (scan->is_usage)
            usage_append_row(&parts->out.text, &scan->summary, &scan->record);
        else if (!(scan->flags & SCAN_COUNT_ONLY))
            add_record(scan);
    }
    return true;
}

/* Between two lines, the answer can still end with an error line; within a line, it can only end. */
static void end(struct parts *parts)
{
    struct scan *scan = (struct scan *)parts;
    if (parts->status == PROTO_STATUS_TIMEOUT || parts->status == PROTO_STATUS_NOT_FOUND)
        request_overrun(parts->out.request, OVERRUN_VIEW_AGE);
    if (scan->is_in_value)
        return;
    if (scan->events)
        scan->events->end(&parts->out, parts->status);
    else if (!parts->status && scan->is_usage)
        usage_append_last_line(&parts->out.text, &scan->summary, scan->head.index,
                               access_may_read_all(parts->out.request));
    else if (!parts->status)
        add_last_line(scan);
    else
        add_failure(scan);
}

/* ---- revisions that are not applied yet ---- */

static struct kv_read *read_of(const struct request *request)
{
    return (void *)((char *)request->read - offsetof(struct kv_read, read));
}

static void on_applied(void *context);
static void add(struct request *request);

/* Waits for the lowest revision that a request needs. */
static void watch_future(struct scans *scans)
{
    const struct request *request;
    uint64_t lowest = UINT64_MAX;
    TAILQ_FOREACH(request, &scans->future, link)
    {
        if (read_of(request)->at < lowest)
            lowest = read_of(request)->at;
    }
    watcher_end(&scans->watcher);
    scans->watcher = (struct watcher){.watch = {.from = lowest, .filter = WATCH_NOTHING},
                                      .until = lowest,
                                      .on_news = on_applied,
                                      .context = scans};
    if (lowest != UINT64_MAX)
        watcher_begin(scans->front->feed, &scans->watcher);
}

static void on_applied(void *context)
{
    struct scans *scans = context;
    struct request *request, *next;
    (void)watcher_peek(&scans->watcher, &(struct feed_event){0});
    if (!watcher_has_all(&scans->watcher))
        return;
    for (request = TAILQ_FIRST(&scans->future); request; request = next) {
        next = TAILQ_NEXT(request, link);
        if (read_of(request)->at <= watcher_progress(&scans->watcher))
            add(request);
    }
    watch_future(scans);
}

/* ---- the first chunk ---- */

/* One key at an earlier revision is answered as by reads.h. */
static bool is_for_value(const struct request *request)
{
    return read_of(request)->read.key && !read_of(request)->all_versions;
}

static void answer_past_value(struct request *request, struct scan *scan)
{
    if (!next_record(scan)) {
        answer_status(request, PROTO_STATUS_NOT_FOUND, NULL);
        return;
    }
    answer_value(request, &(struct reply_value){.bytes = scan->record.value,
                                                .bytes_count = scan->record.value_bytes,
                                                .revision = scan->record.revision});
}

static void answer_future(struct request *request)
{
    struct problem problem;
    char at[32], now[32];
    text_format_time(read_of(request)->at_ms, at);
    text_format_time(clock_wall_ms(), now);
    problem_set(&problem, HTTP_BAD_REQUEST, "query parameter %s: %s is in the future; it is %s now",
                read_of(request)->range->open.usage.is_growth ? "since" : "at", at, now);
    request_answer_problem(request, &problem);
}

static void answer_undated(struct request *request, uint64_t revision)
{
    struct problem problem;
    problem_set(&problem, HTTP_CONFLICT,
                "the history does not tell what was stored at this time, because a clock was or is "
                "wrong: revision %llu may be older than its time says. Use a revision instead",
                (unsigned long long)revision);
    request_answer_problem(request, &problem);
}

static void on_view(void *context)
{
    struct request *request = context;
    if (!request_has_answer(request))
        add(request);
}

static void answer_failure(struct request *request, const struct scan *scan)
{
    struct scans *scans = httpd_of(request->front)->scans;
    unsigned status = scan->parts.status;
    if (status == PROTO_STATUS_BUSY && scan->parts.is_single) {
        request_move(request, NULL);
        budget_release(&request->claim);
        views_wait(&read_of(request)->view, request, on_view, request);
    } else if (scan->events) {
        scan->events->refuse(request,
                             status == PROTO_STATUS_NOT_FOUND ? PROTO_STATUS_TIMEOUT : status);
    } else if (status == PROTO_STATUS_TIMEOUT && read_of(request)->at) {
        request->is_premature = true;
        request_move(request, &scans->future);
        watch_future(scans);
    } else if (status == PROTO_STATUS_UNAVAILABLE) {
        waiting_for_daemon_or_fail(request);
    } else if (status == PROTO_STATUS_GAP) {
        answer_gone(request, scan->head.oldest);
    } else if (status == PROTO_STATUS_BAD_REQUEST && read_of(request)->at_ms) {
        answer_future(request);
    } else if (status == PROTO_STATUS_REFUSED && read_of(request)->at_ms) {
        answer_undated(request, scan->head.oldest);
    } else { /* NOT_FOUND means the scan, not the key */
        answer_status(request, status == PROTO_STATUS_NOT_FOUND ? PROTO_STATUS_TIMEOUT : status,
                      NULL);
    }
}

static struct reply reply_of(struct stream *out, uint64_t revision)
{
    const struct node_state *node = &out->request->front->node_state;
    char text[EVENT_ID_BYTES];
    struct event_id id = {.tag = event_id_new_tag(node->cluster, node->version_min),
                          .revision = revision};
    struct reply reply = read_of(out->request)->is_stale
                             ? reply_stream_of(out, REPLY_TYPE_LINES, revision)
                             : reply_stream(out, REPLY_TYPE_LINES);
    reply_insert_field(&reply, "X-Conure-Event-ID", event_id_format(id, text));
    return reply;
}

/* If there is no memory for the first chunk, the scan begins again when there is. */
static void begin(struct parts *parts)
{
    struct scan *scan = (struct scan *)parts;
    struct request *request = parts->out.request;
    bool has_memory = parts->status || budget_reserve(&request->claim, parts->bytes.length, add);
    if (!parts->view || !has_memory)
        views_close(request->front, &read_of(request)->view);
    if (parts->status)
        answer_failure(request, scan);
    else if (!has_memory)
        request_move(request, NULL);
    else if (is_for_value(request))
        answer_past_value(request, scan);
    else if (scan->events)
        parts_answer(parts, scan->events->begin(&parts->out, scan->head.index));
    else
        parts_answer(parts, reply_of(&parts->out, scan->head.index));
}

/* ---- calls ---- */

static struct buffer *next_message(uint64_t view, uint32_t number)
{
    return scan_next_message(&(struct scan_next){.scan = view, .chunk = number});
}

static struct buffer *next_lineage_message(uint64_t view, uint32_t number)
{
    return scan_next_message(
        &(struct scan_next){.scan = view, .chunk = number, .with_lineage = true});
}

#define SCAN_KIND(class, message)                                                                  \
    {                                                                                              \
        .next = PROTO_SCAN_NEXT, .next_class = (class), .close = PROTO_SCAN_CLOSE,                 \
        .next_message = (message), .close_message = scan_close_message, .read = read_chunk,        \
        .begin = begin, .render = render, .end = end, .ms_max = HTTPD_SCAN_MS_MAX                  \
    }

static const struct parts_kind scan_kind = SCAN_KIND(RPC_PLAIN, next_message);
static const struct parts_kind lineage_kind = SCAN_KIND(RPC_LINEAGE, next_lineage_message);

/* Without a free view, storaged answers only if the scan fits into one chunk, and otherwise with
 * BUSY. A single value needs a view only for a long search. If a given revision is not applied yet, it answers immediately, so that such requests
 * cannot use all calls. HEAD is answered like GET, but without lines. */
static void add(struct request *request)
{
    struct kv_read *read = read_of(request);
    struct scan_open open = read->range->open;
    struct scan *scan = memory_new_zeroed(1, sizeof(*scan));
    uint64_t wait_ms =
        open.at ? HTTPD_PAST_READ_MS_MAX : request->front->config->barrier_timeout_ms;
    open.wait_ms = read->at ? 0 : (uint32_t)wait_ms;
    open.is_time = read->at_ms;
    if (is_for_value(request) ? !read->view.is_taken : !views_take(&read->view, request))
        open.flags |= SCAN_SHORT;
    if (open.at)
        scan->parts.begin_by_ms = is_for_value(request)
                                      ? UINT64_MAX
                                      : loop_now_ms(request->front->loop) + PAST_BEGIN_MS_MAX;
    if (request->method == METHOD_HEAD && !is_for_value(request)) {
        open.flags |= SCAN_KEYS_ONLY;
        open.keys_max = 1;
    }
    open.with_lineage = open.shows_compacted = read->range->has_leases || open.lease;
    scan->events = read->events;
    scan->flags = open.flags;
    scan->is_usage = open.usage.depth;
    scan->progress_due_ms = loop_now_ms(request->front->loop) + PROGRESS_MS;
    scan->parts.kind = open.with_lineage ? &lineage_kind : &scan_kind;
    scan->parts.open_class = rpc_class_of_scan(&open);
    scan->parts.is_single = open.flags & SCAN_SHORT;
    parts_open(&scan->parts, request, PROTO_SCAN_OPEN, scan_open_message(&open),
               wait_ms + HTTPD_CALL_SLACK_MS);
}

/* ---- requests ---- */

static void on_timeout(struct request *request)
{
    struct problem problem;
    if (request->list != &httpd_of(request->front)->scans->future) {
        answer_status(request, request->slot ? PROTO_STATUS_TIMEOUT : PROTO_STATUS_BUSY, NULL);
        return;
    }
    problem_set(&problem, HTTP_SERVICE_UNAVAILABLE,
                "this node has not reached revision %llu yet; try again",
                (unsigned long long)read_of(request)->at);
    request_answer_problem(request, &problem);
}

/* Confirming the read has set a timeout. Searching the history takes longer. */
void scans_add(struct request *request, uint64_t index_min)
{
    struct kv_read *read = read_of(request);
    struct scan_open *open = &read->range->open;
    if (open->usage.is_growth && read->at && read->at < index_min)
        read->at = index_min; /* it also reads the current state */
    open->index_min = read->at && !open->usage.is_growth ? 0 : index_min;
    add(request);
    if (read->at || read->at_ms)
        request_set_timeout(request, HTTPD_PAST_READ_MS_MAX, on_timeout);
    else if (read->is_stale)
        request_set_timeout(request, HTTPD_STALE_READ_MS_MAX, on_timeout);
}

/* ---- life ---- */

struct scans *scans_new(struct front *front)
{
    struct scans *scans = memory_new_zeroed(1, sizeof(*scans));
    scans->front = front;
    TAILQ_INIT(&scans->future);
    return scans;
}

void scans_free(struct scans *scans)
{
    watcher_end(&scans->watcher);
    free(scans);
}
