#include "storaged/serve/scan/times.h"

#include "common/clock.h"

#include <errno.h>

/* A time may be so much later than the clock of this node, which may be wrong. */
#define FUTURE_MS_MAX ((uint64_t)10 * 60 * 1000)

static void resume(struct scan_times *times, struct change_search *search)
{
    for (unsigned i = 0; i < SCAN_TIMES_MAX && !search->has_begun; i++) {
        if (times->interrupted[i].time_ms != search->time_ms)
            continue;
        *search = times->interrupted[i];
        times->interrupted[i].time_ms = 0;
    }
}

int scan_times_find(struct scan_times *times, struct change_search *search, struct store *store,
                    const struct view *view)
{
    resume(times, search);
    if (search->is_found)
        return 0;
    if (search->time_ms < store_clock_ms(store) || !store_clock_ms(store))
        return change_search_step(search, view);
    if (search->time_ms > clock_wall_ms() + FUTURE_MS_MAX)
        return -EINVAL;
    *search = (struct change_search){
        .time_ms = search->time_ms, .revision = store_applied_index(store), .is_found = true};
    return 0;
}

void scan_times_keep(struct scan_times *times, const struct change_search *search)
{
    if (search->has_begun)
        times->interrupted[times->next++ % SCAN_TIMES_MAX] = *search;
}
