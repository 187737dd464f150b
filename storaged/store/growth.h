/* How much a command that is not in the log yet could add to the keys and values. Owner: storaged.
 *
 * Other commands may be applied before it. So conditions are ignored, the puts of all branches count,
 * and deletes do not. */
#pragma once

#include "storaged/store/store.h"

struct growth {
    bool adds_key;
    uint64_t bytes; /* by which existing values become longer */
    bool adds_kib;  /* one of them is also longer if both lengths are rounded up to whole KiB */
};

/* For the measure of a command (context.h): it may give this key a value of so many bytes. */
void growth_add_put(struct store *store, struct bytes key, size_t bytes, struct growth *growth);

/* It only reads, so it is its own scout (tree/scout.h). A key that cannot be read counts as new. */
struct growth growth_of(struct store *store, struct bytes entry);
