#include "storaged/history/counts.h"

#include "common/buffer.h"

#include <stdlib.h>

struct count {
    TAILQ_ENTRY(count) link;
    uint64_t revision;
    struct bytes first, end; /* in `bytes` */
    uint64_t keys;           /* until counts_end: those of the earlier count, or 0 */
    uint8_t bytes[];
};

static void drop(struct counts *counts, struct count *count)
{
    TAILQ_REMOVE(&counts->list, count, link);
    counts->count--;
    free(count);
}

/* The last count that includes all keys of `wanted`, or NULL. */
static struct count *find(const struct counts *counts, const struct count *wanted)
{
    struct count *count, *best = NULL;
    TAILQ_FOREACH(count, &counts->list, link)
    {
        if (count->revision == wanted->revision && !bytes_compare(count->end, wanted->end) &&
            bytes_compare(count->first, wanted->first) <= 0 &&
            (!best || bytes_compare(count->first, best->first) > 0))
            best = count;
    }
    return best;
}

/* Only a request that names its revision continues a list. */
struct count *counts_begin(struct counts *counts, struct span *span, uint64_t revision,
                           struct bytes first)
{
    struct count *count = memory_new(sizeof(*count) + first.length + span->end.length);
    *count = (struct count){.revision = revision,
                            .first = {count->bytes, first.length},
                            .end = {count->bytes + first.length, span->end.length}};
    memcpy(count->bytes, first.bytes, first.length);
    memcpy(count->bytes + first.length, span->end.bytes, span->end.length);
    struct count *earlier = span->at ? find(counts, count) : NULL;
    if (earlier) {
        count->keys = earlier->keys;
        bound_set(&span->start, earlier->first);
        bound_set(&span->end, count->first);
        drop(counts, earlier);
    }
    return count;
}

uint64_t counts_end(struct counts *counts, struct count *count, uint64_t counted)
{
    uint64_t keys = count->keys ? count->keys - counted : counted;
    const struct count *same = keys >= COUNTS_KEYS_MIN ? find(counts, count) : NULL;
    if (keys < COUNTS_KEYS_MIN || (same && same->keys == keys)) {
        free(count);
        return keys;
    }
    if (counts->count == COUNTS_MAX)
        drop(counts, TAILQ_FIRST(&counts->list));
    count->keys = keys;
    TAILQ_INSERT_TAIL(&counts->list, count, link);
    counts->count++;
    return keys;
}

void counts_init(struct counts *counts)
{
    *counts = (struct counts){.count = 0};
    TAILQ_INIT(&counts->list);
}

void counts_forget(struct counts *counts)
{
    struct count *count = TAILQ_FIRST(&counts->list), *next;
    for (; count; count = next) {
        next = TAILQ_NEXT(count, link);
        free(count);
    }
    counts_init(counts);
}
