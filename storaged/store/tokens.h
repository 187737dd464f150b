/* Access tokens as part of the replicated state (proto/commands/token.h). Owner: storaged.
 *
 * System records (numbers are big-endian):
 *
 *   'P' number    -> token                a token; the number is the index of its entry
 *   'O' lease id  -> token without an id  what the token that created the lease could write then
 *
 * The revision of a 'P' is its number until the token is changed. token_leases.h has the records of tokens
 * that expire. The hash in an 'O' begins with the number of the creator, which release 0.10 has left 0.
 * lease_access.h has the rules for which 'O' is needed. */
#pragma once

#include "proto/commands/token.h"
#include "storaged/store/context.h"
#include "storaged/store/lease_info.h"
#include "storaged/store/store.h"

/* Functions return 0 or -EBADMSG, unless they say more. */

/* Whether clients need a token or a user (users.h). */
bool tokens_are_required(const struct store *store);
/* False while a member may run release 0.10. Such a cluster can have the records of changed and expiring
 * tokens from a backup, and all members must then read them as that release does. */
bool tokens_may_change(const struct store *store);
/* The entry `index` has changed the tokens. */
void tokens_on_change(struct store *store, uint64_t index);
/* Sets the status NO_TOKEN if the token does not exist, or if there are tokens and the command of a
 * client has none. Commands of the cluster itself need none. Sets FORBIDDEN if a changed token lacks a
 * right for the command. */
int tokens_admit(struct apply *apply, struct bytes command);

/* The token with the smallest number that is at least `number`. STORE_NOT_FOUND: there is none. */
int tokens_next(struct store *store, uint64_t number, struct tree_record *ret_record);

struct stored_token {
    uint64_t number;
    bool is_changed;
    struct lease_info lease; /* id 0: it does not expire */
    struct bytes value;      /* as token_encode writes it; valid until the next change */
};
/* The token for which a record of tokens_next stands. */
int tokens_resolve(struct store *store, const struct tree_record *record,
                   struct stored_token *ret_token);
/* STORE_NOT_FOUND: there is no such token. */
int tokens_get(struct store *store, uint64_t number, struct stored_token *ret_token);
/* Ends the token that has this lease. STORE_NOT_FOUND: it is not the lease of a token. */
int tokens_expire(struct apply *apply, uint64_t lease);

struct lease_owner {
    uint64_t creator; /* the number of its token; 0: unknown */
    struct token token;
};
/* STORE_NOT_FOUND: the lease has no record 'O', or its creator could write all keys. Only in the
 * second case can `creator` be set. */
int tokens_get_owner(struct store *store, uint64_t lease, struct lease_owner *ret_owner);
/* A lease was created by the command that is being applied, or was deleted. */
int tokens_on_lease_created(struct apply *apply, uint64_t lease);
int tokens_on_lease_deleted(struct store *store, uint64_t lease);
/* The PROTO_STATUS of a STORE_FORBIDDEN or STORE_NO_TOKEN, and otherwise PROTO_STATUS_OK. */
uint16_t tokens_status(int code);
