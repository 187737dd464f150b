/* Confirms a client before raftd changes the members or the leader of the cluster.
 *
 * A node that is behind the others may not know yet that there are tokens, or that one was deleted or changed. raftd
 * does not check tokens, but storaged does when it applies a command. So if the leader may be another
 * node, a command without an effect is applied first. */
#pragma once

#include "httpd/backend/writes/writes.h"

#define CONFIRM_OPERATION COMMAND_REVOKE_LEASE

/* For write_kind.encode_command: deletes a lease that never exists. A changed token needs the right
 * `cluster` for it, unless the write has a key budget (storaged/store/command_rights.c). */
void confirm_encode(const struct request *request, struct buffer *into);
/* Calls kind->answer, perhaps at once and then without a record, if the client may still do this.
 * Otherwise the request is answered. It must have a `write`. */
void confirm_client(struct request *request, const struct write_kind *kind);
