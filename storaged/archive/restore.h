/* Restores an earlier state from a continuous backup (archive.h): the latest base copy before the
 * wanted moment, and then the entries up to it, which are applied as they were when clients got their
 * answers. Owner: storaged. */
#pragma once

#include "common/config/moment.h"
#include "storaged/archive/timeline.h"
#include "storaged/offline/restore.h"

#include <stdint.h>

struct archive_moment {
    uint64_t index;
    uint64_t time_ms; /* since 1970 */
};

/* The moments from `first` to `last` can be restored. */
struct archive_range {
    struct archive_moment first, last;
    uint64_t stamp_ms; /* the latest time in its entries; 0: there is none */
};

/* Determines all ranges, which are in the order of the index. Reads all log files. `ranges` must be
 * freed. Errors: negative errno with a line. */
int archive_ranges(const char *folder, struct archive_range **ret_ranges, unsigned *ret_count,
                   struct error *error);

enum archive_restore_outcome {
    ARCHIVE_OUTSIDE = 1, /* the target is not in one of the ranges */
};

/* Returns 0 if ret_timeline->latest is the last entry at or before the time, ARCHIVE_OUTSIDE, or a
 * negative errno with a line. -ERANGE: clocks were wrong, so several states may be meant. */
int archive_find_time(const char *folder, uint64_t time_ms, struct timeline *ret_timeline,
                      struct error *error);

/* Creates `path`, a conure.db with the state at the target. The state of a time ends with the last entry
 * at or before it, so the time in ret_state may be earlier. -ERANGE: clocks were wrong, so several
 * states may be meant. Returns 0, ARCHIVE_OUTSIDE, or a negative errno with a line; then there is no
 * file. */
int archive_restore(const char *folder, const struct moment *target, const char *path,
                    struct restored *ret_state, struct error *error);
