/* usage: conure-sim-watch [--seed FIRST] [--seeds N] [--verbose] [--count] [--ids N]
 *
 * One seed is one run of random actions. Now and then the faults stop, and everything must settle.
 * --count prints each seed before its run. --ids measures the work for N watches on one stream. */
#include "tests/search/sim/watch/sim.h"

#include <getopt.h>
#include <stdlib.h>

#define ACTIONS_COUNT 800u
/* More than this is a busy loop. */
#define SETTLE_TURNS_MAX 100000u
#define SEED_WORK_MAX 200000000u

struct sim sim;
struct totals totals;
bool is_verbose;
static uint64_t seed = 1, work;

void violation(const char *text)
{
    printf("seed %lu: %s\n", seed, text);
    (void)fflush(stdout);
    _Exit(1);
}

/* The compiler calls it in each basic block of the simulated code. */
void count_work(void) __asm__("__sanitizer_cov_trace_pc");
void count_work(void)
{
    CHECK(++work < SEED_WORK_MAX, "there is too much work");
}

/* ---- actions ---- */

/* No call that waits in storaged times out, so nothing may depend on that. Paused clients stay paused. */
static void settle(void)
{
    TRACE("faults stop");
    store_catch_up();
    for (unsigned turns = 0;; turns++) {
        bool is_busy = process_turn();
        while (process_answer() || process_deliver()) {
            is_busy = true;
            if (one_in(3))
                break;
        }
        if (!is_busy && !process_pass_time(HTTPD_WATCH_PAUSE_MS_MAX))
            break;
        CHECK(turns < SETTLE_TURNS_MAX, "the node does not become idle");
    }
    owners_check_settled();
    streams_check_settled();
}

static void settle_all(void)
{
    owners_resume();
    streams_resume();
    settle();
    CHECK(!feed_bytes(sim.etcd.front.feed), "the cache is kept although all watchers are idle");
}

static void write_and_trim(void)
{
    settle();
    for (unsigned i = 1 + below(3); i; i--)
        store_write();
    store_trim();
    settle();
}

static void close_all(void)
{
    owners_close();
    streams_close();
}

static void restart(void)
{
    process_lose_all();
    store_restart();
    streams_on_rewind(false);
    if (!one_in(3))
        return;
    store.is_up = true; /* new watchers arrive before it has caught up */
    for (unsigned i = 0; i < 6; i++) {
        (void)process_turn();
        (void)process_answer();
        (void)process_deliver();
        owners_act();
    }
}

/* The feed notices other data only by a lower revision. Paused watchers may have no tail, so a request of
 * another client shows it to them. */
static void replace(void)
{
    for (unsigned i = one_in(4) ? 2 : 0; i; i--) { /* leaves obsolete calls in storaged */
        close_all();
        owners_act();
        settle();
    }

    streams_resume();
    settle();
    if (store.applied < 2)
        return;
    if (owners_are_paused())
        feed_on_applied(sim.etcd.front.feed, store.applied, store.epoch);
    store_replace();
    owners_on_replaced();
    streams_on_rewind(true);
    process_end_waits();
    while (process_answer() || process_deliver())
        continue;
    if (owners_are_paused())
        feed_on_applied(sim.etcd.front.feed, store.applied, store.epoch);
    settle();
}

static void turn(void)
{
    (void)process_turn();
}

static void answer(void)
{
    store.is_up = store.is_up || one_in(3);
    (void)process_answer();
}

static void deliver(void)
{
    (void)process_deliver();
}

static void pass_time(void)
{
    (void)process_pass_time(one_in(8) ? NOTIFY_MS : below(40));
}

/* Each run has its own weights, and leaves out some of the optional actions. */
static const struct {
    void (*run)(void);
    unsigned weight;
    bool is_optional;
} actions[] = {
    {turn, 200, false},
    {answer, 200, false},
    {deliver, 200, false},
    {store_write, 60, false},
    {pass_time, 40, false},
    {owners_act, 30, true},
    {streams_act, 50, true},
    {store_trim, 10, true},
    {process_lose_one, 10, true},
    {process_end_waits, 5, true},
    {restart, 5, true},
    {replace, 1, true},
    {settle, 8, true},
    {settle_all, 2, true},
    {write_and_trim, 4, true},
    {close_all, 3, true},
    {owners_add_crowd, 1, true},
};

/* ---- runs ---- */

static void begin_run(void)
{
    work = 0;
    sim = (struct sim){.chance = {seed}, .now_ms = 1};
    sim.reply_changes_max = 1u << below(6);
    sim.value_bytes_max = one_in(200) ? 60000 : 8;
    sim.shortage_per_mille = one_in(2) ? below(500) : 0;
    store_open();
    process_open();
}

static void run_seed(void)
{
    unsigned limits[COUNT_OF(actions)], sum = 0;
    begin_run();
    for (size_t i = 0; i < COUNT_OF(actions); i++)
        limits[i] = sum += actions[i].is_optional && one_in(4) ? 0 : actions[i].weight << below(3);
    for (unsigned step = 0; step < ACTIONS_COUNT; step++) {
        unsigned i = 0, drawn = below(sum);
        while (drawn >= limits[i])
            i++;
        actions[i].run();
    }
    settle();
    for (unsigned i = 0; i < 3; i++) {
        (void)process_pass_time(i ? NOTIFY_MS : 0);
        settle_all();
    }
    streams_check_notified();
    close_all();
    process_close();
}

static uint64_t work_per_id(unsigned count)
{
    begin_run();
    streams_use_ids(count, settle);
    close_all();
    process_close();
    printf("%u watches: %lu basic blocks each\n", count, work / count);
    return work / count;
}

int main(int argc, char **argv)
{
    enum { SEED, SEEDS, IDS, VERBOSE, COUNT, OPTIONS };
    static const struct option options[] = {
        {"seed", 1, NULL, SEED},       {"seeds", 1, NULL, SEEDS}, {"ids", 1, NULL, IDS},
        {"verbose", 0, NULL, VERBOSE}, {"count", 0, NULL, COUNT}, {0}};
    uint64_t given[OPTIONS] = {[SEED] = 1, [SEEDS] = 1};
    for (int option; (option = getopt_long(argc, argv, "", options, NULL)) >= 0;) {
        if (option >= OPTIONS)
            return 2;
        given[option] = optarg ? strtoull(optarg, NULL, 10) : 1;
    }
    is_verbose = given[VERBOSE];
    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    if (given[IDS]) {
        uint64_t few = work_per_id(100);
        CHECK(work_per_id((unsigned)given[IDS]) < 2 * few,
              "the work for a watch grows with their number");
        return 0;
    }
    for (seed = given[SEED]; seed < given[SEED] + given[SEEDS]; seed++) {
        if (given[COUNT])
            printf("running %lu\n", seed);
        run_seed();
    }
    CHECK(given[SEEDS], "no history has run");
    printf("%lu histories: ", given[SEEDS]);
    printf("%lu events, %lu fragments, %lu progress revisions, %lu compacted watches, %lu broken "
           "streams\n",
           totals.events, totals.fragments, totals.progress, totals.gone, totals.broken);
    return 0;
}
