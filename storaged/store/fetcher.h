/* Lets work wait for the disk outside the event loop. Owner: storaged.
 *
 * Before a request is answered or a step is taken, its scout function names the pages that are not in
 * the page cache (tree/scout.h). Threads load them, many at a time, while the loop serves others.
 * This is repeated, one level of the tree after the other, until nothing is missing.
 *
 * A scout costs a system call for each page, so there is none while the store is warm. It counts as
 * cold during the warm-up, for FETCHER_COLD_MS after a page was missing, and always if it does not fit
 * the memory.
 *
 * The waiting fetches share a quarter of the cache, so that their pages are still there when the work
 * runs. Work that needs more reads the rest itself.
 *
 * If loads have no effect, as on ZFS, which reads into a cache of its own, nothing is scouted or loaded
 * for FETCHER_PAUSE_MS.
 *
 * The warm-up reads the file in sequence after a start, if most of it fits the cache. Until it ends,
 * it also sets the pace of bulk work (pace.h). */
#pragma once

#include "common/loop.h"
#include "storaged/store/store.h"
#include "storaged/tree/scout.h"

#include <sys/queue.h>

#define FETCHER_COLD_MS 5000u
#define FETCHER_PAUSE_MS 10000u
#define FETCHER_FUTILE_LOADS_MAX 16u /* in a row; then the pause begins */
#define FETCH_PAGES_MIN 512u         /* that a fetch may have, whatever the others have */
#define FETCH_ROUNDS_MAX 12u         /* then the work is done anyway */

struct fetcher;

typedef void fetch_fn(void *context);

/* The caller owns the memory and sets the first four members; the others are zeros. */
struct fetch {
    fetch_fn *scout; /* must not change anything that depends on a page */
    fetch_fn *on_ready;
    void *context;
    bool is_bulk; /* a part of a long read, which must not delay single requests */

    TAILQ_ENTRY(fetch) link;
    struct fetch_lane *lane; /* NULL: it is not waiting */
    struct buffer runs;      /* of struct page_run: those of this round that were not loaded yet */
    uint64_t pages;          /* that its scout has found or missed */
    unsigned rounds;
};

/* Nothing waits before fetcher_start. */
struct fetcher *fetcher_new(struct loop *loop, struct store *store);
/* Starts the threads and the warm-up. `on_progress` is called whenever pages have arrived that are not
 * for bulk work. Returns 0 or a negative errno. */
int fetcher_start(struct fetcher *fetcher, fetch_fn *on_progress, void *context);
/* No fetch may be waiting. */
void fetcher_free(struct fetcher *fetcher);

/* These three also accept NULL, for which every page is cached. */
bool fetcher_is_cold(struct fetcher *fetcher);
/* Whether the scout misses nothing. No page is loaded. */
bool fetcher_has_pages(struct fetcher *fetcher, fetch_fn *scout, void *context);
/* Returns false if the work can be done now. Otherwise `on_ready` is called in a later turn. */
bool fetch_must_wait(struct fetcher *fetcher, struct fetch *fetch);

static inline bool fetch_is_waiting(const struct fetch *fetch)
{
    return fetch->lane != NULL;
}

/* It need not be waiting. */
void fetch_cancel(struct fetch *fetch);
