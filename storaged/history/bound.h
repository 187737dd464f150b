/* The start or the end of a range of keys. Owner: storaged. */
#pragma once

#include "common/limits.h"
#include "storaged/tree/node.h"

/* Also the first key after a key, which is one byte longer. */
struct range_bound {
    uint16_t length; /* 0: no limit */
    uint8_t bytes[LIMIT_STORED_KEY_BYTES_MAX + 1];
};

static inline struct bytes bound_bytes(const struct range_bound *bound)
{
    return (struct bytes){bound->bytes, bound->length};
}

static inline void bound_set(struct range_bound *bound, struct bytes key)
{
    bound->length = (uint16_t)key.length;
    if (key.length)
        memcpy(bound->bytes, key.bytes, key.length);
}

static inline void bound_set_after(struct range_bound *bound, struct bytes key)
{
    bound_set(bound, key);
    bound->bytes[bound->length++] = 0;
}

static inline bool bound_is_from(struct bytes key, const struct range_bound *start)
{
    return node_compare(key, bound_bytes(start)) >= 0;
}

static inline bool bound_is_before(struct bytes key, const struct range_bound *end)
{
    return !end->length || node_compare(key, bound_bytes(end)) < 0;
}

static inline bool bound_starts_earlier(const struct range_bound *a, const struct range_bound *b)
{
    return !bound_is_from(bound_bytes(a), b);
}

static inline bool bound_ends_earlier(const struct range_bound *a, const struct range_bound *b)
{
    return a->length && bound_is_before(bound_bytes(a), b);
}
