/* The list of all changes, and replies like those of storaged/serve/watches.c and old_changes.c. */
#include "proto/message.h"
#include "tests/search/sim/watch/sim.h"

#include <sys/param.h>

struct store store;

static const char *const keys[] = {"a/1", "a/2", "b/1", "a/", "a/12", "a/3", "b/2", "b/3",
                                   "a",   "a0",  "b/",  "b0", "b/31", "c",   "a/4", "b/4"};
static uint8_t values[1u << 17];

const char *store_any_key(void)
{
    return keys[below(sim.keys_count)];
}

void store_open(void)
{
    for (size_t i = 0; !values[sizeof(values) - 1]; i++)
        values[i] = (uint8_t)(1 + i % 251);
    sim.keys_count = 3 + below(COUNT_OF(keys) - 2);
    store.count = 0;
    store.newest = store.applied = store.memory_from = store.log_from = store.epoch = 1;
    store.compacted = store.lost_before = 0;
    store.is_up = true;
}

/* ---- changes ---- */

static void add_change(const char *key, uint32_t ordinal, bool deletes)
{
    const struct watch_change *old = NULL;
    for (unsigned i = store.count; !old && i--;)
        if (store.changes[i].key == (const uint8_t *)key)
            old = &store.changes[i];
    struct watch_change *change = &store.changes[store.count++];
    *change = (struct watch_change){.index = store.newest,
                                    .ordinal = ordinal,
                                    .kind = WATCH_PUT,
                                    .key = (const uint8_t *)key,
                                    .key_bytes = strlen(key)};
    if (old && old->kind == WATCH_PUT) {
        change->replaced_revision = old->index;
        change->replaced_value = old->value;
        change->replaced_value_bytes = old->value_bytes;
    }
    if (deletes && change->replaced_revision) {
        change->kind = one_in(4) ? WATCH_EXPIRE : WATCH_DELETE;
        return;
    }
    change->value = values + store.count;
    change->value_bytes = below(sim.value_bytes_max);
}

/* A revision has no change, one, or more than a reply can hold; these may share a prefix. */
void store_write(void)
{
    if (store.applied++ < store.newest)
        return;
    unsigned count = one_in(4) ? below(one_in(3) ? 40 : 5) : 1, ordinal = 0;
    int prefix = count > 1 && one_in(2) ? store_any_key()[0] : 0;
    store.newest++;
    while (count-- && store.count < CHANGES_MAX) {
        const char *key = store_any_key();
        if (prefix && key[0] != prefix)
            continue;
        add_change(key, ++ordinal, one_in(3));
        TRACE("store: %lu.%u %s", store.newest, ordinal, key);
    }
}

void store_catch_up(void)
{
    store.applied = store.newest;
    store.is_up = true;
}

static void note_history(void)
{
    store.lost_before = MAX(store.lost_before, MIN(store.memory_from, store.log_from));
    TRACE("store: epoch %lu, applied %lu, memory from %lu, log from %lu, compacted %lu",
          store.epoch, store.applied, store.memory_from, store.log_from, store.compacted);
}

/* Only the change log can lose the newest revision. */
void store_trim(void)
{
    uint64_t *limits[] = {&store.memory_from, &store.log_from, &store.compacted};
    uint64_t *limit = limits[below(3)], highest = store.applied + (limit == &store.log_from);
    if (*limit < highest)
        *limit = one_in(2) ? highest : *limit + below(highest - *limit);
    note_history();
}

void store_restart(void)
{
    uint64_t checkpoint = MAX(MAX(store.log_from - 1, store.compacted), 1);
    store.applied -= below(MIN(store.applied - checkpoint, 8) + 1);
    store.memory_from = store.applied + 1;
    store.epoch++;
    store.is_up = false;
    note_history();
}

void store_replace(void)
{
    store.newest = store.applied -= 1 + below(store.applied - 1);
    while (store.count && store.changes[store.count - 1].index > store.applied)
        store.count--;
    store.memory_from = store.log_from = store.applied + 1;
    store.compacted = store.lost_before = 0;
    TRACE("store: replaced");
    note_history();
}

/* ---- replies ---- */

static bool passes(const struct watch *watch, unsigned i)
{
    return watch_accepts(watch, store.changes[i].key, store.changes[i].key_bytes);
}

static bool has_more(const struct watch *watch, unsigned i)
{
    for (uint64_t revision = store.changes[i++].index;
         i < store.count && store.changes[i].index == revision; i++)
        if (passes(watch, i))
            return true;
    return false;
}

/* A reply ends when it is full, or anywhere because the step or the time is over. From the log, it
 * may end after the last change of a revision without saying that it is the last one. */
static unsigned find_end(const struct watch *watch, unsigned i, bool is_old,
                         struct watch_head *head)
{
    unsigned space = 1 + below(sim.reply_changes_max),
             steps = one_in(4) ? 1 + below(12) : CHANGES_MAX;
    for (; i < store.count && store.changes[i].index <= store.applied; i++) {
        bool is_full = !steps || (!space && (!is_old || passes(watch, i)));
        if (is_full || (!--steps && is_old)) {
            head->next = store.changes[i].index;
            head->next_skip = store.changes[i].ordinal - is_full;
            return i + !is_full;
        }
        space -= passes(watch, i);
    }
    return i;
}

/* false: a replaced value is not in the log. */
static bool add_changes(const struct watch *watch, bool is_old, struct watch_head *head,
                        struct buffer *into)
{
    struct position from = {watch->from, watch->skip};
    unsigned i = store.count;
    while (i && position_is_before(from, position_after(&store.changes[i - 1])))
        i--;
    for (unsigned end = find_end(watch, i, is_old, head); i < end; i++) {
        struct watch_change change = store.changes[i];
        if (!passes(watch, i))
            continue;
        if (!watch->with_replaced)
            change.replaced_value_bytes = 0;
        else if (change.replaced_revision && change.index < store.log_from)
            return false;
        if (!has_more(watch, i) && !(is_old && head->next == change.index))
            change.ordinal = 0;
        watch_ok_add(into, &change);
    }
    return true;
}

static void answer_old(const struct watch *watch, struct watch_head *head, struct buffer *into)
{
    format_begin(into, &watch_ok_format, NULL);
    head->oldest = store.log_from;
    if (watch->from < store.log_from) {
        head->status = PROTO_STATUS_GAP;
        head->next = head->next_skip = 0;
        if (!watch->with_replaced)
            head->oldest = MIN(store.log_from, store.memory_from);
    } else if (one_in(20)) { /* a snapshot was installed in the meantime */
        head->next = watch->from;
        head->next_skip = watch->skip;
    } else {
        (void)add_changes(watch, true, head, into);
    }
}

void store_answer(const struct watch *watch, struct buffer *into)
{
    bool has_changes =
        watch->from && watch->from <= store.applied && watch->filter != WATCH_NOTHING;
    struct watch_head head = {.oldest = store.memory_from,
                              .applied = store.applied,
                              .next = MAX(watch->from, store.applied + 1)};
    format_begin(into, &watch_ok_format, NULL);
    if (watch->hides_compacted && watch->filter == WATCH_NOTHING)
        head.oldest = store.compacted;
    if (has_changes && watch->hides_compacted && watch->from < store.compacted) {
        head.status = PROTO_STATUS_GAP;
        head.oldest = store.compacted;
    } else if (has_changes &&
               (watch->from < store.memory_from || !add_changes(watch, false, &head, into))) {
        answer_old(watch, &head, into);
    }
    watch_ok_finish(into, &head);
    TRACE("store: %s %lu.%u, filter %u \"%.*s\", replaced %d: status %u, %u changes, next %lu.%u, "
          "applied %lu",
          watch->wait_ms ? "tail" : "read", watch->from, watch->skip, watch->filter,
          (int)watch->key_bytes, (const char *)watch->key, watch->with_replaced, head.status,
          format_count(into, &watch_ok_format), head.next, head.next_skip, head.applied);
}
