#include "storaged/salvage/ranges.h"

#include "common/json_writer.h"
#include "common/limits.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

/* Positive if the key comes before the end. */
static int compare_end(struct span span, struct bytes key)
{
    return span.end.length ? bytes_compare(span.end, key) : 1;
}

struct span span_of_key(struct bytes key)
{
    static uint8_t next[LIMIT_STORED_KEY_BYTES_MAX + 1];
    assert(key.length < sizeof(next));
    if (key.length)
        memcpy(next, key.bytes, key.length);
    next[key.length] = 0;
    return (struct span){key, {next, key.length + 1}};
}

bool span_contains(struct span span, struct bytes key)
{
    return bytes_compare(span.start, key) <= 0 && compare_end(span, key) > 0;
}

/* One allocation has both bounds. */
static struct span span_copy(struct span span)
{
    struct buffer copy = {.capacity = span.start.length + span.end.length + 1};
    copy.bytes = memory_new(copy.capacity);
    buffer_append(&copy, span.start.bytes, span.start.length);
    buffer_append(&copy, span.end.bytes, span.end.length);
    return (struct span){{copy.bytes, span.start.length},
                         {copy.bytes + span.start.length, span.end.length}};
}

static void free_spans(struct ranges *ranges, size_t first, size_t end)
{
    for (size_t i = first; i < end; i++)
        free((void *)ranges->spans[i].start.bytes);
}

/* The first range that ends after the key. */
static size_t search(const struct ranges *ranges, struct bytes key)
{
    size_t low = 0, high = ranges->count;
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (compare_end(ranges->spans[middle], key) > 0)
            high = middle;
        else
            low = middle + 1;
    }
    return low;
}

void ranges_add(struct ranges *ranges, struct span span)
{
    if (compare_end(span, span.start) <= 0)
        return;
    struct span *spans = memory_resize(ranges->spans, (ranges->count + 1) * sizeof(*spans));
    ranges->spans = spans;
    size_t first = search(ranges, span.start), end;
    first -= first && !compare_end(spans[first - 1], span.start);
    for (end = first; end < ranges->count && compare_end(span, spans[end].start) >= 0; end++) {
        if (bytes_compare(spans[end].start, span.start) < 0)
            span.start = spans[end].start;
        if (span.end.length && compare_end(spans[end], span.end) > 0)
            span.end = spans[end].end;
    }
    span = span_copy(span);
    free_spans(ranges, first, end);
    memmove(spans + first + 1, spans + end, (ranges->count - end) * sizeof(*spans));
    spans[first] = span;
    ranges->count = ranges->count + 1 - (end - first);
}

void ranges_move(struct ranges *ranges, struct ranges *from)
{
    for (size_t i = 0; i < from->count; i++)
        ranges_add(ranges, from->spans[i]);
    ranges_clear(from);
}

bool ranges_intersect(const struct ranges *ranges, struct span span)
{
    size_t at = search(ranges, span.start);
    return at < ranges->count && compare_end(span, ranges->spans[at].start) > 0;
}

static void append_bound(struct buffer *into, const char *word, struct bytes key)
{
    if (!key.length)
        return;
    buffer_printf(into, " %s ", word);
    json_add_label(into, JSON_ALONE, key.bytes, key.length);
}

void ranges_describe(const struct ranges *ranges, const char *label, struct buffer *into)
{
    for (size_t i = 0; i < ranges->count; i++) {
        struct span span = ranges->spans[i];
        buffer_printf(into, "%s:", label);
        if (!bytes_compare(span_of_key(span.start).end, span.end)) {
            append_bound(into, "key", span.start);
        } else {
            buffer_printf(into, span.start.length || span.end.length ? " keys" : " all keys");
            append_bound(into, "from", span.start);
            append_bound(into, "before", span.end);
        }
        buffer_printf(into, "\n");
    }
}

void ranges_clear(struct ranges *ranges)
{
    free_spans(ranges, 0, ranges->count);
    free(ranges->spans);
    *ranges = (struct ranges){0};
}
