#include "httpd/etcd/rpc/fetch.h"

#include "httpd/backend/daemons/rpc.h"
#include "httpd/backend/reads/parts.h"
#include "httpd/backend/reads/views.h"
#include "httpd/etcd/rpc/call.h"
#include "httpd/etcd/rpc/keys.h"
#include "proto/commands/token.h"
#include "proto/message.h"

#include <assert.h>
#include <stdlib.h>

/* More than the text of one chunk and less than that of two. A filter makes the texts shorter. */
#define READ_AHEAD_BYTES_SOFT (3 * LIMIT_SCAN_CHUNK_BYTES_SOFT / 2)
/* A serializable range waits so long for its revision, which the client may have from a member that is
 * slightly ahead. Then it is a future revision. */
#define FUTURE_MS_MAX 100u

struct fetch_range {
    struct selection selection;
    struct fetch *fetch;
    struct rpc *probe;
    size_t held;     /* in the budget */
    uint64_t passed; /* keys, in this pass */
};

struct fetch {
    struct front *front;
    struct request
        *request; /* NULL: fetch_free was called, but storaged has yet to name the scan */
    struct fetch_options options;
    size_t probes_left;
    bool is_sending; /* on_end was called */
    unsigned status; /* why it has failed */

    struct view_slot view;
    bool is_pinned;
    struct fetch_range *current; /* that the scan reads */
    struct rpc *rpc;
    uint32_t chunk; /* the number of the next one; 0: a pass begins */

    size_t count, count_max;
    struct fetch_range ranges[];
};

static void go_on(void *context);

/* ---- memory ---- */

static void count_memory(struct fetch_range *range)
{
    budget_hold(&range->fetch->request->claim, &range->held,
                selection_held_bytes(&range->selection));
}

static void forget(struct fetch_range *range)
{
    selection_reset(&range->selection);
    count_memory(range);
}

/* Whether the chunk that has just arrived may stay. That of a single range is sent first, whereas
 * those of several ranges are held while others are read (budget.h). */
static bool may_keep(const struct fetch_range *range)
{
    const struct request *request = range->fetch->request;
    size_t bytes = selection_held_bytes(&range->selection);
    size_t more = bytes > range->held ? bytes - range->held : 0;
    if (!more || budget_has_spare(&request->claim, more))
        return true;
    return (range->fetch->count == 1 ||
            request->claim.bytes + more <= HTTPD_RESPONSE_SMALL_BYTES) &&
           budget_admits(&request->claim, more);
}

static bool may_keep_more(const struct fetch_range *range)
{
    const struct fetch *fetch = range->fetch;
    size_t bytes_soft = selection_is_sorted(&range->selection) ? ETCD_SORT_WINDOW_BYTES
                                                               : fetch->options.kept_bytes_soft;
    return selection_is_full(&range->selection) || range->held <= HTTPD_RESPONSE_SMALL_BYTES ||
           (range->held < bytes_soft && budget_has_spare(&fetch->request->claim, 0));
}

/* Decides after each chunk whether the range goes on in memory. One that is not for a response must. */
static void keep_or_measure(struct fetch_range *range)
{
    struct selection *selection = &range->selection;
    if (!selection->field) {
        count_memory(range);
        return;
    }
    bool fits = may_keep(range);
    if (!fits)
        selection_reset(selection);
    count_memory(range);
    if (!fits || (selection->state == SELECTION_KEEPING && !may_keep_more(range)))
        selection_measure_rest(selection);
    count_memory(range);
}

/* ---- the end ---- */

static bool needs_view(const struct fetch *fetch)
{
    for (size_t i = fetch->count; i > 0; i--)
        if (fetch->ranges[i - 1].selection.state != SELECTION_DONE)
            return !fetch->status;
    return false;
}

/* Tells the owner that the sizes are known, that there is text, or that the fetch has failed. */
static void report(struct fetch *fetch, unsigned status)
{
    fetch->status = status;
    if (!needs_view(fetch))
        views_close(fetch->front, &fetch->view);
    if (fetch->is_sending) {
        stream_wake(fetch->request->answer.stream);
        return;
    }
    fetch->is_sending = true;
    fetch->options.on_end(fetch->options.context, status);
}

static void release(struct fetch *fetch)
{
    if (fetch->rpc)
        rpc_cancel(fetch->rpc);
    views_close(fetch->front, &fetch->view);
    free(fetch);
}

void fetch_free(struct fetch *fetch)
{
    if (!fetch)
        return;
    for (size_t i = 0; i < fetch->count; i++) {
        if (fetch->ranges[i].probe)
            rpc_cancel(fetch->ranges[i].probe);
        forget(&fetch->ranges[i]);
    }
    views_leave(&fetch->view);
    fetch->request = NULL;
    if (!fetch->rpc || fetch->view.scan)
        release(fetch);
}

/* ---- chunks ---- */

struct chunk {
    struct scan_chunk_head head;
    struct message_list records;
};

static unsigned decode(unsigned status, struct wire_reader *body, struct chunk *ret_chunk)
{
    if (status)
        return status;
    return scan_chunk_decode(body, &ret_chunk->head, &ret_chunk->records) ? PROTO_STATUS_UNAVAILABLE
                                                                          : ret_chunk->head.status;
}

/* The rights for a range are checked beforehand, but a lease can have any keys. */
static bool may_read(struct request *request, struct message_list records)
{
    struct scan_record record;
    while (scan_chunk_next(&records, &record))
        if (keys_check_access(request, TOKEN_READ, (struct bytes){record.key, record.key_bytes},
                              (struct bytes){0}))
            return false;
    return true;
}

static unsigned take(struct fetch_range *range, struct chunk *chunk)
{
    bool was_keeping = range->selection.state == SELECTION_KEEPING;
    busy_request_pass(&range->fetch->request->busy, chunk->head.keys, &range->passed);
    if (range->selection.lease && !may_read(range->fetch->request, chunk->records))
        return PROTO_STATUS_FORBIDDEN;
    if (!selection_take(&range->selection, &chunk->head, &chunk->records))
        return PROTO_STATUS_UNKNOWN;
    if (was_keeping)
        keep_or_measure(range);
    return PROTO_STATUS_OK;
}

static void ask_pass(struct fetch_range *range, uint8_t flags, struct rpc_options options)
{
    const struct fetch *fetch = range->fetch;
    uint8_t end[LIMIT_KEY_BYTES_CAP + 1];
    struct scan_open open = selection_begin_pass(&range->selection, end);
    range->passed = 0;
    open.flags |= flags;
    open.scan = fetch->view.scan;
    open.index_min = fetch->options.index_min;
    open.wait_ms = open.at > open.index_min && range->selection.range.serializable
                       ? FUTURE_MS_MAX
                       : (uint32_t)request_time_left_ms(fetch->request, fetch->front->read_ms_max);
    open.with_lineage = true;
    open.pins = fetch->is_pinned;
    options.type = PROTO_SCAN_OPEN;
    options.class = rpc_class_of_scan(&open);
    options.body = scan_open_message(&open);
    options.ms_max = open.wait_ms + HTTPD_SCAN_CHUNK_MS_MAX;
    rpc_call(fetch->front, &options);
}

static void ask_chunk(struct fetch *fetch);
static void reserve_and_ask(struct fetch *fetch);

/* While memory is spare, storaged stays one chunk ahead of the client. */
static bool may_read_ahead(const struct fetch *fetch)
{
    const struct selection *selection = &fetch->current->selection;
    size_t bytes = selection_step_bytes(selection);
    return fetch->is_sending && fetch->chunk &&
           selection_held_bytes(selection) < READ_AHEAD_BYTES_SOFT &&
           budget_has_spare(&fetch->request->claim, bytes);
}

/* The scan goes on until there is something to send, or its range needs another pass. */
static void use_chunk(struct fetch *fetch, struct chunk *chunk)
{
    struct fetch_range *range = fetch->current;
    enum selection_state state = range->selection.state;
    unsigned status = take(range, chunk);
    fetch->chunk = chunk->head.scan && state == range->selection.state ? fetch->chunk + 1 : 0;
    if (!status && fetch->chunk && !(fetch->is_sending && selection_has_text(&range->selection))) {
        ask_chunk(fetch);
        return;
    }
    if (state != SELECTION_KEEPING)
        budget_release(&fetch->request->claim);
    count_memory(range);
    if (!status && may_read_ahead(fetch))
        reserve_and_ask(fetch);
    if (status || fetch->is_sending)
        report(fetch, status);
    else
        go_on(fetch);
}

/* Nothing is sent before the sizes are known, so only this tells that a client of HTTP/1.1 has left. */
static bool has_client_left(const struct fetch *fetch)
{
    uint64_t since_ms = fetch->request->started_us / 1000;
    return !fetch->is_sending &&
           loop_now_ms(fetch->front->loop) >= since_ms + PARTS_SILENT_MS_MAX &&
           request_is_disconnected(fetch->request);
}

static void on_chunk(void *context, unsigned status, struct wire_reader *body)
{
    struct fetch *fetch = context;
    struct chunk chunk = {0};
    status = decode(status, body, &chunk);
    bool has_expired = body && fetch->view.scan &&
                       (status == PROTO_STATUS_TIMEOUT || status == PROTO_STATUS_NOT_FOUND);
    if (body && (chunk.head.scan || !fetch->is_pinned))
        views_set_scan(fetch->front, &fetch->view, chunk.head.scan);
    if (!fetch->request) {
        release(fetch);
    } else if (has_expired) {
        request_overrun(fetch->request, OVERRUN_VIEW_AGE);
        report(fetch, PROTO_STATUS_UNKNOWN);
    } else if (status) {
        report(fetch, !body && status == PROTO_STATUS_TIMEOUT ? PROTO_STATUS_UNKNOWN : status);
    } else if (chunk.head.scan && has_client_left(fetch)) {
        report(fetch, PROTO_STATUS_UNKNOWN);
    } else {
        use_chunk(fetch, &chunk);
    }
}

/* A scan ends with its storaged. */
static void ask_chunk(struct fetch *fetch)
{
    struct rpc_options options = {.on_end = on_chunk, .context = fetch, .slot = &fetch->rpc};
    assert(!fetch->rpc && !fetch->probes_left); /* the reply is for `current` */
    if (fetch->view.scan && !views_has_scan(fetch->front, &fetch->view)) {
        report(fetch, PROTO_STATUS_UNAVAILABLE);
    } else if (fetch->chunk) {
        options.type = PROTO_SCAN_NEXT;
        options.class = RPC_LINEAGE;
        options.body = scan_next_message(
            &(struct scan_next){fetch->view.scan, fetch->chunk, .with_lineage = true});
        rpc_call(fetch->front, &options);
    } else {
        fetch->is_pinned = fetch->is_pinned || fetch->current->selection.state != SELECTION_KEEPING;
        ask_pass(fetch->current, 0, options);
    }
}

static void on_memory(struct request *request)
{
    ask_chunk(((struct call *)request->data)->fetch);
}

static void reserve_and_ask(struct fetch *fetch)
{
    assert(fetch->current->selection.field); /* only the ranges of a call's response wait */
    if (budget_reserve(&fetch->request->claim, selection_step_bytes(&fetch->current->selection),
                       on_memory))
        ask_chunk(fetch);
}

/* ---- until the sizes are known ---- */

/* Begins the next pass. While the fetch waits for a view, it holds nothing. */
static void go_on(void *context)
{
    struct fetch *fetch = context;
    struct fetch_range *range = fetch->ranges, *end = range + fetch->count;
    while (range < end && range->selection.state >= SELECTION_SENDING)
        range++;
    assert(!fetch->is_sending);
    fetch->current = range;
    if (range == end) {
        report(fetch, PROTO_STATUS_OK);
    } else if (!views_take(&fetch->view, fetch->request)) {
        for (range = fetch->ranges; range < end; range++)
            forget(range);
        views_wait(&fetch->view, fetch->request, go_on, fetch);
    } else if (range->selection.state == SELECTION_MEASURING &&
               selection_is_sorted(&range->selection)) {
        reserve_and_ask(fetch);
    } else {
        ask_chunk(fetch);
    }
}

static void on_probe(void *context, unsigned status, struct wire_reader *body)
{
    struct fetch_range *range = context;
    struct fetch *fetch = range->fetch;
    struct chunk chunk = {0};
    assert(fetch->probes_left);
    status = decode(status, body, &chunk);
    if (!status)
        status = chunk.head.scan ? PROTO_STATUS_UNAVAILABLE : take(range, &chunk);
    if (status && chunk.head.status != PROTO_STATUS_BUSY)
        fetch->status = status;
    if (--fetch->probes_left)
        return;
    if (fetch->status)
        report(fetch, fetch->status);
    else
        go_on(fetch);
}

/* A probe needs no view, so all run at once. It fails with BUSY if its range has several chunks. */
void fetch_begin(struct fetch *fetch, const struct fetch_options *options)
{
    assert(fetch->count && !fetch->options.on_end);
    fetch->options = *options;
    if (!options->kept_bytes_soft)
        fetch->options.kept_bytes_soft = ETCD_RANGE_KEPT_BYTES_SOFT;
    fetch->is_pinned = fetch->ranges[0].selection.entry.index;
    if (fetch->is_pinned || (fetch->count == 1 && views_take(&fetch->view, fetch->request))) {
        go_on(fetch);
        return;
    }
    fetch->probes_left = fetch->count;
    for (struct fetch_range *range = fetch->ranges; range < fetch->ranges + fetch->count; range++)
        ask_pass(range, SCAN_SHORT,
                 (struct rpc_options){.on_end = on_probe, .context = range, .slot = &range->probe});
}

/* ---- sending ---- */

/* While memory is spare, the next chunk is read while this one is sent. */
enum stream_outcome fetch_read(struct fetch *fetch, size_t index, struct buffer *into)
{
    assert(index < fetch->count && fetch->is_sending);
    struct fetch_range *range = &fetch->ranges[index];
    bool has_text = selection_has_text(&range->selection) && !fetch->status;
    if (has_text)
        selection_give_text(&range->selection, into);
    count_memory(range);
    bool has_rest = range->selection.state == SELECTION_SENDING;
    if (has_rest && !fetch->status && !fetch->rpc && !selection_has_text(&range->selection) &&
        (!has_text || budget_has_spare(&fetch->request->claim, into->length))) {
        fetch->current = range;
        reserve_and_ask(fetch);
    }
    return has_text        ? STREAM_TEXT
           : fetch->status ? STREAM_BROKEN
           : has_rest      ? STREAM_WAIT
                           : STREAM_END;
}

/* ---- the ranges ---- */

struct fetch *fetch_new(struct request *request, size_t ranges_max)
{
    struct fetch *fetch =
        memory_new_zeroed(1, sizeof(*fetch) + ranges_max * sizeof(*fetch->ranges));
    fetch->front = request->front;
    fetch->request = request;
    fetch->count_max = ranges_max;
    return fetch;
}

struct selection *fetch_add(struct fetch *fetch, const struct selection *selection)
{
    assert(fetch->count < fetch->count_max && !fetch->options.on_end);
    struct fetch_range *range = &fetch->ranges[fetch->count++];
    range->fetch = fetch;
    range->selection = *selection;
    range->selection.encoding = call_encoding(fetch->request);
    return &range->selection;
}

size_t fetch_count(const struct fetch *fetch)
{
    return fetch->count;
}

struct selection *fetch_selection(struct fetch *fetch, size_t index)
{
    return &fetch->ranges[index].selection;
}
