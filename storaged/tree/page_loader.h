/* Reads pages of conure.db into the page cache, in a thread other than the event loop. Owner:
 * storaged. */
#pragma once

#include "storaged/tree/scout.h"

#define PAGE_LOAD_RUNS_MAX 32u /* the queue depth at the disk */

/* It does not refer to the pager, which may be closed meanwhile. */
struct page_load {
    int fd;
    bool is_huge; /* the runs are whole huge pages, and the map uses those (pager_map.c) */
    unsigned count;
    struct page_run runs[PAGE_LOAD_RUNS_MAX];
};

/* In the event loop: a load without runs. page_load_run must follow. */
struct page_load page_load_of(const struct pager *pager);
/* The same with the 2 MiB from page *at on, and *at moves to their end. Returns false at the end of
 * the file, or at the page `end`. */
bool page_load_of_next_part(const struct pager *pager, uint64_t *at, uint64_t end,
                            struct page_load *ret_load);
/* Requests all runs at once, and waits for them. Errors are left to the reader of the page. */
void page_load_run(const struct page_load *load);
/* Before there is an event loop: the same for all missing pages of a range that has `bytes`. */
void page_load_range(const struct tree *tree, struct scout_range range);
/* For a tool that reads a whole tree: call it for each record, with *left being 0 at first. */
void page_load_ahead(const struct tree *tree, const struct tree_record *record, uint64_t *left);
