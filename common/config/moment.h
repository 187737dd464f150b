/* Moments as people write them: a revision, a time such as '2026-12-01 14:03', or an age such as 10m. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

enum moment_kind { MOMENT_LATEST, MOMENT_REVISION, MOMENT_TIME };

struct moment {
    enum moment_kind kind;
    uint64_t value; /* the revision, or the time in ms since 1970 */
};

/* For error messages. */
#define MOMENT_ALLOWED                                                                             \
    "a revision, or a time such as '2026-12-01 14:03:20' or 2026-12-01T14:03:20Z, or 10m "         \
    "for ten minutes ago"

/* Parses a number as a revision, and otherwise a time: YYYY-MM-DD HH:MM[:SS[.FRACTION]], in the time
 * zone of this machine, or with Z or an offset such as +01:00 at its end. A duration is the time so
 * long ago. False: it is none of these. */
bool moment_parse(const char *text, struct moment *ret_moment);

#define MOMENT_BYTES 48u

/* The time in the time zone of this machine, in full seconds. */
void moment_format(uint64_t time_ms, char into[MOMENT_BYTES]);
