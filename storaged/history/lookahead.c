#include "storaged/history/lookahead.h"

#include "common/buffer.h"
#include "common/crc32c.h"
#include "common/sizing.h"

#include <stdlib.h>
#include <string.h>

/* ---- the changes ---- */

struct lookahead_change lookahead_at(const struct lookahead *lookahead, unsigned index)
{
    struct lookahead_change found = lookahead->changes[index];
    found.change.key.bytes = lookahead->keys + found.key_at;
    return found;
}

static struct log_position position_before(const struct change *change)
{
    return (struct log_position){change->revision, change->ordinal - 1};
}

unsigned lookahead_find(const struct lookahead *lookahead, struct log_position at)
{
    unsigned low = 0;
    for (unsigned high = lookahead->count; low < high;) {
        unsigned middle = low + (high - low) / 2;
        if (log_position_is_before(position_before(&lookahead->changes[middle].change), at))
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static uint32_t hash_of(struct bytes key, uint64_t revision)
{
    return crc32c((uint32_t)revision, key.bytes, key.length);
}

static uint32_t *bucket_of(const struct lookahead *lookahead, uint32_t hash)
{
    return &lookahead->buckets[hash & (lookahead->capacity - 1)];
}

static void await_replacement(struct lookahead *lookahead, unsigned index)
{
    struct lookahead_change *put = &lookahead->changes[index];
    if (put->change.kind != WATCH_PUT || put->replaced_by.revision)
        return;
    put->next_in_bucket = *bucket_of(lookahead, put->hash);
    *bucket_of(lookahead, put->hash) = index + 1;
}

/* A change names the revision of the record that it replaces. */
static void note_replacement(struct lookahead *lookahead, const struct change *change)
{
    if (!lookahead->count || change->old_revision < lookahead->changes[0].change.revision ||
        change->old_revision > lookahead->changes[lookahead->count - 1].change.revision)
        return;
    uint32_t *link = bucket_of(lookahead, hash_of(change->key, change->old_revision));
    for (; *link; link = &lookahead->changes[*link - 1].next_in_bucket) {
        struct lookahead_change *put = &lookahead->changes[*link - 1];
        struct bytes key = {lookahead->keys + put->key_at, put->change.key.length};
        if (put->change.revision != change->old_revision || bytes_compare(key, change->key) != 0)
            continue;
        put->replaced_by = (struct log_position){change->revision, change->ordinal};
        put->change.lease = change->old_lineage.lease;
        *link = put->next_in_bucket;
        return;
    }
}

/* ---- memory ---- */

static unsigned size_class(const struct lookahead *lookahead)
{
    return 63 - (unsigned)__builtin_clzll(lookahead->bytes);
}

static void unlist(struct lookahead *lookahead)
{
    TAILQ_REMOVE(&lookahead->owner->by_size[size_class(lookahead)], lookahead, same_size);
    lookahead->owner->bytes -= lookahead->bytes;
}

static void list(struct lookahead *lookahead)
{
    lookahead->bytes =
        sizeof(*lookahead) + lookahead->filter.key_bytes + lookahead->filter.end_bytes +
        lookahead->keys_capacity +
        lookahead->capacity * (sizeof(*lookahead->changes) + sizeof(*lookahead->buckets));
    TAILQ_INSERT_TAIL(&lookahead->owner->by_size[size_class(lookahead)], lookahead, same_size);
    lookahead->owner->bytes += lookahead->bytes;
}

static void lookahead_free(struct lookahead *lookahead)
{
    unlist(lookahead);
    LIST_REMOVE(lookahead, same_hash);
    free(lookahead->changes);
    free(lookahead->buckets);
    free(lookahead->keys);
    free(lookahead);
}

/* `capacity` is a power of two. */
static void resize(struct lookahead *lookahead, unsigned capacity, size_t keys_capacity)
{
    unlist(lookahead);
    lookahead->keys = memory_resize(lookahead->keys, keys_capacity);
    lookahead->keys_capacity = keys_capacity;
    if (capacity != lookahead->capacity) {
        lookahead->capacity = capacity;
        lookahead->changes =
            memory_resize(lookahead->changes, capacity * sizeof(*lookahead->changes));
        free(lookahead->buckets);
        lookahead->buckets = memory_new_zeroed(capacity, sizeof(*lookahead->buckets));
        for (unsigned i = 0; i < lookahead->count; i++)
            await_replacement(lookahead, i);
    }
    list(lookahead);
}

/* More than half of the capacity is always in use. */
static void drop_later_half(struct lookahead *lookahead)
{
    lookahead->count = lookahead->capacity / 2;
    const struct lookahead_change *dropped = &lookahead->changes[lookahead->count];
    lookahead->end = position_before(&dropped->change);
    lookahead->is_full = true;
    lookahead->keys_bytes = dropped->key_at;
    resize(lookahead, lookahead->count, lookahead->keys_bytes);
}

/* The least recently used one of the largest that can shrink or be freed, or NULL. */
static struct lookahead *find_largest(const struct lookaheads *lookaheads)
{
    for (unsigned size = LOOKAHEAD_SIZES; size-- > 0;) {
        struct lookahead *lookahead = TAILQ_FIRST(&lookaheads->by_size[size]);
        while (lookahead && lookahead->count <= 1 && lookahead->users)
            lookahead = TAILQ_NEXT(lookahead, same_size);
        if (lookahead)
            return lookahead;
    }
    return NULL;
}

static void limit_memory(struct lookaheads *lookaheads)
{
    while (lookaheads->bytes > lookaheads->all_bytes_max) {
        struct lookahead *largest = find_largest(lookaheads);
        if (!largest)
            return;
        if (largest->count > 1)
            drop_later_half(largest);
        else
            lookahead_free(largest);
    }
}

/* ---- reading ---- */

/* Growing at most doubles the memory. */
static bool make_space(struct lookahead *lookahead, size_t key_bytes)
{
    size_t keys_bytes = lookahead->keys_bytes + key_bytes;
    bool has_slot = lookahead->count < lookahead->capacity;
    bool has_bytes = keys_bytes <= lookahead->keys_capacity;
    if (has_slot && has_bytes)
        return true;
    if (!lookahead->count) {
        resize(lookahead, 1, keys_bytes);
        return true;
    }
    if (2 * lookahead->bytes > lookahead->owner->each_bytes_max)
        return false;
    resize(lookahead, has_slot ? lookahead->capacity : 2 * lookahead->capacity,
           has_bytes ? lookahead->keys_capacity : lookahead->keys_capacity + keys_bytes);
    return true;
}

static void collect(struct lookahead *lookahead, const struct change *change)
{
    if (!make_space(lookahead, change->key.length)) {
        lookahead->is_full = true;
        lookahead->end = position_before(change);
        return;
    }
    lookahead->changes[lookahead->count] =
        (struct lookahead_change){.change = *change,
                                  .key_at = (uint32_t)lookahead->keys_bytes,
                                  .hash = hash_of(change->key, change->revision)};
    memcpy(lookahead->keys + lookahead->keys_bytes, change->key.bytes, change->key.length);
    lookahead->keys_bytes += change->key.length;
    await_replacement(lookahead, lookahead->count++);
}

int lookahead_read(struct lookahead *lookahead, const struct view *view)
{
    struct change_cursor cursor;
    struct change change;
    int code = change_cursor_seek(&cursor, view, lookahead->read.revision, lookahead->read.ordinal);
    for (unsigned i = 0; !code && i < LOOKAHEAD_READ_CHANGES; i++) {
        code = change_cursor_next(&cursor, &change);
        if (code)
            break;
        lookahead->owner->changes_read++;
        lookahead->read = (struct log_position){change.revision, change.ordinal};
        if (!watch_accepts(&lookahead->filter, change.key.bytes, change.key.length))
            continue;
        note_replacement(lookahead, &change);
        if (!lookahead->is_full)
            collect(lookahead, &change);
    }
    if (code == CURSOR_END)
        lookahead->read = (struct log_position){view_state(view)->applied_index + 1, 0};
    if (!lookahead->is_full)
        lookahead->end = lookahead->read;
    limit_memory(lookahead->owner);
    return code == CURSOR_END ? 0 : code;
}

/* ---- users ---- */

/* An erasure moves the changes of its last revision, which a watch of etcd may still ask for. */
static bool is_outdated(const struct lookahead *lookahead, struct log_position at)
{
    uint64_t oldest = lookahead->owner->oldest;
    return at.revision < oldest && lookahead->oldest != oldest;
}

static bool covers(const struct lookahead *lookahead, struct log_position at)
{
    return !log_position_is_before(at, lookahead->begin) && !is_outdated(lookahead, at) &&
           (lookahead->is_full ? lookahead_find(lookahead, at) < lookahead->count
                               : !log_position_is_before(lookahead->end, at));
}

static bool is_same_filter(const struct watch *a, const struct watch *b)
{
    return a->filter == b->filter &&
           !bytes_compare((struct bytes){a->key, a->key_bytes},
                          (struct bytes){b->key, b->key_bytes}) &&
           !bytes_compare((struct bytes){a->end, a->end_bytes},
                          (struct bytes){b->end, b->end_bytes});
}

static unsigned filter_bucket(const struct watch *filter)
{
    return filter->key_bytes ? crc32c(0, filter->key, filter->key_bytes) % LOOKAHEAD_BUCKETS : 0;
}

/* The one that has read farthest, or NULL. */
static struct lookahead *find(const struct lookaheads *lookaheads, const struct watch *filter,
                              struct log_position at)
{
    struct lookahead *best = NULL;
    for (struct lookahead *each = LIST_FIRST(&lookaheads->by_hash[filter_bucket(filter)]); each;
         each = LIST_NEXT(each, same_hash))
        if (covers(each, at) && is_same_filter(&each->filter, filter) &&
            (!best || log_position_is_before(best->read, each->read)))
            best = each;
    return best;
}

static struct lookahead *lookahead_new(struct lookaheads *lookaheads, const struct watch *filter,
                                       struct log_position at)
{
    struct lookahead *added = memory_new(sizeof(*added) + filter->key_bytes + filter->end_bytes);
    *added = (struct lookahead){
        .begin = at, .end = at, .read = at, .oldest = lookaheads->oldest, .owner = lookaheads};
    added->filter = watch_copy(filter, added->filter_bytes);
    LIST_INSERT_HEAD(&lookaheads->by_hash[filter_bucket(filter)], added, same_hash);
    list(added);
    return added;
}

void lookahead_hold(struct lookaheads *lookaheads, struct lookahead **held,
                    const struct watch *filter, struct log_position at)
{
    if (*held && covers(*held, at))
        return;
    if (*held) /* it is used up, and must not take memory from the next one */
        (*held)->keep_until_ms = 0;
    lookahead_release(held);
    struct lookahead *found = find(lookaheads, filter, at);
    *held = found ? found : lookahead_new(lookaheads, filter, at);
    (*held)->users++;
    if (!found)
        limit_memory(lookaheads);
}

void lookahead_release(struct lookahead **held)
{
    struct lookahead *lookahead = *held;
    *held = NULL;
    if (!lookahead || --lookahead->users)
        return;
    if (!lookahead->keep_until_ms) {
        lookahead_free(lookahead);
        return;
    }
    unlist(lookahead);
    list(lookahead);
}

void lookaheads_init(struct lookaheads *lookaheads)
{
    *lookaheads = (struct lookaheads){.each_bytes_max = LOOKAHEAD_BYTES_MAX,
                                      .all_bytes_max = sizing_of(SIZING_HISTORY_INDEX_BYTES)};
    for (unsigned i = 0; i < LOOKAHEAD_SIZES; i++)
        TAILQ_INIT(&lookaheads->by_size[i]);
}

void lookaheads_expire(struct lookaheads *lookaheads, uint64_t now_ms)
{
    for (unsigned i = 0; i < LOOKAHEAD_BUCKETS; i++)
        for (struct lookahead *each = LIST_FIRST(&lookaheads->by_hash[i]), *next = NULL; each;
             each = next) {
            next = LIST_NEXT(each, same_hash);
            if (!each->users && each->keep_until_ms <= now_ms)
                lookahead_free(each);
        }
}
