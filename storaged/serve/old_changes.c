#include "storaged/serve/old_changes.h"

#include "common/buffer.h"
#include "common/clock.h"
#include "common/limits.h"
#include "proto/message.h"
#include "storaged/history/key_list.h"
#include "storaged/history/past.h"
#include "storaged/store/lineage.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

/* Changes that one step reads at most. Adding a change to the reply takes as long as reading
 * ADD_CHANGES. */
#define STEP_CHANGES 512u
#define ADD_CHANGES 16u
/* After this time, the reply contains the changes that were found so far, and the client continues
 * after them. So it gets an answer in time even if few of many changes pass its filter. */
#define COLLECT_MS_MAX 1000u

struct position {
    uint64_t revision;
    uint32_t ordinal; /* 0: before the first change of the revision */
};

struct watched_key {
    struct key_entry entry;
    unsigned newest; /* index of its newest change that was collected */
    uint8_t bytes[];
};

struct old_change {
    struct change change;        /* without the replaced value */
    struct position replaced_by; /* the change whose replaced record has the value */
};

/* A request that is being answered. */
struct old_watch {
    TAILQ_ENTRY(old_watch) link;
    struct old_changes *old;
    struct watch_reply reply_to;
    struct steps_work work;
    unsigned store_number; /* store_replacements when the request arrived */
    bool has_begun;
    struct watch watch;
    uint8_t key[LIMIT_KEY_BYTES_CAP], end[LIMIT_KEY_BYTES_CAP + 1];
    struct position read; /* the last change that was read */
    bool is_at_end;       /* there was none after it, in this step */
    bool is_complete;     /* no more changes are collected */
    uint64_t collect_until_ms;
    struct position next; /* the first change that was not collected */
    struct key_list keys;
    struct old_change *changes;
    unsigned count, capacity, sent;
    bool is_unknown; /* past_find did not find the value of the next change to be sent */
    size_t bytes;    /* that the changes need at least in the reply */
    struct buffer reply;
};

struct old_changes {
    struct steps *steps;
    struct store *store;
    TAILQ_HEAD(, old_watch) watches;
};

static void watch_free(struct old_watch *watch)
{
    TAILQ_REMOVE(&watch->old->watches, watch, link);
    steps_remove(watch->old->steps, &watch->work);
    key_list_free(&watch->keys);
    free(watch->changes);
    buffer_free(&watch->reply);
    free(watch);
}

/* ---- collecting changes ---- */

static struct watched_key *add_key(struct old_watch *watch, struct bytes key)
{
    struct watched_key *added = memory_new(sizeof(*added) + key.length);
    added->entry.key = (struct bytes){added->bytes, key.length};
    memcpy(added->bytes, key.bytes, key.length);
    key_list_insert(&watch->keys, &added->entry);
    return added;
}

static void collect(struct old_watch *watch, const struct change *change, struct watched_key *key)
{
    if (watch->count == watch->capacity) {
        watch->capacity = watch->capacity ? 2 * watch->capacity : 16;
        watch->changes = memory_resize(watch->changes, watch->capacity * sizeof(*watch->changes));
    }
    key->newest = watch->count;
    struct old_change *added = &watch->changes[watch->count++];
    *added = (struct old_change){.change = *change};
    added->change.key = key->entry.key;
    watch->bytes += WATCH_CHANGE_BYTES + change->key.length;
}

/* The changes from this one on belong to the next reply. */
static void end_collection(struct old_watch *watch, uint64_t revision, uint32_t ordinal)
{
    watch->is_complete = true;
    watch->next = (struct position){revision, ordinal - 1};
}

/* The change contains the value of the one before it, and may itself be collected. */
static void take_change(struct old_watch *watch, const struct change *change)
{
    struct watched_key *key = (struct watched_key *)key_list_find(&watch->keys, change->key);
    struct old_change *before = key ? &watch->changes[key->newest] : NULL;
    if (before && !before->replaced_by.revision) {
        before->replaced_by = (struct position){change->revision, change->ordinal};
        before->change.lease = change->old_lineage.lease;
    }
    if (watch->is_complete || !watch_accepts(&watch->watch, change->key.bytes, change->key.length))
        return;
    if (watch->count && watch->bytes >= watch->watch.bytes_soft)
        end_collection(watch, change->revision, change->ordinal);
    else
        collect(watch, change, key ? key : add_key(watch, change->key));
}

/* Returns CURSOR_END after the last change. */
static int read_change(struct old_watch *watch, struct change_cursor *cursor)
{
    struct change change;
    int code = change_cursor_next(cursor, &change);
    watch->is_at_end = code == CURSOR_END;
    if (!code) {
        watch->read = (struct position){change.revision, change.ordinal};
        take_change(watch, &change);
    }
    if (code == CURSOR_END && !watch->is_complete)
        end_collection(watch, store_applied_index(watch->old->store) + 1, 1);
    return code;
}

/* ---- the reply ---- */

void watch_reply_add(const struct watch_reply *reply, struct buffer *into,
                     const struct change *change, struct bytes value, const struct tree_record *old,
                     bool is_last)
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
    if (reply->type == PROTO_EVENTS_OK)
        lineage_describe(&added, change->old_revision, &change->old_lineage, change->lease);
    format_add(into, reply->format, &added);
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
static int load_new(const struct view *view, struct lineages *lineages, const struct position *by,
                    struct change *change, struct tree_record *ret_record)
{
    struct change later;
    if (change->kind != WATCH_PUT)
        return 0;
    if (by->revision)
        return past_load(view, by->revision, by->ordinal, ret_record);
    int code = past_find(view, change->key, change->revision, &later, ret_record);
    if (code)
        return code == PAST_IS_CURRENT ? load_lease(lineages, ret_record, &change->lease) : code;
    change->lease = later.old_lineage.lease;
    return past_load(view, later.revision, later.ordinal, ret_record);
}

/* Whether the next change that the client gets belongs to another entry. */
static bool is_last_of_entry(const struct old_watch *watch, unsigned i)
{
    uint64_t next =
        i + 1 < watch->count ? watch->changes[i + 1].change.revision : watch->next.revision;
    return next != watch->changes[i].change.revision;
}

/* Adds the next change to the reply. Returns 0, PAST_IS_UNKNOWN or an error. */
static int add_to_reply(struct old_watch *watch, const struct view *view, struct lineages *lineages)
{
    struct old_change *added = &watch->changes[watch->sent];
    struct change *change = &added->change;
    struct tree_record record = {.revision = 0}, old = {.revision = 0};
    int code = load_new(view, lineages, &added->replaced_by, change, &record);
    if (!code && watch->watch.with_replaced)
        code = past_load(view, change->revision, change->ordinal, &old);
    if (code)
        return code;
    watch_reply_add(&watch->reply_to, &watch->reply, change, record.value, &old,
                    is_last_of_entry(watch, watch->sent));
    watch->sent++;
    if (watch->reply.length >= watch->watch.bytes_soft && watch->sent < watch->count) {
        const struct change *next = &watch->changes[watch->sent].change;
        end_collection(watch, next->revision, next->ordinal);
        watch->count = watch->sent;
    }
    return 0;
}

static void finish(struct old_watch *watch, uint16_t status, uint64_t oldest)
{
    struct watch_head head = {.status = status,
                              .oldest = oldest,
                              .applied = store_applied_index(watch->old->store),
                              .next = watch->next.revision,
                              .next_skip = watch->next.ordinal};
    format_finish(&watch->reply, watch->reply_to.format, &head);
    bus_reply(&watch->reply_to.route, watch->reply_to.type, &watch->reply);
}

/* ---- steps ---- */

/* The value of the next change for the reply may be in a later change that was not read yet: in one of the
 * same entry, or in any, if past_find has not found it. */
static bool must_search(const struct old_watch *watch)
{
    const struct old_change *next = &watch->changes[watch->sent];
    return next->change.kind == WATCH_PUT &&
           (watch->is_unknown || next->change.revision == watch->read.revision) &&
           !next->replaced_by.revision && !watch->is_at_end;
}

/* The size of a value is known only when it is added to the reply. So changes are collected while they
 * are likely to fit, judging by those that were added. is_last_of_entry needs one more. */
static bool must_collect(const struct old_watch *watch)
{
    size_t ahead = watch->count - watch->sent, bytes = watch->reply.length;
    return !watch->is_complete &&
           (ahead < 2 ||
            (watch->sent && bytes + ahead * (bytes / watch->sent) < watch->watch.bytes_soft));
}

/* Returns 0 if the reply is complete, -EAGAIN if there is more to do, or an error. */
static int work(struct old_watch *watch, const struct view *view)
{
    struct lineages lineages = lineages_of_view(view);
    struct change_cursor cursor;
    int code = change_cursor_seek(&cursor, view, watch->read.revision, watch->read.ordinal);
    watch->is_at_end = false; /* there may be new changes since the last step */
    for (unsigned i = 0; code >= 0 && i < STEP_CHANGES; i++) {
        if (watch->is_complete && watch->sent == watch->count)
            return 0;
        if (must_collect(watch) || must_search(watch)) {
            code = read_change(watch, &cursor);
            continue;
        }
        code = add_to_reply(watch, view, &lineages);
        watch->is_unknown = code == PAST_IS_UNKNOWN;
        if (watch->is_unknown && watch->is_at_end)
            code = -EBADMSG;
        i += ADD_CHANGES;
    }
    return code < 0 ? code : -EAGAIN;
}

/* The store was replaced. The client asks again for the same changes. */
static void answer_nothing(struct old_watch *watch)
{
    format_begin(&watch->reply, watch->reply_to.format, NULL);
    watch->next = (struct position){watch->watch.from, watch->watch.skip};
    finish(watch, PROTO_STATUS_OK, history_oldest(store_history(watch->old->store)));
}

/* The changes that the client asked for are not available, or damaged. Newer ones may be in
 * memory. */
static void answer_gap(struct old_watch *watch, uint64_t oldest)
{
    uint64_t in_memory = history_oldest(store_history(watch->old->store));
    format_begin(&watch->reply, watch->reply_to.format, NULL);
    finish(watch, PROTO_STATUS_GAP,
           watch->watch.with_replaced || oldest < in_memory ? oldest : in_memory);
}

/* The first revision from which the client can continue. */
static uint64_t first_available(const struct old_watch *watch, const struct view *view)
{
    uint64_t oldest = change_log_oldest(view);
    uint64_t restored = watch->has_begun || watch->watch.from < oldest
                            ? 0
                            : change_log_after_skipped(view, watch->watch.from);
    return restored ? restored : oldest;
}

/* A position in the log is also valid in a newer view, so each step reads the current one. */
static bool step(void *context)
{
    struct old_watch *watch = context;
    struct store *store = watch->old->store;
    if (watch->store_number != store_replacements(store)) {
        answer_nothing(watch);
        watch_free(watch);
        return false;
    }
    struct view *view = store_borrow_view(store);
    uint64_t oldest = first_available(watch, view);
    int code = watch->watch.from < oldest ? -ERANGE : work(watch, view);
    watch->has_begun = true;
    view_close(view);
    if (code == -EAGAIN) {
        if (!watch->is_complete && clock_monotonic_ms() >= watch->collect_until_ms)
            end_collection(watch, watch->read.revision, watch->read.ordinal + 1);
        return true;
    }
    if (code == -EBADMSG)
        store_log_damage(store);
    if (code)
        answer_gap(watch, code == -EBADMSG ? store_applied_index(store) + 1 : oldest);
    else
        finish(watch, PROTO_STATUS_OK, oldest);
    watch_free(watch);
    return false;
}

void old_changes_answer(struct old_changes *old, const struct watch_reply *reply,
                        const struct watch *watch)
{
    struct old_watch *added = memory_new_zeroed(1, sizeof(*added));
    added->old = old;
    added->reply_to = *reply;
    added->store_number = store_replacements(old->store);
    added->watch = *watch;
    added->watch.key = added->key;
    if (watch->key_bytes)
        memcpy(added->key, watch->key, watch->key_bytes);
    added->watch.end = added->end;
    if (watch->end_bytes)
        memcpy(added->end, watch->end, watch->end_bytes);
    added->read = (struct position){watch->from, watch->skip};
    added->collect_until_ms = clock_monotonic_ms() + COLLECT_MS_MAX;
    format_begin(&added->reply, reply->format, NULL);
    TAILQ_INSERT_TAIL(&old->watches, added, link);
    steps_begin(old->steps, &added->work, step, added);
}

/* ---- creating and freeing ---- */

struct old_changes *old_changes_new(struct steps *steps, struct store *store)
{
    struct old_changes *old = memory_new_zeroed(1, sizeof(*old));
    old->steps = steps;
    old->store = store;
    TAILQ_INIT(&old->watches);
    return old;
}

void old_changes_free(struct old_changes *old)
{
    while (!TAILQ_EMPTY(&old->watches))
        watch_free(TAILQ_FIRST(&old->watches));
    free(old);
}
