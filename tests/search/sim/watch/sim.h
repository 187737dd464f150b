/* The simulator of watches. It runs httpd/feed, backend/reads/changes.c, etcd/watch and etcd/rpc/duplex.c on
 * virtual time, and compares what clients get with a plain list of changes. */
#pragma once

#include "httpd/backend/reads/changes.h"
#include "httpd/etcd/rpc/etcd.h"
#include "tests/support/lib/chance.h"

#include <stdio.h>
#include <string.h>

#define COUNT_OF(array) (sizeof(array) / sizeof(*(array)))
#define CHANGES_MAX 4096u
#define NOTIFY_MS 5000u

/* ---- main.c ---- */

struct sim {
    struct chance chance;
    struct etcd etcd;
    uint64_t now_ms;
    unsigned reply_changes_max, value_bytes_max, keys_count;
    unsigned shortage_per_mille; /* of memory for responses */
};
extern struct sim sim;
extern bool is_verbose;

/* Of all seeds. */
struct totals {
    uint64_t events, fragments, progress, gone, broken;
};
extern struct totals totals;

void violation(const char *text) __attribute__((noreturn));
#define CHECK(condition, text) ((condition) ? (void)0 : violation(text))
#define TRACE(...) (is_verbose ? (void)(printf(__VA_ARGS__), puts("")) : (void)0)

static inline unsigned below(uint64_t limit)
{
    return (unsigned)chance_below(&sim.chance, limit);
}

static inline bool one_in(unsigned count)
{
    return !below(count);
}

/* ---- store.c: the list of changes, and storaged ---- */

struct store {
    struct watch_change changes[CHANGES_MAX]; /* each with its true ordinal */
    unsigned count;
    uint64_t newest, applied; /* after a restart, `applied` is lower */
    /* The first revision that is in memory, in the change log, and not hidden by COMPACT. */
    uint64_t memory_from, log_from, compacted;
    uint64_t lost_before; /* earlier revisions were in neither place at some time */
    uint64_t epoch;
    bool is_up;
};
extern struct store store;

const char *store_any_key(void);
void store_open(void);
void store_write(void);
void store_catch_up(void);
void store_trim(void);
void store_restart(void);
void store_replace(void);
void store_answer(const struct watch *watch, struct buffer *into);

/* ---- process.c: the event loop, calls and the budget ---- */

/* These return whether another turn is needed, like owners_run and streams_run. */
bool process_answer(void);
bool process_deliver(void);
bool process_turn(void);
bool process_pass_time(uint64_t ms);
void process_lose_one(void);
void process_lose_all(void);
void process_end_waits(void);
void process_grant(struct budget_claim *claim);
void process_open(void);
void process_close(void);

/* ---- expect.c: what one watch must get ---- */

struct expectation {
    struct watch watch; /* `from` and `skip`: it has all changes before them */
    uint64_t until;
    uint64_t told;    /* the highest revision of an event or of progress */
    uint64_t settled; /* the node has had the time to pass this revision */
    bool skips_puts, skips_deletes;
    bool is_replaced; /* it has begun with other data */
    bool has_event, must_end;
    uint64_t compacted; /* its start, if that was compacted: it may have no replaced values */
};

struct watch expect_any_watch(void);
/* The next change that it must get, or NULL. */
const struct watch_change *expect_next(const struct expectation *expected);
/* Returns the change of the list. */
const struct watch_change *expect_event(struct expectation *expected,
                                        const struct watch_change *got);
bool expect_has_revision(const struct expectation *expected, uint64_t revision);
void expect_progress(struct expectation *expected, uint64_t revision);
bool expect_may_end(const struct expectation *expected);
void expect_settled(struct expectation *expected);
void expect_replaced(struct expectation *expected);

/* ---- owners.c: clients of the feed itself, like GET /watch ---- */

void owners_act(void);
void owners_add_crowd(void);
bool owners_run(void);
void owners_resume(void);
bool owners_are_paused(void);
void owners_check_settled(void);
void owners_on_replaced(void);
void owners_close(void);

/* ---- streams.c: clients of etcd's Watch ---- */

void streams_act(void);
bool streams_run(void);
void streams_resume(void);
void streams_check_settled(void);
void streams_check_notified(void);
void streams_on_rewind(bool is_replaced);
void streams_close(void);
/* Creates and cancels so many watches on one stream. `settle` runs after each request. */
void streams_use_ids(unsigned count, void (*settle)(void));
