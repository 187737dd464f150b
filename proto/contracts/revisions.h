/* The revisions of a restored cluster. Clients remember revisions, for example to continue a watch or
 * in If-Match. So a cluster that was restored from a backup must not use a revision again that the
 * old cluster may have given to another change after the backup. It skips at least
 * REVISIONS_SKIPPED_MIN revisions. A cluster that writes 50,000 keys in each second needs 23 days for as
 * many.
 *
 * An operator may restore the same backup again, or an earlier moment, because the first attempt was not
 * the right one. Clients then also remember revisions of the cluster that was restored first. So the number
 * of skipped revisions increases with the time of day, faster than a cluster writes. After 12 days, it
 * begins again.
 *
 * The number is not larger, because lease ids are up to 1024 times as large as revisions, and JSON
 * has only 53 bits for a number: they suffice for 43 restores, each from a backup of the cluster
 * that was restored before. */
#pragma once

#include <stdint.h>

#define REVISIONS_SKIPPED_MIN 100000000000ull

#define REVISIONS_PER_MS 93u
#define REVISIONS_PERIOD_MS (1u << 30)
_Static_assert(REVISIONS_PER_MS *(uint64_t)REVISIONS_PERIOD_MS <= REVISIONS_SKIPPED_MIN,
               "a restore skips at most twice the minimum");

/* The revision of the restored state, if `last` is the last one in the backup. `now_ms`: since 1970. */
static inline uint64_t revisions_after_restore(uint64_t last, uint64_t now_ms)
{
    return last + REVISIONS_SKIPPED_MIN + now_ms % REVISIONS_PERIOD_MS * REVISIONS_PER_MS;
}
