/* What the scouts (tree/scout.h) of commands and reads have in common. The scout of a command is beside
 * its handler (context.h). Owner: storaged. */
#pragma once

#include "storaged/store/store.h"
#include "storaged/tree/scout.h"

/* Of the history, for each changed key: it is trimmed twice as fast as it grows. */
#define SCOUTS_TRIMMED_RECORDS 4u

/* As scout_key, for a key of the store. */
size_t scouts_key(struct store *store, struct bytes key, bool with_value, bool with_lineage);
/* A range of keys with their lineages. Returns about how many it has. */
uint64_t scouts_keys(struct store *store, struct scout_range keys);
/* The lineages of a range of keys. */
void scouts_lineages(const struct tree *system, struct scout_range keys);
/* The record with the lease of the key at which a range begins or ends; empty: at the edge. */
struct system_key scouts_lease_bound(struct bytes key, bool is_end);
