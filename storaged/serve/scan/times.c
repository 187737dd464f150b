/* Finds the revision for a scan that names a time. */
#include "storaged/serve/scan/scan.h"

#include "common/clock.h"

#include <errno.h>

/* A time may be so much later than the clock of this node, which may be wrong. */
#define FUTURE_MS_MAX ((uint64_t)10 * 60 * 1000)

static void resume(struct scan_cache *cache, struct change_search *search)
{
    for (unsigned i = 0; i < SCAN_TIMES_MAX && !search->has_begun; i++) {
        if (cache->interrupted[i].time_ms != search->time_ms)
            continue;
        *search = cache->interrupted[i];
        cache->interrupted[i].time_ms = 0;
    }
}

static int find(struct change_search *search, struct store *store, const struct view *view)
{
    uint64_t now_ms = clock_wall_ms();
    if (!search->has_begun) {
        search->bound = store_time_bound(store);
        search->until_ms = now_ms < CLOCK_WALL_MS_MIN ? 0 : now_ms;
    }
    if (search->time_ms < store_clock_ms(store) || !store_clock_ms(store))
        return change_search_step(search, view);
    if (search->time_ms > now_ms + FUTURE_MS_MAX)
        return -EINVAL;
    *search = (struct change_search){
        .time_ms = search->time_ms, .revision = store_applied_index(store), .is_found = true};
    return 0;
}

int scan_find_time(struct scan *scan)
{
    resume(scan->cache, &scan->search);
    int code = scan->search.is_found ? 0 : find(&scan->search, scan->store, scan->view);
    if (code == -ERANGE)
        scan->range.oldest = range_oldest(scan->view);
    if (code == -ERANGE && scan->range.span.is_growth && scan->range.oldest == 1) {
        scan->search.revision = 1; /* the cluster is younger, so all its keys are new */
        scan->search.is_found = true;
        code = 0;
    }
    if (!code)
        scan->range.span.at = scan->search.revision;
    return code;
}

void scan_keep_time(const struct scan *scan)
{
    if (scan->search.has_begun)
        scan->cache->interrupted[scan->cache->interrupted_next++ % SCAN_TIMES_MAX] = scan->search;
}
