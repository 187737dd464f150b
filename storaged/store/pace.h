/* Spreads background reads over time, so that requests wait less for a throttled disk. Owner:
 * storaged.
 *
 * A cgroup or hypervisor grants reads in periods, typically of 100 ms. A reader that never pauses uses
 * them up in the first few milliseconds, and every other read then stalls until the next period. So
 * most of each stall is turned into pauses between the loads. A short stall remains: it shows that
 * the reader still gets all that is granted. A disk that is evenly fast or slow causes no pauses. */
#pragma once

#include <stdint.h>

/* Begins with zeros. */
struct pace {
    int64_t pause_us;       /* before the next load */
    int64_t loads, busy_us; /* of this period */
    int64_t calm_periods;   /* in a row without a stall */
};

/* A load has taken this time, without its pause. */
void pace_note(struct pace *pace, int64_t load_us);
