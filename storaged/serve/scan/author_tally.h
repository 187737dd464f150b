/* Finds the author who has added most bytes, in constant memory. Owner: storaged.
 *
 * This is the algorithm of Misra and Gries, with weights: if a further author finds no place, all lose
 * the same amount. So the counts are exact for up to AUTHOR_TALLY_PLACES authors and lower bounds for
 * more, and an author of more than half of the bytes always wins. */
#pragma once

#include "storaged/tree/view.h"

#define AUTHOR_TALLY_PLACES 8u
#define AUTHOR_HASHES_MAX 256u

/* One name has many ids (history/authors.h), so authors are compared by the hash of the name. */
struct author_count {
    uint64_t id, hash;
    uint64_t bytes; /* 0: nobody */
};

/* Both are empty if they are zeroed. */
struct author_tally {
    struct author_count places[AUTHOR_TALLY_PLACES];
};
struct author_hashes {
    struct {
        uint64_t id, hash;
    } known[AUTHOR_HASHES_MAX];
    uint64_t searches; /* in the history, so far */
};

/* Sets count->hash. Returns the same as authors_load. */
int author_hashes_find(struct author_hashes *hashes, const struct view *view,
                       struct author_count *count);
void author_tally_add(struct author_tally *tally, struct author_count count);
void author_tally_merge(struct author_tally *into, const struct author_tally *tally);
struct author_count author_tally_winner(const struct author_tally *tally);
