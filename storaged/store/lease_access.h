/* Who may use a lease. It deletes its keys, so not everyone may. Owner: storaged.
 *
 * A token must be allowed to write everything that the token of the lease's creator could write (the
 * record 'O' of tokens.h). A lease without that record needs a token that may write all keys.
 * The creator itself may have lost some of these rights since. It keeps the lease while it may write each
 * of its keys, and the name of its lock.
 *
 * For a user, as in etcd, a lease has no owner, but the user must be allowed to write each of its keys.
 * One of the HTTP API's locks, or one that a token owns, keeps its protection.
 *
 * A lease that belongs to a single key, `own_key`, needs the right to write that key.
 *
 * Functions return 0, STORE_FORBIDDEN, STORE_NO_TOKEN, -EBADMSG or the error of apply_spend. */
#pragma once

#include "storaged/store/context.h"
#include "storaged/store/store.h"

/* Whether the client of the context may read the lease. */
int lease_access_check(struct apply *apply, uint64_t lease, struct bytes own_key);
/* Whether the client with this number may renew the lease. `call_steps` adds up the work for the
 * renewals of one call. Above WORK_LIGHT_MAX, a check that needs more than WORK_PLAIN returns
 * -E2BIG, and belongs in a later call. */
int lease_access_check_renewal(struct store *store, uint64_t number, uint64_t lease,
                               struct bytes own_key, uint64_t *call_steps);
/* Whether the command that is being applied may delete the lease, or attach `new_key` to it. Each lease
 * is checked once in a transaction. */
int lease_access_check_writer(struct apply *apply, uint64_t lease, struct bytes own_key,
                              struct bytes new_key);
/* Whether the command that is being applied may write each key of the lease. A token with more rights
 * than the creator can have attached others. */
int lease_access_check_keys(struct apply *apply, uint64_t lease, struct bytes own_key);
