/* Whether a token has the rights that a command needs. Owner: storaged.
 *
 * Front ends check these rights. storaged repeats that only for a token that was changed, because a front
 * end may not have known of the change. The rules here must not be stricter than those of the front ends,
 * and are as frozen as the commands. */
#pragma once

#include "storaged/store/context.h"
#include "storaged/store/store.h"

/* `command` has no wrappers. Returns 0, STORE_FORBIDDEN, or an error of client_rights_get. */
int command_rights_check(struct apply *apply, struct bytes command);
