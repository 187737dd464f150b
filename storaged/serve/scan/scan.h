/* A scan, its kinds, and what they share. Owner: storaged.
 *
 * A request is classified once. From then on, the kind makes the chunks, with a state that only its own
 * file knows. ../scans.c gives the scan the view that the kind asks for, and sends the chunks. */
#pragma once

#include "storaged/history/range.h"
#include "storaged/serve/scan/text_search.h"
#include "storaged/store/store.h"

/* How long a scan has a view, in ascending order. */
enum scan_view {
    SCAN_VIEW_OF_STEP,   /* each step borrows the newest one */
    SCAN_VIEW_ON_DEMAND, /* borrowed for one step, which makes a chunk; RETAINED if more follow */
    SCAN_VIEW_RETAINED,  /* one for all steps, for at most LIMIT_SCAN_MS_MAX */
    SCAN_VIEW_RENEWED,   /* the same, but this time begins again with each step */
    SCAN_VIEW_PINNED,    /* the same for any kind, and it outlives the range (proto/reads/scan.h) */
};

#define SCAN_TIMES_MAX 64u /* the oldest one is forgotten, and begins again if it is needed */

/* What scans leave to later ones. */
struct scan_cache {
    struct range_cache ranges;
    /* The searches for a time of scans that have ended with BUSY. Their clients ask again. */
    struct change_search interrupted[SCAN_TIMES_MAX];
    unsigned interrupted_next;
};

struct scan {
    /* Set by ../scans.c: */
    struct store *store;
    struct scan_cache *cache;
    struct view *view;  /* during a step, never NULL or expired */
    uint64_t compacted; /* the oldest revision that the client may read; 0: any */
    bool is_in_entry;   /* the view may show only a part of a revision */
    bool is_due;        /* this step is the last one of its call */

    const struct scan_kind *kind;
    void *state; /* of the kind */
    struct range range;
    bool is_open;                /* the range has its position in the view */
    bool is_of_leases;           /* or of the keys of one */
    bool lacks_range;            /* the record that determines it is damaged */
    size_t prefix_bytes;         /* of each key, which are not sent */
    struct change_search search; /* for the revision of a time; time_ms 0: none was given */
    struct text_search text;     /* that the records must contain */
    uint64_t keys, keys_max;
    bool has_more;    /* there are more keys than the limit allows */
    bool counts_rest; /* those will be counted */
};

struct scan_kind {
    enum scan_view view, view_of_past;
    size_t state_bytes;
    /* The state is zeros before. May be NULL. */
    void (*open)(struct scan *scan, const struct scan_open *open);
    /* Adds to the chunk, for the time of one step (../steps.h). Returns 0 if the chunk must be sent,
     * -EAGAIN if there is more to do, CURSOR_END after the last record, or an error. */
    int (*step)(struct scan *scan, struct buffer *chunk);
    /* The scout (tree/scout.h) of the next step, which will read this view. */
    void (*scout)(const struct scan *scan, const struct view *view);
    void (*free)(struct scan *scan); /* what the state refers to; may be NULL */
};
extern const struct scan_kind scan_of_records, scan_of_counts, scan_of_versions, scan_of_usage;

/* ---- scan.c ---- */

/* Chooses the kind. The scan may have had another range before. */
void scan_begin(struct scan *scan, const struct scan_open *open);
void scan_free(struct scan *scan);
bool scan_is_past(const struct scan *scan);
/* Whether scan_find_time must precede its steps. */
bool scan_needs_time(const struct scan *scan);
/* After the last record, turns the scan into a count of the rest. Returns 0 or as range_count_rest. */
int scan_count_rest(struct scan *scan);
/* Precedes reading the range in each step. Returns the same as range_open. */
int scan_open_range(struct scan *scan);
/* The scout of that call and of reading the range, as range_scout. */
bool scan_scout_range(const struct scan *scan, const struct view *view, struct scout_range *reach);

/* ---- walk.c: the records that the limit, the text and the delimiter select ---- */

/* A folder has the revision 0. A large value may not be loaded yet. */
typedef int scan_take_fn(struct scan *scan, struct tree_record *record, struct buffer *chunk);
/* One step, which calls `take` for each record and counts it. */
int scan_walk(struct scan *scan, scan_take_fn *take, struct buffer *chunk);
/* How far that step may read. */
struct scout_range scan_walk_reach(const struct scan *scan, bool loads_values);

/* ---- times.c ---- */

/* One step of the search for span.at. Returns as change_search_step, or -EINVAL for a future time. */
int scan_find_time(struct scan *scan);
/* The next scan with the same time continues the search of this one. */
void scan_keep_time(const struct scan *scan);

/* ---- lease_ranges.c: leases and their keys are system records (store/leases.h) ---- */

/* As range_init, for SCAN_LEASES or open->lease. Returns `prefix_bytes`. */
size_t lease_ranges_init(struct scan *scan, const struct scan_open *open);
