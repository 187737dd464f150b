/* The state hash as clients see it. Owner: storaged.
 *
 * The state hash is a sum (tree/state_hash.h). From two of its values, a client could check guesses
 * of a record that it may not read. So clients get its HMAC-SHA-256, cut to the same length. The key
 * is derived from the stored hashes of all tokens and of root's password. These are replicated state,
 * so equal states give equal results, also after a restore. httpd/backend/auth/hash_access.h withholds the
 * result from a client that might know all of these secrets.
 *
 * The sum itself is shown while clients need no credentials, and while the cluster admits members
 * that would show it. */
#pragma once

#include "storaged/store/store.h"

/* Zero while the secrets cannot be read. */
void shown_hash_get(struct store *store, uint8_t ret_hash[STATE_HASH_BYTES]);
