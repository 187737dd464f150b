#include "storaged/serve/old_changes.h"

#include "common/buffer.h"
#include "proto/message.h"
#include "storaged/history/authors.h"
#include "storaged/history/past.h"
#include "storaged/store/lineage.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/param.h>

/* A step either reads the log, or adds up to 64 changes to the reply (past.h), which large values fill. */
constexpr unsigned STEP_COST = 64 * PAST_SEEK_COST;

/* A request that is being answered. */
struct old_watch {
    TAILQ_ENTRY(old_watch) link;
    struct old_changes *old;
    struct bus_route route;
    struct steps_work work;
    struct log_position next; /* the reply has all changes before it */
    struct lookahead *ahead;
    bool is_unknown;    /* past_find did not find the value of the next change */
    bool has_changes;   /* until then, the call may be that of a new watch */
    bool has_searched;  /* for such a value, in this call */
    unsigned find_cost; /* of past_find, less the changes that were read ahead for it */
    /* The bus lends its buffer for only one step, so a reply that takes longer moves to `unfinished`. */
    struct buffer *reply, unfinished;
    struct watch watch;
    uint8_t keys[];
};

struct old_changes {
    struct loop *loop;
    struct steps *steps;
    struct store *store;
    TAILQ_HEAD(, old_watch) watches;
    struct lookaheads lookaheads;
    unsigned store_number; /* store_replacements, for the requests and the lookaheads */
    struct loop_timer timer;
};

static void expire(void *context);

static void expire_later(struct old_changes *old)
{
    if (old->lookaheads.bytes && !loop_timer_is_set(&old->timer))
        loop_timer_set(old->loop, &old->timer, loop_now_ms(old->loop) + OLD_CHANGES_KEPT_MS, expire,
                       old);
}

static void expire(void *context)
{
    struct old_changes *old = context;
    lookaheads_expire(&old->lookaheads, loop_now_ms(old->loop));
    expire_later(old);
}

static void keep_lookahead(struct old_watch *watch, uint64_t ms)
{
    watch->ahead->keep_until_ms = loop_now_ms(watch->old->loop) + ms;
    expire_later(watch->old);
}

static void watch_free(struct old_watch *watch)
{
    struct old_changes *old = watch->old;
    TAILQ_REMOVE(&old->watches, watch, link);
    steps_remove(old->steps, &watch->work);
    lookahead_release(&watch->ahead);
    buffer_free(&watch->unfinished);
    free(watch);
}

/* ---- the reply ---- */

void watch_reply_add(const struct watch *watch, struct buffer *into, const struct change *change,
                     struct bytes value, const struct tree_record *old, bool is_last)
{
    struct watch_change added = {.index = change->revision,
                                 .ordinal = is_last ? 0 : change->ordinal,
                                 .kind = change->kind,
                                 .time_ms = change->time_ms,
                                 .key = change->key.bytes,
                                 .key_bytes = change->key.length,
                                 .value = value.bytes,
                                 .value_bytes = value.length,
                                 .replaced_revision = old->revision,
                                 .replaced_value = old->value.bytes,
                                 .replaced_value_bytes = old->value.length};
    if (watch->with_lineage)
        lineage_describe(&added, change->old_revision, &change->old_lineage, change->lease);
    else if (watch->with_replaced)
        added.replaced_lineage.lease = change->old_lineage.lease;
    if (change->ordinal & CHANGE_ORDINAL_ERASED)
        added.replaced_revision = added.replaced_value_bytes = 0;
    if (watch->with_authors) {
        added.author = change->author;
        added.author_bytes = change->author_bytes;
    }
    watch_ok_add(into, &added);
}

static int load_lease(struct lineages *lineages, const struct tree_record *record,
                      uint64_t *ret_lease)
{
    struct lineage lineage = {0};
    int code = lineage_read(lineages, record, &lineage);
    *ret_lease = lineage.lease;
    return code;
}

/* Reads the record that the change has written, and its lease. All changes of its entry must have been
 * read. Returns PAST_IS_UNKNOWN if more are needed, because the key was deleted since. */
static int load_new(const struct view *view, struct lineages *lineages,
                    struct lookahead_change *found, struct tree_record *ret_record, unsigned *cost)
{
    struct change later, *change = &found->change;
    if (change->kind != WATCH_PUT)
        return 0;
    if (found->replaced_by.ordinal & CHANGE_ORDINAL_ERASED)
        return -ERANGE; /* its own entry has replaced it */
    if (found->replaced_by.revision)
        return past_load(view, found->replaced_by.revision, found->replaced_by.ordinal, ret_record);
    int code = past_find(view, change->key, change->revision, &later, ret_record, cost);
    if (code)
        return code == PAST_IS_CURRENT ? load_lease(lineages, ret_record, &change->lease) : code;
    change->lease = later.old_lineage.lease;
    return past_load(view, later.revision, later.ordinal, ret_record);
}

/* The place before this change, or after all that were read. */
static struct log_position position_of(const struct lookahead *ahead, unsigned index)
{
    if (index == ahead->count)
        return ahead->end;
    struct change change = lookahead_at(ahead, index).change;
    return (struct log_position){change.revision, change.ordinal - 1};
}

/* Returns 0, PAST_IS_UNKNOWN or an error. */
static int add_to_reply(struct old_watch *watch, const struct view *view, struct lineages *lineages,
                        unsigned index, unsigned *cost)
{
    struct lookahead_change found = lookahead_at(watch->ahead, index);
    const struct change *change = &found.change;
    struct tree_record record = {.revision = 0}, old = {.revision = 0};
    struct bytes author = {0};
    unsigned find_cost = 0;
    int code = load_new(view, lineages, &found, &record, &find_cost);
    watch->find_cost += find_cost;
    *cost += PAST_SEEK_COST + find_cost;
    if (!code && watch->watch.with_replaced)
        code = past_load(view, change->revision, change->ordinal, &old);
    if (!code && watch->watch.with_authors)
        code = authors_load(view, change->author_id, &author);
    if (code)
        return code;
    change_set_author(&found.change, author);
    watch->has_changes = true;
    watch->next = position_of(watch->ahead, index + 1);
    watch_reply_add(&watch->watch, watch->reply, change, record.value, &old,
                    watch->next.revision != change->revision);
    pager_release_value(view_pager(view), old.value.bytes);
    pager_release_value(view_pager(view), record.value.bytes);
    return 0;
}

static void begin_reply(struct old_watch *watch)
{
    watch->reply = bus_reply_begin(&watch->route);
    watch_ok_begin(watch->reply, nullptr);
}

static void finish(struct old_watch *watch, uint16_t status, uint64_t oldest)
{
    struct watch_head head = {.status = status,
                              .oldest = oldest,
                              .applied = store_applied_index(watch->old->store),
                              .next = watch->next.revision,
                              .next_skip = watch->next.ordinal};
    watch_ok_finish(watch->reply, &head);
    bus_reply(&watch->route, PROTO_WATCH_OK, watch->reply);
    watch_free(watch);
}

/* The changes that the client asked for are not available, or damaged. Newer ones may be in
 * memory. */
static void answer_gap(struct old_watch *watch, uint64_t oldest)
{
    uint64_t in_memory = history_oldest(store_history(watch->old->store));
    begin_reply(watch);
    finish(watch, PROTO_STATUS_GAP,
           watch->watch.with_replaced || oldest < in_memory ? oldest : in_memory);
}

/* The clients ask again for the same changes, whose revisions may have another meaning now. */
static bool end_all_if_replaced(struct old_changes *old)
{
    if (old->store_number == store_replacements(old->store))
        return false;
    old->store_number = store_replacements(old->store);
    for (struct old_watch *watch = TAILQ_FIRST(&old->watches), *next; watch; watch = next) {
        next = TAILQ_NEXT(watch, link);
        begin_reply(watch);
        watch->next = (struct log_position){watch->watch.from, watch->watch.skip};
        finish(watch, PROTO_STATUS_OK, history_oldest(store_history(old->store)));
    }
    lookaheads_expire(&old->lookaheads, UINT64_MAX);
    return true;
}

/* ---- steps ---- */

static bool is_at_end(const struct old_watch *watch, const struct view *view)
{
    return watch->ahead->read.revision > view_state(view)->applied_index;
}

static bool is_full(const struct old_watch *watch)
{
    return watch->reply->length >= watch->watch.bytes_soft;
}

/* Whether the change at `index` needs more of the log: to know if it is the last one of its entry, or
 * for its value. Reading ahead finds the values of keys that change often faster than past_find, so
 * both get the same time. */
static bool must_read(const struct old_watch *watch, unsigned index)
{
    const struct lookahead *ahead = watch->ahead;
    if (index == ahead->count)
        return true;
    struct lookahead_change next = lookahead_at(ahead, index);
    bool is_in_entry = next.change.revision == ahead->read.revision;
    if (is_in_entry && index + 1 == ahead->count && !ahead->is_full)
        return true;
    return next.change.kind == WATCH_PUT && !next.replaced_by.revision &&
           (is_in_entry || watch->is_unknown || watch->find_cost >= LOOKAHEAD_READ_CHANGES);
}

static int read_ahead(struct old_watch *watch, const struct view *view)
{
    watch->find_cost -= MIN(watch->find_cost, LOOKAHEAD_READ_CHANGES);
    watch->has_searched = watch->has_searched || watch->is_unknown;
    if (watch->is_unknown)
        keep_lookahead(watch, OLD_CHANGES_SEARCH_KEPT_MS);
    int code = lookahead_read(watch->ahead, view);
    return code ? code : -EAGAIN;
}

/* Returns 0 if the reply is complete, -EAGAIN if there is more to do, or an error. */
static int work(struct old_watch *watch, const struct view *view)
{
    struct lineages lineages = lineages_of_view(view);
    for (unsigned cost = 0; cost < STEP_COST;) {
        lookahead_hold(&watch->old->lookaheads, &watch->ahead, &watch->watch, watch->next);
        unsigned index = lookahead_find(watch->ahead, watch->next);
        watch->next = position_of(watch->ahead, index);
        if (!is_at_end(watch, view) && must_read(watch, index))
            return cost ? -EAGAIN : read_ahead(watch, view);
        if (index == watch->ahead->count)
            return 0;
        int code = add_to_reply(watch, view, &lineages, index, &cost);
        watch->is_unknown = code == PAST_IS_UNKNOWN;
        if (code < 0 || (watch->is_unknown && is_at_end(watch, view)))
            return code < 0 ? code : -EBADMSG;
        if (!code && is_full(watch))
            return 0;
    }
    return -EAGAIN;
}

/* The first revision from which the client can continue. One of etcd gets no replaced records at the compacted
 * revision. */
static uint64_t first_available(const struct old_watch *watch, const struct view *view)
{
    uint64_t oldest = change_log_oldest(view);
    struct log_position begin = {watch->watch.from, watch->watch.skip};
    if (watch->watch.with_lineage && begin.revision + 1 == oldest &&
        change_log_begins_compacted(view,
                                    watch->next.revision == begin.revision ? watch->next : begin))
        return watch->watch.from;
    uint64_t restored = watch->work.count > 1 || watch->watch.from < oldest
                            ? 0
                            : change_log_after_skipped(view, watch->watch.from);
    return restored ? restored : oldest;
}

/* A part of a revision would hold back the other watches of an etcd stream until the search for the rest
 * ends. The front end itself drops such a part of any revision but the first. */
static void avoid_part_of_revision(struct old_watch *watch)
{
    struct log_position asked = {watch->watch.from, watch->watch.skip};
    if (!watch->is_unknown || !watch->has_searched || watch->next.revision != asked.revision ||
        log_position_is_before(asked, watch->ahead->begin))
        return;
    begin_reply(watch);
    watch->next = asked;
}

/* A position in the log is also valid in a newer view, so each step reads the current one. */
static bool step(void *context)
{
    struct old_watch *watch = context;
    struct store *store = watch->old->store;
    if (end_all_if_replaced(watch->old))
        return false;
    struct pager_task task = pager_begin_task(store_pager(store));
    struct view *view = store_borrow_view(store);
    uint64_t oldest = first_available(watch, view);
    watch->old->lookaheads.oldest = change_log_oldest(view);
    if (!watch->unfinished.length)
        begin_reply(watch);
    int code = pager_end_task(task, watch->watch.from < oldest ? -ERANGE : work(watch, view));
    view_close(view);
    if (code == -EAGAIN && !steps_is_due(&watch->work, !watch->has_changes)) {
        if (watch->has_changes && !watch->unfinished.length) {
            buffer_append(&watch->unfinished, watch->reply->bytes, watch->reply->length);
            watch->reply = &watch->unfinished;
        }
        return true;
    }
    if (code == -EAGAIN || (!code && (watch->ahead->keep_until_ms || is_full(watch))))
        keep_lookahead(watch, code ? OLD_CHANGES_SEARCH_KEPT_MS : OLD_CHANGES_KEPT_MS);
    if (code == -EAGAIN)
        avoid_part_of_revision(watch);
    if (code == -EBADMSG)
        store_log_damage(store);
    if (code && code != -EAGAIN)
        answer_gap(watch, code == -EBADMSG ? store_applied_index(store) + 1
                                           : MAX(oldest, watch->watch.from + 1));
    else
        finish(watch, PROTO_STATUS_OK, oldest);
    return false;
}

static void scout_values(const struct old_watch *watch, const struct view *view, unsigned index)
{
    struct lineages lineages = lineages_of_view(view);
    size_t bytes = watch->unfinished.length;
    for (unsigned cost = 0; cost < STEP_COST && index < watch->ahead->count;
         cost += PAST_SEEK_COST) {
        struct lookahead_change found = lookahead_at(watch->ahead, index++);
        struct tree_record record = {.revision = 0}, old = {.revision = 0};
        if (load_new(view, &lineages, &found, &record, &cost) == PAST_IS_UNKNOWN)
            return;
        if (watch->watch.with_replaced)
            (void)past_load(view, found.change.revision, found.change.ordinal, &old);
        bytes += record.value.length + old.value.length;
        if (bytes >= watch->watch.bytes_soft)
            return;
    }
}

static void scout_step(void *context)
{
    struct old_watch *watch = context;
    struct old_changes *old = watch->old;
    if (old->store_number != store_replacements(old->store))
        return;
    struct view *view = store_borrow_view(old->store);
    (void)first_available(watch, view);
    lookahead_hold(&old->lookaheads, &watch->ahead, &watch->watch, watch->next);
    struct log_position read = watch->ahead->read;
    unsigned index = lookahead_find(watch->ahead, watch->next);
    if (!is_at_end(watch, view) && must_read(watch, index))
        (void)change_log_scout(view, &read, LOOKAHEAD_READ_CHANGES, (struct bytes){0});
    else
        scout_values(watch, view, index);
    view_close(view);
}

void old_changes_answer(struct old_changes *old, const struct bus_route *route,
                        const struct watch *watch)
{
    (void)end_all_if_replaced(old);
    struct old_watch *added =
        memory_new_zeroed(1, sizeof(*added) + watch->key_bytes + watch->end_bytes);
    added->old = old;
    added->route = *route;
    added->watch = watch_copy(watch, added->keys);
    added->next = (struct log_position){watch->from, watch->skip};
    TAILQ_INSERT_TAIL(&old->watches, added, link);
    steps_begin(old->steps, &added->work, step, scout_step, added);
}

void old_changes_on_gone(struct old_changes *old, uint64_t link)
{
    for (struct old_watch *watch = TAILQ_FIRST(&old->watches), *next; watch; watch = next) {
        next = TAILQ_NEXT(watch, link);
        if (watch->route.link == link)
            watch_free(watch);
    }
}

/* ---- creating and freeing ---- */

struct old_changes *old_changes_new(struct loop *loop, struct steps *steps, struct store *store)
{
    struct old_changes *old = memory_new_zeroed(1, sizeof(*old));
    old->loop = loop;
    old->steps = steps;
    old->store = store;
    old->store_number = store_replacements(store);
    TAILQ_INIT(&old->watches);
    lookaheads_init(&old->lookaheads);
    return old;
}

struct lookaheads *old_changes_lookaheads(struct old_changes *old)
{
    return &old->lookaheads;
}

void old_changes_free(struct old_changes *old)
{
    while (!TAILQ_EMPTY(&old->watches))
        watch_free(TAILQ_FIRST(&old->watches));
    loop_timer_cancel(old->loop, &old->timer);
    lookaheads_expire(&old->lookaheads, UINT64_MAX);
    free(old);
}
