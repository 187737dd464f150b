/* The end of a move: the nodes have been started, and this one has the data. The functions ask it
 * through run/admin.sock, so the working directory must be the data directory. Moments are those of
 * clock_monotonic_ms. None undoes anything: after a failure, ConureDB is still the only store. */
#pragma once

#include "common/config/config.h"
#include "common/error.h"

#include <stdint.h>

struct members_moments {
    uint64_t serving_ms; /* this node accepts writes; 0: it never did */
    uint64_t copied_ms;  /* a second member votes, so writes have two copies; 0: none does */
};

/* Waits until this node serves, and then until `count` connected members vote. `names` are their node ids, for
 * messages only. Prints progress on stdout. Waits as long as a member receives data, and otherwise
 * for MEMBERS_QUIET_MS_MAX. Errors: -ETIMEDOUT, with who is missing and what to check. `ret` is set
 * in any case. `has_copies`: all began with the data. */
int members_wait(const struct config *config, const char *const *names, unsigned count,
                 bool has_copies, struct members_moments *ret, struct error *error);

/* Why the node would refuse clients that etcd admits, with advice; or NULL. For the checks before the
 * move. `has_users`: etcd's auth is enabled. */
const char *members_find_lockout(const struct config *config, bool has_users);

/* Prints on stdout how the administrator uses the shell and the console. Creates a token for that,
 * unless it would lock out etcd clients that have no credentials. Call it once the node serves, also
 * if a member is missing. Errors: a negative errno with a text. */
int members_give_token(const struct config *config, struct error *error);
