/* Tells a flood of HTTP/2 frames from a fast client, for one connection.
 *
 * Legal clients send control frames in proportion to their work: they update windows for what they
 * read, measure the link with pings, and reset a stream after its response or when they stop
 * waiting for it. So the work of the server earns a credit, from which such frames are paid. Only
 * the frames beyond the credit count towards the limits in limits.h. The credit does not expire, so
 * the speed of the two machines has no effect on a client that stays within it. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* The caller sets it to zero. */
struct flood {
    uint64_t credit;    /* frames */
    uint64_t second_ms; /* when counting `control_frames` began */
    uint64_t control_frames, resets;
    uint64_t continuations; /* of the last head */
};

/* The server has sent a part of a response with so many bytes, or keeps a complete request waiting. */
void flood_explain(struct flood *flood, size_t bytes);
/* The client has sent a frame that neither begins a request nor carries a part of a body. */
void flood_count(struct flood *flood, bool is_reset, uint64_t now_ms);
bool flood_is_over_limit(const struct flood *flood);
