/* How much a command that is not in the log yet could add to the keys and values. Owner: storaged.
 *
 * Other commands may be applied before it. So conditions are ignored, the puts of all branches count,
 * and deletes do not. Only on a full disk, it matters what a delete is likely to free. */
#pragma once

#include "storaged/store/store.h"

struct growth {
    bool adds_key;
    uint64_t bytes; /* by which existing values become longer */
    bool adds_kib;  /* one of them is also longer if both lengths are rounded up to whole KiB */
    uint64_t unfreed_bytes; /* deletes subtract from it, and are examined only until it is 0 */
};

/* For the measure of a command (context.h): it may give this key a value of so many bytes. */
void growth_add_put(struct store *store, struct bytes key, size_t bytes, struct growth *growth);
/* It deletes this key, range (delete_range.h) or lease, unless another command comes first. */
void growth_add_delete(struct store *store, struct bytes key, struct growth *growth);
void growth_add_range(struct store *store, struct bytes start, struct bytes end,
                      struct growth *growth);
void growth_add_lease(struct store *store, uint64_t id, struct growth *growth);

/* It only reads, so it is its own scout (tree/scout.h). A key that cannot be read counts as new. */
struct growth growth_of(struct store *store, struct bytes entry);
/* Whether the command would store a new result, without being a large delete. It only reads, too. */
bool growth_has_unpaid_result(struct store *store, struct bytes entry);
