/* Finds out which pages some work will need that are not in the page cache, without waiting for any
 * of them. Owner: storaged.
 *
 * Between scout_begin and scout_end, reading such a page fails at once, and the scout notes it. So a
 * function that only reads can be called to see how far it gets; its result means nothing. Once the
 * pages are loaded (store/fetcher.h), the next attempt gets one level further. Any read can fail,
 * even that of a page that was read just before.
 *
 * A scout only predicts. The work itself waits for a page that was missed or evicted, so no result
 * depends on it. */
#pragma once

#include "storaged/tree/position.h"

/* Of pages, which take a microsecond each. Then all others seem to be missing, but are not noted. This
 * bounds the work for a request with many large ranges, which the store itself refuses early. */
#define SCOUT_CHECKS_MAX 65536u
#define SCOUT_CACHED_SLOTS 256u
constexpr unsigned SCOUT_GROUP_PAGES = 64;
constexpr unsigned SCOUT_GROUPS = 64;

struct page_run {
    uint64_t number, pages;
};

/* Adjacent pages, from a multiple of SCOUT_GROUP_PAGES on. */
struct scout_group {
    uint64_t first;
    unsigned checks;
    bool is_cached; /* all of them are known to be */
};

/* Zeros at first. */
struct scout {
    struct buffer missing; /* of struct page_run */
    unsigned checks;
    /* Cached pages count too, or each round would load more pages and evict those of the last one. */
    uint64_t pages, pages_max;
    uint64_t cached[SCOUT_CACHED_SLOTS]; /* single pages that need not be checked again */
    struct scout_group groups[SCOUT_GROUPS];
};

/* After `pages_max` pages, all others seem to be missing, but are not noted. */
void scout_begin(struct scout *scout, struct pager *pager, uint64_t pages_max);
/* Sorts `missing`, and joins runs that are so near that one read is faster than two, as
 * far as `pages_max` allows. */
void scout_end(struct scout *scout, struct pager *pager);
/* No page may be changed meanwhile. */
bool scout_is_running(const struct pager *pager);
/* The pages that were cached may have been evicted since. */
void scout_forget(struct scout *scout);

struct scout_range {
    struct bytes from, until; /* in this direction; empty: from the edge, or to the other edge */
    enum direction direction;
    uint64_t records; /* at most */
    uint64_t leaves;  /* the same; 0: any number */
    /* With this, large values are needed too, until they and the leaves have this size. */
    uint64_t bytes;
    uint64_t values_from; /* only the values from this page number on */
    /* Of the keys in a folder, only one is needed. Both members are as in struct scan_open. */
    struct bytes delimiter;
    size_t delimiter_from;
    uint64_t folder_records; /* a folder counts as so many, and at least as one */
    bool is_on_from;         /* a BACKWARD range includes `from`, as the other ones always do */
    bool only_counts;        /* as in struct tree_position */
    uint64_t passed;         /* only for scout.c */
};

/* Notes all missing leaves and values of the range at once, as far as the branches are cached. Returns
 * about how many records it has. */
uint64_t scout_range(const struct tree *tree, struct scout_range range);
/* Returns the size of the value, or 0 if that is not wanted or not known yet. */
size_t scout_key(const struct tree *tree, struct bytes key, bool with_value);
/* The range of the records from the position on. Returns false if there are none, or if its own leaf
 * is missing. */
bool scout_range_from(struct tree_position position, enum direction direction,
                      struct scout_range *range);
