/* Access tokens as part of the replicated state (proto/commands/token.h). Owner: storaged.
 *
 * System records (numbers are big-endian):
 *
 *   'P' number    -> token                          a token; the number is the index of its entry
 *   'O' lease id  -> token without a hash or an id  what the token that created the lease may write
 *
 * lease_access.h has the rules for which 'O' is needed. */
#pragma once

#include "proto/commands/token.h"
#include "storaged/store/context.h"
#include "storaged/store/store.h"

/* Functions return 0 or -EBADMSG, unless they say more. */

/* Whether clients need a token or a user (users.h). */
bool tokens_are_required(const struct store *store);
/* Sets the status NO_TOKEN if the token does not exist, or if there are tokens and the command of a
 * client has none. Commands of the cluster itself need none. */
int tokens_admit(struct apply *apply, struct bytes command);

/* The token with the smallest number that is at least `number`. STORE_NOT_FOUND: there is none. */
int tokens_next(struct store *store, uint64_t number, struct tree_record *ret_record);

/* A lease was created by the command that is being applied, or was deleted. */
int tokens_on_lease_created(struct apply *apply, uint64_t lease);
int tokens_on_lease_deleted(struct store *store, uint64_t lease);
/* The PROTO_STATUS of a STORE_FORBIDDEN or STORE_NO_TOKEN, and otherwise PROTO_STATUS_OK. */
uint16_t tokens_status(int code);
