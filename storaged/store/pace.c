#include "storaged/store/pace.h"

#include <stdbool.h>
#include <sys/param.h>

#define PERIOD_US 100000
#define STALL_US_MIN 10000
#define STALL_US_WANTED 25000
#define CALM_PERIODS_MAX 4 /* then the pauses have ended */
#define PAUSE_US_MAX (PERIOD_US / 4)

/* A period ends with a stall: a load that takes more than twice as long as those before it. */
void pace_note(struct pace *pace, int64_t load_us)
{
    bool is_stall = load_us >= STALL_US_MIN && load_us * pace->loads > 2 * pace->busy_us;
    pace->loads++;
    pace->busy_us += load_us;
    if (pace->busy_us + pace->loads * pace->pause_us < PERIOD_US * (is_stall ? 3 : 5) / 4)
        return;
    pace->calm_periods = is_stall ? 0 : pace->calm_periods + 1;
    if (is_stall)
        pace->pause_us += (MIN(load_us, PERIOD_US) - STALL_US_WANTED) / pace->loads;
    else
        pace->pause_us -= pace->pause_us * pace->calm_periods / CALM_PERIODS_MAX;
    pace->pause_us = MIN(MAX(pace->pause_us, 0), PAUSE_US_MAX);
    pace->loads = pace->busy_us = 0;
}
