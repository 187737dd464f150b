/* The checks of tokens.h for the numbers of users (user_is_number). Owner: storaged.
 *
 * Functions return 0, STORE_NO_TOKEN, STORE_FORBIDDEN or -EBADMSG. */
#pragma once

#include "storaged/store/store.h"

int user_check_number(struct store *store, uint64_t number);
/* As in etcd, a lease has no owner. But one of the HTTP API's locks, or one that a token owns, keeps its
 * protection. `key` is that of a lease that belongs to a single key, otherwise empty. */
int user_check_lease(struct store *store, uint64_t number, uint64_t lease, struct bytes key);
/* Whether the user may write each key of the lease. */
int user_check_lease_keys(struct store *store, uint64_t number, uint64_t lease,
                          uint32_t keys_count);
