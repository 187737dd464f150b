#include "httpd/feed/feed.h"

#include "common/crc32c.h"

#include <stdlib.h>

struct chunk_pool {
    TAILQ_HEAD(chunk_list, chunk) list; /* the oldest one first */
    size_t bytes;
    unsigned count;
};

LIST_HEAD(watcher_bucket, watcher);

struct feed {
    struct feed_options options;
    TAILQ_HEAD(, watcher) lists[WATCHER_STATES_COUNT];
    size_t count, idle_count;
    struct watcher_bucket *buckets; /* of those that are IDLE_BY_KEY */
    size_t buckets_count;           /* a power of two */

    uint64_t applied, epoch; /* what storaged has said last */
    uint64_t newest;         /* the highest `applied` of its present data */
    bool knows_applied;      /* false: nobody has followed it since */
    bool is_current; /* false: these are from before the first watcher, and perhaps of other data */

    struct position
        tail; /* idle watchers were compared with all changes before it; revision 0: none */
    struct filter all;      /* includes all watchers */
    size_t ended_count;     /* watchers, since `all` was as narrow as possible */
    uint64_t replaced_from; /* replaced values before this revision are not available */
    struct feed_read tails[FEED_TAILS_MAX], reads[FEED_READS_MAX];
    struct chunk_pool shared, owned;
};

/* ---- cursors and states ---- */

static bool is_idle(const struct watcher *watcher)
{
    return watcher->state <= WATCHER_IDLE_BY_KEY;
}

/* The cursor of an idle watcher moves with the tail. */
static struct position cursor_of(const struct watcher *watcher)
{
    struct position cursor = {watcher->watch.from, watcher->watch.skip};
    struct position tail = {watcher->feed->tail.revision, 0};
    return is_idle(watcher) && position_is_before(cursor, tail) ? tail : cursor;
}

static void advance(struct watcher *watcher, struct position to)
{
    if (position_is_before(to, cursor_of(watcher)))
        return;
    watcher->watch.from = to.revision;
    watcher->watch.skip = to.skip;
}

static struct watcher_bucket *bucket_of(const struct feed *feed, const uint8_t *key, size_t bytes)
{
    return &feed->buckets[crc32c(0, key, bytes) & (feed->buckets_count - 1)];
}

static void insert_key(struct watcher *watcher)
{
    struct watcher_bucket *bucket =
        bucket_of(watcher->feed, watcher->watch.key, watcher->watch.key_bytes);
    LIST_INSERT_HEAD(bucket, watcher, key_link);
}

static void grow_buckets(struct feed *feed)
{
    struct watcher *watcher;
    feed->buckets_count = feed->buckets_count ? 2 * feed->buckets_count : 1;
    free(feed->buckets);
    feed->buckets = memory_new_zeroed(feed->buckets_count, sizeof(*feed->buckets));
    TAILQ_FOREACH(watcher, &feed->lists[WATCHER_IDLE_BY_KEY], link)
    {
        insert_key(watcher);
    }
}

static void leave_state(struct watcher *watcher)
{
    struct feed *feed = watcher->feed;
    advance(watcher, cursor_of(watcher));
    feed->idle_count -= is_idle(watcher);
    TAILQ_REMOVE(&feed->lists[watcher->state], watcher, link);
    if (watcher->state == WATCHER_IDLE_BY_KEY)
        LIST_REMOVE(watcher, key_link);
    for (unsigned i = 0; watcher->state == WATCHER_READING && i < FEED_READS_MAX; i++)
        if (feed->reads[i].reader == watcher)
            feed->reads[i].is_obsolete = true;
}

static void set_state(struct watcher *watcher, enum watcher_state state)
{
    leave_state(watcher);
    watcher->state = state;
    watcher->feed->idle_count += is_idle(watcher);
    TAILQ_INSERT_TAIL(&watcher->feed->lists[state], watcher, link);
    if (state == WATCHER_IDLE_BY_KEY)
        insert_key(watcher);
}

/* ---- the cache ---- */

static void drop(struct chunk_pool *pool, struct chunk *chunk)
{
    TAILQ_REMOVE(&pool->list, chunk, link);
    pool->bytes -= chunk->bytes;
    pool->count--;
    if (chunk->reader)
        chunk->reader->own = NULL;
    chunk_release(chunk);
}

static void trim(struct chunk_pool *pool, size_t bytes_max, unsigned count_max)
{
    struct chunk *chunk = TAILQ_FIRST(&pool->list), *next;
    for (; chunk && (pool->count > count_max || (pool->count > 1 && pool->bytes > bytes_max));
         chunk = next) {
        next = TAILQ_NEXT(chunk, link);
        drop(pool, chunk);
    }
}

static void keep(const struct feed *feed, struct chunk_pool *pool, struct chunk *chunk)
{
    chunk->users++;
    TAILQ_INSERT_TAIL(&pool->list, chunk, link);
    pool->bytes += chunk->bytes;
    pool->count++;
    trim(pool, feed->options.cache_bytes_max, feed->options.cache_chunks_max);
}

static void drop_own(struct watcher *watcher)
{
    if (watcher->own)
        drop(&watcher->feed->owned, watcher->own);
}

/* The chunk of the tail that has the whole revision at the watcher's cursor, or NULL. `next` follows the
 * chunk that it has just passed, or is NULL. */
static struct chunk *find_shared(const struct watcher *watcher, struct chunk *next)
{
    const struct watch *watch = &watcher->watch;
    struct chunk *chunk =
        watcher->reads_alone ? NULL : TAILQ_LAST(&watcher->feed->shared.list, chunk_list);
    if (chunk && next && next->asked.from == watch->from && !next->asked.skip)
        chunk = next;
    while (chunk && chunk->asked.from + (chunk->asked.skip > 0) > watch->from)
        chunk = TAILQ_PREV(chunk, chunk_list, link);
    bool has_all = chunk && watch->from < chunk->end.revision &&
                   filter_includes(&chunk->asked, watch) &&
                   (chunk->asked.with_replaced || !watch->with_replaced) &&
                   (chunk->asked.with_authors || !watch->with_authors);
    return has_all ? chunk : NULL;
}

/* ---- taking changes ---- */

static bool accepts(const struct watcher *watcher, const struct watch_change *change)
{
    return watch_accepts(&watcher->watch, change->key, change->key_bytes);
}

static bool has_later(const struct watcher *watcher, struct chunk *chunk, size_t i)
{
    size_t later =
        chunk->changes[i].ordinal ? chunk_search(chunk, &watcher->watch, i + 1) : chunk->count;
    return later < chunk->count && chunk->changes[later].index == chunk->changes[i].index;
}

/* Moves the cursor to the revision of the watcher's next change in the chunk, or else to its end. */
static bool find_event(struct watcher *watcher, struct chunk *chunk, struct feed_event *ret_event)
{
    size_t i = chunk_search(chunk, &watcher->watch, chunk_find(chunk, cursor_of(watcher)));
    if (i == chunk->count) {
        advance(watcher, chunk->end);
        return false;
    }
    *ret_event = (struct feed_event){chunk->changes[i], chunk,
                                     chunk->changes[i].index < chunk->end.revision};
    if (ret_event->has_revision && !has_later(watcher, chunk, i))
        ret_event->change.ordinal = 0;
    advance(watcher, (struct position){ret_event->change.index, 0});
    return true;
}

/* The tail begins at the present, never at a cursor, which may be in the future. */
static void wait_for_changes(struct watcher *watcher)
{
    struct feed *feed = watcher->feed;
    bool is_ahead = feed->knows_applied && watcher->watch.from > feed->applied;
    if (is_ahead && !feed->tail.revision)
        feed->tail.revision = feed->applied + 1;
    if (!feed->tail.revision || position_is_before(cursor_of(watcher), feed->tail) ||
        (watcher->reads_alone && !is_ahead)) {
        set_state(watcher, WATCHER_BEHIND);
        return;
    }
    watcher->reads_alone = watcher->watch.skip > 0;
    watcher->is_accepted = true;
    set_state(watcher, watcher->watch.filter == WATCH_KEY && !watcher->until ? WATCHER_IDLE_BY_KEY
                                                                             : WATCHER_IDLE);
    if (feed->idle_count == feed->count)
        trim(&feed->shared, 0, 0);
}

bool watcher_peek(struct watcher *watcher, struct feed_event *ret_event)
{
    struct chunk *chunk, *next = NULL;
    if (watcher->gone_oldest || (watcher->state != WATCHER_TOLD && watcher->state != WATCHER_WOKEN))
        return false;
    while ((chunk = watcher->own ? watcher->own : find_shared(watcher, next))) {
        if (find_event(watcher, chunk, ret_event))
            return !watcher_has_all(watcher);
        watcher->reads_alone = watcher->watch.skip > 0;
        next = watcher->own ? NULL : TAILQ_NEXT(chunk, link);
        drop_own(watcher);
    }
    if (!watcher_has_all(watcher))
        wait_for_changes(watcher);
    return false;
}

void watcher_take(struct watcher *watcher, const struct feed_event *event)
{
    advance(watcher, position_after(&event->change));
}

void watcher_rewind(struct watcher *watcher, uint64_t revision)
{
    set_state(watcher, WATCHER_TOLD);
    drop_own(watcher);
    watcher->watch.from = revision;
    watcher->watch.skip = 0;
}

uint64_t watcher_progress(const struct watcher *watcher)
{
    uint64_t taken = cursor_of(watcher).revision - 1;
    uint64_t newest = watcher->feed->is_current ? watcher->feed->newest : 0;
    return taken < newest ? taken : newest;
}

bool watcher_has_all(const struct watcher *watcher)
{
    return watcher->until && cursor_of(watcher).revision > watcher->until && !watcher->gone_oldest;
}

/* ---- the tail ---- */

static bool wake_for(struct watcher *watcher, const struct watch_change *change)
{
    if (change->index < watcher->watch.from || !accepts(watcher, change))
        return false;
    set_state(watcher, WATCHER_WOKEN);
    advance(watcher, (struct position){change->index, 0});
    return true;
}

static void wake_by_key(struct feed *feed, const struct watch_change *change)
{
    struct watcher *watcher = LIST_FIRST(bucket_of(feed, change->key, change->key_bytes)), *next;
    for (; watcher; watcher = next) {
        next = LIST_NEXT(watcher, key_link);
        (void)wake_for(watcher, change);
    }
}

static void wake_by_search(struct watcher *watcher, struct chunk *chunk)
{
    size_t first = watcher->watch.from > chunk->asked.from
                       ? chunk_find(chunk, (struct position){watcher->watch.from, 0})
                       : 0;
    size_t i = chunk_search(chunk, &watcher->watch, first);
    if (i < chunk->count && wake_for(watcher, &chunk->changes[i]))
        return;
    if (!watcher->until || chunk->end.revision <= watcher->until)
        return;
    set_state(watcher, WATCHER_WOKEN);
    advance(watcher, (struct position){chunk->end.revision, 0});
}

/* Each idle watcher gets its cursor back, and finds out alone what follows it. */
static void stop_tail(struct feed *feed)
{
    struct watcher *watcher;
    for (unsigned state = 0; state <= WATCHER_IDLE_BY_KEY; state++)
        while ((watcher = TAILQ_FIRST(&feed->lists[state])))
            set_state(watcher, WATCHER_WOKEN);
    for (unsigned i = 0; i < FEED_TAILS_MAX; i++)
        feed->tails[i].is_obsolete = true;
    feed->tail = (struct position){0};
    feed->replaced_from = 0;
    trim(&feed->shared, 0, 0);
}

/* If only replaced values are gone, the tail goes on without them. Those who need one are woken all the
 * same, and nobody else is affected. */
static void take_tail(struct feed *feed, struct chunk *chunk)
{
    struct watcher *watcher, *next;
    if (chunk->head.status && chunk->asked.with_replaced) {
        feed->replaced_from =
            chunk->head.oldest > chunk->asked.from ? chunk->head.oldest : chunk->asked.from + 1;
        return;
    }
    if (chunk->head.status) {
        stop_tail(feed);
        return;
    }
    if (!position_is_before(feed->tail, chunk->end))
        return;
    if (!feed->idle_count && feed->shared.count &&
        feed->shared.bytes + chunk->bytes > feed->options.cache_bytes_max) {
        feed->tail = (struct position){0}; /* nobody keeps up with it */
        feed->knows_applied = false;
        return;
    }
    for (size_t i = 0; i < chunk->count && !TAILQ_EMPTY(&feed->lists[WATCHER_IDLE_BY_KEY]); i++)
        wake_by_key(feed, &chunk->changes[i]);
    for (watcher = TAILQ_FIRST(&feed->lists[WATCHER_IDLE]); watcher; watcher = next) {
        next = TAILQ_NEXT(watcher, link);
        wake_by_search(watcher, chunk);
    }
    feed->tail = chunk->end;
    if (feed->idle_count < feed->count && !chunk->end.skip)
        keep(feed, &feed->shared, chunk);
}

static void narrow(struct feed *feed)
{
    const struct watcher *watcher;
    feed->all.watch = (struct watch){0};
    feed->ended_count = 0;
    for (unsigned state = 0; state < WATCHER_STATES_COUNT; state++)
        TAILQ_FOREACH(watcher, &feed->lists[state], link)
        {
            filter_widen(&feed->all, &watcher->watch);
        }
}

/* A call cannot be taken back while it waits in storaged. The one that replaces it is for all keys, so that
 * no further watcher makes it obsolete. After a restart, the tail may be far ahead of storaged, so the first call does not wait. */
struct feed_read *feed_next_tail(struct feed *feed, uint64_t epoch)
{
    struct feed_read *read = &feed->tails[feed->tails[0].feed != NULL];
    const struct feed_read *other = &feed->tails[feed->tails[0].feed == NULL];
    if (!feed->tail.revision || read->feed || (other->feed && !other->is_obsolete))
        return NULL;
    if (feed->ended_count > feed->count / 2)
        narrow(feed);
    read->feed = feed;
    read->is_tail = read->follows = true;
    read->waits = epoch == feed->epoch;
    read->is_obsolete = false;
    read->filter.watch = (struct watch){.filter = other->feed ? WATCH_PREFIX : WATCH_NOTHING};
    filter_widen(&read->filter, &feed->all.watch);
    read->watch = read->filter.watch;
    read->watch.from = feed->tail.revision;
    read->watch.skip = feed->tail.skip;
    read->watch.with_replaced =
        read->watch.with_replaced && feed->tail.revision >= feed->replaced_from;
    read->watch.bytes_soft = feed->options.tail_bytes_soft;
    return read;
}

/* ---- watchers that are behind ---- */

struct feed_read *feed_next_read(struct feed *feed)
{
    struct feed_read *read = feed->reads;
    struct watcher *watcher;
    while (read->feed)
        if (++read == feed->reads + FEED_READS_MAX)
            return NULL;
    while ((watcher = TAILQ_FIRST(&feed->lists[WATCHER_BEHIND])) && watcher->has_space &&
           !watcher->has_space(watcher->context))
        set_state(watcher, WATCHER_WOKEN);
    if (!watcher)
        return NULL;
    set_state(watcher, WATCHER_READING);
    read->feed = feed;
    read->is_obsolete = false;
    read->reader = watcher;
    read->follows = watcher->is_accepted;
    read->watch = watcher->watch;
    read->watch.bytes_soft = feed->options.read_bytes_soft;
    return read;
}

static void set_gone(struct watcher *watcher, uint64_t oldest)
{
    watcher->gone_oldest = oldest ? oldest : 1;
    drop_own(watcher);
    set_state(watcher, WATCHER_WOKEN);
}

static void take_own(struct watcher *watcher, struct chunk *chunk)
{
    set_state(watcher, WATCHER_WOKEN);
    watcher->is_accepted = !chunk->head.status;
    if (chunk->head.status) {
        set_gone(watcher, chunk->head.oldest);
    } else if (!chunk->count) {
        advance(watcher, chunk->end);
        watcher->reads_alone = watcher->watch.skip > 0;
    } else {
        watcher->reads_alone = true;
        watcher->own = chunk;
        chunk->reader = watcher;
        keep(watcher->feed, &watcher->feed->owned, chunk);
    }
}

/* ---- replies ---- */

/* The revisions above `applied` have another meaning now. */
static void on_replaced(struct feed *feed, uint64_t oldest)
{
    struct watcher *watcher, *next;
    struct position end = {feed->applied + 1, 0};
    feed->newest = feed->applied;
    trim(&feed->owned, 0, 0);
    for (unsigned state = 0; state < WATCHER_STATES_COUNT; state++)
        for (watcher = TAILQ_FIRST(&feed->lists[state]); watcher; watcher = next) {
            next = TAILQ_NEXT(watcher, link);
            if (position_is_before(end, cursor_of(watcher)) &&
                watcher->watch.filter != WATCH_NOTHING && !watcher->gone_oldest)
                set_gone(watcher, oldest);
        }
}

/* The applied index decreases when storaged is restarted and applies the same entries again, or, within an
 * epoch, when its data is replaced by that of another cluster. */
static void note_applied(struct feed *feed, uint64_t applied, uint64_t oldest, uint64_t epoch)
{
    bool is_lower = applied < feed->applied,
         is_replaced = is_lower && epoch == feed->epoch && feed->is_current;
    feed->applied = applied;
    feed->epoch = epoch;
    if (applied > feed->newest || !feed->is_current)
        feed->newest = applied;
    feed->knows_applied = feed->is_current = feed->count > 0;
    if (is_lower)
        stop_tail(feed);
    if (is_replaced)
        on_replaced(feed, oldest);
}

void feed_on_applied(struct feed *feed, uint64_t applied, uint64_t epoch)
{
    note_applied(feed, applied, applied + 1, epoch);
}

/* It may be the only reply that shows a lower revision. */
static void note_obsolete(struct feed *feed, struct wire_reader reply, uint64_t epoch)
{
    struct watch_head head;
    struct message_list list;
    if (!format_decode_list(&reply, feed->options.reply, &head, &list))
        note_applied(feed, head.applied, head.oldest, epoch);
}

void feed_on_reply(struct feed_read *read, const struct wire_reader *reply, uint64_t epoch)
{
    struct feed *feed = read->feed;
    struct chunk *chunk =
        reply && !read->is_obsolete ? chunk_new(&read->watch, feed->options.reply, *reply) : NULL;
    read->feed = NULL;
    if (chunk)
        note_applied(feed, chunk->head.applied, chunk->head.oldest, epoch);
    else if (reply)
        note_obsolete(feed, *reply, epoch);
    if (chunk && !read->is_obsolete && read->is_tail)
        take_tail(feed, chunk);
    else if (chunk && !read->is_obsolete)
        take_own(read->reader, chunk);
    else if (!read->is_obsolete && !read->is_tail)
        set_state(read->reader, WATCHER_BEHIND);
    chunk_release(chunk);
}

struct watcher *feed_next_news(struct feed *feed)
{
    struct watcher *watcher = TAILQ_FIRST(&feed->lists[WATCHER_WOKEN]);
    if (watcher)
        set_state(watcher, WATCHER_TOLD);
    return watcher;
}

bool feed_has_news(const struct feed *feed)
{
    return !TAILQ_EMPTY(&feed->lists[WATCHER_WOKEN]);
}

/* ---- life ---- */

/* Only storaged knows whether a past revision was compacted, so such a start never comes from the cache. */
void watcher_begin(struct feed *feed, struct watcher *watcher)
{
    watcher->feed = feed;
    watcher->state = WATCHER_WOKEN;
    watcher->reads_alone = !watcher->is_accepted;
    TAILQ_INSERT_TAIL(&feed->lists[WATCHER_WOKEN], watcher, link);
    if (++feed->count > feed->buckets_count)
        grow_buckets(feed);
    filter_widen(&feed->all, &watcher->watch);
    for (unsigned i = 0; i < FEED_TAILS_MAX; i++)
        if (!filter_includes(&feed->tails[i].watch, &watcher->watch))
            feed->tails[i].is_obsolete = true;
}

void watcher_begin_with(struct feed *feed, struct watcher *watcher, const struct wire_reader *reply,
                        uint64_t epoch)
{
    struct chunk *chunk = chunk_new(&watcher->watch, feed->options.reply, *reply);
    if (chunk)
        note_applied(feed, chunk->head.applied, chunk->head.oldest, epoch);
    watcher_begin(feed, watcher);
    if (!chunk)
        return;
    feed->knows_applied = feed->is_current = true;
    take_own(watcher, chunk);
    chunk_release(chunk);
}

void watcher_begin_at_tail(struct feed *feed, struct watcher *watcher)
{
    if (!feed->idle_count || feed->tail.revision > watcher->until)
        return;
    watcher_begin(feed, watcher);
    set_state(watcher, WATCHER_IDLE);
}

void watcher_end(struct watcher *watcher)
{
    struct feed *feed = watcher->feed;
    if (!feed)
        return;
    leave_state(watcher);
    drop_own(watcher);
    watcher->feed = NULL;
    feed->ended_count++;
    if (--feed->count == feed->idle_count)
        trim(&feed->shared, 0, 0);
    if (feed->count)
        return;
    stop_tail(feed);
    narrow(feed);
    feed->knows_applied = feed->is_current = false;
}

struct feed *feed_new(const struct feed_options *options)
{
    struct feed *feed = memory_new_zeroed(1, sizeof(*feed));
    feed->options = *options;
    for (unsigned i = 0; i < WATCHER_STATES_COUNT; i++)
        TAILQ_INIT(&feed->lists[i]);
    TAILQ_INIT(&feed->shared.list);
    TAILQ_INIT(&feed->owned.list);
    return feed;
}

void feed_free(struct feed *feed)
{
    free(feed->buckets);
    free(feed);
}

void *feed_context(const struct feed *feed)
{
    return feed->options.context;
}

uint64_t feed_newest(const struct feed *feed)
{
    return feed->newest;
}

size_t feed_bytes(const struct feed *feed)
{
    return feed->shared.bytes + feed->owned.bytes;
}
