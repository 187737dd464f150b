#include "storaged/history/recent.h"

#include "common/buffer.h"
#include "common/memory_limit.h"
#include "proto/reads/watch.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#define REUSED_BYTES_MIN (64u << 10)

/* Every change has a position: the number of changes before it. The ring contains the newest
 * ones. */
struct history {
    struct history_change **ring;
    uint64_t slots;      /* a power of two */
    uint64_t first, end; /* positions */
    uint64_t oldest;
    uint64_t bytes;
    uint64_t deleted_bytes; /* of the deletes in the newest entry */
    struct {
        uint64_t bytes, index, until_ms;
    } extra; /* for the last large delete */
};

static uint64_t bytes_of(const struct history_change *kept)
{
    size_t author_bytes = kept->change.ordinal == 1 ? kept->change.author_bytes : 0;
    return sizeof(*kept) + kept->change.key.length + kept->value.length + author_bytes;
}

static struct history_change **slot(const struct history *history, uint64_t position)
{
    return &history->ring[position & (history->slots - 1)];
}

/* Both halves are the same, so each position finds its change. */
static void grow_ring(struct history *history)
{
    size_t bytes = history->slots * sizeof(struct history_change *);
    history->ring = memory_resize(history->ring, 2 * bytes);
    memcpy(history->ring + history->slots, history->ring, bytes);
    history->slots *= 2;
}

/* The history is complete only after the entry of this change. The caller frees it. */
static struct history_change *take_oldest(struct history *history)
{
    struct history_change *oldest = *slot(history, history->first++);
    history->oldest = oldest->change.revision + 1;
    history->bytes -= bytes_of(oldest);
    __builtin_prefetch(*slot(history, history->first + 1), 1); /* it is freed soon */
    return oldest;
}

struct history *history_new(uint64_t index)
{
    struct history *history = memory_new_zeroed(1, sizeof(*history));
    history->slots = HISTORY_CHANGES_MAX;
    history->ring = memory_new_zeroed(history->slots, sizeof(struct history_change *));
    history->oldest = index + 1;
    return history;
}

void history_free(struct history *history)
{
    if (!history)
        return;
    history_reset(history, 0);
    free(history->ring);
    free(history);
}

static void drop_before(struct history *history, uint64_t index)
{
    while (history->first < history->end &&
           (*slot(history, history->first))->change.revision < index)
        free(take_oldest(history));
}

/* The entry itself stays for watchers that are about to read it, unless it has replaced its own value. */
void history_drop_replaced(struct history *history, uint64_t index)
{
    const struct history_change *kept;
    drop_before(history, index);
    for (uint64_t at = history->first;
         (kept = history_at(history, at)) && kept->change.revision == index; at++)
        if (kept->change.old_revision == index) {
            drop_before(history, index + 1);
            return;
        }
}

void history_reset(struct history *history, uint64_t index)
{
    drop_before(history, UINT64_MAX);
    history->extra.bytes = 0;
    history->oldest = index + 1;
}

/* The changes of one entry are kept together, even if they exceed the limits. */
static bool has_too_much(const struct history *history, uint64_t index)
{
    uint64_t count = history->end - history->first;
    bool is_exceeded = history->bytes > HISTORY_BYTES_MAX + history->extra.bytes ||
                       (count >= HISTORY_CHANGES_MAX && !history->extra.bytes);
    return is_exceeded && count && (*slot(history, history->first))->change.revision != index;
}

static void update_extra(struct history *history, const struct change *change, bool is_first)
{
    if (is_first)
        history->deleted_bytes = 0;
    if (history->oldest > history->extra.index || change->time_ms > history->extra.until_ms)
        history->extra.bytes = 0;
    if (change->kind != WATCH_PUT)
        history->deleted_bytes += sizeof(struct history_change) + change->key.length;
    if (history->deleted_bytes < HISTORY_BYTES_MAX / 4)
        return;
    uint64_t bytes = MIN(2 * history->deleted_bytes, memory_limit_scale(HISTORY_EXTRA_BYTES_MAX));
    history->extra.bytes = MAX(history->extra.bytes, bytes);
    history->extra.index = change->revision;
    history->extra.until_ms = change->time_ms + HISTORY_EXTRA_MS;
}

/* Drops the oldest changes until there is space for a further one of entry `index`, and returns
 * memory for it. That of a large change is used again: for new memory, the kernel needs more time
 * than copying the value takes. */
static struct history_change *make_space(struct history *history, uint64_t index, size_t bytes)
{
    struct history_change *reused = NULL;
    history->bytes += bytes;
    while (has_too_much(history, index)) {
        struct history_change *dropped = take_oldest(history);
        if (!reused && bytes >= REUSED_BYTES_MIN && bytes_of(dropped) >= REUSED_BYTES_MIN)
            reused = dropped;
        else
            free(dropped);
    }
    if (history->end - history->first == history->slots)
        grow_ring(history);
    return memory_resize(reused, bytes);
}

static uint32_t next_ordinal(const struct history *history, uint64_t index)
{
    const struct history_change *last =
        history->first < history->end ? *slot(history, history->end - 1) : NULL;
    return last && last->change.revision == index ? last->change.ordinal + 1 : 1;
}

void history_add(struct history *history, const struct change *change, struct bytes value)
{
    struct bytes key = change->key;
    uint32_t ordinal = next_ordinal(history, change->revision);
    size_t author_bytes = ordinal == 1 ? change->author_bytes : 0;
    update_extra(history, change, ordinal == 1);
    struct history_change *added = make_space(
        history, change->revision, sizeof(*added) + key.length + value.length + author_bytes);
    *added = (struct history_change){.change = *change,
                                     .value = {added->bytes + key.length, value.length}};
    added->change.key.bytes = added->bytes;
    added->change.old_value = (struct bytes){0};
    added->change.ordinal = ordinal;
    memcpy(added->bytes, key.bytes, key.length);
    if (value.length)
        memcpy(added->bytes + key.length, value.bytes, value.length);
    if (author_bytes)
        added->change.author =
            memcpy(added->bytes + key.length + value.length, change->author, author_bytes);
    else if (ordinal > 1)
        added->change.author = (*slot(history, history->end - 1))->change.author;
    *slot(history, history->end++) = added;
}

uint64_t history_oldest(const struct history *history)
{
    return history->oldest;
}

uint64_t history_find(const struct history *history, uint64_t index, uint32_t skip)
{
    uint64_t low = history->first, high = history->end;
    while (low < high) {
        uint64_t middle = low + (high - low) / 2;
        const struct change *change = &(*slot(history, middle))->change;
        if (change->revision < index || (change->revision == index && change->ordinal <= skip))
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

const struct history_change *history_at(const struct history *history, uint64_t position)
{
    return position < history->end ? *slot(history, position) : NULL;
}
