/* Applies the entries that raftd has salvaged from its log (raftd/disk/log_salvage.h). Owner: storaged.
 *
 * A command whose outcome depends on lost data could write a value that the key never had. So it is skipped,
 * and all keys that it may have changed become uncertain. A lost key that the log writes again has
 * its latest value, but its etcd version may restart.
 *
 * Errors as in replay_entries. */
#pragma once

#include "storaged/salvage/losses.h"
#include "storaged/store/store.h"

#include <stdio.h>

struct entries_reach {
    uint64_t index;   /* no entry is missing up to this one */
    bool has_gap;     /* the next one has existed */
    bool is_complete; /* the log is known to end there */
};

/* How far the entries lead from the state with this index. */
int entries_reach(FILE *in, uint64_t index, struct entries_reach *ret_reach, struct error *error);
int entries_apply(FILE *in, struct store *store, struct losses *losses, struct error *error);
