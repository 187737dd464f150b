/* Changes a store that belongs to no cluster yet in the same way as another database has changed:
 * key by key, with that database's revision as the index. Owner: storaged.
 *
 * Functions return 0, or the errors of store_apply. The store is worthless after an error. */
#pragma once

#include "storaged/store/store.h"
#include "storaged/tree/origin.h"

/* Precedes the other calls. */
void mirror_open(struct store *store);
/* Begins the revision after store_applied_index. `now_ms`: since 1970. */
void mirror_begin(struct store *store, uint64_t now_ms);
/* Adds a put or delete to it. *ret_origin is that of the key after a put that has succeeded. */
int mirror_change(struct store *store, const struct command *command,
                  struct command_result *ret_result, struct origin *ret_origin);
/* Completes that revision. */
void mirror_commit(struct store *store);

/* Creates the lease or changes its TTL, and forgets its deadline. This and the next function need no
 * revision. STORE_OVER_BUDGET: there are too many leases. */
int mirror_set_lease(struct store *store, uint64_t id, uint64_t ttl_ms);
/* The lease has no keys. */
int mirror_remove_lease(struct store *store, uint64_t id);
