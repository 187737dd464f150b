/* The leases with which tokens expire. Owner: storaged.
 *
 *   'X' lease id -> the head of a record 'L' (leases.h), u64 number, token
 *
 * The leader counts them down like other leases. Nothing that serves clients reads this kind, so no
 * client can see, renew or revoke them.
 *
 * The record 'P' of such a token is a stub, which has no rights, and the id of the lease instead of a
 * hash. So a store that has lost the lease, or a release that does not know it, admits nobody with the
 * token instead of admitting it forever. */
#pragma once

#include "proto/commands/token.h"
#include "storaged/store/lease_info.h"

struct token_lease {
    struct lease_info info;
    uint64_t number;
    struct bytes token; /* as token_encode writes it; valid until the next change */
};

static constexpr size_t TOKEN_LEASE_HEAD_BYTES = LEASE_HEAD_BYTES + sizeof(uint64_t);
/* The value of the record must be longer than that. */
struct token_lease token_leases_decode(const struct tree_record *record);

/* Functions return 0 or -EBADMSG. The first two may also return STORE_NOT_FOUND. */

int token_leases_get(struct store *store, uint64_t id, struct token_lease *ret_lease);
/* The lease with the smallest id that is at least `id`. */
int token_leases_find(struct store *store, uint64_t id, struct token_lease *ret_lease);
int token_leases_put(struct store *store, const struct token_lease *lease);
int token_leases_remove(struct store *store, uint64_t id);
