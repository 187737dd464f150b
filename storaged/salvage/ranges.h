/* A set of key ranges. Ranges that overlap or touch become one. Owner: storaged. */
#pragma once

#include "common/buffer.h"

#include <stdbool.h>

/* The keys from `start` to `end`, which is exclusive. An empty bound is no limit. */
struct span {
    struct bytes start, end;
};
#define SPAN_OF_ALL ((struct span){{0}, {0}})
/* Valid until the next call. */
struct span span_of_key(struct bytes key);
bool span_contains(struct span span, struct bytes key);

/* Begins with zeros. */
struct ranges {
    struct span *spans; /* sorted; they own their bytes */
    size_t count;
};

void ranges_add(struct ranges *ranges, struct span span);
/* Adds all of `from`, which becomes empty. */
void ranges_move(struct ranges *ranges, struct ranges *from);
bool ranges_intersect(const struct ranges *ranges, struct span span);
/* Appends a line for each range, which begins with `label`. */
void ranges_describe(const struct ranges *ranges, const char *label, struct buffer *into);
void ranges_clear(struct ranges *ranges);
