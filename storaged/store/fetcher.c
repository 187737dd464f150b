/* A lane is a thread with a queue of fetches, which take turns: one load each. The thread never uses a
 * fetch, so that can be cancelled at any time. */
#include "storaged/store/fetcher.h"

#include "common/clock.h"
#include "common/logger.h"
#include "common/memory_limit.h"
#include "common/worker.h"
#include "storaged/store/pace.h"
#include "storaged/tree/page_loader.h"

#include <assert.h>
#include <stdlib.h>
#include <sys/param.h>
#include <sys/resource.h>
#include <time.h>

/* One load. Others, and the fsync of the log, may wait for so many bytes at the disk. */
#define LOAD_PAGES_SOFT ((1u << 20) / PAGE_BYTES)
#define WARM_UP_LOGGED_PAGES ((64u << 20) / PAGE_BYTES)
#define FEW_RUNS 4u /* bulk work that misses no more is as urgent as a single request */
#define CHECK_MS 5u /* between two looks at the page faults */

enum lane_kind { LANE_URGENT, LANE_BULK, LANE_WARM_UP, LANES_COUNT };

struct fetch_lane {
    struct fetcher *fetcher;
    struct worker *worker;
    struct worker_job job;
    struct page_load load;
    int64_t pause_us, load_us; /* before the load, and how long that took */
    TAILQ_HEAD(, fetch) queue;
    struct fetch *loading; /* the first one of the queue; NULL: it was cancelled */
};

struct fetcher {
    struct loop *loop;
    struct store *store;
    bool is_started;
    struct fetch_lane lanes[LANES_COUNT];
    struct scout scout;
    uint64_t checked_ms, cold_until_ms, paused_until_ms;
    uint64_t waiting_pages; /* of all fetches in the lanes */
    unsigned futile_loads;
    long page_faults; /* of the loop's thread that needed the disk, at `checked_ms` */
    uint64_t warm_pages, started_ms;
    struct pace pace; /* of the warm-up */
    fetch_fn *on_progress;
    void *context;
};

/* The daemons need memory too. */
static uint64_t cache_pages(void)
{
    return memory_limit_bytes() / 4 * 3 / PAGE_BYTES;
}

/* ---- whether pages are missing ---- */

static void check_cache(struct fetcher *fetcher, uint64_t now_ms)
{
    struct rusage usage = {0};
    (void)getrusage(RUSAGE_THREAD, &usage);
    if (usage.ru_majflt != fetcher->page_faults ||
        pager_pages(store_pager(fetcher->store)) > cache_pages())
        fetcher->cold_until_ms = now_ms + FETCHER_COLD_MS;
    fetcher->page_faults = usage.ru_majflt;
    fetcher->checked_ms = now_ms;
    scout_forget(&fetcher->scout);
}

bool fetcher_is_cold(struct fetcher *fetcher)
{
    if (!fetcher || !fetcher->is_started)
        return false;
    uint64_t now_ms = loop_now_ms(fetcher->loop);
    if (now_ms >= fetcher->checked_ms + CHECK_MS)
        check_cache(fetcher, now_ms);
    return (now_ms < fetcher->cold_until_ms || fetcher->lanes[LANE_WARM_UP].job.is_submitted) &&
           now_ms >= fetcher->paused_until_ms;
}

bool fetcher_has_pages(struct fetcher *fetcher, fetch_fn *scout, void *context)
{
    if (!fetcher_is_cold(fetcher))
        return true;
    struct pager *pager = store_pager(fetcher->store);
    uint64_t share = cache_pages() / 4, left = share - MIN(share, fetcher->waiting_pages);
    scout_begin(&fetcher->scout, pager, MAX(left, FETCH_PAGES_MIN));
    scout(context);
    scout_end(&fetcher->scout, pager);
    if (!fetcher->scout.missing.length)
        return true;
    fetcher->cold_until_ms = loop_now_ms(fetcher->loop) + FETCHER_COLD_MS;
    return false;
}

/* ---- lanes ---- */

static int run_load(void *context)
{
    struct fetch_lane *lane = context;
    if (lane->pause_us)
        (void)nanosleep(&(struct timespec){.tv_nsec = lane->pause_us * 1000}, NULL);
    uint64_t began_us = clock_monotonic_us();
    page_load_run(&lane->load);
    lane->load_us = (int64_t)(clock_monotonic_us() - began_us);
    return 0;
}

static void submit_load(struct fetch_lane *lane)
{
    const struct fetcher *fetcher = lane->fetcher;
    lane->pause_us = lane == &fetcher->lanes[LANE_URGENT] ? 0 : fetcher->pace.pause_us;
    worker_submit(lane->worker, &lane->job);
}

static void load_next(struct fetch_lane *lane)
{
    struct fetch *fetch = TAILQ_FIRST(&lane->queue);
    if (!fetch || lane->job.is_submitted)
        return;
    const struct page_run *runs = (const struct page_run *)fetch->runs.bytes;
    size_t left = fetch->runs.length / sizeof(*runs);
    struct page_load *load = &lane->load;
    *load = page_load_of(store_pager(lane->fetcher->store));
    for (uint64_t pages = 0; left && load->count < PAGE_LOAD_RUNS_MAX && pages < LOAD_PAGES_SOFT;) {
        load->runs[load->count++] = runs[--left];
        pages += runs[left].pages;
    }
    fetch->runs.length = left * sizeof(*runs);
    lane->loading = fetch;
    submit_load(lane);
}

static void enqueue(struct fetch_lane *lane, struct fetch *fetch)
{
    assert(!fetch->lane && fetch->runs.length);
    fetch->lane = lane;
    lane->fetcher->waiting_pages += fetch->pages;
    TAILQ_INSERT_TAIL(&lane->queue, fetch, link);
    load_next(lane);
}

static void dequeue(struct fetch *fetch)
{
    struct fetch_lane *lane = fetch->lane;
    assert(lane->fetcher->waiting_pages >= fetch->pages);
    lane->fetcher->waiting_pages -= fetch->pages;
    if (lane->loading == fetch)
        lane->loading = NULL;
    TAILQ_REMOVE(&lane->queue, fetch, link);
    fetch->lane = NULL;
}

static bool begin_round(struct fetcher *fetcher, struct fetch *fetch)
{
    const struct buffer *missing = &fetcher->scout.missing;
    if (fetch->rounds++ == FETCH_ROUNDS_MAX ||
        fetcher_has_pages(fetcher, fetch->scout, fetch->context)) {
        buffer_free(&fetch->runs);
        return false;
    }
    buffer_append(&fetch->runs, missing->bytes, missing->length);
    fetch->pages = fetcher->scout.pages;
    bool is_bulk = fetch->is_bulk && missing->length > FEW_RUNS * sizeof(struct page_run);
    enqueue(&fetcher->lanes[is_bulk ? LANE_BULK : LANE_URGENT], fetch);
    return true;
}

static void check_effect(struct fetcher *fetcher, const struct page_load *load)
{
    bool has_arrived = pager_is_cached(store_pager(fetcher->store), load->runs[0].number, 1);
    fetcher->futile_loads = has_arrived ? 0 : fetcher->futile_loads + 1;
    if (fetcher->futile_loads < FETCHER_FUTILE_LOADS_MAX)
        return;
    fetcher->futile_loads = 0;
    fetcher->paused_until_ms = loop_now_ms(fetcher->loop) + FETCHER_PAUSE_MS;
}

static void on_loaded(void *context, int code)
{
    struct fetch_lane *lane = context;
    struct fetcher *fetcher = lane->fetcher;
    struct fetch *fetch = lane->loading;
    (void)code;
    check_effect(fetcher, &lane->load);
    if (fetch) {
        dequeue(fetch);
        if (!fetch->is_bulk)
            fetcher->on_progress(fetcher->context);
    }
    load_next(lane);
    if (fetch && fetch->runs.length && loop_now_ms(fetcher->loop) >= fetcher->paused_until_ms)
        enqueue(lane, fetch);
    else if (fetch && !begin_round(fetcher, fetch))
        fetch->on_ready(fetch->context);
}

bool fetch_must_wait(struct fetcher *fetcher, struct fetch *fetch)
{
    assert(!fetch_is_waiting(fetch));
    fetch->rounds = 0;
    return fetcher_is_cold(fetcher) && begin_round(fetcher, fetch);
}

void fetch_cancel(struct fetch *fetch)
{
    if (!fetch_is_waiting(fetch))
        return;
    dequeue(fetch);
    buffer_free(&fetch->runs);
}

/* ---- the warm-up ---- */

static void warm_up(void *context, int code)
{
    struct fetch_lane *lane = context;
    struct fetcher *fetcher = lane->fetcher;
    (void)code;
    if (!fetcher->is_started)
        return;
    if (page_load_of_next_part(store_pager(fetcher->store), &fetcher->warm_pages, cache_pages(),
                               &lane->load)) {
        pace_note(&fetcher->pace, lane->load_us);
        submit_load(lane);
        return;
    }
    fetcher->pace = (struct pace){0};
    if (fetcher->warm_pages > WARM_UP_LOGGED_PAGES)
        logger_info("store_warmed_up", "bytes=%llu ms=%llu",
                    (unsigned long long)fetcher->warm_pages * PAGE_BYTES,
                    (unsigned long long)(loop_now_ms(fetcher->loop) - fetcher->started_ms));
}

/* ---- creating and freeing ---- */

struct fetcher *fetcher_new(struct loop *loop, struct store *store)
{
    struct fetcher *fetcher = memory_new_zeroed(1, sizeof(*fetcher));
    fetcher->loop = loop;
    fetcher->store = store;
    return fetcher;
}

int fetcher_start(struct fetcher *fetcher, fetch_fn *on_progress, void *context)
{
    for (unsigned i = 0; i < LANES_COUNT; i++) {
        struct fetch_lane *lane = &fetcher->lanes[i];
        lane->fetcher = fetcher;
        lane->job = (struct worker_job){
            .run = run_load, .done = i == LANE_WARM_UP ? warm_up : on_loaded, .context = lane};
        TAILQ_INIT(&lane->queue);
        int code = worker_new(&lane->worker, fetcher->loop);
        if (code)
            return code;
    }
    fetcher->on_progress = on_progress;
    fetcher->context = context;
    fetcher->is_started = true;
    fetcher->started_ms = loop_now_ms(fetcher->loop);
    if (pager_pages(store_pager(fetcher->store)) / 2 <= cache_pages())
        warm_up(&fetcher->lanes[LANE_WARM_UP], 0);
    return 0;
}

void fetcher_free(struct fetcher *fetcher)
{
    assert(!fetcher->waiting_pages);
    fetcher->is_started = false;
    for (unsigned i = 0; i < LANES_COUNT; i++)
        worker_free(fetcher->lanes[i].worker);
    buffer_free(&fetcher->scout.missing);
    free(fetcher);
}
