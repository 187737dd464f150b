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
#include "storaged/store/store.h"

/* Functions return 0 or -EBADMSG, unless they say more. */

/* Whether clients need a token or a user (users.h). */
bool tokens_are_required(const struct store *store);
/* Takes the token from the command. *ret_status is OK, or FORBIDDEN if the token does not exist, or if
 * there are tokens and the command of a client has none. Commands of the cluster itself need none. */
int tokens_admit(struct store *store, struct bytes *command, uint16_t *ret_status);

/* Apply a command. These two also return the error of store_spend. */
int tokens_create(struct store *store, const struct token *token, uint64_t index,
                  struct command_result *result);
/* Only an administrator may delete the last token, because afterwards no client needs one. */
int tokens_delete(struct store *store, const char *id, uint64_t index,
                  struct command_result *result);

/* The token with the smallest number that is at least `number`. STORE_NOT_FOUND: there is none. */
int tokens_next(struct store *store, uint64_t number, struct tree_record *ret_record);

/* A lease was created by the command that is being applied, or was deleted. */
int tokens_on_lease_created(struct store *store, uint64_t lease);
int tokens_on_lease_deleted(struct store *store, uint64_t lease);
/* The PROTO_STATUS of a STORE_FORBIDDEN or STORE_NO_TOKEN, and otherwise PROTO_STATUS_OK. */
uint16_t tokens_status(int code);
