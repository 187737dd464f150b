/* The end of a move: the nodes have been started, and all have the data. The functions ask it
 * through run/admin.sock, so the working directory must be the data directory. None undoes anything: after
 * a failure, ConureDB is still the only store. */
#pragma once

#include "common/config/config.h"
#include "common/error.h"

/* Both fail with -ETIMEDOUT if nothing changes for MEMBERS_QUIET_MS_MAX, and say what to check. */
int members_wait_until_serving(const struct config *config, struct error *error);
/* Until `count` connected members vote. Prints progress on stdout. */
int members_wait(const struct config *config, unsigned count, struct error *error);

/* Why the node would refuse clients that etcd admits, with advice; or NULL. For the checks before the
 * move. `has_users`: etcd's auth is enabled. */
const char *members_find_lockout(const struct config *config, bool has_users);

/* Prints on stdout how the administrator uses the shell and the console. Creates a token for that,
 * unless it would lock out etcd clients that have no credentials. Call it once the node serves, also
 * if a member is missing. Errors: a negative errno with a text. */
int members_give_token(const struct config *config, struct error *error);
