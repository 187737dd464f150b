/* What a crash state of the store may contain, and functions that check it. They print what they
 * find. Owner: tests/search/crash. */
#pragma once

#include "tests/search/crash/model.h"

#define TREE_FILE "conure.db"

struct round {
    struct model model;
    unsigned exhaustive_max; /* number of choices of which all combinations are tried */
    unsigned depth;          /* number of crashes before this round */
    unsigned base;           /* the commit that was found at the beginning */
    unsigned durable, begun; /* commits at the current moment of the replay */
    struct random *random;
};

/* Returns the commit with this index if it may be found now, otherwise NULL. */
const struct model_commit *round_commit(const struct round *round, uint64_t index);
/* The file opens to a valid commit, and everything in it is consistent. If there is no file, and
 * this is valid, *ret_meta is zero. */
bool round_check_file(const struct round *round, struct meta *ret_meta);
/* Damages the newest meta page. The file must then open to the commit before, or refuse with a
 * clear error if the other meta page was being written or was lost in the last crash. */
bool round_check_fallback(const struct round *round, const struct meta *meta);
/* Compares every record through the store. Opening must not have changed the file. */
bool round_check_content(const struct round *round, uint64_t index);
