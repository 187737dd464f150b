/* What a salvage could not verify. Owner: storaged. */
#pragma once

#include "storaged/salvage/ranges.h"

enum system_part {
    PART_LEASES = 1,
    PART_LOCKS = 2,
    PART_USERS = 4,
    PART_TOKENS = 8,
    PART_RESULTS = 16
};

struct losses {
    struct ranges lost; /* keys that may be missing */
    struct ranges
        uncertain; /* keys that may also be outdated, or exist although they were deleted */
    struct ranges unleased; /* keys that may have had a lost lease */
    unsigned parts;         /* enum system_part: records of these are missing */
    uint64_t missing_index; /* the first entry of the log that may be missing; 0: none */
    bool must_lock;         /* what is missing may have required authentication */
};

static inline void losses_miss_entry(struct losses *losses, uint64_t index)
{
    if (!losses->missing_index)
        losses->missing_index = index;
    ranges_add(&losses->uncertain, SPAN_OF_ALL);
}

static inline bool losses_concern(const struct losses *losses, struct span span)
{
    return ranges_intersect(&losses->lost, span) || ranges_intersect(&losses->uncertain, span);
}
