#include "storaged/serve/watches.h"

#include "common/buffer.h"
#include "proto/message.h"
#include "proto/reads/watch.h"
#include "storaged/history/past.h"
#include "storaged/history/recent.h"
#include "storaged/store/lineage.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

/* Changes to read for one reply, so that the event loop is not blocked for long. */
#define STEP_CHANGES 8192u
#define SCOUTED_VALUES 128u /* a reply has no more large ones */

struct watches {
    struct wait_queue *wait_queue;
    struct store *store;
    struct old_changes *old;
};

struct watches *watches_new(struct wait_queue *wait_queue, struct old_changes *old,
                            struct store *store)
{
    struct watches *watches = memory_new_zeroed(1, sizeof(*watches));
    watches->wait_queue = wait_queue;
    watches->store = store;
    watches->old = old;
    return watches;
}

void watches_free(struct watches *watches)
{
    free(watches);
}

static bool passes(const struct watch *watch, const struct change *change)
{
    return watch_accepts(watch, change->key.bytes, change->key.length);
}

/* Whether the filter also accepts a later change of the same entry. */
static bool has_more(const struct history *history, const struct watch *watch, uint64_t position)
{
    uint64_t index = history_at(history, position)->change.revision;
    const struct history_change *later;
    while ((later = history_at(history, ++position)) && later->change.revision == index)
        if (passes(watch, &later->change))
            return true;
    return false;
}

/* Adds the changes from entry watch->from on, which is in the history. `view` has the replaced
 * records; NULL: they were not requested. Returns 0 or why one of them cannot be read. */
static int add_changes(struct watches *watches, const struct watch *watch, const struct view *view,
                       struct watch_head *head, struct buffer *reply)
{
    const struct history *history = store_history(watches->store);
    uint64_t position = history_find(history, watch->from, watch->skip);
    const struct history_change *next;
    size_t empty_bytes = reply->length;
    uint64_t logged_from = view ? change_log_oldest(view) : 0;
    int code = 0;
    for (unsigned i = 0; !code && (next = history_at(history, position)); i++, position++) {
        const struct change *change = &next->change;
        struct tree_record old = {.revision = 0};
        bool is_full = reply->length > empty_bytes && /* one change fits any limit */
                       reply->length >= watch->bytes_soft;
        if (i == STEP_CHANGES || is_full) {
            head->next = change->revision;
            head->next_skip = change->ordinal - 1;
            break;
        }
        if (!passes(watch, change))
            continue;
        if (view && change->old_revision)
            code = change->revision < logged_from
                       ? -ERANGE
                       : past_load(view, change->revision, change->ordinal, &old);
        if (!code)
            watch_reply_add(watch, reply, change, next->value, &old,
                            !has_more(history, watch, position));
        if (view)
            pager_release_value(view_pager(view), old.value.bytes);
    }
    return code;
}

/* Adds the changes, or returns false if they are not in memory, or the replaced records are not in
 * the change log. */
static bool add_from_memory(struct watches *watches, const struct watch *watch,
                            struct watch_head *head, struct buffer *reply)
{
    if (watch->from < head->oldest)
        return false;
    if (!watch->with_replaced)
        return !add_changes(watches, watch, NULL, head, reply);
    struct view *view = store_borrow_view(watches->store);
    bool is_possible = !add_changes(watches, watch, view, head, reply);
    view_close(view);
    return is_possible;
}

static void watches_answer(void *context, struct bus_request *request, bool in_time)
{
    struct watches *watches = context;
    struct watch watch;
    (void)in_time;
    if (watch_decode(&request->body, &watch))
        return;
    uint64_t compacted = watch.hides_compacted ? lineage_oldest(watches->store) : 0;
    uint64_t applied = store_applied_index(watches->store);
    bool has_changes = watch.from && watch.from <= applied && watch.filter != WATCH_NOTHING;
    struct watch_head head = {.status = PROTO_STATUS_OK,
                              .oldest = history_oldest(store_history(watches->store)),
                              .applied = applied,
                              .next = watch.from > applied + 1 ? watch.from : applied + 1};
    if (has_changes && watch.from < compacted)
        head.status = PROTO_STATUS_GAP;
    if (head.status || (watch.hides_compacted && watch.filter == WATCH_NOTHING))
        head.oldest = compacted;
    struct buffer *reply = bus_reply_begin(&request->route);
    watch_ok_begin(reply, NULL);
    if (has_changes && !head.status && !add_from_memory(watches, &watch, &head, reply)) {
        old_changes_answer(watches->old, &request->route, &watch);
    } else {
        watch_ok_finish(reply, &head);
        bus_reply(&request->route, PROTO_WATCH_OK, reply);
    }
}

/* The replaced values of the changes in memory. They are in the history, and may be much older. */
static void scout_replaced(void *context, struct bus_request request)
{
    struct watches *watches = context;
    const struct history *history = store_history(watches->store);
    const struct history_change *next;
    struct watch watch;
    if (watch_decode(&request.body, &watch) || watch.from < history_oldest(history) ||
        watch.from > store_applied_index(watches->store))
        return;
    struct view *view = store_borrow_view(watches->store);
    uint64_t position = history_find(history, watch.from, watch.skip);
    (void)change_log_oldest(view);
    for (size_t i = 0, keys = 0, bytes = 0;
         i < STEP_CHANGES && keys < SCOUTED_VALUES && bytes <= watch.bytes_soft &&
         (next = history_at(history, position + i));
         i++) {
        struct tree_record old = {.revision = 0};
        if (!next->change.old_revision || !passes(&watch, &next->change))
            continue;
        (void)past_load(view, next->change.revision, next->change.ordinal, &old);
        bytes += next->value.length + old.value.length;
        keys++;
    }
    view_close(view);
}

int watches_on_request(struct watches *watches, struct bus_request *request)
{
    struct wait_options options = {.fn = watches_answer, .context = watches};
    struct bus_request unread = *request;
    struct watch watch;
    if (watch_decode(&request->body, &watch))
        return -EPROTO;
    options.index_min = watch.wait_ms ? watch.from : 0;
    options.wait_ms = watch.wait_ms;
    options.scout = watch.with_replaced ? scout_replaced : NULL;
    wait_queue_add(watches->wait_queue, unread, &options);
    return 0;
}
