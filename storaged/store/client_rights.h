/* The rights of the token or user whose number a command carries. Owner: storaged.
 *
 * Sorting the permissions of a user can take a second, so the rights of recent clients stay in memory.
 * A command pays for its user's permissions in any case, because its result must not depend on what a
 * node has in memory (proto/commands/work.h). */
#pragma once

#include "proto/commands/rights.h"
#include "storaged/store/context.h"
#include "storaged/store/store.h"

/* So many clients are remembered. If their rights need more memory, all are forgotten. */
#define CLIENT_RIGHTS_SLOTS 64u
#define CLIENT_RIGHTS_BYTES_SOFT (64u << 20)

/* Both return 0, STORE_NO_TOKEN or -EBADMSG. */
int client_exists(struct store *store, uint64_t number);
/* Also returns the error of apply_spend. The rights are valid until the next call. */
int client_rights_get(struct apply *apply, const struct rights **ret_rights);
