/* Which keys the token may read and write, so that a command can refuse before it has written some of them. If
 * the server does not tell, all keys count as allowed, and it refuses each request itself. */
#pragma once

#include "repl/client/session.h"

enum right { RIGHT_READ, RIGHT_WRITE };

/* Zero-initialised. The first use asks the server. */
struct rights {
    bool was_asked;
    cJSON *json;
};

/* Returns an exit code after an error was printed. If the key is allowed, *ret_prefix is the shortest of the token's
 * prefixes that allows it; the pointer may be nullptr. */
int rights_find(struct rights *rights, const struct invocation *invocation, enum right right,
                struct bytes key, bool *ret_is_allowed, struct bytes *ret_prefix);
void rights_free(struct rights *rights);
