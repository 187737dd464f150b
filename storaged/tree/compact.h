/* Making the file shorter after many deletes. Owner: storaged.
 *
 * The file can only be truncated after its last used page, which may be any page of any tree. So a
 * round visits all leaves of one tree after the other, in their order and a few at a time, and
 * copies the pages that are beyond the intended end of the file. A copy takes the lowest free page. The next commits then truncate the file (freemap_trim, pager_write). Writes
 * continue during a round.
 *
 * Punching holes into the file would be easier. But ls and cp would still see a large file, and
 * writing to a page that the file already has could fail because the disk is full. */
#pragma once

#include "storaged/tree/tree.h"

/* A round begins if the free pages are more than this fraction (1/4) of the used pages. */
#define COMPACT_SHARE 4u
#define COMPACT_TIGHT_SHARE 32u      /* the same in a tight file (pager_set_tight) */
#define COMPACT_SPARE_PAGES_MIN 256u /* less than one MiB is not worth a round */
/* Requests wait for a step, so it ends after moving so many pages: at most twice as many, and one
 * value. */
#define COMPACT_STEP_PAGES_SOFT 128u

struct compact {
    bool active;
    enum tree_kind tree; /* that the round has reached */
    uint64_t below;      /* pages from this number on are moved */
    uint8_t key[LIMIT_STORED_KEY_BYTES_MAX];
    size_t key_bytes;     /* length of the key with which the round continues; 0: the first leaf */
    uint64_t moved_pages; /* in this round */
    /* Length of the file when the last round began; 0: its result has been evaluated. */
    uint64_t pages_before;
    /* The next round begins after this commit, because moved pages must first become free. */
    uint64_t next_build;
    uint64_t wait_commits; /* between two rounds */
};

/* Lets the next round begin at once, because writes have stopped that made earlier rounds
 * useless. */
void compact_retry(struct compact *compact);

/* The scout (scout.h) of compact_step. */
void compact_scout(const struct compact *compact, const struct tree trees[TREES_COUNT],
                   unsigned leaves_max);

enum compact_outcome {
    COMPACT_IDLE = 1, /* nothing to do at present */
};

/* Continues a round, or begins one if a quarter of the file was free during a whole commit. Visits
 * up to `leaves_max` leaves, or fewer if many pages have to move. Returns 0 if it must be called
 * again, COMPACT_IDLE, or -EBADMSG, which ends the round and leaves the trees intact. */
int compact_step(struct compact *compact, struct tree trees[TREES_COUNT], unsigned leaves_max);
