/* Which pages of the file are in use, and when a freed page may be written again. Owner: storaged.
 *
 * Commits are numbered. A page that is freed while commit B is being built is still reachable from
 * the meta page of commit B-1, and perhaps of B-2. As soon as commit B+1 is on disk, the two meta
 * pages belong to B and B+1, neither of which reaches the page: it becomes reusable. A page that no
 * meta page has ever reached is reusable immediately. A page that a read view needs becomes
 * reusable after the view is closed (view.h).
 *
 * There are two bitmaps with one bit for each page. `unused` marks the pages that the tree being
 * built does not reach; every commit writes this bitmap. `reusable` marks those that may be
 * allocated. The runs that are waiting to become reusable are in a list, in the order of their
 * commits.
 *
 * A commit should write few contiguous pieces. So single pages are taken from clusters of free
 * pages, or from the end of the file. Scattered ones are taken only if there are many, or if the disk
 * is full. Pages of values and of the history live longer than leaves, and have clusters of their
 * own: otherwise, some of them would remain everywhere, and each commit would be more scattered than
 * the last one.
 *
 * A large file has many free runs that are too short. A search that passed them again and again
 * would make filling or shrinking the file take quadratic time. So it notes in which *spans* of the
 * file it has failed, and later searches skip those until a page is freed there.
 *
 * A commit writes the complete bitmap: 32 KiB for a file of 1 GiB, of which it writes 64 MiB. The
 * file is truncated if the pages at its end are reusable (freemap_trim); compact.h moves the pages
 * that prevent this. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* As many pages as the pager writes at once (FILE_WRITEBACK_BYTES). */
#define FREEMAP_CLUSTER_PAGES 8u
/* If no cluster is free, the file grows while fewer than 1/8 of its pages are free. */
#define FREEMAP_SCATTERED_SHARE 8u
#define FREEMAP_LEVELS 2u /* of spans, which have 2 MiB and 256 MiB */

struct freemap_cluster {
    uint64_t next, end;
};

struct freemap_pending {
    uint64_t number;
    uint64_t build;
    uint32_t pages;
};

struct freemap {
    uint8_t *unused, *reusable;
    uint64_t pages;          /* pages in the file, and bits in use */
    uint64_t pages_capacity; /* bits allocated */
    uint64_t unused_count, reusable_count;
    uint64_t reusable_low; /* the lowest value of reusable_count since the last commit */
    /* The same for the time between the two commits before: these pages were not needed. */
    uint64_t spare_count;
    uint64_t hint, run_hint; /* where the next search begins: for one page, for several pages */
    /* For each span: no reusable run of so many pages begins there; 0: not known. */
    uint16_t *missing[FREEMAP_LEVELS];
    bool takes_clusters;
    struct freemap_cluster clusters[2]; /* from which single pages are taken, by `lives_long` */
    /* Set by the pager. */
    bool lives_long; /* the next single page */
    bool may_grow;   /* space for new pages is reserved on the disk */
    struct freemap_pending *pending;
    size_t pending_first, pending_count,
        pending_capacity;     /* entries before pending_first are done */
    uint64_t committed_build; /* pages freed before this commit may become reusable */
};

/* Pages that the tree being built reaches. */
static inline uint64_t freemap_used(const struct freemap *map)
{
    return map->pages - map->unused_count;
}

void freemap_free(struct freemap *map);
/* Sets the size of the file, which must not become smaller. New pages count as in use. */
void freemap_grow(struct freemap *map, uint64_t pages);

/* Until the next commit, the lowest free pages are taken, in clusters or not. */
void freemap_prefer_front(struct freemap *map);
/* Marks a run of `pages` reusable pages as in use and returns its first page, or 0 if there is
 * none. */
uint64_t freemap_allocate(struct freemap *map, uint32_t pages);
/* How many pages can be allocated as runs of `pages`. Stops counting at `enough`. */
uint64_t freemap_count_in_runs(const struct freemap *map, uint32_t pages, uint64_t enough);
/* The tree no longer reaches the run. One of the next two functions must follow. */
void freemap_mark_unused(struct freemap *map, uint64_t number, uint32_t pages);
void freemap_make_reusable(struct freemap *map, uint64_t number, uint32_t pages);
/* The run was freed while commit `build` was being built and must wait. `build` never decreases
 * from call to call. */
void freemap_defer(struct freemap *map, uint64_t number, uint32_t pages, uint64_t build);
/* Commit `build` is on disk. Call freemap_release until it returns true. */
void freemap_on_commit(struct freemap *map, uint64_t build);
/* Makes about `pages` of the pages that were waiting for the last commit reusable, because one
 * commit may free half of the file. Returns true if none is left, which must happen before the next
 * commit. */
bool freemap_release(struct freemap *map, size_t pages);
/* Removes the reusable pages at the end of the file. */
void freemap_trim(struct freemap *map);

/* Loads the bitmaps of both meta pages. Pages that are unused in `newest` and in `previous` (NULL:
 * there is no other meta page) are reusable; those that are unused only in `newest` wait for commit
 * 1. */
void freemap_load(struct freemap *map, uint64_t pages, const uint8_t *newest, size_t newest_bytes,
                  const uint8_t *previous, size_t previous_bytes);

static inline size_t freemap_bytes(uint64_t pages)
{
    return (size_t)((pages + 7) / 8);
}

static inline bool freemap_is_unused(const struct freemap *map, uint64_t number)
{
    return map->unused[number / 8] >> (number % 8) & 1;
}
