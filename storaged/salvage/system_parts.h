/* Makes the system records (store/system.h) of a salvaged store consistent. Records that refer to each
 * other form a part, which is mended or dropped if one of them may be lost. Owner: storaged.
 *
 * Functions return the errors of store_apply. */
#pragma once

#include "storaged/salvage/commit.h"
#include "storaged/salvage/losses.h"
#include "storaged/store/store.h"

/* The store is a copy of the commit. Also removes the records about missing keys. */
int system_parts_mend(struct store *store, const struct commit *commit, struct losses *losses);
/* After the last entry: requires authentication if it may have been on, and describes what was dropped. */
int system_parts_finish(struct store *store, const struct losses *losses, struct buffer *report);
